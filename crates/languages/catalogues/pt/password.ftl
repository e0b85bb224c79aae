### Model-written translation. No native speaker has reviewed it.

password-change = Alterar a senha
password-lead = Isso encerra todas as suas outras sessões.
password-current = Senha atual
password-new = Nova senha
password-advice = Pelo menos { $count } caracteres de qualquer tipo, por exemplo quatro palavras, sem o nome de usuário.
password-changed = A senha foi alterada. As sessões iniciadas com a anterior foram encerradas.
password-short = A nova senha é muito curta: ela deve ter pelo menos { $count } caracteres.
password-common = A nova senha é uma das mais comuns e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-login-name = A nova senha contém o nome de usuário e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-real-name = A nova senha é o seu nome e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-email = A nova senha contém o endereço de e-mail e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-site-name = A nova senha é o nome deste site e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-predictable = A nova senha é uma repetição, uma sequência ou uma palavra comum com números e é fácil de adivinhar. Escolha outra, como quatro palavras à sua escolha.
password-malformed = A senha está vazia, é longa demais ou contém um caractere não permitido. Use caracteres visíveis e espaços.
password-first = Definir uma senha
password-first-lead = Você entra com uma chave de acesso e não precisa de senha. Defina uma para os programas que não aceitam chaves de acesso.
password-at-source = Sua senha é gerenciada pelo diretório da sua organização. Altere-a lá.
