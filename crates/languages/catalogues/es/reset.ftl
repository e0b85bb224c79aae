### Model-written translation. No native speaker has reviewed it.

reset-title = ¿Has olvidado tu contraseña?
reset-exceptions = No se envía ningún correo a las cuentas con un rol de administración ni a las que inician sesión con otro servicio.
reset-at-source = Si el directorio de tu organización gestiona tu contraseña, como la de Windows, restablécela allí o consulta a tu administrador. Un enlace de este sitio no puede cambiarla.
reset-unavailable = Este sitio no envía correos para restablecer la contraseña. Pide un enlace a tu administrador.
reset-lead = Recibirás un correo con un enlace para establecer una contraseña nueva.
reset-submit = Enviar el enlace
reset-sent = Si esta cuenta existe, se ha enviado un enlace a su dirección de correo. Es válido durante una hora. Si no lo recibes, consulta a tu administrador.
reset-subject = Restablece tu contraseña de { $site }
reset-source-subject = Tu cuenta de { $site }
reset-email-lead = Hemos recibido una solicitud para establecer una contraseña nueva en tu cuenta de { $site }.
reset-email-button = Restablecer la contraseña
reset-email-note = Si no lo has solicitado, puedes ignorar este correo. Tu contraseña no cambiará.
