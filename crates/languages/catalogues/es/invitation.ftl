### Model-written translation. No native speaker has reviewed it.

invitation-subject = Tu cuenta en { $site }
invitation-text =
    Hola, { $name }:

    Tienes una cuenta nueva en { $site }. Tu nombre de usuario es: { $login }

    Abre este enlace para elegir una llave de acceso o una contraseña:

    { $link }

    El enlace funciona una sola vez, hasta el { $until }. No lo compartas.
    Si ha caducado, pide una nueva invitación a tu administrador.
