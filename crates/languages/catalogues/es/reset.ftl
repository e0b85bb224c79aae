### Model-written translation. No native speaker has reviewed it.

reset-title = ¿Has olvidado tu contraseña?
reset-lead = Recibirás un correo con un enlace para establecer una contraseña nueva.
reset-submit = Enviar el enlace
reset-sent = Si esta cuenta existe, se ha enviado un enlace a su dirección de correo. Es válido durante una hora. Si no lo recibes, consulta a tu administrador.
reset-subject = Una contraseña nueva para tu cuenta de { $site }
reset-mail =
    Hola, { $name }:

    Abre este enlace para establecer una contraseña nueva en tu cuenta de { $site }:

    { $link }

    Sirve una sola vez, hasta el { $time }. Si no lo has solicitado, no hagas nada:
    tu contraseña no cambiará.
