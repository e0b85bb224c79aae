### Model-written translation. No native speaker has reviewed it.

notice-password-set = Votre mot de passe a été modifié
notice-password-removed = Votre mot de passe a été supprimé
notice-factor-added = Une méthode MFA a été ajoutée à votre compte
notice-factor-removed = Une méthode MFA a été supprimée de votre compte
notice-recovery-codes = Vos codes de récupération ont été remplacés
notice-address = Votre adresse e-mail a été modifiée
notice-lead = Ceci est une alerte de sécurité concernant votre compte { $site }.
notice-unexpected = Si vous n’attendiez pas cette modification, contactez immédiatement votre administrateur. Sinon, vous n’avez rien à faire.
notice-change = Modification
notice-time = Date
notice-dormant = Votre compte sera désactivé
notice-dormant-lead = Votre compte { $site } est inactif depuis longtemps. Connectez-vous pour le conserver.
notice-dormant-deadline = Connectez-vous avant le
notice-dormant-button = Se connecter
notice-dormant-note = Une fois le compte désactivé, seul un administrateur pourra le réactiver.
notice-factors-reset = Vos méthodes MFA ont été réinitialisées
notice-factors-reset-lead = Un administrateur a supprimé les clés d’accès, l’application d’authentification et les codes de récupération de votre compte { $site }, et a fermé toutes vos sessions.
notice-factors-reset-next = Connectez-vous avec votre mot de passe et reconfigurez l’authentification multifacteur (MFA). Si vous n’avez pas de mot de passe, demandez un lien de réinitialisation à votre administrateur.
notice-factors-reset-unexpected = Si vous ne l’avez pas demandé, contactez immédiatement votre administrateur.
