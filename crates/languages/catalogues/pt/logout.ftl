### Model-written translation. No native speaker has reviewed it.

logout-question = Sair?
logout-submit = Sair
logout-by-app = { $app } pede para encerrar sua sessão em todos os lugares.
logout-apps-remain = Você ainda pode ter sessões abertas em aplicativos.
logout-done = Você saiu
logout-no-session = Este navegador não está conectado
logout-log-in-again = Entrar novamente
