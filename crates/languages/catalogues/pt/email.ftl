### Model-written translation. No native speaker has reviewed it.

email-greeting = Olá, { $name },
email-username = Nome de usuário
email-fact = { $label }: { $value }
email-expiry = Este link funciona uma única vez e expira em { $duration } ({ $time }).
email-link-hint = Se o botão não funcionar, copie este link para o seu navegador:
email-help = Precisa de ajuda?
email-help-admin = Precisa de ajuda? Fale com seu administrador.
email-sent-by = Este é um e-mail automático de { $site }.
email-time = { $day } de { $month } de { $year } às { $clock } UTC
email-month =
    { $count ->
        [1] janeiro
        [2] fevereiro
        [3] março
        [4] abril
        [5] maio
        [6] junho
        [7] julho
        [8] agosto
        [9] setembro
        [10] outubro
        [11] novembro
       *[12] dezembro
    }
