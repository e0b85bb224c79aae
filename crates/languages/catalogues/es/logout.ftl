### Model-written translation. No native speaker has reviewed it.

logout-question = ¿Cerrar sesión?
logout-submit = Cerrar sesión
logout-by-app = { $app } solicita cerrar tu sesión en todas partes.
logout-apps-remain = Puede que aún tengas sesiones abiertas en aplicaciones.
logout-done = Has cerrado sesión
logout-no-session = Este navegador no tiene ninguna sesión iniciada
logout-log-in-again = Volver a iniciar sesión
