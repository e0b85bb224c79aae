### Model-written translation. No native speaker has reviewed it.

problem-title-forbidden = No permitido
problem-title-not-found = No encontrado
problem-title-unavailable = No disponible temporalmente
problem-title-failed = La solicitud ha fallado
problem-title-login = No ha funcionado
problem-title-no-page = Página no encontrada
problem-no-page = No hay ninguna página en esta dirección.
problem-back = Volver a la página de inicio
problem-conflict = No se ha cambiado nada: otra persona ha guardado cambios desde que abriste esta página. Vuelve a abrirla para verlos.
problem-session-ended = No se ha cambiado nada: tu sesión ha terminado. Inicia sesión y repite el cambio.
problem-other-session = No se ha cambiado nada: el formulario pertenece a otra sesión. Vuelve a abrir la página y envíalo desde allí.
problem-other-site = No se ha cambiado nada: el formulario procede de otro sitio. Abre /console y envíalo desde allí.
problem-too-many-requests = Aún se están procesando demasiadas solicitudes de tu dirección. Inténtalo de nuevo en un momento.
problem-timed-out = La solicitud ha tardado demasiado. Comprueba si se hizo el cambio antes de repetirlo.
problem-no-majority = Este servidor no puede conectar con la mayoría de los servidores, así que por ahora no es posible iniciar sesión ni hacer cambios. Los cambios guardados no se pierden. Inténtalo de nuevo en unos instantes. Si el problema continúa, un administrador debe iniciar o volver a conectar los servidores.
problem-throttled = Demasiadas contraseñas incorrectas. Inténtalo de nuevo dentro de { $duration }.
problem-wrong-password = La contraseña es incorrecta.
problem-password-expired = La contraseña ha caducado o debe cambiarse. Cámbiala en el directorio de tu organización e inicia sesión con la nueva.
problem-forbidden = Tu cuenta no tiene permiso para hacer esto. Si lo necesitas, consulta a tu administrador.
problem-log-in-again = Para esto debes volver a iniciar sesión, con tu segundo factor si lo tienes.
problem-factor-used = Este código o este inicio de sesión con llave de acceso ya se usó o ha caducado. Inténtalo de nuevo.
problem-gone = Esto no existe o ya no existe.
problem-taken = Este valor ya pertenece a otra cuenta. Elige otro.
problem-source-unavailable = No se puede conectar con el directorio que comprueba esta contraseña. Inténtalo de nuevo más tarde.
problem-unavailable = El servicio no está disponible en este momento. Recarga la página en unos instantes. Los cambios guardados no se pierden.
problem-other = No ha funcionado. Si vuelve a ocurrir, envía este mensaje a tu administrador: { $message }
