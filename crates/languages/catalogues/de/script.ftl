### Model-written translation. No native speaker has reviewed it.

script-easy = Leicht zu erraten
script-good = Gut
script-hard = Schwer zu erraten
script-strength = Stärke des Passworts
script-show = Anzeigen
script-hide = Verbergen
script-copy = Kopieren
script-copy-value = { $value } kopieren
script-copied = Kopiert
script-download = Herunterladen
script-or = oder
script-passkey-log-in = Mit Passkey anmelden
script-passkey-confirm = Passkey verwenden
script-passkey-exists = Dieses Gerät oder dieser Sicherheitsschlüssel hat schon einen Passkey für Ihr Konto.
script-passkey-unused = Es wurde kein Passkey verwendet: Sie haben abgebrochen, es hat zu lange gedauert, oder dieses Gerät hat keinen. Versuchen Sie es noch einmal.
script-passkey-failed = Der Browser konnte keinen Passkey verwenden: { $value }
script-passkey-unsupported = Dieser Browser unterstützt keine Passkeys.
script-passkey-host = Passkeys funktionieren nur unter { $value }.
script-passkey-create = Passkey erstellen und anmelden
script-passkey-advice = Mit einem Passkey melden Sie sich per Fingerabdruck, Gesicht oder Geräte-PIN an und brauchen kein Passwort.
script-select-all = Alle auswählen
script-select-one = Wählen Sie mindestens ein Konto aus.
script-selected-one = das ausgewählte Konto
script-selected = die { $value } ausgewählten Konten
script-outdated = Diese Seite wurde seit { $value } nicht aktualisiert. Laden Sie sie neu.
