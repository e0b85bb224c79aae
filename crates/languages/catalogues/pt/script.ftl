### Model-written translation. No native speaker has reviewed it.

script-easy = Fácil de adivinhar
script-good = Boa
script-hard = Difícil de adivinhar
script-strength = Força da senha
script-show = Mostrar
script-hide = Ocultar
script-copy = Copiar
script-copy-value = Copiar: { $value }
script-copied = Copiado
script-download = Baixar
script-or = ou
script-passkey-log-in = Entrar com uma chave de acesso
script-passkey-confirm = Usar uma chave de acesso
script-passkey-exists = Este dispositivo ou chave de segurança já tem uma chave de acesso para sua conta.
script-passkey-unused = Nenhuma chave de acesso foi usada: você cancelou, o tempo esgotou ou este dispositivo não tem nenhuma. Tente novamente.
script-passkey-failed = O navegador não conseguiu usar uma chave de acesso: { $value }
script-passkey-unsupported = Este navegador não aceita chaves de acesso.
script-passkey-host = As chaves de acesso só funcionam em { $value }.
script-passkey-create = Criar uma chave de acesso e entrar
script-passkey-advice = Com uma chave de acesso, você entra com a digital, o rosto ou o PIN do dispositivo, sem senha.
script-select-all = Selecionar tudo
script-select-one = Selecione pelo menos uma conta.
script-selected-one = a conta selecionada
script-selected = as { $value } contas selecionadas
script-outdated = Esta página não é atualizada desde { $value }. Recarregue-a.
