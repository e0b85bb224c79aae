### Model-written translation. No native speaker has reviewed it.

notice-password-set = Se ha cambiado tu contraseña
notice-password-removed = Se ha eliminado tu contraseña
notice-factor-added = Se ha añadido un método de MFA a tu cuenta
notice-factor-removed = Se ha eliminado un método de MFA de tu cuenta
notice-recovery-codes = Se han sustituido tus códigos de recuperación
notice-address = Se ha cambiado tu dirección de correo
notice-lead = Esta es una alerta de seguridad sobre tu cuenta de { $site }.
notice-unexpected = Si no esperabas este cambio, contacta de inmediato con tu administrador. De lo contrario, no tienes que hacer nada.
notice-change = Cambio
notice-time = Fecha
notice-dormant = Tu cuenta se desactivará
notice-dormant-lead = Tu cuenta de { $site } lleva mucho tiempo inactiva. Inicia sesión para conservarla.
notice-dormant-deadline = Inicia sesión antes del
notice-dormant-button = Iniciar sesión
notice-dormant-note = Una vez desactivada la cuenta, solo un administrador podrá volver a activarla.
notice-factors-reset = Se han restablecido tus métodos de MFA
notice-factors-reset-lead = Un administrador ha eliminado las llaves de acceso, la aplicación de autenticación y los códigos de recuperación de tu cuenta de { $site }, y ha cerrado todas tus sesiones.
notice-factors-reset-next = Inicia sesión con tu contraseña y vuelve a configurar la autenticación multifactor (MFA). Si no tienes contraseña, pide a tu administrador un enlace para restablecerla.
notice-factors-reset-unexpected = Si no lo has solicitado, contacta de inmediato con tu administrador.
