### Model-written translation. No native speaker has reviewed it.

email-greeting = Bonjour { $name },
email-username = Identifiant
email-fact = { $label } : { $value }
email-expiry = Ce lien est à usage unique et expire dans { $duration } ({ $time }).
email-link-hint = Si le bouton ne fonctionne pas, copiez ce lien dans votre navigateur :
email-help = Besoin d’aide ?
email-help-admin = Besoin d’aide ? Contactez votre administrateur.
email-sent-by = Ceci est un e-mail automatique de { $site }.
email-time = { $day } { $month } { $year } à { $clock } UTC
email-month =
    { $count ->
        [1] janvier
        [2] février
        [3] mars
        [4] avril
        [5] mai
        [6] juin
        [7] juillet
        [8] août
        [9] septembre
        [10] octobre
        [11] novembre
       *[12] décembre
    }
