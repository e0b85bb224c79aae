### Model-written translation. No native speaker has reviewed it.

script-easy = Fácil de adivinar
script-good = Buena
script-hard = Difícil de adivinar
script-strength = Seguridad de la contraseña
script-show = Mostrar
script-hide = Ocultar
script-copy = Copiar
script-copy-value = Copiar: { $value }
script-copied = Copiado
script-download = Descargar
script-or = o
script-passkey-log-in = Iniciar sesión con una llave de acceso
script-passkey-confirm = Usar una llave de acceso
script-passkey-exists = Este dispositivo o llave de seguridad ya tiene una llave de acceso para tu cuenta.
script-passkey-unused = No se ha usado ninguna llave de acceso: has cancelado, se agotó el tiempo o este dispositivo no tiene ninguna. Inténtalo de nuevo.
script-passkey-failed = El navegador no ha podido usar una llave de acceso: { $value }
script-passkey-unsupported = Este navegador no admite llaves de acceso.
script-passkey-host = Las llaves de acceso solo funcionan en { $value }.
script-passkey-create = Crear una llave de acceso e iniciar sesión
script-passkey-advice = Con una llave de acceso inicias sesión con tu huella, tu rostro o el PIN del dispositivo, sin contraseña.
script-select-all = Seleccionar todo
script-select-one = Selecciona al menos una cuenta.
script-selected-one = la cuenta seleccionada
script-selected = las { $value } cuentas seleccionadas
script-outdated = Esta página no se actualiza desde las { $value }. Vuelve a cargarla.
