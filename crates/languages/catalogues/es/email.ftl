### Model-written translation. No native speaker has reviewed it.

email-greeting = Hola, { $name }:
email-username = Nombre de usuario
email-fact = { $label }: { $value }
email-expiry = Este enlace funciona una sola vez y caduca en { $duration } ({ $time }).
email-link-hint = Si el botón no funciona, copia este enlace en tu navegador:
email-help = ¿Necesitas ayuda?
email-help-admin = ¿Necesitas ayuda? Contacta con tu administrador.
email-sent-by = Este es un correo automático de { $site }.
email-time = { $day } de { $month } de { $year } a las { $clock } UTC
email-month =
    { $count ->
        [1] enero
        [2] febrero
        [3] marzo
        [4] abril
        [5] mayo
        [6] junio
        [7] julio
        [8] agosto
        [9] septiembre
        [10] octubre
        [11] noviembre
       *[12] diciembre
    }
