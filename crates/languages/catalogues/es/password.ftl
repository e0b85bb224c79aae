### Model-written translation. No native speaker has reviewed it.

password-change = Cambiar la contraseña
password-lead = Se cerrarán todas tus demás sesiones.
password-current = Contraseña actual
password-new = Contraseña nueva
password-advice = Al menos { $count } caracteres de cualquier tipo, por ejemplo cuatro palabras, sin el nombre de usuario.
password-changed = Se ha cambiado la contraseña. Las sesiones iniciadas con la anterior se han cerrado.
password-short = La contraseña nueva es demasiado corta: debe tener al menos { $count } caracteres.
password-common = La contraseña nueva es una de las más comunes y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-login-name = La contraseña nueva contiene el nombre de usuario y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-real-name = La contraseña nueva es tu nombre y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-email = La contraseña nueva contiene la dirección de correo y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-site-name = La contraseña nueva es el nombre de este sitio y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-predictable = La contraseña nueva es una repetición, una secuencia o una palabra común con cifras, y se adivina enseguida. Elige otra, por ejemplo cuatro palabras de tu elección.
password-malformed = La contraseña está vacía, es demasiado larga o contiene un carácter no permitido. Usa caracteres visibles y espacios.
password-first = Establecer una contraseña
password-first-lead = Inicias sesión con una llave de acceso y no necesitas contraseña. Establece una para los programas que no admiten llaves de acceso.
password-at-source = El directorio de tu organización gestiona tu contraseña. Cámbiala allí.
