### Model-written translation. No native speaker has reviewed it.

invitation-subject = Votre compte chez { $site }
invitation-text =
    Bonjour { $name },

    Vous avez un nouveau compte chez { $site }. Votre identifiant est : { $login }

    Ouvrez ce lien pour choisir une clé d’accès ou un mot de passe :

    { $link }

    Le lien ne sert qu’une fois et expire le { $until }. Ne le transmettez pas.
    S’il a expiré, demandez une nouvelle invitation à votre administrateur.
