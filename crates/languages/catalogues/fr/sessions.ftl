### Model-written translation. No native speaker has reviewed it.

sessions-title = Sessions
sessions-lead = Une session se termine après { $idle } d’inactivité, et au plus tard après { $lifetime }.
sessions-browser = Navigateur
sessions-address = Adresse IP
sessions-since = Depuis
sessions-last-use = Dernière utilisation
sessions-action = Action
sessions-none = Il n’y a aucune session.
sessions-this-one = cette session
sessions-end = Fermer
sessions-row = { $name }, depuis le { $time }
sessions-end-all = Fermer toutes les sessions
sessions-end-all-submit = Fermer toutes les sessions, y compris celle-ci, et révoquer tous les jetons
sessions-browser-on-system = { $browser } sur { $system }
sessions-some-browser = un navigateur
sessions-some-system = un système inconnu
sessions-iphone = un iPhone
sessions-ipad = un iPad
