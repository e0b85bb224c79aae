### Model-written translation. No native speaker has reviewed it.

notice-password-set = Votre mot de passe a été modifié
notice-password-removed = Votre mot de passe a été supprimé
notice-factor-added = Un second facteur a été ajouté à votre compte
notice-factor-removed = Un second facteur a été supprimé de votre compte
notice-recovery-codes = Vos codes de récupération ont été remplacés
notice-address = Votre adresse e-mail a été modifiée
notice-mail =
    Bonjour { $name },

    Ce message concerne votre compte { $site }.

    { $change } le { $time }.

    Si vous ne vous y attendiez pas, prévenez immédiatement votre administrateur.
notice-dormant = Votre compte sera désactivé
notice-dormant-mail =
    Bonjour { $name },

    Vous n’avez pas utilisé votre compte { $site } depuis longtemps.

    Pour le conserver, connectez-vous avant le { $time }.

    Il sera ensuite désactivé, et seul votre administrateur pourra le réactiver.
notice-factors-reset = Vos seconds facteurs ont été réinitialisés
notice-factors-reset-mail =
    Bonjour { $name },

    Un administrateur a supprimé les clés d’accès, l’application d’authentification et les codes
    de récupération de votre compte { $site }, et a fermé ses sessions.
    Connectez-vous avec votre mot de passe, puis ajoutez de nouveau un second facteur.
    Si vous n’avez pas de mot de passe, demandez un nouveau lien à votre administrateur.

    Si vous ne l’avez pas demandé, prévenez immédiatement votre administrateur.
