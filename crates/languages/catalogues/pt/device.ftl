### Model-written translation. No native speaker has reviewed it.

device-title = Entrar em outro dispositivo
device-lead = Digite o código que seu dispositivo mostra.
device-malformed-code = Um código tem oito letras, sem vogais, por exemplo BCDF-GHJK.
device-unknown-code = Nenhum dispositivo está aguardando este código. Ele pode ter expirado: peça outro no dispositivo.
device-question = Entrar em { $app } em outro dispositivo?
device-caution = Permita apenas se foi você quem acabou de iniciar este acesso e se o dispositivo mostra este código.
device-address = Endereço do dispositivo
device-asked = Solicitado em
device-refuse = Recusar
device-allowed = O dispositivo está conectado
device-allowed-lead = Continue em { $app }. Você pode fechar esta página.
device-refused = Solicitação recusada
device-refused-lead = O dispositivo não foi conectado.
