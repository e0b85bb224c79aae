### Model-written translation. No native speaker has reviewed it.

notice-password-set = Sua senha foi alterada
notice-password-removed = Sua senha foi removida
notice-factor-added = Um segundo fator foi adicionado à sua conta
notice-factor-removed = Um segundo fator foi removido da sua conta
notice-recovery-codes = Seus códigos de recuperação foram substituídos
notice-address = Seu endereço de e-mail foi alterado
notice-mail =
    Olá, { $name },

    Este aviso é sobre sua conta em { $site }.

    { $change } em { $time }.

    Se você não esperava por isso, avise seu administrador imediatamente.
notice-dormant = Sua conta será desativada
notice-dormant-mail =
    Olá, { $name },

    Você não usa sua conta em { $site } há muito tempo.

    Para mantê-la, entre antes de { $time }.

    Depois disso, ela será desativada, e só seu administrador poderá reativá-la.
notice-factors-reset = Seus segundos fatores foram redefinidos
notice-factors-reset-mail =
    Olá, { $name },

    Um administrador removeu as chaves de acesso, o aplicativo autenticador e os códigos de
    recuperação da sua conta em { $site } e encerrou as sessões dela.
    Entre com sua senha e adicione um segundo fator novamente.
    Se você não tem senha, peça um novo link ao seu administrador.

    Se você não solicitou isso, avise seu administrador imediatamente.
