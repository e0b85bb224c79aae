### Model-written translation. No native speaker has reviewed it.

link-welcome = Boas-vindas
link-welcome-to = Boas-vindas a { $site }
link-welcome-lead = Falta só um passo: configure seu acesso.
link-new-password = Definir uma nova senha
link-confirm-lead = Este link não altera sua senha. Ele confirma o segundo fator que você usar ou adicionar em até uma hora, no mesmo navegador.
link-login-name = Nome de usuário
link-login-name-help = O nome com que você entra. Pode ter letras, dígitos e sinais como . - _
link-real-name = Nome completo
link-password-again = Confirme a senha
link-set-password = Definir senha e entrar
link-passwords-differ = Nada foi alterado: as duas senhas não são iguais.
link-invalid-login-name = Este nome de usuário não é válido: { $reason }.
link-invalid-real-name = Este nome não é válido: { $reason }.
link-unverified-passkey = Esta chave de acesso não verifica PIN, digital nem rosto. Use outra ou defina uma senha.
link-timed-out = A solicitação demorou demais. Você pode enviar o formulário novamente sem risco.
link-password-set = A senha foi definida. Entre com ela.
link-invalid = Link inválido
link-invalid-text = Este link não é mais válido: foi usado, expirou ou há outro mais recente. Se você o usou, entre com a senha ou a chave de acesso que escolheu. Caso contrário, peça outro link.
link-log-in = Entrar
