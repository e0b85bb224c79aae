### Model-written translation. No native speaker has reviewed it.

access-title = Acceso temporal
access-lead = Puede unirse a estos grupos por un tiempo. La pertenencia termina por sí sola.
access-group = Grupo
access-until = Miembro hasta
access-action = Acción
access-none = No hay ningún grupo al que pueda unirse.
access-no-member = no es miembro
access-leave = Salir
access-join = Unirse
access-choice = Grupo y duración
access-reason = Motivo
access-reason-help = Queda en el historial, y los administradores pueden leerlo.
access-reason-needed = Indique un motivo: una línea de 256 caracteres como máximo.
access-no-factor = Para unirse necesita una llave de acceso o una aplicación de autenticación que haya añadido o usado justo después de un enlace de contraseña. Pida ese enlace a un administrador.
access-stale = Para unirse debe haber iniciado sesión hace poco con su llave de acceso o un código.
access-log-in = Iniciar sesión de nuevo
