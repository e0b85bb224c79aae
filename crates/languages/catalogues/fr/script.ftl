### Model-written translation. No native speaker has reviewed it.

script-easy = Facile à deviner
script-good = Correct
script-hard = Difficile à deviner
script-strength = Robustesse du mot de passe
script-show = Afficher
script-hide = Masquer
script-copy = Copier
script-copy-value = Copier : { $value }
script-copied = Copié
script-download = Télécharger
script-or = ou
script-passkey-log-in = Se connecter avec une clé d’accès
script-passkey-confirm = Utiliser une clé d’accès
script-passkey-exists = Cet appareil ou cette clé de sécurité contient déjà une clé d’accès pour votre compte.
script-passkey-unused = Aucune clé d’accès n’a été utilisée : vous avez annulé, le délai a expiré ou cet appareil n’en a pas. Réessayez.
script-passkey-failed = Le navigateur n’a pas pu utiliser de clé d’accès : { $value }
script-passkey-unsupported = Ce navigateur ne prend pas en charge les clés d’accès.
script-passkey-host = Les clés d’accès ne fonctionnent qu’à l’adresse { $value }.
script-passkey-create = Créer une clé d’accès et se connecter
script-passkey-advice = Avec une clé d’accès, vous vous connectez par empreinte, visage ou code PIN de l’appareil, sans mot de passe.
script-select-all = Tout sélectionner
script-select-one = Sélectionnez au moins un compte.
script-selected-one = le compte sélectionné
script-selected = les { $value } comptes sélectionnés
script-outdated = Cette page n’a pas été mise à jour depuis { $value }. Rechargez-la.
