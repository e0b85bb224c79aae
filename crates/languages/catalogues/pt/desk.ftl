### Model-written translation. No native speaker has reviewed it.

## Overview and lists

desk-total = { $count } no total
desk-deleted = Excluído. Você pode restaurá-lo por algum tempo.
desk-new-group = Novo grupo
desk-new-account = Novo usuário
desk-new-service-account = Nova conta de serviço
desk-import = Importar um arquivo
desk-own-groups = Estes são os grupos dos quais você faz parte.
desk-no-such-group = Não há nenhum grupo com esse nome.
desk-name-and-mail = Nome, endereço de e-mail
desk-name = Nome
desk-mail = E-mail
desk-any = qualquer
desk-in-group = No grupo
desk-state = Status
desk-last-login = Último acesso
desk-roles = Funções
desk-search = Pesquisar
desk-select = Selecionar
desk-no-group-found = Nenhum grupo encontrado.
desk-no-account-found = Nenhum usuário encontrado.
desk-continue-search = Continuar a pesquisa
desk-next-page = Próxima página
desk-nothing-so-far = Nada foi encontrado até agora.
desk-unfinished = A pesquisa não terminou: só uma parte do diretório foi examinada, então podem faltar linhas.
desk-search-all = Pesquisar em todo o diretório
desk-within-7-days = nos últimos 7 dias
desk-within-30-days = nos últimos 30 dias
desk-over-30-days = há mais de 30 dias
desk-over-90-days = há mais de 90 dias
desk-over-a-year = há mais de um ano
desk-none-recorded = nenhum registrado
desk-active = ativa
desk-disabled = desativada
desk-outside-validity = expirada ou ainda não válida
desk-locked = bloqueada após senhas incorretas
desk-without-password = não ativado
desk-selected = os usuários selecionados
desk-all-matching = todas as correspondentes, em todas as páginas
desk-apply-to = Aplicar a
desk-target-group = Grupo de destino
desk-export = Exportar como CSV

## The page of an account

desk-send-invitation = Enviar convite
desk-new-password = Nova senha
desk-reset-factors = Redefinir MFA
desk-access-report = Relatório de acessos
desk-provider = Provedor de identidade
desk-unlock = Desbloquear
desk-enable = Ativar
desk-disable = Desativar
desk-back = Voltar à conta
desk-created = Criação
desk-last-change = Última alteração
desk-id = ID
desk-was-created = Criado.
desk-was-restored = Restaurado.
desk-was-undone = A alteração foi desfeita.
desk-rule = Regra
desk-sessions-ended = Todas as sessões foram encerradas e todos os tokens foram revogados. “Aplicativos conectados” mostra os que podem manter a própria sessão.
desk-ways = Métodos de login
desk-password = Senha
desk-set = definida
desk-at-source = gerenciada pelo diretório da organização
desk-none = não há
desk-not-used = ainda sem uso
desk-last-used = último uso { $time }
desk-codes-left = restam { $count }
desk-codes = Códigos
desk-codes-locked = bloqueados até { $time }
desk-second-factor = MFA
desk-required-missing = obrigatório, e ausente
desk-required = obrigatório
desk-optional = opcional
desk-invitation = Convite
desk-no-sessions = Nenhuma sessão ativa.
desk-apps = Aplicativos conectados
desk-app = Aplicativo
desk-no-apps = Nenhum aplicativo tem acesso aos seus dados.
desk-no-apps-known = Nenhum aplicativo tem acesso aos seus dados. Os gestores de usuários também veem os que podem manter uma sessão própria.
desk-access-ended = Status
desk-app-told = acesso revogado; o aplicativo é avisado
desk-app-not-told = acesso revogado; o aplicativo não é avisado e pode manter sua própria sessão
desk-first-rows = As primeiras { $shown } de { $count }.
desk-linked = Contas vinculadas
desk-linked-lead = Uma nova senha não as altera. Desvincular encerra todas as sessões.
desk-account-there = Conta externa
desk-removed-provider = um provedor removido
desk-unlink = Desvincular
desk-usable = utilizável
desk-not-usable = não utilizável

## Recent logins

desk-logins = Acessos recentes
desk-search-events = Pesquisar todos os eventos
desk-logins-missing = Faltam os acessos de { $servers }.
desk-time = Hora
desk-result = Resultado
desk-way = Método
desk-to = Em
desk-there-are-none = Não há.
desk-logged-in = acesso concedido
desk-repeats = { $count } vezes desde { $time }
desk-by-web = web
desk-by-password = senha
desk-by-passkey = chave de acesso
desk-by-password-and-passkey = senha e chave de acesso
desk-by-password-and-code = senha e código
desk-by-password-and-recovery-code = senha e código de recuperação
desk-by-remembered-device = senha em um dispositivo lembrado
desk-by-provider = provedor de identidade
desk-by-provider-and-factor = provedor de identidade e MFA
desk-by-token = token
desk-by-client-secret = segredo do cliente
desk-by-session = sessão
desk-failed-wrong-password = senha incorreta
desk-failed-password-expired = a senha expirou ou precisa ser alterada no diretório
desk-failed-no-password = a conta não tem senha
desk-failed-disabled = conta desativada
desk-failed-expired = conta expirada
desk-failed-not-yet-valid = conta ainda não válida
desk-failed-locked = conta bloqueada após senhas incorretas
desk-failed-throttled = não verificado, após falhas demais
desk-failed-second-factor-needed = MFA obrigatória
desk-failed-wrong-code = código incorreto
desk-failed-codes-locked = códigos bloqueados após erros
desk-failed-factor-reused = código ou assinatura já usados
desk-failed-unknown-passkey = chave de acesso desconhecida ou removida
desk-failed-passkey-refused = resposta inválida da chave de acesso
desk-failed-wrong-token = token incorreto
desk-failed-token-expired = token expirado
desk-failed-not-admitted = falta um claim exigido para o provedor
desk-failed-not-in-group = em nenhum grupo que abra o aplicativo
desk-failed-no-mail-address = o aplicativo exige um endereço de e-mail
desk-failed-not-vouched = conta criada ou assumida sem login
desk-failed-no-api-access = sem acesso à API do aplicativo
desk-failed-name-unconfirmed = o aplicativo exige um nome de usuário confirmado
desk-failed-app-closed = aplicativo desativado ou sem este fluxo

## Passwords, links and second factors

desk-no-password-right = Você não pode definir a senha desta conta.
desk-set-password = Definir senha
desk-set-yourself = Definir você mesmo
desk-set-yourself-lead = Assim você também conhece a senha, então prefira o link. As sessões da conta são encerradas.
desk-link-title = Link de redefinição de senha
desk-link-lead = Com este link, o usuário pode definir uma nova senha. Ele funciona uma vez, dentro de um dia. Os links anteriores da conta deixam de valer.
desk-link-lead-first = Com este link, o usuário pode escolher uma chave de acesso ou uma senha. Ele funciona uma vez, dentro de um dia. Os links anteriores da conta deixam de valer.
desk-link-address = Os e-mails são enviados para { $address }.
desk-link-here = mostrar aqui
desk-link-by-mail = enviar por e-mail
desk-link-delivery = Entrega
desk-link-create = Criar link
desk-link = Link
desk-link-valid = Válido até
desk-link-give = Entregue este link a { $name } e a mais ninguém: quem o usar primeiro pode entrar na conta. Ele só é mostrado uma vez.
desk-link-not-sent = O e-mail não foi enviado: { $why }. Entregue o link ao usuário de outra forma.
desk-link-sent = O link está a caminho de { $address }.
desk-confirm-title = Link de confirmação de MFA
desk-confirm-lead = O diretório da organização gerencia a senha deste usuário; redefina-a lá. Com este link, o usuário pode confirmar um segundo fator. Ele funciona uma vez, dentro de um dia. Os links anteriores da conta deixam de valer.
desk-confirm-give = Entregue este link a { $name } e a mais ninguém: quem tiver o link e a senha pode confirmar um segundo fator. Ele só é mostrado uma vez.
desk-no-reset-right = Esta conta não tem segundos fatores que você possa redefinir.
desk-factors = Métodos de MFA
desk-reset-with-password = Se o usuário perdeu todos os métodos de MFA e códigos de recuperação, a redefinição permite que ele entre só com a senha.
desk-reset-without-password = O usuário não tem senha. Se ele perdeu as chaves de acesso, redefina a MFA e depois dê a ele um novo link.
desk-reset-warning = Confirme primeiro que é ela mesma quem pede. As sessões dela são encerradas e ela recebe um e-mail. Não é possível desfazer.
desk-reset-not-needed = A conta não tem segundo fator.
desk-reset-sent = Os segundos fatores foram redefinidos. Um e-mail está a caminho de { $address }.
desk-reset-not-sent = A MFA foi redefinida. Avise você mesmo o usuário, pois ele não recebe e-mail: { $why }.
desk-reset-needs-link = A conta não tem senha, então o usuário precisa de um link para entrar de novo.

## The form behind Edit

desk-edit-title = Editar { $name }
desk-nothing-to-edit = Você não pode alterar nada aqui.
desk-contact = Contato
desk-organisation = Organização
desk-access = Acesso
desk-other = Outros
desk-is-disabled = Desativada
desk-disabled-by = Desativada por
desk-hold-manual = Um administrador
desk-hold-inactivity = Inatividade
desk-hold-scim = Cliente SCIM { $name }. A próxima sincronização pode desativar a conta novamente.
desk-hold-source = Origem { $name }. A próxima sincronização pode desativar a conta novamente.
desk-keep-disabled = Manter desativada
desk-locked-until = Bloqueada até
desk-group-name = Nome do grupo
desk-zone = Fuso horário: { $zone }
desk-delete = Excluir
desk-delete-effects = Quem perderia o acesso?
desk-delete-lead = Por algum tempo, você pode restaurá-lo na página “Deleted”.

## Groups and members

desk-groups-and-roles = Grupos e funções
desk-group = Grupo
desk-membership = Participação
desk-role-from = { $role } (do grupo { $group })
desk-remove = Remover
desk-remove-from = de { $group }
desk-direct = direta
desk-indirect = por meio de outro grupo
desk-origin-manual = Adição manual
desk-origin-rule = Adição por regra
desk-origin-provider = Adição pelo provedor de identidade { $name }
desk-origin-source = Adição pela origem { $name }
desk-until = { $what }, até { $time }
desk-shared-groups = Só aparecem os grupos dos quais você também faz parte.
desk-no-roles = Funções: nenhuma
desk-its-roles = Funções: { $roles }
desk-first-groups = A tabela mostra os primeiros { $shown } de { $count } grupos.
desk-no-groups = Não está em nenhum grupo.
desk-add-to-group = Adicionar a um grupo
desk-term = Duração
desk-no-end = sem expiração
desk-permanent = remover a expiração
desk-reason = Motivo, se tiver fim
desk-add = Adicionar
desk-find-members = Buscar usuários e grupos
desk-members = Membros
desk-add-member = Adicionar um membro
desk-add-member-help = Um nome de usuário ou o nome de um grupo. Os membros desse grupo também se tornam membros.
desk-yes = sim
desk-no = não
desk-no-members = O grupo não tem membros.
desk-more-members = Mais membros
desk-nothing-found = Nada foi encontrado.
desk-members-unfinished = A pesquisa não terminou, então podem faltar linhas.
desk-all-members = Listar todos os membros correspondentes
desk-name-or-kind = Nome completo ou tipo
desk-direct-member = Membro direto
desk-kind-group = grupo
desk-kind-user = usuário
desk-kind-service = conta de serviço
desk-kind-app = aplicativo
desk-kind-provider = provedor de identidade

## Invitations

desk-invitations = Convites
desk-invitations-lead = Um convite é um e-mail com um link válido por uma semana. Nele, o usuário escolhe uma chave de acesso ou uma senha.
desk-no-mail-server = Os convites precisam de um servidor de e-mail. Peça a um administrador que configure um.
desk-some-deferred = Alguns e-mails ainda não foram enviados e são tentados de novo a cada minuto: { $why }
desk-progress = Progresso
desk-invite-all = Convidar todos que ainda não podem entrar
desk-send-all-again = Reenviar todos
desk-cancel-all = Cancelar todos
desk-count-waiting = Aguardando
desk-count-deferred = Adiados
desk-count-sent = Enviados
desk-count-failed = Com falha
desk-count-answered = Aceitos
desk-stage-waiting = aguardando
desk-stage-deferred = adiado
desk-stage-sent = enviado
desk-stage-failed = com falha
desk-stage-answered = aceito
desk-stage-expired = expirado
desk-again = Reenviar
desk-send-again = Reenviar
desk-withdraw = Cancelar
desk-none-in-stage = Nenhum convite está neste estado.
desk-none-open = Nenhum convite pendente. Convide todos aqui, ou selecione usuários na página Usuários.
desk-not-answered = Pendentes
desk-valid-until = válido até { $time }
desk-invited = Convites: { $count }.
desk-cancelled = Cancelados: { $count }.
desk-skipped = Ignorados: { $count } ({ $why }).
desk-send-invitations = Enviar convites
desk-send-lead = Nada foi enviado ainda. Os links de e-mails anteriores continuam válidos.
desk-cancel-invitations = Cancelar convites
desk-cancel-lead = Nada foi alterado ainda. Os e-mails em espera não serão enviados e todos os links deixam de valer.
desk-will-invite = Serão convidados
desk-will-cancel = Serão cancelados
desk-will-skip = Ignorados: { $why }
desk-all-invitations = Todos os convites
desk-unchanged = Nada foi alterado: { $why }.
desk-status-waiting = Aguardando envio para { $address }
desk-status-deferred = Ainda não enviado: { $why }
desk-status-failed = Falha: { $why }
desk-status-expired = Enviado para { $address } em { $time }; o link não é mais válido
desk-status-sent = Enviado para { $address } em { $time }; válido até { $expires }
desk-skip-not-found = a conta não existe
desk-skip-not-person = não é um usuário
desk-skip-can-log-in = já pode entrar
desk-skip-inactive = desativada, expirada ou ainda não válida
desk-skip-no-address = sem endereço de e-mail
desk-skip-not-permitted = tem uma função ou está vinculada a um provedor, então exige um administrador
desk-skip-already-invited = já convidada
desk-skip-not-invited = sem convite em aberto

desk-attention = Requer atenção
desk-no-attention = Nada requer sua atenção.
desk-mfa-coverage = Usuários com MFA
desk-waiting-requests =
    { $count ->
        [one] { $count } solicitação de acesso aguarda sua aprovação.
       *[other] { $count } solicitações de acesso aguardam sua aprovação.
    }
desk-undelivered =
    { $count ->
        [one] { $count } convite não pôde ser entregue.
       *[other] { $count } convites não puderam ser entregues.
    }
desk-pending =
    { $count ->
        [one] { $count } convite ainda não foi aceito.
       *[other] { $count } convites ainda não foram aceitos.
    }
desk-open-tasks =
    { $count ->
        [one] { $count } aplicativo ainda pode ter uma conta ativa.
       *[other] { $count } aplicativos ainda podem ter uma conta ativa.
    }
desk-review = Revisar
desk-show-invitations = Ver convites
desk-show-tasks = Ver tarefas
desk-show-logins = Ver logins recentes
desk-last-login-failed = O último login falhou ({ $time }): { $why }.
desk-all-results = Ver todos os resultados
desk-url = URL
desk-range = { $range } de { $count }
desk-first-page = Primeira página
desk-mfa = MFA
desk-on = ativada
desk-profile = Perfil
desk-security = Segurança
desk-activity = Atividade
desk-member-of = Membro de
desk-role = Função: { $role }
desk-role-reader = Leitor
desk-role-auditor = Auditor
desk-role-help-desk = Suporte
desk-role-user-manager = Gerente de usuários
desk-role-admin = Administrador
desk-no-access = O usuário não tem acesso a nenhum aplicativo.
desk-was-disabled = O usuário está desativado e não pode mais fazer login.
desk-disable-lead = Os logins são bloqueados imediatamente. Você pode reativar a conta a qualquer momento.
