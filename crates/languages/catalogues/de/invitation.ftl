### Model-written translation. No native speaker has reviewed it.

invitation-subject = Richten Sie Ihr Konto bei { $site } ein
invitation-lead = { $site } hat ein Konto für Sie angelegt.
invitation-choose = Wählen Sie zuerst, wie Sie sich anmelden: mit einem Passkey oder einem Passwort.
invitation-button = Konto einrichten
invitation-note = Geben Sie ihn nicht weiter. Falls er abgelaufen ist, bitten Sie Ihre Administration um einen neuen.
invitation-again-subject = Ihre Einladung zu { $site } hat einen neuen Link
invitation-again-lead = Unsere Anmeldeseite ist von { $from } nach { $to } umgezogen. Verwenden Sie diese Einladung statt der früheren.
invitation-moved-subject = Ihre Anmeldung bei { $site } ist umgezogen
invitation-moved-lead = Unsere Anmeldeseite ist von { $from } nach { $to } umgezogen. Ihr Konto und Ihre Berechtigungen bleiben erhalten.
invitation-moved-why = Passkeys funktionieren nur auf der Domain, auf der sie erstellt wurden. Deshalb wurden Ihre bisherigen Passkeys und ein etwaiges Passwort entfernt. Richten Sie einen neuen Passkey oder ein neues Passwort ein, um sich wieder anzumelden.
invitation-moved-button = Anmeldung einrichten
