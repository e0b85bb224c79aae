### Model-written translation. No native speaker has reviewed it.

notice-password-set = Ihr Passwort wurde geändert
notice-password-removed = Ihr Passwort wurde entfernt
notice-factor-added = Ihrem Konto wurde eine MFA-Methode hinzugefügt
notice-factor-removed = Aus Ihrem Konto wurde eine MFA-Methode entfernt
notice-recovery-codes = Ihre Wiederherstellungscodes wurden ersetzt
notice-address = Ihre E-Mail-Adresse wurde geändert
notice-lead = Dies ist ein Sicherheitshinweis zu Ihrem Konto bei { $site }.
notice-unexpected = Wenn Sie diese Änderung nicht erwartet haben, wenden Sie sich sofort an Ihre Administration. Andernfalls müssen Sie nichts tun.
notice-change = Änderung
notice-time = Zeitpunkt
notice-dormant = Ihr Konto wird deaktiviert
notice-dormant-lead = Ihr Konto bei { $site } ist seit Langem inaktiv. Melden Sie sich an, um es zu behalten.
notice-dormant-deadline = Anmelden bis
notice-dormant-button = Anmelden
notice-dormant-note = Ein deaktiviertes Konto kann nur Ihre Administration wieder aktivieren.
notice-factors-reset = Ihre MFA-Methoden wurden zurückgesetzt
notice-factors-reset-lead = Die Administration hat die Passkeys, die Authenticator-App und die Wiederherstellungscodes Ihres Kontos bei { $site } entfernt und Sie überall abgemeldet.
notice-factors-reset-next = Melden Sie sich mit Ihrem Passwort an und richten Sie die Multi-Faktor-Authentifizierung (MFA) neu ein. Wenn Sie kein Passwort haben, bitten Sie Ihre Administration um einen Link zum Zurücksetzen.
notice-factors-reset-unexpected = Wenn Sie nicht darum gebeten haben, wenden Sie sich sofort an Ihre Administration.
