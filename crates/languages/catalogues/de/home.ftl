### Model-written translation. No native speaker has reviewed it.

home-title = Meine Apps
home-welcome = Willkommen, { $name }
home-welcome-lead = Ihr Konto ist eingerichtet. Ihr Benutzername ist { $name }.
home-no-apps = Für Sie gibt es noch keine Apps. Sie erscheinen hier, sobald Ihre Administration Ihnen Zugriff gibt. Bis dahin können Sie prüfen, ob Ihr Name und Ihre E-Mail-Adresse stimmen.
home-no-apps-for-operator = Für Sie gibt es noch keine Apps. Eine App erscheint hier, wenn sie eine Adresse hat und Sie sie öffnen dürfen.
home-check-account = Meine Angaben prüfen
home-all-apps = Alle Apps
home-new-app = Neue App
home-requestable = Apps, die Sie beantragen können
home-passkey = Schneller anmelden mit einem Passkey
home-connected = Verbundene Apps
home-connected-lead = Diese Apps dürfen Daten über Sie lesen, weil Sie sich bei ihnen angemeldet haben. Wenn Sie den Zugriff einer App beenden, verlangt sie eine neue Anmeldung. Das kann einige Minuten dauern.
home-none-connected = Keine App hat Zugriff auf Ihre Daten.
home-app = App
home-access = Zugriff
home-end-access = Zugriff widerrufen
home-end-access-of = für { $app }
home-access-ended = Die App hat keinen Zugriff mehr.
