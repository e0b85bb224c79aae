notice-password-set = Your password was changed
notice-password-removed = Your password was removed
notice-factor-added = A second factor was added to your account
notice-factor-removed = A second factor was removed from your account
notice-recovery-codes = Your recovery codes were replaced
notice-address = Your mail address was changed
# $change is one of the subjects above.
notice-mail =
    Hello { $name },

    this is about your account at { $site }.

    { $change } at { $time }.

    If you did not expect this, tell your administrator at once.
notice-dormant = Your account will be disabled
notice-dormant-mail =
    Hello { $name },

    you have not used your account at { $site } for a long time.

    To keep it, log in before { $time }.

    After that it is disabled, and only your administrator can enable it again.
notice-factors-reset = Your second factors were reset
notice-factors-reset-mail =
    Hello { $name },

    an administrator has removed the passkeys, the authenticator app and the recovery codes of
    your account at { $site }, and ended its sessions.
    Log in with your password, and add a second factor again.
    If you have no password, ask your administrator for a new link.

    If you have not asked for this, tell your administrator at once.
