### Model-written translation. No native speaker has reviewed it.

invitation-subject = Configura tu cuenta de { $site }
invitation-lead = { $site } ha creado una cuenta para ti.
invitation-choose = Para empezar, elige cómo iniciar sesión: con una llave de acceso o una contraseña.
invitation-button = Configurar la cuenta
invitation-note = No lo compartas. Si ha caducado, pide uno nuevo a tu administrador.
invitation-again-subject = Tu invitación a { $site } tiene un enlace nuevo
invitation-again-lead = Hemos trasladado nuestra página de inicio de sesión de { $from } a { $to }. Usa esta invitación en lugar de la anterior.
invitation-moved-subject = Tu inicio de sesión de { $site } se ha trasladado
invitation-moved-lead = Hemos trasladado nuestra página de inicio de sesión de { $from } a { $to }. Tu cuenta y tus accesos no cambian.
invitation-moved-why = Las llaves de acceso solo funcionan en el dominio donde se crearon, por lo que se han eliminado las tuyas y tu contraseña, si tenías una. Configura una nueva llave de acceso o contraseña para volver a iniciar sesión.
invitation-moved-button = Configurar el inicio de sesión
