### Model-written translation. No native speaker has reviewed it.

logout-question = Abmelden?
logout-submit = Abmelden
logout-by-app = { $app } möchte Sie überall abmelden.
logout-apps-remain = Möglicherweise sind Sie noch bei Apps angemeldet.
logout-done = Sie sind abgemeldet
logout-no-session = Dieser Browser ist nicht angemeldet
logout-log-in-again = Erneut anmelden
