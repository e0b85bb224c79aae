### Model-written translation. No native speaker has reviewed it.

link-welcome = Te damos la bienvenida
link-welcome-to = Te damos la bienvenida a { $site }
link-welcome-lead = Solo falta un paso: configura tu inicio de sesión.
link-new-password = Establecer una contraseña nueva
link-confirm-lead = Este enlace no cambia tu contraseña. Confirma el segundo factor que uses o añadas en el plazo de una hora, en el mismo navegador.
link-login-name = Nombre de usuario
link-login-name-help = El nombre con el que inicias sesión. Puede tener letras, cifras y signos como . - _
link-real-name = Nombre completo
link-password-again = Confirma la contraseña
link-set-password = Establecer contraseña e iniciar sesión
link-passwords-differ = No se ha cambiado nada: las dos contraseñas no coinciden.
link-invalid-login-name = Este nombre de usuario no es válido: { $reason }.
link-invalid-real-name = Este nombre no es válido: { $reason }.
link-unverified-passkey = Esta llave de acceso no comprueba un PIN, una huella ni el rostro. Usa otra o establece una contraseña.
link-timed-out = La solicitud ha tardado demasiado. Puedes volver a enviar el formulario sin riesgo.
link-password-set = La contraseña está establecida. Inicia sesión con ella.
link-invalid = Enlace no válido
link-invalid-text = Este enlace ya no es válido: se ha usado, ha caducado o hay otro más reciente. Si lo has usado, inicia sesión con la contraseña o la llave de acceso que elegiste. Si no, pide otro enlace.
link-log-in = Iniciar sesión
