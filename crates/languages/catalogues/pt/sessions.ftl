### Model-written translation. No native speaker has reviewed it.

sessions-title = Sessões
sessions-lead = Uma sessão termina após { $idle } sem uso e, no máximo, após { $lifetime }.
sessions-browser = Navegador
sessions-address = Endereço IP
sessions-since = Desde
sessions-last-use = Último uso
sessions-action = Ação
sessions-none = Não há sessões.
sessions-this-one = esta sessão
sessions-end = Encerrar
sessions-row = { $name }, desde { $time }
sessions-end-all = Encerrar todas as sessões
sessions-end-all-submit = Encerrar todas as sessões, inclusive esta, e revogar todos os tokens
sessions-browser-on-system = { $browser } em { $system }
sessions-some-browser = um navegador
sessions-some-system = um sistema desconhecido
sessions-iphone = um iPhone
sessions-ipad = um iPad
