### Model-written translation. No native speaker has reviewed it.

invitation-subject = Ihr Konto bei { $site }
invitation-text =
    Guten Tag { $name },

    Sie haben ein neues Konto bei { $site }. Ihr Benutzername lautet: { $login }

    Öffnen Sie diesen Link und wählen Sie einen Passkey oder ein Passwort:

    { $link }

    Der Link gilt einmal, bis { $until }. Geben Sie ihn nicht weiter.
    Falls er abgelaufen ist, bitten Sie Ihre Administration um eine neue Einladung.
