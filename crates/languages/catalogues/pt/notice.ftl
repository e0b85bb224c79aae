### Model-written translation. No native speaker has reviewed it.

notice-password-set = Sua senha foi alterada
notice-password-removed = Sua senha foi removida
notice-factor-added = Um método de MFA foi adicionado à sua conta
notice-factor-removed = Um método de MFA foi removido da sua conta
notice-recovery-codes = Seus códigos de recuperação foram substituídos
notice-address = Seu endereço de e-mail foi alterado
notice-lead = Este é um alerta de segurança sobre sua conta em { $site }.
notice-unexpected = Se você não esperava esta alteração, fale com seu administrador imediatamente. Caso contrário, não é preciso fazer nada.
notice-change = Alteração
notice-time = Data
notice-dormant = Sua conta será desativada
notice-dormant-lead = Sua conta em { $site } está inativa há muito tempo. Entre para mantê-la.
notice-dormant-deadline = Entre antes de
notice-dormant-button = Entrar
notice-dormant-note = Depois que a conta for desativada, só um administrador poderá reativá-la.
notice-factors-reset = Seus métodos de MFA foram redefinidos
notice-factors-reset-lead = Um administrador removeu as chaves de acesso, o aplicativo autenticador e os códigos de recuperação da sua conta em { $site } e encerrou todas as suas sessões.
notice-factors-reset-next = Entre com sua senha e configure novamente a autenticação multifator (MFA). Se você não tem senha, peça um link de redefinição ao seu administrador.
notice-factors-reset-unexpected = Se você não solicitou isso, fale com seu administrador imediatamente.
