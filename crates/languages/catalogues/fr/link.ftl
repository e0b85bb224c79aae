### Model-written translation. No native speaker has reviewed it.

link-welcome = Bienvenue
link-welcome-to = Bienvenue sur { $site }
link-welcome-lead = Plus qu’une étape : configurez votre connexion.
link-new-password = Définir un nouveau mot de passe
link-confirm-lead = Ce lien ne change pas votre mot de passe. Il confirme le second facteur que vous utilisez ou ajoutez dans l’heure, dans le même navigateur.
link-login-name = Identifiant
link-login-name-help = Le nom avec lequel vous vous connectez. Il peut contenir des lettres, des chiffres et des signes tels que . - _
link-real-name = Nom complet
link-password-again = Confirmez le mot de passe
link-set-password = Définir le mot de passe et se connecter
link-passwords-differ = Rien n’a été modifié : les deux mots de passe sont différents.
link-invalid-login-name = Cet identifiant n’est pas valide : { $reason }.
link-invalid-real-name = Ce nom n’est pas valide : { $reason }.
link-unverified-passkey = Cette clé d’accès ne vérifie ni code PIN, ni empreinte, ni visage. Utilisez-en une autre ou définissez un mot de passe.
link-timed-out = La requête a pris trop de temps. Vous pouvez renvoyer le formulaire sans risque.
link-password-set = Le mot de passe est défini. Utilisez-le pour vous connecter.
link-invalid = Lien non valide
link-invalid-text = Ce lien n’est plus valide : il a été utilisé, il a expiré ou il en existe un plus récent. Si vous l’avez utilisé, connectez-vous avec le mot de passe ou la clé d’accès que vous avez choisis. Sinon, demandez un autre lien.
link-log-in = Se connecter
