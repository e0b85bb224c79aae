### Model-written translation. No native speaker has reviewed it.

## Overview and lists

desk-total = { $count } insgesamt
desk-deleted = Gelöscht. Sie können das eine Zeit lang rückgängig machen.
desk-new-group = Neue Gruppe
desk-new-account = Neuer Benutzer
desk-new-service-account = Neues Dienstkonto
desk-import = Datei importieren
desk-own-groups = In diesen Gruppen sind Sie Mitglied.
desk-no-such-group = Es gibt keine Gruppe mit diesem Namen.
desk-name-and-mail = Name, E-Mail-Adresse
desk-name = Name
desk-mail = E-Mail
desk-any = beliebig
desk-in-group = In Gruppe
desk-state = Status
desk-last-login = Letzte Anmeldung
desk-roles = Rollen
desk-search = Suchen
desk-select = Auswahl
desk-no-group-found = Keine Gruppe gefunden.
desk-no-account-found = Keine Benutzer gefunden.
desk-continue-search = Weitersuchen
desk-next-page = Nächste Seite
desk-nothing-so-far = Bisher wurde nichts gefunden.
desk-unfinished = Die Suche ist nicht abgeschlossen: Nur ein Teil des Verzeichnisses wurde durchsucht, daher können Zeilen fehlen.
desk-search-all = Ganzes Verzeichnis durchsuchen
desk-within-7-days = in den letzten 7 Tagen
desk-within-30-days = in den letzten 30 Tagen
desk-over-30-days = vor über 30 Tagen
desk-over-90-days = vor über 90 Tagen
desk-over-a-year = vor über einem Jahr
desk-none-recorded = keine erfasst
desk-active = aktiv
desk-disabled = deaktiviert
desk-outside-validity = abgelaufen oder noch nicht gültig
desk-locked = nach falschen Passwörtern gesperrt
desk-without-password = nicht aktiviert
desk-selected = die ausgewählten Benutzer
desk-all-matching = alle Treffer, auf allen Seiten
desk-apply-to = Anwenden auf
desk-target-group = Zielgruppe
desk-export = Als CSV exportieren

## The page of an account

desk-send-invitation = Einladung senden
desk-new-password = Neues Passwort
desk-reset-factors = MFA zurücksetzen
desk-access-report = Zugriffsbericht
desk-provider = Identitätsanbieter
desk-unlock = Entsperren
desk-enable = Aktivieren
desk-disable = Deaktivieren
desk-back = Zurück zum Konto
desk-created = Erstellt
desk-last-change = Letzte Änderung
desk-id = ID
desk-was-created = Erstellt.
desk-was-restored = Wiederhergestellt.
desk-was-undone = Die Änderung wurde rückgängig gemacht.
desk-rule = Regel
desk-sessions-ended = Alle Sitzungen sind beendet und alle Tokens widerrufen. Unter „Verbundene Apps“ stehen die Apps, die ihre eigene Sitzung behalten könnten.
desk-ways = Anmeldemethoden
desk-password = Passwort
desk-set = gesetzt
desk-at-source = im Verzeichnis der Organisation verwaltet
desk-none = nicht vorhanden
desk-not-used = noch nicht benutzt
desk-last-used = zuletzt benutzt { $time }
desk-codes-left = noch { $count }
desk-codes = Codes
desk-codes-locked = gesperrt bis { $time }
desk-second-factor = MFA
desk-required-missing = nötig, fehlt aber
desk-required = nötig
desk-optional = freiwillig
desk-invitation = Einladung
desk-no-sessions = Keine aktiven Sitzungen.
desk-apps = Verbundene Apps
desk-app = App
desk-no-apps = Keine App hat Zugriff auf seine Daten.
desk-no-apps-known = Keine App hat Zugriff auf seine Daten. Die Benutzerverwaltung sieht auch Apps, die eine eigene Sitzung behalten könnten.
desk-access-ended = Status
desk-app-told = Zugriff widerrufen; die App wird benachrichtigt
desk-app-not-told = Zugriff widerrufen; die App wird nicht benachrichtigt und behält eventuell ihre eigene Sitzung
desk-first-rows = Die ersten { $shown } von { $count }.
desk-linked = Verknüpfte Konten
desk-linked-lead = Ein neues Passwort ändert daran nichts. Das Trennen beendet alle Sitzungen.
desk-account-there = Externes Konto
desk-removed-provider = ein entfernter Anbieter
desk-unlink = Trennen
desk-usable = nutzbar
desk-not-usable = nicht nutzbar

## Recent logins

desk-logins = Letzte Anmeldungen
desk-search-events = Alle Ereignisse durchsuchen
desk-logins-missing = Die Anmeldungen von { $servers } fehlen.
desk-time = Zeit
desk-result = Ergebnis
desk-way = Methode
desk-to = Bei
desk-there-are-none = Es gibt keine.
desk-logged-in = angemeldet
desk-repeats = { $count }-mal seit { $time }
desk-by-web = Web
desk-by-password = Passwort
desk-by-passkey = Passkey
desk-by-password-and-passkey = Passwort und Passkey
desk-by-password-and-code = Passwort und Code
desk-by-password-and-recovery-code = Passwort und Wiederherstellungscode
desk-by-remembered-device = Passwort auf einem gemerkten Gerät
desk-by-provider = Identitätsanbieter
desk-by-provider-and-factor = Identitätsanbieter und MFA
desk-by-token = Token
desk-by-client-secret = Client-Geheimnis
desk-by-session = Sitzung
desk-failed-wrong-password = falsches Passwort
desk-failed-password-expired = Passwort ist abgelaufen oder muss im Verzeichnis geändert werden
desk-failed-no-password = Konto hat kein Passwort
desk-failed-disabled = Konto deaktiviert
desk-failed-expired = Konto abgelaufen
desk-failed-not-yet-valid = Konto noch nicht gültig
desk-failed-locked = Konto nach falschen Passwörtern gesperrt
desk-failed-throttled = nach zu vielen Fehlversuchen nicht geprüft
desk-failed-second-factor-needed = MFA erforderlich
desk-failed-wrong-code = falscher Code
desk-failed-codes-locked = Codes nach Fehlversuchen gesperrt
desk-failed-factor-reused = Code oder Signatur schon benutzt
desk-failed-unknown-passkey = unbekannter oder entfernter Passkey
desk-failed-passkey-refused = ungültige Antwort des Passkeys
desk-failed-wrong-token = falsches Token
desk-failed-token-expired = Token abgelaufen
desk-failed-not-admitted = ein für den Anbieter nötiger Claim fehlt
desk-failed-not-in-group = in keiner Gruppe, die die App öffnet
desk-failed-no-mail-address = App braucht eine E-Mail-Adresse
desk-failed-not-vouched = Konto ohne Anmeldung erstellt oder übernommen
desk-failed-no-api-access = kein Zugriff auf die API der App
desk-failed-name-unconfirmed = App braucht einen bestätigten Benutzernamen
desk-failed-app-closed = App deaktiviert oder ohne diesen Ablauf

## Passwords, links and second factors

desk-no-password-right = Sie dürfen das Passwort dieses Kontos nicht setzen.
desk-set-password = Passwort setzen
desk-set-yourself = Selbst setzen
desk-set-yourself-lead = Dann kennen auch Sie das Passwort; nehmen Sie lieber den Link. Die Sitzungen des Kontos enden.
desk-link-title = Link zum Zurücksetzen des Passworts
desk-link-lead = Mit diesem Link kann der Benutzer ein neues Passwort setzen. Er gilt einmal, innerhalb eines Tages. Ältere Links des Kontos werden ungültig.
desk-link-lead-first = Mit diesem Link kann der Benutzer einen Passkey oder ein Passwort wählen. Er gilt einmal, innerhalb eines Tages. Ältere Links des Kontos werden ungültig.
desk-link-address = E-Mails gehen an { $address }.
desk-link-here = hier anzeigen
desk-link-by-mail = per E-Mail senden
desk-link-delivery = Zustellung
desk-link-create = Link erstellen
desk-link = Link
desk-link-valid = Gültig bis
desk-link-give = Geben Sie diesen Link { $name } und niemandem sonst: Wer ihn zuerst benutzt, kann sich bei dem Konto anmelden. Er wird nur einmal angezeigt.
desk-link-not-sent = Die E-Mail wurde nicht gesendet: { $why }. Geben Sie dem Benutzer den Link auf anderem Weg.
desk-link-sent = Der Link ist unterwegs an { $address }.
desk-confirm-title = MFA-Bestätigungslink
desk-confirm-lead = Das Passwort dieses Benutzers wird im Verzeichnis der Organisation verwaltet. Setzen Sie es dort zurück. Mit diesem Link kann der Benutzer einen zweiten Faktor bestätigen. Er gilt einmal, innerhalb eines Tages. Ältere Links des Kontos werden ungültig.
desk-confirm-give = Geben Sie diesen Link { $name } und niemandem sonst: Wer ihn und das Passwort hat, kann einen zweiten Faktor bestätigen. Er wird nur einmal angezeigt.
desk-no-reset-right = Dieses Konto hat keine zweiten Faktoren, die Sie zurücksetzen dürfen.
desk-factors = MFA-Methoden
desk-reset-with-password = Hat der Benutzer alle MFA-Methoden und Wiederherstellungscodes verloren, kann er sich nach dem Zurücksetzen allein mit dem Passwort anmelden.
desk-reset-without-password = Der Benutzer hat kein Passwort. Hat er seine Passkeys verloren, setzen Sie MFA zurück und geben Sie ihm dann einen neuen Link.
desk-reset-warning = Prüfen Sie zuerst die Identität des Benutzers. Seine Sitzungen werden beendet, und er erhält eine E-Mail. Das lässt sich nicht rückgängig machen.
desk-reset-not-needed = Das Konto hat keinen zweiten Faktor.
desk-reset-sent = Die zweiten Faktoren wurden zurückgesetzt. Eine E-Mail ist unterwegs an { $address }.
desk-reset-not-sent = MFA wurde zurückgesetzt. Informieren Sie den Benutzer selbst, denn er erhält keine E-Mail: { $why }.
desk-reset-needs-link = Das Konto hat kein Passwort, daher braucht der Benutzer einen Link, um sich wieder anzumelden.

## The form behind Edit

desk-edit-title = { $name } bearbeiten
desk-nothing-to-edit = Hier dürfen Sie nichts ändern.
desk-contact = Kontakt
desk-organisation = Organisation
desk-access = Zugang
desk-other = Sonstiges
desk-is-disabled = Deaktiviert
desk-disabled-by = Deaktiviert durch
desk-hold-manual = Einen Admin
desk-hold-inactivity = Inaktivität
desk-hold-scim = SCIM-Client { $name }. Der nächste Abgleich kann das Konto erneut deaktivieren.
desk-hold-source = Quelle { $name }. Der nächste Abgleich kann das Konto erneut deaktivieren.
desk-keep-disabled = Deaktiviert lassen
desk-locked-until = Gesperrt bis
desk-group-name = Gruppenname
desk-zone = Zeitzone: { $zone }
desk-delete = Löschen
desk-delete-effects = Wer würde Zugriff verlieren?
desk-delete-lead = Auf der Seite „Deleted“ können Sie das eine Zeit lang rückgängig machen.

## Groups and members

desk-groups-and-roles = Gruppen und Rollen
desk-group = Gruppe
desk-membership = Mitgliedschaft
desk-role-from = { $role } (aus Gruppe { $group })
desk-remove = Entfernen
desk-remove-from = aus { $group }
desk-direct = direkt
desk-indirect = über eine andere Gruppe
desk-origin-manual = Manuell hinzugefügt
desk-origin-rule = Per Regel hinzugefügt
desk-origin-provider = Vom Identitätsanbieter { $name } hinzugefügt
desk-origin-source = Von der Quelle { $name } hinzugefügt
desk-until = { $what }, bis { $time }
desk-shared-groups = Sie sehen nur Gruppen, in denen Sie selbst sind.
desk-no-roles = Rollen: keine
desk-its-roles = Rollen: { $roles }
desk-first-groups = Die Tabelle zeigt die ersten { $shown } von { $count } Gruppen.
desk-no-groups = In keiner Gruppe.
desk-add-to-group = Zu einer Gruppe hinzufügen
desk-term = Mitgliedschaft für
desk-no-end = unbefristet
desk-permanent = Befristung aufheben
desk-reason = Grund, falls sie endet
desk-add = Hinzufügen
desk-find-members = Benutzer und Gruppen suchen
desk-members = Mitglieder
desk-add-member = Mitglied hinzufügen
desk-add-member-help = Ein Benutzername oder der Name einer Gruppe. Deren Mitglieder werden ebenfalls Mitglieder.
desk-yes = ja
desk-no = nein
desk-no-members = Die Gruppe hat keine Mitglieder.
desk-more-members = Weitere Mitglieder
desk-nothing-found = Nichts gefunden.
desk-members-unfinished = Die Suche ist nicht abgeschlossen, daher können Zeilen fehlen.
desk-all-members = Alle passenden Mitglieder auflisten
desk-name-or-kind = Vollständiger Name oder Art
desk-direct-member = Direktes Mitglied
desk-kind-group = Gruppe
desk-kind-user = Benutzer
desk-kind-service = Dienstkonto
desk-kind-app = App
desk-kind-provider = Identitätsanbieter

## Invitations

desk-invitations = Einladungen
desk-invitations-lead = Eine Einladung ist eine E-Mail mit einem Link, der eine Woche gilt. Dort wählt der Benutzer einen Passkey oder ein Passwort.
desk-no-mail-server = Einladungen brauchen einen SMTP-Server. Bitten Sie die Administration, einen einzurichten.
desk-some-deferred = Einige E-Mails sind noch nicht gesendet und werden jede Minute erneut versucht: { $why }
desk-progress = Fortschritt
desk-invite-all = Alle einladen, die sich noch nicht anmelden können
desk-send-all-again = Alle erneut senden
desk-cancel-all = Alle zurückziehen
desk-count-waiting = Wartend
desk-count-deferred = Verschoben
desk-count-sent = Gesendet
desk-count-failed = Gescheitert
desk-count-answered = Angenommen
desk-stage-waiting = wartend
desk-stage-deferred = verschoben
desk-stage-sent = gesendet
desk-stage-failed = gescheitert
desk-stage-answered = angenommen
desk-stage-expired = abgelaufen
desk-again = Erneut
desk-send-again = Erneut senden
desk-withdraw = Zurückziehen
desk-none-in-stage = Keine Einladung hat diesen Status.
desk-none-open = Keine ausstehenden Einladungen. Laden Sie hier alle ein, oder wählen Sie Benutzer in der Benutzerliste aus.
desk-not-answered = Ausstehend
desk-valid-until = gültig bis { $time }
desk-invited = { $count } eingeladen.
desk-cancelled = { $count } zurückgezogen.
desk-skipped = { $count } übersprungen: { $why }.
desk-send-invitations = Einladungen senden
desk-send-lead = Noch wurde nichts gesendet. Links in früheren E-Mails bleiben gültig.
desk-cancel-invitations = Einladungen zurückziehen
desk-cancel-lead = Noch wurde nichts geändert. Wartende E-Mails werden nicht gesendet, und alle Links werden ungültig.
desk-will-invite = Werden eingeladen
desk-will-cancel = Werden zurückgezogen
desk-will-skip = Übersprungen: { $why }
desk-all-invitations = Alle Einladungen
desk-unchanged = Nichts wurde geändert: { $why }.
desk-status-waiting = Wartet auf den Versand an { $address }
desk-status-deferred = Noch nicht gesendet: { $why }
desk-status-failed = Gescheitert: { $why }
desk-status-expired = Am { $time } an { $address } gesendet; der Link gilt nicht mehr
desk-status-sent = Am { $time } an { $address } gesendet; gültig bis { $expires }
desk-skip-not-found = kein solches Konto
desk-skip-not-person = kein Benutzer
desk-skip-can-log-in = kann sich schon anmelden
desk-skip-inactive = deaktiviert, abgelaufen oder noch nicht gültig
desk-skip-no-address = keine E-Mail-Adresse
desk-skip-not-permitted = hat eine Rolle oder ist an einen Anbieter gebunden und braucht daher die Administration
desk-skip-already-invited = schon eingeladen
desk-skip-not-invited = keine offene Einladung

desk-attention = Handlungsbedarf
desk-no-attention = Es gibt nichts zu tun.
desk-mfa-coverage = Benutzer mit MFA
desk-waiting-requests =
    { $count ->
        [one] { $count } Zugriffsanfrage wartet auf Ihre Genehmigung.
       *[other] { $count } Zugriffsanfragen warten auf Ihre Genehmigung.
    }
desk-undelivered =
    { $count ->
        [one] { $count } Einladung konnte nicht zugestellt werden.
       *[other] { $count } Einladungen konnten nicht zugestellt werden.
    }
desk-pending =
    { $count ->
        [one] { $count } Einladung wurde noch nicht angenommen.
       *[other] { $count } Einladungen wurden noch nicht angenommen.
    }
desk-open-tasks =
    { $count ->
        [one] { $count } Anwendung hat möglicherweise noch ein aktives Konto.
       *[other] { $count } Anwendungen haben möglicherweise noch ein aktives Konto.
    }
desk-review = Prüfen
desk-show-invitations = Einladungen anzeigen
desk-show-tasks = Aufgaben anzeigen
desk-show-logins = Letzte Anmeldungen anzeigen
desk-last-login-failed = Die letzte Anmeldung ist fehlgeschlagen ({ $time }): { $why }.
desk-all-results = Alle Ergebnisse anzeigen
desk-url = URL
desk-range = { $range } von { $count }
desk-first-page = Erste Seite
desk-mfa = MFA
desk-on = aktiv
desk-profile = Profil
desk-security = Sicherheit
desk-activity = Aktivität
desk-member-of = Mitglied von
desk-role = Rolle: { $role }
desk-role-reader = Leser
desk-role-auditor = Auditor
desk-role-help-desk = Helpdesk
desk-role-user-manager = Benutzerverwalter
desk-role-admin = Administrator
desk-no-access = Der Benutzer hat auf keine Anwendung Zugriff.
desk-was-disabled = Der Benutzer ist deaktiviert und kann sich nicht mehr anmelden.
desk-disable-lead = Anmeldungen sind sofort nicht mehr möglich. Sie können das Konto jederzeit wieder aktivieren.
