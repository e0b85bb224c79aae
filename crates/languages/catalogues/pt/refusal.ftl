### Model-written translation. No native speaker has reviewed it.

refusal-title = Sem acesso
refusal-app = Sua conta { $name } não tem acesso a { $app }. Se precisar dele, fale com seu administrador.
refusal-stranger = Sua conta { $name } não tem acesso a { $app } porque foi criada ou recebeu a senha sem autenticação. Se precisar do acesso, fale com seu administrador.
refusal-no-mail = Sua conta { $name } não tem acesso a { $app } porque não tem endereço de e-mail. Se precisar do acesso, fale com seu administrador.
refusal-api = Sua conta { $name } não tem acesso à API que { $app } solicita. Se precisar dele, informe este motivo ao seu administrador: { $reason }.
refusal-by-proxy = Você não tem acesso a este aplicativo.
refusal-other-browser = Este acesso foi iniciado em outro navegador, ou os cookies estão bloqueados. Abra o aplicativo novamente.
refusal-factor = MFA obrigatória
refusal-unconfirmed-factor = { $app } exige um segundo fator confirmado, e sua conta não tem nenhum.
refusal-no-console = Este acesso exige um segundo fator, e sua conta não tem nenhum. Eles são adicionados no console web, que está desativado neste servidor. Fale com seu administrador.
refusal-expired = A tentativa de acesso expirou
refusal-expired-text = Não é mais possível continuar. Abra o aplicativo novamente.
refusal-show-apps = Ver meus aplicativos
refusal-unknown-app = Aplicativo desconhecido
refusal-unknown-app-text = O aplicativo foi removido, desativado ou alterado.
refusal-invalid-request = O aplicativo enviou uma solicitação inválida
refusal-invalid-request-advice = Volte ao aplicativo e tente novamente. Se não resolver, informe ao administrador dele o que esta página diz.
refusal-invalid-address-advice = Se você cuida deste aplicativo: um administrador conectado aqui vê quais endereços estão registrados para ele.
