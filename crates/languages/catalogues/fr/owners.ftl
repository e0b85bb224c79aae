### Model-written translation. No native speaker has reviewed it.

owners-title = Demandes et revues
owners-waiting = En attente de votre réponse
owners-none-waiting = Aucune demande n’est en attente.
owners-person = Personne
owners-approve = Approuver
owners-refuse = Refuser
owners-groups = Groupes dont vous êtes responsable
owners-description = Description
owners-own = Vos demandes
owners-state = État
owners-open = en attente
owners-approved = approuvée
owners-refused = refusée
owners-withdrawn = retirée
owners-withdraw = Retirer
owners-ask = Demander un accès
owners-none-requestable = Il n’y a aucun autre groupe que vous puissiez demander.
owners-reason-help = Les responsables du groupe et les administrateurs peuvent le lire.
owners-send = Envoyer la demande
owners-done-ask = Votre demande a été envoyée. La réponse apparaîtra sur cette page.
owners-done-withdraw = La demande a été retirée.
owners-done-approve = La demande a été approuvée.
owners-done-refuse = La demande a été refusée.
owners-members = Membres
owners-member = Membre
owners-no-members = Le groupe n’a aucun membre.
owners-more = Autres membres
owners-review-lead = Renouvelez les membres qui doivent rester. Les autres appartenances prennent fin à la date indiquée.
owners-permanent = sans date de fin
owners-due = se termine bientôt
owners-selection = Sélection
owners-selected = Membres sélectionnés
owners-renew = Renouveler pour { $duration }
owners-remove = Retirer maintenant
owners-apply = Appliquer
owners-select = Sélectionnez au moins un membre.
owners-add-title = Ajouter un membre
owners-add-help = Saisissez un identifiant, ou le début d’un nom, puis choisissez la personne.
owners-add = Ajouter
owners-no-account = Personne n’a cet identifiant.
owners-privileged = Ce groupe est privilégié. Seuls les opérateurs modifient ses membres.
owners-own-membership = Vous ne pouvez pas approuver, ajouter ou renouveler votre propre appartenance. Demandez à un autre responsable ou à votre administrateur.
owners-not-requestable = Ce groupe n’accepte pas les demandes de ce compte.
owners-already-member = Vous êtes déjà membre de ce groupe.
owners-already-asked = Vous avez déjà demandé ce groupe. Attendez la réponse, ou un jour après un refus ou un retrait.
owners-too-many = Vous ou ce groupe avez trop de demandes. Réessayez quand certaines auront une réponse, ou demain.
owners-no-request = Cette demande n’est plus en attente.
owners-asked-subject = { $person } demande à rejoindre { $group }
owners-asked-mail =
    Bonjour { $name },

    { $person } demande à rejoindre votre groupe { $group } chez { $site }.
    Lisez le motif et répondez avant le { $time } :

    { $link }
owners-approved-subject = Votre demande pour { $group } a été approuvée
owners-approved-mail =
    Bonjour { $name },

    Vous êtes maintenant membre du groupe { $group } chez { $site }.

    { $link }
owners-refused-subject = Votre demande pour { $group } a été refusée
owners-refused-mail =
    Bonjour { $name },

    Votre demande pour rejoindre le groupe { $group } chez { $site } a été refusée.

    { $link }
owners-review-subject = Vérifiez les membres de { $group }
owners-review-mail =
    Bonjour { $name },

    Votre groupe { $group } chez { $site } doit être vérifié.
    Appartenances qui prennent bientôt fin : { $number }. La première prend fin le { $time }.
    Renouvelez les membres qui doivent rester :

    { $link }
