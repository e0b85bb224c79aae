### Model-written translation. No native speaker has reviewed it.

reset-title = Esqueceu sua senha?
reset-lead = Você receberá um e-mail com um link para definir uma nova senha.
reset-submit = Enviar o link
reset-sent = Se esta conta existir, um link está a caminho do e-mail dela. Ele vale por uma hora. Se você não o receber, fale com seu administrador.
reset-subject = Uma nova senha para sua conta em { $site }
reset-mail =
    Olá, { $name },

    Abra este link para definir uma nova senha para sua conta em { $site }:

    { $link }

    Ele funciona uma única vez, até { $time }. Se você não o solicitou, não faça nada:
    sua senha continua a mesma.
