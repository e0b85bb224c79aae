### Model-written translation. No native speaker has reviewed it.

device-title = Auf einem anderen Gerät anmelden
device-lead = Geben Sie den Code ein, den Ihr Gerät anzeigt.
device-malformed-code = Ein Code hat acht Buchstaben und keine Vokale, zum Beispiel BCDF-GHJK.
device-unknown-code = Auf diesen Code wartet kein Gerät. Vielleicht ist er abgelaufen: Lassen Sie sich vom Gerät einen neuen anzeigen.
device-question = Auf einem anderen Gerät bei { $app } anmelden?
device-caution = Erlauben Sie das nur, wenn Sie die Anmeldung gerade selbst begonnen haben und das Gerät diesen Code anzeigt.
device-address = Adresse des Geräts
device-asked = Angefragt
device-refuse = Ablehnen
device-allowed = Das Gerät ist angemeldet
device-allowed-lead = Fahren Sie in { $app } fort. Sie können diese Seite schließen.
device-refused = Abgelehnt
device-refused-lead = Das Gerät wurde nicht angemeldet.
