### Model-written translation. No native speaker has reviewed it.

refusal-title = Sin acceso
refusal-app = Tu cuenta { $name } no tiene acceso a { $app }. Si lo necesitas, consulta a tu administrador.
refusal-stranger = Tu cuenta { $name } no tiene acceso a { $app } porque se creó o recibió su contraseña sin iniciar sesión. Si lo necesitas, consulta a tu administrador.
refusal-no-mail = Tu cuenta { $name } no tiene acceso a { $app } porque no tiene dirección de correo. Si lo necesitas, consulta a tu administrador.
refusal-api = Tu cuenta { $name } no tiene acceso a la API que solicita { $app }. Si lo necesitas, indica este motivo a tu administrador: { $reason }.
refusal-by-proxy = No tienes acceso a esta aplicación.
refusal-other-browser = Este inicio de sesión se empezó en otro navegador o las cookies están bloqueadas. Vuelve a abrir la aplicación.
refusal-factor = Se requiere MFA
refusal-unconfirmed-factor = { $app } exige un segundo factor confirmado y tu cuenta no tiene ninguno.
refusal-no-console = Este inicio de sesión exige un segundo factor y tu cuenta no tiene ninguno. Se añaden en la consola web, que está desactivada en este servidor. Consulta a tu administrador.
refusal-expired = El inicio de sesión ha caducado
refusal-expired-text = Ya no se puede continuar este inicio de sesión. Vuelve a abrir la aplicación.
refusal-show-apps = Ver mis aplicaciones
refusal-unknown-app = Aplicación desconocida
refusal-unknown-app-text = La aplicación se ha eliminado, desactivado o modificado.
refusal-invalid-request = La aplicación ha enviado una solicitud no válida
refusal-invalid-request-advice = Vuelve a la aplicación e inténtalo de nuevo. Si no funciona, comunica a su administrador lo que dice esta página.
refusal-invalid-address-advice = Si administras esta aplicación: un administrador con la sesión iniciada aquí puede ver qué direcciones tiene registradas.
