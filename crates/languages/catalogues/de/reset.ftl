### Model-written translation. No native speaker has reviewed it.

reset-title = Passwort vergessen?
reset-exceptions = Konten mit einer Admin-Rolle und Konten, die sich über einen anderen Dienst anmelden, erhalten keine E-Mail.
reset-at-source = Wird Ihr Passwort im Verzeichnis Ihrer Organisation verwaltet, etwa Ihr Windows-Passwort, setzen Sie es dort zurück oder fragen Sie Ihre Administration. Ein Link von dieser Website kann es nicht ändern.
reset-unavailable = Diese Website versendet keine E-Mails zum Zurücksetzen des Passworts. Bitten Sie Ihre Administration um einen Link.
reset-lead = Sie erhalten eine E-Mail mit einem Link, über den Sie ein neues Passwort festlegen können.
reset-submit = Link senden
reset-sent = Wenn es dieses Konto gibt, ist ein Link an seine E-Mail-Adresse unterwegs. Er gilt eine Stunde lang. Wenn Sie keinen erhalten, wenden Sie sich an Ihre Administration.
reset-subject = Setzen Sie Ihr Passwort für { $site } zurück
reset-source-subject = Ihr Konto bei { $site }
reset-email-lead = Für Ihr Konto bei { $site } wurde ein neues Passwort angefordert.
reset-email-button = Passwort zurücksetzen
reset-email-note = Wenn Sie das nicht angefordert haben, können Sie diese E-Mail ignorieren. Ihr Passwort bleibt unverändert.
