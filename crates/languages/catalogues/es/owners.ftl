### Model-written translation. No native speaker has reviewed it.

owners-title = Solicitudes y revisiones
owners-waiting = Esperan su respuesta
owners-none-waiting = No hay solicitudes pendientes.
owners-person = Persona
owners-approve = Aprobar
owners-refuse = Rechazar
owners-groups = Grupos de los que es responsable
owners-description = Descripción
owners-own = Sus solicitudes
owners-state = Estado
owners-open = pendiente
owners-approved = aprobada
owners-refused = rechazada
owners-withdrawn = retirada
owners-withdraw = Retirar
owners-ask = Solicitar acceso
owners-none-requestable = No hay más grupos que pueda solicitar.
owners-reason-help = Los responsables del grupo y los administradores pueden leerlo.
owners-send = Enviar la solicitud
owners-done-ask = Su solicitud se ha enviado. La respuesta aparecerá en esta página.
owners-done-withdraw = La solicitud se ha retirado.
owners-done-approve = La solicitud se ha aprobado.
owners-done-refuse = La solicitud se ha rechazado.
owners-members = Miembros
owners-member = Miembro
owners-no-members = El grupo no tiene miembros.
owners-more = Más miembros
owners-review-lead = Renueve a quienes deban quedarse. Las demás pertenencias terminan en la fecha indicada.
owners-permanent = sin fecha de fin
owners-due = termina pronto
owners-selection = Selección
owners-selected = Miembros seleccionados
owners-renew = Renovar por { $duration }
owners-remove = Quitar ahora
owners-apply = Aplicar
owners-select = Seleccione al menos un miembro.
owners-add-title = Añadir un miembro
owners-add-help = Escriba un nombre de usuario, o el comienzo de un nombre, y elija a la persona.
owners-add = Añadir
owners-no-account = Nadie tiene este nombre de usuario.
owners-privileged = Este grupo es privilegiado. Solo los operadores cambian sus miembros.
owners-own-membership = No puede aprobar, añadir ni renovar su propia pertenencia. Pídaselo a otro responsable o a su administrador.
owners-not-requestable = Este grupo no acepta solicitudes de esta cuenta.
owners-already-member = Ya es miembro de este grupo.
owners-already-asked = Ya ha solicitado este grupo. Espere la respuesta, o un día tras un rechazo o una retirada.
owners-too-many = Usted o este grupo tienen demasiadas solicitudes. Vuelva a intentarlo cuando se respondan algunas, o mañana.
owners-no-request = Esta solicitud ya no está pendiente.
owners-asked-subject = { $person } solicita unirse a { $group }
owners-asked-mail =
    Hola, { $name }:

    { $person } solicita unirse a su grupo { $group } en { $site }.
    Lea el motivo y responda antes del { $time }:

    { $link }
owners-approved-subject = Su solicitud para { $group } se ha aprobado
owners-approved-mail =
    Hola, { $name }:

    Ya es miembro del grupo { $group } en { $site }.

    { $link }
owners-refused-subject = Su solicitud para { $group } se ha rechazado
owners-refused-mail =
    Hola, { $name }:

    Su solicitud para unirse al grupo { $group } en { $site } se ha rechazado.

    { $link }
owners-review-subject = Revise los miembros de { $group }
owners-review-mail =
    Hola, { $name }:

    Su grupo { $group } en { $site } necesita una revisión.
    Pertenencias que terminan pronto: { $number }. La primera termina el { $time }.
    Renueve a quienes deban quedarse:

    { $link }
