### Model-written translation. No native speaker has reviewed it.

owners-title = Solicitações e revisões
owners-waiting = Aguardando sua resposta
owners-none-waiting = Não há solicitações pendentes.
owners-person = Pessoa
owners-approve = Aprovar
owners-refuse = Recusar
owners-groups = Grupos pelos quais você é responsável
owners-description = Descrição
owners-own = Suas solicitações
owners-state = Situação
owners-open = pendente
owners-approved = aprovada
owners-refused = recusada
owners-withdrawn = retirada
owners-withdraw = Retirar
owners-ask = Solicitar acesso
owners-none-requestable = Não há outro grupo que você possa solicitar.
owners-reason-help = Os responsáveis pelo grupo e os administradores podem lê-lo.
owners-send = Enviar a solicitação
owners-done-ask = Sua solicitação foi enviada. A resposta aparecerá nesta página.
owners-done-withdraw = A solicitação foi retirada.
owners-done-approve = A solicitação foi aprovada.
owners-done-refuse = A solicitação foi recusada.
owners-members = Membros
owners-member = Membro
owners-no-members = O grupo não tem membros.
owners-more = Mais membros
owners-review-lead = Renove quem deve ficar. As outras participações terminam na data indicada.
owners-permanent = sem data de término
owners-due = termina em breve
owners-selection = Seleção
owners-selected = Membros selecionados
owners-renew = Renovar por { $duration }
owners-remove = Remover agora
owners-apply = Aplicar
owners-select = Selecione pelo menos um membro.
owners-add-title = Adicionar um membro
owners-add-help = Digite um nome de usuário, ou o início de um nome, e escolha a pessoa.
owners-add = Adicionar
owners-no-account = Ninguém tem este nome de usuário.
owners-privileged = Este grupo é privilegiado. Só os operadores alteram seus membros.
owners-own-membership = Você não pode aprovar, adicionar nem renovar sua própria participação. Peça a outro responsável ou ao seu administrador.
owners-not-requestable = Este grupo não aceita solicitações desta conta.
owners-already-member = Você já é membro deste grupo.
owners-already-asked = Você já solicitou este grupo. Aguarde a resposta, ou um dia após uma recusa ou retirada.
owners-too-many = Você ou este grupo têm solicitações demais. Tente de novo quando algumas forem respondidas, ou amanhã.
owners-no-request = Esta solicitação não está mais pendente.
owners-asked-subject = { $person } pede para entrar em { $group }
owners-asked-mail =
    Olá, { $name },

    { $person } pede para entrar no seu grupo { $group } em { $site }.
    Leia o motivo e responda até { $time }:

    { $link }
owners-approved-subject = Sua solicitação para { $group } foi aprovada
owners-approved-mail =
    Olá, { $name },

    Agora você é membro do grupo { $group } em { $site }.

    { $link }
owners-refused-subject = Sua solicitação para { $group } foi recusada
owners-refused-mail =
    Olá, { $name },

    Sua solicitação para entrar no grupo { $group } em { $site } foi recusada.

    { $link }
owners-review-subject = Revise os membros de { $group }
owners-review-mail =
    Olá, { $name },

    Seu grupo { $group } em { $site } precisa de revisão.
    Participações que terminam em breve: { $number }. A primeira termina em { $time }.
    Renove quem deve ficar:

    { $link }
