### Model-written translation. No native speaker has reviewed it.

## Overview and lists

desk-total = { $count } au total
desk-deleted = Supprimé. Vous pouvez le restaurer pendant un certain temps.
desk-new-group = Nouveau groupe
desk-new-account = Nouvel utilisateur
desk-new-service-account = Nouveau compte de service
desk-import = Importer un fichier
desk-own-groups = Voici les groupes dont vous êtes membre.
desk-no-such-group = Aucun groupe ne porte ce nom.
desk-name-and-mail = Nom, adresse e-mail
desk-name = Nom
desk-mail = E-mail
desk-any = indifférent
desk-in-group = Dans le groupe
desk-state = Statut
desk-last-login = Dernière connexion
desk-roles = Rôles
desk-search = Rechercher
desk-select = Sélection
desk-no-group-found = Aucun groupe trouvé.
desk-no-account-found = Aucun utilisateur trouvé.
desk-continue-search = Poursuivre la recherche
desk-next-page = Page suivante
desk-nothing-so-far = Rien n’a été trouvé pour l’instant.
desk-unfinished = La recherche n’est pas terminée : seule une partie de l’annuaire a été examinée, des lignes peuvent donc manquer.
desk-search-all = Rechercher dans tout l’annuaire
desk-within-7-days = depuis moins de 7 jours
desk-within-30-days = depuis moins de 30 jours
desk-over-30-days = il y a plus de 30 jours
desk-over-90-days = il y a plus de 90 jours
desk-over-a-year = il y a plus d’un an
desk-none-recorded = aucune enregistrée
desk-active = actif
desk-disabled = désactivé
desk-outside-validity = expiré ou pas encore valide
desk-locked = verrouillé après des mots de passe erronés
desk-without-password = non activé
desk-selected = les utilisateurs sélectionnés
desk-all-matching = tous les résultats, sur toutes les pages
desk-apply-to = Appliquer à
desk-target-group = Groupe cible
desk-export = Exporter en CSV

## The page of an account

desk-send-invitation = Envoyer une invitation
desk-new-password = Nouveau mot de passe
desk-reset-factors = Réinitialiser la MFA
desk-access-report = Rapport d’accès
desk-provider = Fournisseur d’identité
desk-unlock = Déverrouiller
desk-enable = Activer
desk-disable = Désactiver
desk-back = Retour au compte
desk-created = Création
desk-last-change = Dernière modification
desk-id = ID
desk-was-created = Créé.
desk-was-restored = Restauré.
desk-was-undone = La modification a été annulée.
desk-rule = Règle
desk-sessions-ended = Toutes les sessions sont fermées et tous les jetons révoqués. « Applications connectées » indique celles qui peuvent garder leur session.
desk-ways = Méthodes de connexion
desk-password = Mot de passe
desk-set = défini
desk-at-source = géré par l’annuaire de l’organisation
desk-none = aucun
desk-not-used = pas encore utilisé
desk-last-used = dernière utilisation { $time }
desk-codes-left = encore { $count }
desk-codes = Codes
desk-codes-locked = verrouillés jusqu’au { $time }
desk-second-factor = MFA
desk-required-missing = obligatoire, mais absent
desk-required = obligatoire
desk-optional = facultatif
desk-invitation = Invitation
desk-no-sessions = Aucune session active.
desk-apps = Applications connectées
desk-app = Application
desk-no-apps = Aucune application n’a accès à ses données.
desk-no-apps-known = Aucune application n’a accès à ses données. Les gestionnaires d’utilisateurs voient aussi celles qui peuvent garder leur propre session.
desk-access-ended = Statut
desk-app-told = accès révoqué ; l’application est informée
desk-app-not-told = accès révoqué ; l’application n’est pas informée et peut garder sa propre session
desk-first-rows = Les { $shown } premières sur { $count }.
desk-linked = Comptes associés
desk-linked-lead = Un nouveau mot de passe ne les change pas. Dissocier ferme toutes les sessions.
desk-account-there = Compte externe
desk-removed-provider = un fournisseur supprimé
desk-unlink = Dissocier
desk-usable = utilisable
desk-not-usable = inutilisable

## Recent logins

desk-logins = Connexions récentes
desk-search-events = Rechercher dans tous les événements
desk-logins-missing = Les connexions de { $servers } manquent.
desk-time = Heure
desk-result = Résultat
desk-way = Méthode
desk-to = À
desk-there-are-none = Il n’y en a pas.
desk-logged-in = connexion réussie
desk-repeats = { $count } fois depuis { $time }
desk-by-web = web
desk-by-password = mot de passe
desk-by-passkey = clé d’accès
desk-by-password-and-passkey = mot de passe et clé d’accès
desk-by-password-and-code = mot de passe et code
desk-by-password-and-recovery-code = mot de passe et code de récupération
desk-by-remembered-device = mot de passe sur un appareil mémorisé
desk-by-provider = fournisseur d’identité
desk-by-provider-and-factor = fournisseur d’identité et MFA
desk-by-token = jeton
desk-by-client-secret = secret client
desk-by-session = session
desk-failed-wrong-password = mot de passe erroné
desk-failed-password-expired = le mot de passe a expiré ou doit être changé dans l’annuaire
desk-failed-no-password = le compte n’a pas de mot de passe
desk-failed-disabled = compte désactivé
desk-failed-expired = compte expiré
desk-failed-not-yet-valid = compte pas encore valide
desk-failed-locked = compte verrouillé après des mots de passe erronés
desk-failed-throttled = non vérifié, après trop d’échecs
desk-failed-second-factor-needed = MFA requise
desk-failed-wrong-code = code erroné
desk-failed-codes-locked = codes verrouillés après des erreurs
desk-failed-factor-reused = code ou signature déjà utilisés
desk-failed-unknown-passkey = clé d’accès inconnue ou supprimée
desk-failed-passkey-refused = réponse invalide de la clé d’accès
desk-failed-wrong-token = jeton erroné
desk-failed-token-expired = jeton expiré
desk-failed-not-admitted = un claim exigé pour le fournisseur manque
desk-failed-not-in-group = dans aucun groupe qui ouvre l’application
desk-failed-no-mail-address = l’application exige une adresse e-mail
desk-failed-not-vouched = compte créé ou repris sans connexion
desk-failed-no-api-access = pas d’accès à l’API de l’application
desk-failed-name-unconfirmed = l’application exige un identifiant confirmé
desk-failed-app-closed = application désactivée ou sans ce flux

## Passwords, links and second factors

desk-no-password-right = Vous ne pouvez pas définir le mot de passe de ce compte.
desk-set-password = Définir le mot de passe
desk-set-yourself = Le définir vous-même
desk-set-yourself-lead = Vous connaissez alors aussi le mot de passe : préférez le lien. Les sessions du compte sont fermées.
desk-link-title = Lien de réinitialisation du mot de passe
desk-link-lead = Avec ce lien, l’utilisateur peut définir un nouveau mot de passe. Il sert une fois, pendant un jour. Les anciens liens du compte deviennent invalides.
desk-link-lead-first = Avec ce lien, l’utilisateur peut choisir une clé d’accès ou un mot de passe. Il sert une fois, pendant un jour. Les anciens liens du compte deviennent invalides.
desk-link-address = Les e-mails sont envoyés à { $address }.
desk-link-here = l’afficher ici
desk-link-by-mail = l’envoyer par e-mail
desk-link-delivery = Remise
desk-link-create = Créer le lien
desk-link = Lien
desk-link-valid = Valable jusqu’au
desk-link-give = Donnez ce lien à { $name } et à personne d’autre : la première personne qui l’utilise peut se connecter au compte. Il n’est affiché qu’une fois.
desk-link-not-sent = L’e-mail n’a pas été envoyé : { $why }. Remettez le lien à l’utilisateur autrement.
desk-link-sent = Le lien est en route vers { $address }.
desk-confirm-title = Lien de confirmation MFA
desk-confirm-lead = L’annuaire de l’organisation gère le mot de passe de cet utilisateur. Réinitialisez-le dans cet annuaire. Avec ce lien, l’utilisateur peut confirmer un second facteur. Il sert une fois, pendant un jour. Les anciens liens du compte deviennent invalides.
desk-confirm-give = Donnez ce lien à { $name } et à personne d’autre : quiconque le détient avec le mot de passe peut confirmer un second facteur. Il n’est affiché qu’une fois.
desk-no-reset-right = Ce compte n’a pas de seconds facteurs que vous puissiez réinitialiser.
desk-factors = Méthodes MFA
desk-reset-with-password = Si l’utilisateur a perdu toutes ses méthodes MFA et ses codes de récupération, la réinitialisation lui permet de se connecter avec le seul mot de passe.
desk-reset-without-password = L’utilisateur n’a pas de mot de passe. S’il a perdu ses clés d’accès, réinitialisez la MFA, puis donnez-lui un nouveau lien.
desk-reset-warning = Vérifiez d’abord que la demande vient bien d’elle. Ses sessions sont fermées et elle reçoit un e-mail. Cela ne peut pas être annulé.
desk-reset-not-needed = Le compte n’a pas de second facteur.
desk-reset-sent = Les seconds facteurs ont été réinitialisés. Un e-mail est en route vers { $address }.
desk-reset-not-sent = La MFA a été réinitialisée. Prévenez l’utilisateur vous-même, car il ne reçoit pas d’e-mail : { $why }.
desk-reset-needs-link = Le compte n’a pas de mot de passe : l’utilisateur a donc besoin d’un lien pour se reconnecter.

## The form behind Edit

desk-edit-title = Modifier { $name }
desk-nothing-to-edit = Vous ne pouvez rien modifier ici.
desk-contact = Contact
desk-organisation = Organisation
desk-access = Accès
desk-other = Autres
desk-is-disabled = Désactivé
desk-disabled-by = Désactivé par
desk-hold-manual = Un administrateur
desk-hold-inactivity = Inactivité
desk-hold-scim = Client SCIM { $name }. La prochaine synchronisation peut désactiver à nouveau le compte.
desk-hold-source = Source { $name }. La prochaine synchronisation peut désactiver à nouveau le compte.
desk-keep-disabled = Maintenir désactivé
desk-locked-until = Verrouillé jusqu’au
desk-group-name = Nom du groupe
desk-zone = Fuseau horaire : { $zone }
desk-delete = Supprimer
desk-delete-effects = Qui perdrait un accès ?
desk-delete-lead = Pendant un certain temps, vous pouvez le restaurer sur la page « Deleted ».

## Groups and members

desk-groups-and-roles = Groupes et rôles
desk-group = Groupe
desk-membership = Appartenance
desk-role-from = { $role } (du groupe { $group })
desk-remove = Retirer
desk-remove-from = de { $group }
desk-direct = directe
desk-indirect = par un autre groupe
desk-origin-manual = Ajout manuel
desk-origin-rule = Ajout par règle
desk-origin-provider = Ajout par le fournisseur d’identité { $name }
desk-origin-source = Ajout par la source { $name }
desk-until = { $what }, jusqu’au { $time }
desk-shared-groups = Seuls les groupes dont vous êtes aussi membre sont affichés.
desk-no-roles = Rôles : aucun
desk-its-roles = Rôles : { $roles }
desk-first-groups = Le tableau montre les { $shown } premiers groupes sur { $count }.
desk-no-groups = Dans aucun groupe.
desk-add-to-group = Ajouter à un groupe
desk-term = Durée
desk-no-end = sans expiration
desk-permanent = supprimer l’expiration
desk-reason = Motif, si elle a une fin
desk-add = Ajouter
desk-find-members = Rechercher des utilisateurs et des groupes
desk-members = Membres
desk-add-member = Ajouter un membre
desk-add-member-help = Un identifiant ou le nom d’un groupe. Les membres de ce groupe deviennent aussi membres.
desk-yes = oui
desk-no = non
desk-no-members = Le groupe n’a pas de membres.
desk-more-members = Plus de membres
desk-nothing-found = Rien n’a été trouvé.
desk-members-unfinished = La recherche n’est pas terminée, des lignes peuvent donc manquer.
desk-all-members = Lister tous les membres correspondants
desk-name-or-kind = Nom complet ou type
desk-direct-member = Membre direct
desk-kind-group = groupe
desk-kind-user = utilisateur
desk-kind-service = compte de service
desk-kind-app = application
desk-kind-provider = fournisseur d’identité

## Invitations

desk-invitations = Invitations
desk-invitations-lead = Une invitation est un e-mail avec un lien valable une semaine. L’utilisateur y choisit une clé d’accès ou un mot de passe.
desk-no-mail-server = Les invitations nécessitent un serveur de messagerie. Demandez à un administrateur d’en configurer un.
desk-some-deferred = Certains e-mails ne sont pas encore envoyés et sont réessayés chaque minute : { $why }
desk-progress = Avancement
desk-invite-all = Inviter tous ceux qui ne peuvent pas encore se connecter
desk-send-all-again = Tout renvoyer
desk-cancel-all = Tout annuler
desk-count-waiting = En attente
desk-count-deferred = Différées
desk-count-sent = Envoyées
desk-count-failed = Échouées
desk-count-answered = Acceptées
desk-stage-waiting = en attente
desk-stage-deferred = différée
desk-stage-sent = envoyée
desk-stage-failed = échouée
desk-stage-answered = acceptée
desk-stage-expired = expirée
desk-again = Renvoyer
desk-send-again = Renvoyer
desk-withdraw = Annuler
desk-none-in-stage = Aucune invitation n’est dans cet état.
desk-none-open = Aucune invitation en attente. Invitez tout le monde ici, ou sélectionnez des utilisateurs sur la page Utilisateurs.
desk-not-answered = En attente
desk-valid-until = valable jusqu’au { $time }
desk-invited = Invitations : { $count }.
desk-cancelled = Annulées : { $count }.
desk-skipped = Ignorées : { $count } ({ $why }).
desk-send-invitations = Envoyer les invitations
desk-send-lead = Rien n’a encore été envoyé. Les liens des e-mails précédents restent valables.
desk-cancel-invitations = Annuler les invitations
desk-cancel-lead = Rien n’a encore été modifié. Les e-mails en attente ne seront pas envoyés et tous les liens deviennent invalides.
desk-will-invite = Seront invités
desk-will-cancel = Seront annulées
desk-will-skip = Ignorées : { $why }
desk-all-invitations = Toutes les invitations
desk-unchanged = Rien n’a été modifié : { $why }.
desk-status-waiting = En attente d’envoi à { $address }
desk-status-deferred = Pas encore envoyée : { $why }
desk-status-failed = Échec : { $why }
desk-status-expired = Envoyée à { $address } le { $time } ; le lien n’est plus valable
desk-status-sent = Envoyée à { $address } le { $time } ; valable jusqu’au { $expires }
desk-skip-not-found = compte inexistant
desk-skip-not-person = pas un utilisateur
desk-skip-can-log-in = peut déjà se connecter
desk-skip-inactive = désactivé, expiré ou pas encore valide
desk-skip-no-address = pas d’adresse e-mail
desk-skip-not-permitted = a un rôle ou est lié à un fournisseur, il faut donc un administrateur
desk-skip-already-invited = déjà invité
desk-skip-not-invited = pas d’invitation en cours

desk-attention = À traiter
desk-no-attention = Rien ne requiert votre attention.
desk-mfa-coverage = Utilisateurs avec MFA
desk-waiting-requests =
    { $count ->
        [one] { $count } demande d’accès attend votre approbation.
       *[other] { $count } demandes d’accès attendent votre approbation.
    }
desk-undelivered =
    { $count ->
        [one] { $count } invitation n’a pas pu être remise.
       *[other] { $count } invitations n’ont pas pu être remises.
    }
desk-pending =
    { $count ->
        [one] { $count } invitation reste sans réponse.
       *[other] { $count } invitations restent sans réponse.
    }
desk-open-tasks =
    { $count ->
        [one] { $count } application a peut-être encore un compte actif.
       *[other] { $count } applications ont peut-être encore un compte actif.
    }
desk-review = Examiner
desk-show-invitations = Voir les invitations
desk-show-tasks = Voir les tâches
desk-show-logins = Voir les connexions récentes
desk-last-login-failed = La dernière connexion a échoué ({ $time }) : { $why }.
desk-all-results = Voir tous les résultats
desk-url = URL
desk-range = { $range } sur { $count }
desk-first-page = Première page
desk-mfa = MFA
desk-on = activée
desk-profile = Profil
desk-security = Sécurité
desk-activity = Activité
desk-member-of = Membre de
desk-role = Rôle : { $role }
desk-role-reader = Lecteur
desk-role-auditor = Auditeur
desk-role-help-desk = Assistance
desk-role-user-manager = Gestionnaire des utilisateurs
desk-role-admin = Administrateur
desk-no-access = L’utilisateur n’a accès à aucune application.
desk-was-disabled = L’utilisateur est désactivé et ne peut plus se connecter.
desk-disable-lead = Les connexions sont bloquées immédiatement. Vous pouvez réactiver le compte à tout moment.
