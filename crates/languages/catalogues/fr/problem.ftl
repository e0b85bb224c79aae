### Model-written translation. No native speaker has reviewed it.

problem-title-forbidden = Non autorisé
problem-title-not-found = Introuvable
problem-title-unavailable = Temporairement indisponible
problem-title-failed = La requête a échoué
problem-title-login = Cela n’a pas fonctionné
problem-title-no-page = Page introuvable
problem-no-page = Il n’y a pas de page à cette adresse.
problem-back = Retour à l’accueil
problem-conflict = Rien n’a été modifié : quelqu’un d’autre a enregistré des modifications depuis l’ouverture de cette page. Rouvrez-la pour les voir.
problem-session-ended = Rien n’a été modifié : votre session a pris fin. Connectez-vous et recommencez.
problem-other-session = Rien n’a été modifié : le formulaire appartient à une autre session. Rouvrez la page et envoyez-le de nouveau.
problem-other-site = Rien n’a été modifié : le formulaire provient d’un autre site. Ouvrez /console et envoyez-le depuis cette page.
problem-too-many-requests = Trop de requêtes provenant de votre adresse sont en cours. Réessayez dans un instant.
problem-timed-out = La requête a pris trop de temps. Vérifiez si votre modification a été prise en compte avant de recommencer.
problem-no-majority = Ce serveur ne parvient pas à joindre la majorité des serveurs. Les connexions et les modifications sont donc suspendues. Les modifications enregistrées ne sont pas perdues. Réessayez dans un instant. Si le problème persiste, un administrateur doit démarrer ou reconnecter les serveurs.
problem-throttled = Trop de mots de passe incorrects. Réessayez dans { $duration }.
problem-wrong-password = Le mot de passe est incorrect.
problem-password-expired = Le mot de passe a expiré ou doit être changé. Changez-le dans l’annuaire de votre organisation, puis connectez-vous avec le nouveau.
problem-forbidden = Votre compte n’est pas autorisé à faire cela. Si vous en avez besoin, contactez votre administrateur.
problem-log-in-again = Cela nécessite une nouvelle connexion, avec votre second facteur si vous en avez un. Reconnectez-vous.
problem-factor-used = Ce code ou cette connexion par clé d’accès a déjà servi ou n’est plus valable. Réessayez.
problem-gone = Cet élément n’existe pas ou n’existe plus.
problem-taken = Cette valeur appartient déjà à un autre compte. Choisissez-en une autre.
problem-source-unavailable = L’annuaire qui vérifie ce mot de passe est injoignable. Réessayez plus tard.
problem-unavailable = Le service est indisponible pour le moment. Rechargez la page dans un instant. Les modifications enregistrées ne sont pas perdues.
problem-other = Cela n’a pas fonctionné. Si cela se reproduit, transmettez ce message à votre administrateur : { $message }
