### Model-written translation. No native speaker has reviewed it.

home-title = Meus aplicativos
home-welcome = Boas-vindas, { $name }
home-welcome-lead = Sua conta está pronta. Seu nome de usuário é { $name }.
home-no-apps = Ainda não há aplicativos para você. Eles aparecerão aqui assim que seu administrador liberar o acesso. Enquanto isso, confira se seu nome e seu e-mail estão corretos.
home-no-apps-for-operator = Ainda não há aplicativos para você. Um aplicativo aparece aqui se tiver um endereço e você puder abri-lo.
home-check-account = Conferir meus dados
home-all-apps = Todos os aplicativos
home-new-app = Novo aplicativo
home-requestable = Aplicativos que você pode solicitar
home-passkey = Entre mais rápido com uma chave de acesso
home-connected = Aplicativos conectados
home-connected-lead = Estes aplicativos podem ler dados sobre você porque você entrou neles. Se você encerrar o acesso de um deles, ele pedirá que você entre novamente. Isso pode levar alguns minutos.
home-none-connected = Nenhum aplicativo tem acesso aos seus dados.
home-app = Aplicativo
home-access = Acesso
home-end-access = Revogar o acesso
home-end-access-of = de { $app }
home-access-ended = O aplicativo não tem mais acesso.
