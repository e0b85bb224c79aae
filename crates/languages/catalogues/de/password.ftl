### Model-written translation. No native speaker has reviewed it.

password-change = Passwort ändern
password-lead = Dadurch werden alle Ihre anderen Sitzungen beendet.
password-current = Aktuelles Passwort
password-new = Neues Passwort
password-advice = Mindestens { $count } beliebige Zeichen, zum Beispiel vier Wörter, ohne den Benutzernamen.
password-changed = Das Passwort wurde geändert. Sitzungen, die mit dem alten begonnen haben, sind beendet.
password-short = Das neue Passwort ist zu kurz: Es muss mindestens { $count } Zeichen haben.
password-common = Das neue Passwort gehört zu den häufigsten und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-login-name = Das neue Passwort enthält den Benutzernamen und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-real-name = Das neue Passwort ist Ihr Name und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-email = Das neue Passwort enthält die E-Mail-Adresse und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-site-name = Das neue Passwort ist der Name dieser Website und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-predictable = Das neue Passwort ist eine Wiederholung, eine Zeichenfolge oder ein gängiges Wort mit Ziffern und wird schnell erraten. Wählen Sie ein anderes, etwa vier eigene Wörter.
password-malformed = Das Passwort ist leer, zu lang oder enthält ein unzulässiges Zeichen. Verwenden Sie sichtbare Zeichen und Leerzeichen.
password-first = Passwort festlegen
password-first-lead = Sie melden sich mit einem Passkey an und brauchen kein Passwort. Legen Sie eines für Programme fest, die keine Passkeys unterstützen.
password-at-source = Ihr Passwort wird im Verzeichnis Ihrer Organisation verwaltet. Ändern Sie es dort.
