### Model-written translation. No native speaker has reviewed it.

consent-title = Autorizar { $app }?
consent-lead = { $app } receberá:
consent-allow = Autorizar
consent-cancel = Cancelar
consent-destination = O acesso vai para
consent-local-program = Um programa neste dispositivo ({ $address }). Autorize apenas se você acabou de começar a entrar por ele.
consent-openid = Sua identidade nesta organização
consent-profile = Seu nome, nome de usuário, idioma e fuso horário
consent-email = Seu endereço de e-mail
consent-phone = Seu número de telefone
consent-groups = Os grupos dos quais você faz parte
consent-offline = Acesso a estes dados até que você o encerre, mesmo depois de sair
consent-cli = Acesso de administração por uma linha de comando, por até 8 horas: ela poderá fazer tudo o que suas funções permitem
consent-api = Acesso a { $api } em seu nome
consent-api-scopes = Acesso a { $api } em seu nome: { $scopes }
