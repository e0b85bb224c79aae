### Model-written translation. No native speaker has reviewed it.

problem-title-forbidden = Não permitido
problem-title-not-found = Não encontrado
problem-title-unavailable = Temporariamente indisponível
problem-title-failed = A solicitação falhou
problem-title-login = Não deu certo
problem-title-no-page = Página não encontrada
problem-no-page = Não há nenhuma página neste endereço.
problem-back = Voltar à página inicial
problem-conflict = Nada foi alterado: outra pessoa salvou alterações desde que você abriu esta página. Abra-a novamente para vê-las.
problem-session-ended = Nada foi alterado: sua sessão terminou. Entre e repita a alteração.
problem-other-session = Nada foi alterado: o formulário pertence a outra sessão. Abra a página novamente e envie-o por lá.
problem-other-site = Nada foi alterado: o formulário veio de outro site. Abra /console e envie-o por lá.
problem-too-many-requests = Ainda há muitas solicitações do seu endereço em andamento. Tente novamente em instantes.
problem-timed-out = A solicitação demorou demais. Verifique se a alteração foi feita antes de repeti-la.
problem-no-majority = Este servidor não consegue se conectar à maioria dos servidores, por isso os acessos e as alterações estão suspensos. As alterações salvas não serão perdidas. Tente novamente em instantes. Se o problema continuar, um administrador deve iniciar ou reconectar os servidores.
problem-throttled = Muitas senhas incorretas. Tente novamente em { $duration }.
problem-wrong-password = A senha está incorreta.
problem-password-expired = A senha expirou ou precisa ser alterada. Altere-a no diretório da sua organização e entre com a nova senha.
problem-forbidden = Sua conta não tem permissão para fazer isso. Se precisar, fale com seu administrador.
problem-log-in-again = Para isso, é preciso entrar novamente, com seu segundo fator, se você tiver um.
problem-factor-used = Este código ou este acesso por chave já foi usado ou não vale mais. Tente novamente.
problem-gone = Isto não existe ou deixou de existir.
problem-taken = Este valor já pertence a outra conta. Escolha outro.
problem-source-unavailable = Não foi possível acessar o diretório que verifica esta senha. Tente novamente mais tarde.
problem-unavailable = O serviço está indisponível no momento. Recarregue a página em instantes. As alterações salvas não serão perdidas.
problem-other = Não deu certo. Se acontecer de novo, envie esta mensagem ao seu administrador: { $message }
