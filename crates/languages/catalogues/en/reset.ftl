reset-title = Forgot your password?
reset-lead = You will get a mail with a link to set a new password.
reset-submit = Send the link
reset-sent = If this account exists, a link is on its way to its mail address. The link is valid for an hour. If you get none, ask your administrator.
reset-subject = Reset your password for { $site }
reset-email-lead = We received a request to set a new password for your account at { $site }.
reset-email-button = Reset password
reset-email-note = If you did not request this, you can ignore this email. Your password will not change.
