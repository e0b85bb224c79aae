### Model-written translation. No native speaker has reviewed it.

reset-title = Esqueceu sua senha?
reset-exceptions = Nenhum e-mail é enviado para contas com função administrativa ou que entram com outro serviço.
reset-at-source = Se o diretório da sua organização gerencia sua senha, como a do Windows, redefina-a lá ou fale com seu administrador. Um link deste site não pode alterá-la.
reset-unavailable = Este site não envia e-mails de redefinição de senha. Peça um link ao seu administrador.
reset-lead = Você receberá um e-mail com um link para definir uma nova senha.
reset-submit = Enviar o link
reset-sent = Se esta conta existir, um link está a caminho do e-mail dela. Ele vale por uma hora. Se você não o receber, fale com seu administrador.
reset-subject = Redefina sua senha em { $site }
reset-source-subject = Sua conta em { $site }
reset-email-lead = Recebemos uma solicitação para definir uma nova senha para sua conta em { $site }.
reset-email-button = Redefinir a senha
reset-email-note = Se você não solicitou isso, ignore este e-mail. Sua senha não será alterada.
