### Model-written translation. No native speaker has reviewed it.

invitation-subject = Configure sua conta em { $site }
invitation-lead = { $site } criou uma conta para você.
invitation-choose = Para começar, escolha como entrar: com uma chave de acesso ou uma senha.
invitation-button = Configurar a conta
invitation-note = Não o compartilhe. Se ele tiver expirado, peça um novo ao seu administrador.
invitation-again-subject = Seu convite para { $site } tem um novo link
invitation-again-lead = Nossa página de login mudou de { $from } para { $to }. Use este convite em vez do anterior.
invitation-moved-subject = Seu login em { $site } mudou de endereço
invitation-moved-lead = Nossa página de login mudou de { $from } para { $to }. Sua conta e seus acessos continuam os mesmos.
invitation-moved-why = As chaves de acesso só funcionam no domínio em que foram criadas. Por isso, suas chaves antigas e sua senha, se havia uma, foram removidas. Configure uma nova chave de acesso ou senha para entrar novamente.
invitation-moved-button = Configurar o login
