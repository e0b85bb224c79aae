### Model-written translation. No native speaker has reviewed it.

invitation-subject = Sua conta em { $site }
invitation-text =
    Olá, { $name },

    Você tem uma nova conta em { $site }. Seu nome de usuário é: { $login }

    Abra este link para escolher uma chave de acesso ou uma senha:

    { $link }

    O link funciona uma única vez, até { $until }. Não o compartilhe.
    Se ele tiver expirado, peça um novo convite ao seu administrador.
