invitation-subject = Your account at { $site }
invitation-text =
    Hello { $name },

    You have a new account at { $site }. Your login name is: { $login }

    Open this link to choose how you log in, with a passkey or a password:

    { $link }

    The link works once, until { $until }. Do not pass it on.
    If it has expired, ask your administrator for a new invitation.
