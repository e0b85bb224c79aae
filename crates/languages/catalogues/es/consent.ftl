### Model-written translation. No native speaker has reviewed it.

consent-title = ¿Autorizar a { $app }?
consent-lead = { $app } obtendrá:
consent-allow = Autorizar
consent-cancel = Cancelar
consent-destination = El acceso se concede a
consent-local-program = Un programa de este dispositivo ({ $address }). Autorízalo solo si acabas de empezar a iniciar sesión en él.
consent-openid = Tu identidad en esta organización
consent-profile = Tu nombre, nombre de usuario, idioma y zona horaria
consent-email = Tu dirección de correo
consent-phone = Tu número de teléfono
consent-groups = Los grupos a los que perteneces
consent-offline = Acceso a estos datos hasta que lo retires, incluso con la sesión cerrada
consent-cli = Acceso de administración desde una línea de comandos, durante un máximo de 8 horas: podrá hacer todo lo que permitan tus roles
consent-api = Acceso a { $api } en tu nombre
consent-api-scopes = Acceso a { $api } en tu nombre: { $scopes }
