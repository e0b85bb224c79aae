### Model-written translation. No native speaker has reviewed it.

device-title = Iniciar sesión en otro dispositivo
device-lead = Introduce el código que muestra tu dispositivo.
device-malformed-code = Un código tiene ocho letras, sin vocales, por ejemplo BCDF-GHJK.
device-unknown-code = Ningún dispositivo espera este código. Puede que haya caducado: pide otro en el dispositivo.
device-question = ¿Iniciar sesión en { $app } en otro dispositivo?
device-caution = Permítelo solo si acabas de empezar tú este inicio de sesión y el dispositivo muestra este código.
device-address = Dirección del dispositivo
device-asked = Solicitado el
device-refuse = Rechazar
device-allowed = El dispositivo ha iniciado sesión
device-allowed-lead = Continúa en { $app }. Puedes cerrar esta página.
device-refused = Solicitud rechazada
device-refused-lead = El dispositivo no ha iniciado sesión.
