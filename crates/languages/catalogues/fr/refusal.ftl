### Model-written translation. No native speaker has reviewed it.

refusal-title = Accès refusé
refusal-app = Votre compte { $name } n’a pas accès à { $app }. Si vous en avez besoin, contactez votre administrateur.
refusal-stranger = Votre compte { $name } n’a pas accès à { $app }, car il a été créé ou a reçu son mot de passe sans connexion. Si vous en avez besoin, contactez votre administrateur.
refusal-no-mail = Votre compte { $name } n’a pas accès à { $app }, car il n’a pas d’adresse e-mail. Si vous en avez besoin, contactez votre administrateur.
refusal-api = Votre compte { $name } n’a pas accès à l’API demandée par { $app }. Si vous en avez besoin, transmettez ce motif à votre administrateur : { $reason }.
refusal-by-proxy = Vous n’avez pas accès à cette application.
refusal-other-browser = Cette connexion a été lancée dans un autre navigateur, ou les cookies sont bloqués. Ouvrez de nouveau l’application.
refusal-factor = MFA requise
refusal-unconfirmed-factor = { $app } exige un second facteur confirmé, et votre compte n’en a pas.
refusal-no-console = Cette connexion exige un second facteur, et votre compte n’en a pas. Il s’ajoute dans la console web, qui est désactivée sur ce serveur. Contactez votre administrateur.
refusal-expired = La connexion a expiré
refusal-expired-text = Cette connexion ne peut plus être poursuivie. Ouvrez de nouveau l’application.
refusal-show-apps = Afficher mes applications
refusal-unknown-app = Application inconnue
refusal-unknown-app-text = L’application a été supprimée, désactivée ou modifiée.
refusal-invalid-request = L’application a envoyé une requête non valide
refusal-invalid-request-advice = Retournez à l’application et réessayez. Si le problème persiste, transmettez le contenu de cette page à son administrateur.
refusal-invalid-address-advice = Si vous gérez cette application : un administrateur connecté ici voit les adresses enregistrées pour elle.
