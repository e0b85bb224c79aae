### Model-written translation. No native speaker has reviewed it.

## Overview and lists

desk-total = { $count } en total
desk-deleted = Eliminado. Puedes restaurarlo durante un tiempo.
desk-new-group = Nuevo grupo
desk-new-account = Nuevo usuario
desk-new-service-account = Nueva cuenta de servicio
desk-import = Importar un archivo
desk-own-groups = Estos son los grupos a los que perteneces.
desk-no-such-group = No hay ningún grupo con ese nombre.
desk-name-and-mail = Nombre, dirección de correo
desk-name = Nombre
desk-mail = Correo
desk-any = cualquiera
desk-in-group = En el grupo
desk-state = Estado
desk-last-login = Último acceso
desk-roles = Roles
desk-search = Buscar
desk-select = Seleccionar
desk-no-group-found = No se encontró ningún grupo.
desk-no-account-found = No se encontraron usuarios.
desk-continue-search = Continuar la búsqueda
desk-next-page = Página siguiente
desk-nothing-so-far = Por ahora no se ha encontrado nada.
desk-unfinished = La búsqueda no ha terminado: solo se examinó una parte del directorio, así que pueden faltar filas.
desk-search-all = Buscar en todo el directorio
desk-within-7-days = en los últimos 7 días
desk-within-30-days = en los últimos 30 días
desk-over-30-days = hace más de 30 días
desk-over-90-days = hace más de 90 días
desk-over-a-year = hace más de un año
desk-none-recorded = ninguno registrado
desk-active = activa
desk-disabled = desactivada
desk-outside-validity = caducada o aún no válida
desk-locked = bloqueada por contraseñas incorrectas
desk-without-password = sin activar
desk-selected = los usuarios seleccionados
desk-all-matching = todas las que coinciden, en todas las páginas
desk-apply-to = Aplicar a
desk-target-group = Grupo de destino
desk-export = Exportar como CSV

## The page of an account

desk-send-invitation = Enviar invitación
desk-new-password = Nueva contraseña
desk-reset-factors = Restablecer MFA
desk-access-report = Informe de accesos
desk-provider = Proveedor de identidad
desk-unlock = Desbloquear
desk-enable = Activar
desk-disable = Desactivar
desk-back = Volver a la cuenta
desk-created = Creación
desk-last-change = Último cambio
desk-id = ID
desk-was-created = Creado.
desk-was-restored = Restaurado.
desk-was-undone = Se deshizo el cambio.
desk-rule = Regla
desk-sessions-ended = Se cerraron todas las sesiones y se revocaron todos los tokens. «Aplicaciones conectadas» indica las que pueden conservar su sesión.
desk-ways = Métodos de inicio de sesión
desk-password = Contraseña
desk-set = definida
desk-at-source = gestionada por el directorio de la organización
desk-none = no hay
desk-not-used = aún sin usar
desk-last-used = último uso { $time }
desk-codes-left = quedan { $count }
desk-codes = Códigos
desk-codes-locked = bloqueados hasta { $time }
desk-second-factor = MFA
desk-required-missing = obligatorio, y falta
desk-required = obligatorio
desk-optional = opcional
desk-invitation = Invitación
desk-no-sessions = No hay sesiones activas.
desk-apps = Aplicaciones conectadas
desk-app = Aplicación
desk-no-apps = Ninguna aplicación tiene acceso a sus datos.
desk-no-apps-known = Ninguna aplicación tiene acceso a sus datos. Los gestores de usuarios también ven las que pueden conservar una sesión propia.
desk-access-ended = Estado
desk-app-told = acceso revocado; se avisa a la aplicación
desk-app-not-told = acceso revocado; no se avisa a la aplicación, que puede conservar su propia sesión
desk-first-rows = Las primeras { $shown } de { $count }.
desk-linked = Cuentas vinculadas
desk-linked-lead = Una nueva contraseña no las cambia. Al desvincular se cierran todas las sesiones.
desk-account-there = Cuenta externa
desk-removed-provider = un proveedor eliminado
desk-unlink = Desvincular
desk-usable = utilizable
desk-not-usable = no utilizable

## Recent logins

desk-logins = Accesos recientes
desk-search-events = Buscar en todos los eventos
desk-logins-missing = Faltan los accesos de { $servers }.
desk-time = Hora
desk-result = Resultado
desk-way = Método
desk-to = En
desk-there-are-none = No hay.
desk-logged-in = acceso correcto
desk-repeats = { $count } veces desde { $time }
desk-by-web = web
desk-by-password = contraseña
desk-by-passkey = llave de acceso
desk-by-password-and-passkey = contraseña y llave de acceso
desk-by-password-and-code = contraseña y código
desk-by-password-and-recovery-code = contraseña y código de recuperación
desk-by-remembered-device = contraseña en un dispositivo recordado
desk-by-provider = proveedor de identidad
desk-by-provider-and-factor = proveedor de identidad y MFA
desk-by-token = token
desk-by-client-secret = secreto de cliente
desk-by-session = sesión
desk-failed-wrong-password = contraseña incorrecta
desk-failed-password-expired = la contraseña ha caducado o debe cambiarse en el directorio
desk-failed-no-password = la cuenta no tiene contraseña
desk-failed-disabled = cuenta desactivada
desk-failed-expired = cuenta caducada
desk-failed-not-yet-valid = cuenta aún no válida
desk-failed-locked = cuenta bloqueada por contraseñas incorrectas
desk-failed-throttled = sin comprobar, tras demasiados fallos
desk-failed-second-factor-needed = se requiere MFA
desk-failed-wrong-code = código incorrecto
desk-failed-codes-locked = códigos bloqueados tras varios fallos
desk-failed-factor-reused = código o firma ya usados
desk-failed-unknown-passkey = llave de acceso desconocida o eliminada
desk-failed-passkey-refused = respuesta no válida de la llave de acceso
desk-failed-wrong-token = token incorrecto
desk-failed-token-expired = token caducado
desk-failed-not-admitted = falta un claim que exige el proveedor
desk-failed-not-in-group = en ningún grupo que abra la aplicación
desk-failed-no-mail-address = la aplicación necesita una dirección de correo
desk-failed-not-vouched = cuenta creada o tomada sin iniciar sesión
desk-failed-no-api-access = sin acceso a la API de la aplicación
desk-failed-name-unconfirmed = la aplicación necesita un nombre de usuario confirmado
desk-failed-app-closed = aplicación desactivada o sin este flujo

## Passwords, links and second factors

desk-no-password-right = No puedes definir la contraseña de esta cuenta.
desk-set-password = Definir contraseña
desk-set-yourself = Definirla tú
desk-set-yourself-lead = Así tú también conoces la contraseña, por lo que es mejor el enlace. Las sesiones de la cuenta se cierran.
desk-link-title = Enlace para restablecer la contraseña
desk-link-lead = Con este enlace, el usuario puede definir una nueva contraseña. Sirve una vez, durante un día. Los enlaces anteriores de la cuenta dejan de valer.
desk-link-lead-first = Con este enlace, el usuario puede elegir una llave de acceso o una contraseña. Sirve una vez, durante un día. Los enlaces anteriores de la cuenta dejan de valer.
desk-link-address = Los correos se envían a { $address }.
desk-link-here = mostrarlo aquí
desk-link-by-mail = enviarlo por correo
desk-link-delivery = Entrega
desk-link-create = Crear enlace
desk-link = Enlace
desk-link-valid = Válido hasta
desk-link-give = Entrega este enlace a { $name } y a nadie más: quien lo use primero puede entrar en la cuenta. Solo se muestra una vez.
desk-link-not-sent = No se envió el correo: { $why }. Entrega el enlace al usuario de otra forma.
desk-link-sent = El enlace va de camino a { $address }.
desk-confirm-title = Enlace de confirmación de MFA
desk-confirm-lead = El directorio de la organización gestiona la contraseña de este usuario; restablécela allí. Con este enlace, el usuario puede confirmar un segundo factor. Sirve una vez, durante un día. Los enlaces anteriores de la cuenta dejan de valer.
desk-confirm-give = Entrega este enlace a { $name } y a nadie más: quien lo tenga junto con la contraseña puede confirmar un segundo factor. Solo se muestra una vez.
desk-no-reset-right = Esta cuenta no tiene segundos factores que puedas restablecer.
desk-factors = Métodos de MFA
desk-reset-with-password = Si el usuario ha perdido todos los métodos de MFA y códigos de recuperación, tras restablecerlos podrá entrar solo con la contraseña.
desk-reset-without-password = El usuario no tiene contraseña. Si ha perdido sus llaves de acceso, restablece la MFA y dale luego un enlace nuevo.
desk-reset-warning = Verifica primero la identidad del usuario. Sus sesiones se cierran y recibe un correo. No se puede deshacer.
desk-reset-not-needed = La cuenta no tiene segundo factor.
desk-reset-sent = Se restablecieron los segundos factores. Va un correo de camino a { $address }.
desk-reset-not-sent = Se restableció la MFA. Avisa tú al usuario, porque no recibe ningún correo: { $why }.
desk-reset-needs-link = La cuenta no tiene contraseña, así que el usuario necesita un enlace para volver a entrar.

## The form behind Edit

desk-edit-title = Editar { $name }
desk-nothing-to-edit = Aquí no puedes cambiar nada.
desk-contact = Contacto
desk-organisation = Organización
desk-access = Acceso
desk-other = Otros
desk-is-disabled = Desactivada
desk-disabled-by = Desactivada por
desk-hold-manual = Un administrador
desk-hold-inactivity = Inactividad
desk-hold-scim = Cliente SCIM { $name }. La próxima sincronización puede volver a desactivar la cuenta.
desk-hold-source = Origen { $name }. La próxima sincronización puede volver a desactivar la cuenta.
desk-keep-disabled = Mantener desactivada
desk-locked-until = Bloqueada hasta
desk-group-name = Nombre del grupo
desk-zone = Zona horaria: { $zone }
desk-delete = Eliminar
desk-delete-effects = ¿Quién perdería el acceso?
desk-delete-lead = Durante un tiempo puedes restaurarlo en la página «Deleted».

## Groups and members

desk-groups-and-roles = Grupos y roles
desk-group = Grupo
desk-membership = Pertenencia
desk-role-from = { $role } (del grupo { $group })
desk-remove = Quitar
desk-remove-from = de { $group }
desk-direct = directa
desk-indirect = a través de otro grupo
desk-origin-manual = Alta manual
desk-origin-rule = Alta por regla
desk-origin-provider = Alta por el proveedor de identidad { $name }
desk-origin-source = Alta por el origen { $name }
desk-until = { $what }, hasta { $time }
desk-shared-groups = Solo se muestran los grupos en los que tú también estás.
desk-no-roles = Roles: ninguno
desk-its-roles = Roles: { $roles }
desk-first-groups = La tabla muestra los primeros { $shown } de { $count } grupos.
desk-no-groups = No está en ningún grupo.
desk-add-to-group = Añadir a un grupo
desk-term = Duración
desk-no-end = sin caducidad
desk-permanent = quitar la caducidad
desk-reason = Motivo, si tiene fin
desk-add = Añadir
desk-find-members = Buscar usuarios y grupos
desk-members = Miembros
desk-add-member = Añadir un miembro
desk-add-member-help = Un nombre de usuario o el nombre de un grupo. Los miembros de ese grupo también pasan a ser miembros.
desk-yes = sí
desk-no = no
desk-no-members = No tiene miembros.
desk-more-members = Más miembros
desk-nothing-found = No se encontró nada.
desk-members-unfinished = La búsqueda no ha terminado, así que pueden faltar filas.
desk-all-members = Listar todos los miembros que coinciden
desk-name-or-kind = Nombre completo o tipo
desk-direct-member = Miembro directo
desk-kind-group = grupo
desk-kind-user = usuario
desk-kind-service = cuenta de servicio
desk-kind-app = aplicación
desk-kind-provider = proveedor de identidad

## Invitations

desk-invitations = Invitaciones
desk-invitations-lead = Una invitación es un correo con un enlace válido durante una semana. En él, el usuario elige una llave de acceso o una contraseña.
desk-no-mail-server = Las invitaciones necesitan un servidor de correo. Pide a un administrador que configure uno.
desk-some-deferred = Algunos correos aún no se han enviado y se reintentan cada minuto: { $why }
desk-progress = Progreso
desk-invite-all = Invitar a quienes aún no pueden entrar
desk-send-all-again = Reenviar todas
desk-cancel-all = Cancelar todas
desk-count-waiting = En espera
desk-count-deferred = Aplazadas
desk-count-sent = Enviadas
desk-count-failed = Fallidas
desk-count-answered = Aceptadas
desk-stage-waiting = en espera
desk-stage-deferred = aplazada
desk-stage-sent = enviada
desk-stage-failed = fallida
desk-stage-answered = aceptada
desk-stage-expired = caducada
desk-again = Reenviar
desk-send-again = Reenviar
desk-withdraw = Cancelar
desk-none-in-stage = Ninguna invitación está en este estado.
desk-none-open = No hay invitaciones pendientes. Invita aquí a todos, o selecciona usuarios en la página Usuarios.
desk-not-answered = Pendientes
desk-valid-until = válida hasta { $time }
desk-invited = Invitaciones: { $count }.
desk-cancelled = Canceladas: { $count }.
desk-skipped = Omitidas: { $count } ({ $why }).
desk-send-invitations = Enviar invitaciones
desk-send-lead = Aún no se ha enviado nada. Los enlaces de correos anteriores siguen siendo válidos.
desk-cancel-invitations = Cancelar invitaciones
desk-cancel-lead = Aún no se ha cambiado nada. Los correos en espera no se enviarán y todos los enlaces dejan de valer.
desk-will-invite = Se invitarán
desk-will-cancel = Se cancelarán
desk-will-skip = Omitidas: { $why }
desk-all-invitations = Todas las invitaciones
desk-unchanged = No se cambió nada: { $why }.
desk-status-waiting = Pendiente de envío a { $address }
desk-status-deferred = Aún no enviada: { $why }
desk-status-failed = Fallida: { $why }
desk-status-expired = Enviada a { $address } el { $time }; el enlace ya no es válido
desk-status-sent = Enviada a { $address } el { $time }; válida hasta { $expires }
desk-skip-not-found = la cuenta no existe
desk-skip-not-person = no es un usuario
desk-skip-can-log-in = ya puede entrar
desk-skip-inactive = desactivada, caducada o aún no válida
desk-skip-no-address = sin dirección de correo
desk-skip-not-permitted = tiene un rol o está vinculada a un proveedor, así que requiere un administrador
desk-skip-already-invited = ya invitada
desk-skip-not-invited = sin invitación abierta

desk-attention = Requiere atención
desk-no-attention = Nada requiere su atención.
desk-mfa-coverage = Usuarios con MFA
desk-waiting-requests =
    { $count ->
        [one] { $count } solicitud de acceso espera su aprobación.
       *[other] { $count } solicitudes de acceso esperan su aprobación.
    }
desk-undelivered =
    { $count ->
        [one] No se pudo entregar { $count } invitación.
       *[other] No se pudieron entregar { $count } invitaciones.
    }
desk-pending =
    { $count ->
        [one] Hay { $count } invitación sin aceptar.
       *[other] Hay { $count } invitaciones sin aceptar.
    }
desk-open-tasks =
    { $count ->
        [one] { $count } aplicación puede tener aún una cuenta activa.
       *[other] { $count } aplicaciones pueden tener aún una cuenta activa.
    }
desk-review = Revisar
desk-show-invitations = Ver invitaciones
desk-show-tasks = Ver tareas
desk-show-logins = Ver inicios de sesión recientes
desk-last-login-failed = El último inicio de sesión falló ({ $time }): { $why }.
desk-all-results = Ver todos los resultados
desk-url = URL
desk-range = { $range } de { $count }
desk-first-page = Primera página
desk-mfa = MFA
desk-on = activada
desk-profile = Perfil
desk-security = Seguridad
desk-activity = Actividad
desk-member-of = Miembro de
desk-role = Rol: { $role }
desk-role-reader = Lector
desk-role-auditor = Auditor
desk-role-help-desk = Soporte técnico
desk-role-user-manager = Gestor de usuarios
desk-role-admin = Administrador
desk-no-access = El usuario no tiene acceso a ninguna aplicación.
desk-was-disabled = El usuario está desactivado y ya no puede iniciar sesión.
desk-disable-lead = Los inicios de sesión se bloquean de inmediato. Puede volver a activar la cuenta en cualquier momento.
