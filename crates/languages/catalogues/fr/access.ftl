### Model-written translation. No native speaker has reviewed it.

access-title = Accès temporaire
access-lead = Vous pouvez rejoindre ces groupes pour un temps. L’appartenance prend fin d’elle-même.
access-group = Groupe
access-until = Membre jusqu’au
access-action = Action
access-none = Il n’y a aucun groupe que vous puissiez rejoindre.
access-no-member = non membre
access-leave = Quitter
access-join = Rejoindre
access-choice = Groupe et durée
access-reason = Motif
access-reason-help = Il figure dans l’historique, et les administrateurs peuvent le lire.
access-reason-needed = Indiquez un motif, sur une ligne de 256 caractères au plus.
access-no-factor = Pour rejoindre un groupe, il faut une clé d’accès ou une application d’authentification que vous avez ajoutée ou utilisée juste après un lien de mot de passe. Demandez ce lien à un administrateur.
access-stale = Pour rejoindre un groupe, il faut une connexion récente avec votre clé d’accès ou un code.
access-log-in = Se reconnecter
