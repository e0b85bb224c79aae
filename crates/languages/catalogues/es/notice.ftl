### Model-written translation. No native speaker has reviewed it.

notice-password-set = Se ha cambiado tu contraseña
notice-password-removed = Se ha eliminado tu contraseña
notice-factor-added = Se ha añadido un segundo factor a tu cuenta
notice-factor-removed = Se ha eliminado un segundo factor de tu cuenta
notice-recovery-codes = Se han sustituido tus códigos de recuperación
notice-address = Se ha cambiado tu dirección de correo
notice-mail =
    Hola, { $name }:

    Este aviso se refiere a tu cuenta de { $site }.

    { $change } el { $time }.

    Si no lo esperabas, avisa de inmediato a tu administrador.
notice-dormant = Tu cuenta se desactivará
notice-dormant-mail =
    Hola, { $name }:

    Hace mucho que no usas tu cuenta de { $site }.

    Para conservarla, inicia sesión antes del { $time }.

    Después se desactivará, y solo tu administrador podrá volver a activarla.
notice-factors-reset = Se han restablecido tus segundos factores
notice-factors-reset-mail =
    Hola, { $name }:

    Un administrador ha eliminado las llaves de acceso, la aplicación de autenticación y los
    códigos de recuperación de tu cuenta de { $site }, y ha cerrado sus sesiones.
    Inicia sesión con tu contraseña y vuelve a añadir un segundo factor.
    Si no tienes contraseña, pide un enlace nuevo a tu administrador.

    Si no lo has solicitado, avisa de inmediato a tu administrador.
