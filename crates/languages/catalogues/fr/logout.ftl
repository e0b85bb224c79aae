### Model-written translation. No native speaker has reviewed it.

logout-question = Se déconnecter ?
logout-submit = Se déconnecter
logout-by-app = { $app } demande à vous déconnecter partout.
logout-apps-remain = Des sessions sont peut-être encore ouvertes dans des applications.
logout-done = Votre session est fermée
logout-no-session = Ce navigateur n’est pas connecté
logout-log-in-again = Se reconnecter
