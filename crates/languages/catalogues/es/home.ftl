### Model-written translation. No native speaker has reviewed it.

home-title = Mis aplicaciones
home-welcome = Te damos la bienvenida, { $name }
home-welcome-lead = Tu cuenta está lista. Tu nombre de usuario es { $name }.
home-no-apps = Aún no hay aplicaciones para ti. Aparecerán aquí en cuanto tu administrador te dé acceso. Mientras tanto, puedes comprobar que tu nombre y tu dirección de correo son correctos.
home-no-apps-for-operator = Aún no hay aplicaciones para ti. Una aplicación aparece aquí si tiene una dirección y puedes abrirla.
home-check-account = Revisar mis datos
home-all-apps = Todas las aplicaciones
home-new-app = Nueva aplicación
home-requestable = Aplicaciones que puedes solicitar
home-passkey = Inicia sesión más rápido con una llave de acceso
home-connected = Aplicaciones conectadas
home-connected-lead = Estas aplicaciones pueden leer datos sobre ti porque has iniciado sesión en ellas. Si retiras el acceso a una, te pedirá que vuelvas a iniciar sesión. Puede tardar unos minutos.
home-none-connected = Ninguna aplicación tiene acceso a tus datos.
home-app = Aplicación
home-access = Acceso
home-end-access = Revocar el acceso
home-end-access-of = a { $app }
home-access-ended = La aplicación ya no tiene acceso.
