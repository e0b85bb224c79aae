### Model-written translation. No native speaker has reviewed it.

consent-title = { $app } den Zugriff erlauben?
consent-lead = { $app } erhält:
consent-allow = Erlauben
consent-cancel = Abbrechen
consent-destination = Den Zugriff erhält
consent-local-program = Ein Programm auf diesem Gerät ({ $address }). Erlauben Sie das nur, wenn Sie die Anmeldung dort gerade selbst begonnen haben.
consent-openid = Ihre Identität in dieser Organisation
consent-profile = Ihren Namen, Benutzernamen, Ihre Sprache und Zeitzone
consent-email = Ihre E-Mail-Adresse
consent-phone = Ihre Telefonnummer
consent-groups = Die Gruppen, denen Sie angehören
consent-offline = Zugriff auf diese Daten, bis Sie ihn beenden, auch wenn Sie abgemeldet sind
consent-cli = Administratorzugriff über eine Kommandozeile, für bis zu 8 Stunden: Sie kann alles tun, was Ihre Rollen erlauben
consent-api = Zugriff auf { $api } in Ihrem Namen
consent-api-scopes = Zugriff auf { $api } in Ihrem Namen: { $scopes }
