reset-title = Forgot your password?
reset-lead = You will get a mail with a link to set a new password.
reset-submit = Send the link
reset-sent = If this account exists, a link is on its way to its mail address. The link is valid for an hour. If you get none, ask your administrator.
reset-subject = A new password for your account at { $site }
reset-mail =
    Hello { $name },

    open this link to set a new password for your account at { $site }:

    { $link }

    The link works once, until { $time }. If you have not asked for it, do nothing:
    your password stays as it is.
