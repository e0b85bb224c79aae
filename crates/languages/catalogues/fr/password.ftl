### Model-written translation. No native speaker has reviewed it.

password-change = Changer le mot de passe
password-lead = Toutes vos autres sessions seront fermées.
password-current = Mot de passe actuel
password-new = Nouveau mot de passe
password-advice = Au moins { $count } caractères au choix, par exemple quatre mots, sans l’identifiant.
password-changed = Le mot de passe a été modifié. Les sessions ouvertes avec l’ancien sont fermées.
password-short = Le nouveau mot de passe est trop court : il doit comporter au moins { $count } caractères.
password-common = Le nouveau mot de passe fait partie des plus courants et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-login-name = Le nouveau mot de passe contient l’identifiant et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-real-name = Le nouveau mot de passe est votre nom et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-email = Le nouveau mot de passe contient l’adresse e-mail et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-site-name = Le nouveau mot de passe est le nom de ce site et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-predictable = Le nouveau mot de passe est une répétition, une suite ou un mot courant avec des chiffres, et se devine vite. Choisissez-en un autre, par exemple quatre mots à vous.
password-malformed = Le mot de passe est vide, trop long ou contient un caractère non autorisé. Utilisez des caractères visibles et des espaces.
password-first = Définir un mot de passe
password-first-lead = Vous vous connectez avec une clé d’accès et n’avez pas besoin de mot de passe. Définissez-en un pour les programmes qui n’acceptent pas les clés d’accès.
password-at-source = Votre mot de passe est géré par l’annuaire de votre organisation. Changez-le dans cet annuaire.
