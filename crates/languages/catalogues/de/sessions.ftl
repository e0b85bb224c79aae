### Model-written translation. No native speaker has reviewed it.

sessions-title = Sitzungen
sessions-lead = Eine Sitzung endet, wenn sie { $idle } lang nicht benutzt wird, und dauert höchstens { $lifetime }.
sessions-browser = Browser
sessions-address = IP-Adresse
sessions-since = Seit
sessions-last-use = Zuletzt benutzt
sessions-action = Aktion
sessions-none = Es gibt keine Sitzungen.
sessions-this-one = diese Sitzung
sessions-end = Beenden
sessions-row = { $name }, seit { $time }
sessions-end-all = Alle Sitzungen beenden
sessions-end-all-submit = Alle Sitzungen beenden, auch diese, und alle Tokens widerrufen
sessions-browser-on-system = { $browser } auf { $system }
sessions-some-browser = ein Browser
sessions-some-system = einem unbekannten System
sessions-iphone = einem iPhone
sessions-ipad = einem iPad
