### Model-written translation. No native speaker has reviewed it.

refusal-title = Kein Zugriff
refusal-app = Ihr Konto { $name } hat keinen Zugriff auf { $app }. Wenn Sie ihn brauchen, wenden Sie sich an Ihre Administration.
refusal-stranger = Ihr Konto { $name } hat keinen Zugriff auf { $app }, weil es ohne Anmeldung erstellt wurde oder so sein Passwort bekommen hat. Wenn Sie den Zugriff brauchen, wenden Sie sich an Ihre Administration.
refusal-no-mail = Ihr Konto { $name } hat keinen Zugriff auf { $app }, weil es keine E-Mail-Adresse hat. Wenn Sie den Zugriff brauchen, wenden Sie sich an Ihre Administration.
refusal-api = Ihr Konto { $name } hat keinen Zugriff auf die API, die { $app } anfragt. Wenn Sie ihn brauchen, nennen Sie Ihrer Administration diesen Grund: { $reason }.
refusal-by-proxy = Sie haben keinen Zugriff auf diese App.
refusal-other-browser = Diese Anmeldung wurde in einem anderen Browser begonnen, oder Cookies sind blockiert. Öffnen Sie die App noch einmal.
refusal-factor = MFA erforderlich
refusal-unconfirmed-factor = { $app } verlangt einen bestätigten zweiten Faktor, und Ihr Konto hat keinen.
refusal-no-console = Diese Anmeldung verlangt einen zweiten Faktor, und Ihr Konto hat keinen. Faktoren werden in der Webkonsole hinzugefügt, die auf diesem Server abgeschaltet ist. Wenden Sie sich an Ihre Administration.
refusal-expired = Die Anmeldung ist abgelaufen
refusal-expired-text = Diese Anmeldung kann nicht mehr fortgesetzt werden. Öffnen Sie die App noch einmal.
refusal-show-apps = Meine Apps anzeigen
refusal-unknown-app = Unbekannte App
refusal-unknown-app-text = Die App wurde entfernt, deaktiviert oder geändert.
refusal-invalid-request = Die App hat eine ungültige Anfrage gesendet
refusal-invalid-request-advice = Kehren Sie zur App zurück und versuchen Sie es noch einmal. Wenn das nicht hilft, teilen Sie der Administration der App mit, was auf dieser Seite steht.
refusal-invalid-address-advice = Falls Sie diese App betreuen: Ein hier angemeldeter Administrator sieht, welche Adressen für sie eingetragen sind.
