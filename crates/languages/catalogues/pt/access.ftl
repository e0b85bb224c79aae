### Model-written translation. No native speaker has reviewed it.

access-title = Acesso temporário
access-lead = Você pode entrar nestes grupos por um tempo. A participação termina sozinha.
access-group = Grupo
access-until = Membro até
access-action = Ação
access-none = Não há nenhum grupo em que você possa entrar.
access-no-member = não é membro
access-leave = Sair do grupo
access-join = Entrar no grupo
access-choice = Grupo e duração
access-reason = Motivo
access-reason-help = Ele fica no histórico, e os administradores podem lê-lo.
access-reason-needed = Informe um motivo: uma linha de até 256 caracteres.
access-no-factor = Para entrar, você precisa de uma chave de acesso ou de um aplicativo autenticador que tenha adicionado ou usado logo após um link de senha. Peça esse link a um administrador.
access-stale = Para entrar, você precisa de um login recente com sua chave de acesso ou um código.
access-log-in = Fazer login de novo
