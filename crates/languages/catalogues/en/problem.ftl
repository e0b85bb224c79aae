problem-title-forbidden = Not allowed
problem-title-not-found = Not found
problem-title-unavailable = Temporarily unavailable
problem-title-failed = The request failed
problem-title-login = This did not work
problem-title-no-page = Page not found
problem-no-page = There is no page at this URL.
problem-back = Back to the start page
problem-conflict = Nothing was changed: somebody else has saved changes since you opened this page. Reopen the page to see their changes.
problem-session-ended = Nothing was changed: your session has ended. Log in and repeat the change.
problem-other-session = Nothing was changed: the form belongs to another session. Open the page again and submit the form from there.
problem-other-site = Nothing was changed: the form came from another site. Open /console and submit the form from there.
problem-too-many-requests = Too many requests from your IP address are still being processed. Try again in a moment.
problem-timed-out = The request timed out. Check whether your change was made before you repeat it.
problem-no-majority = This server cannot reach a majority of the servers, so logins and changes are on hold. Saved changes are not lost. Try again in a moment. If this continues, an administrator must start or reconnect the servers.
problem-throttled = Too many wrong passwords. Try again in { $duration }.
# English pages show the server's own message instead of the following ones.
problem-wrong-password = The password is wrong.
problem-password-expired = The password has expired or must be changed. Change it in your organization's directory, and then log in with the new one.
problem-forbidden = Your account is not allowed to do this. If you need permission, ask your administrator.
problem-log-in-again = Log in again to do this, with MFA if you have set it up.
problem-factor-used = This code or passkey login was already used or is no longer valid. Try again with a new one.
problem-gone = This item does not exist or has been removed.
problem-taken = This value already belongs to another account. Choose another one.
problem-source-unavailable = The directory that checks this password cannot be reached. Try again later.
problem-unavailable = The service is not available right now. Reload the page in a moment. Changes that were saved are not lost.
# $message is English.
problem-other = This did not work. If it happens again, give your administrator this message: { $message }
