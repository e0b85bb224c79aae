### Model-written translation. No native speaker has reviewed it.

problem-title-forbidden = Nicht erlaubt
problem-title-not-found = Nicht gefunden
problem-title-unavailable = Vorübergehend nicht verfügbar
problem-title-failed = Die Anfrage ist fehlgeschlagen
problem-title-login = Das hat nicht geklappt
problem-title-no-page = Seite nicht gefunden
problem-no-page = Unter dieser Adresse gibt es keine Seite.
problem-back = Zurück zur Startseite
problem-conflict = Es wurde nichts geändert: Jemand anderes hat Änderungen gespeichert, seit Sie diese Seite geöffnet haben. Öffnen Sie sie erneut, um die Änderungen zu sehen.
problem-session-ended = Es wurde nichts geändert: Ihre Sitzung ist beendet. Melden Sie sich an und wiederholen Sie die Änderung.
problem-other-session = Es wurde nichts geändert: Das Formular gehört zu einer anderen Sitzung. Öffnen Sie die Seite erneut und senden Sie es von dort.
problem-other-site = Es wurde nichts geändert: Das Formular kam von einer anderen Website. Öffnen Sie /console und senden Sie es von dort.
problem-too-many-requests = Zu viele Anfragen von Ihrer Adresse sind noch in Bearbeitung. Versuchen Sie es gleich noch einmal.
problem-timed-out = Die Anfrage hat zu lange gedauert. Prüfen Sie, ob Ihre Änderung übernommen wurde, bevor Sie sie wiederholen.
problem-no-majority = Dieser Server erreicht die Mehrheit der Server nicht, daher sind Anmeldungen und Änderungen gerade nicht möglich. Gespeicherte Änderungen gehen nicht verloren. Versuchen Sie es gleich noch einmal. Wenn das Problem anhält, muss ein Administrator die Server starten oder wieder verbinden.
problem-throttled = Zu viele falsche Passwörter. Warten Sie { $duration } und versuchen Sie es dann noch einmal.
problem-wrong-password = Das Passwort ist falsch.
problem-password-expired = Das Passwort ist abgelaufen oder muss geändert werden. Ändern Sie es im Verzeichnis Ihrer Organisation und melden Sie sich dann mit dem neuen an.
problem-forbidden = Ihr Konto darf das nicht. Wenn Sie es brauchen, wenden Sie sich an Ihre Administration.
problem-log-in-again = Dafür ist eine neue Anmeldung nötig, mit Ihrem zweiten Faktor, falls Sie einen haben. Melden Sie sich erneut an.
problem-factor-used = Dieser Code oder diese Passkey-Anmeldung wurde schon verwendet oder gilt nicht mehr. Versuchen Sie es noch einmal.
problem-gone = Das gibt es nicht oder nicht mehr.
problem-taken = Dieser Wert gehört schon zu einem anderen Konto. Wählen Sie einen anderen.
problem-source-unavailable = Das Verzeichnis, das dieses Passwort prüft, ist nicht erreichbar. Versuchen Sie es später erneut.
problem-unavailable = Der Dienst ist gerade nicht verfügbar. Laden Sie die Seite gleich neu. Gespeicherte Änderungen gehen nicht verloren.
problem-other = Das hat nicht geklappt. Wenn es wieder passiert, geben Sie Ihrer Administration diese Meldung: { $message }
