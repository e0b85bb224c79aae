### Model-written translation. No native speaker has reviewed it.

link-welcome = Willkommen
link-welcome-to = Willkommen bei { $site }
link-welcome-lead = Nur noch ein Schritt: Richten Sie Ihre Anmeldung ein.
link-new-password = Neues Passwort festlegen
link-confirm-lead = Dieser Link ändert Ihr Passwort nicht. Er bestätigt den zweiten Faktor, den Sie innerhalb einer Stunde im selben Browser verwenden oder hinzufügen.
link-login-name = Benutzername
link-login-name-help = Mit diesem Namen melden Sie sich an. Er darf Buchstaben, Ziffern und Zeichen wie . - _ enthalten.
link-real-name = Vollständiger Name
link-password-again = Passwort bestätigen
link-set-password = Passwort festlegen und anmelden
link-passwords-differ = Es wurde nichts geändert: Die beiden Passwörter stimmen nicht überein.
link-invalid-login-name = Dieser Benutzername ist ungültig: { $reason }.
link-invalid-real-name = Dieser Name ist ungültig: { $reason }.
link-unverified-passkey = Dieser Passkey prüft weder PIN noch Fingerabdruck oder Gesicht. Verwenden Sie einen anderen oder legen Sie ein Passwort fest.
link-timed-out = Die Anfrage hat zu lange gedauert. Sie können das Formular bedenkenlos noch einmal senden.
link-password-set = Das Passwort ist festgelegt. Melden Sie sich damit an.
link-invalid = Ungültiger Link
link-invalid-text = Dieser Link ist nicht mehr gültig: Er wurde verwendet, ist abgelaufen oder es gibt einen neueren. Wenn Sie ihn verwendet haben, melden Sie sich mit dem gewählten Passwort oder Passkey an. Bitten Sie sonst um einen neuen Link.
link-log-in = Anmelden
