### Model-written translation. No native speaker has reviewed it.

device-title = Se connecter sur un autre appareil
device-lead = Saisissez le code affiché par votre appareil.
device-malformed-code = Un code comporte huit lettres, sans voyelles, par exemple BCDF-GHJK.
device-unknown-code = Aucun appareil n’attend ce code. Il a peut-être expiré : demandez-en un autre sur l’appareil.
device-question = Se connecter à { $app } sur un autre appareil ?
device-caution = N’acceptez que si vous venez de lancer la connexion vous-même et que l’appareil affiche ce code.
device-address = Adresse de l’appareil
device-asked = Date de la demande
device-refuse = Refuser
device-allowed = L’appareil est connecté
device-allowed-lead = Continuez dans { $app }. Vous pouvez fermer cette page.
device-refused = Connexion refusée
device-refused-lead = L’appareil n’a pas été connecté.
