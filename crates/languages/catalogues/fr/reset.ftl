### Model-written translation. No native speaker has reviewed it.

reset-title = Mot de passe oublié ?
reset-lead = Vous recevrez un e-mail avec un lien pour définir un nouveau mot de passe.
reset-submit = Envoyer le lien
reset-sent = Si ce compte existe, un lien vient d’être envoyé à son adresse e-mail. Il est valable une heure. Si vous ne recevez rien, contactez votre administrateur.
reset-subject = Un nouveau mot de passe pour votre compte { $site }
reset-mail =
    Bonjour { $name },

    Ouvrez ce lien pour définir un nouveau mot de passe pour votre compte { $site } :

    { $link }

    Il ne sert qu’une fois, jusqu’au { $time }. Si vous ne l’avez pas demandé,
    ne faites rien : votre mot de passe reste inchangé.
