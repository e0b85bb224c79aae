sessions-title = Sessions
sessions-lead = A session ends after { $idle } without use, and after { $lifetime } at the latest.
sessions-browser = Browser
# An IP address.
sessions-address = Address
sessions-since = Since
sessions-last-use = Last use
sessions-action = Action
sessions-none = There are no sessions.
sessions-this-one = this one
sessions-end = End
# Screen readers say this after the name of a row's button.
sessions-row = { $name }, since { $time }
sessions-end-all = End all sessions
sessions-end-all-submit = End all sessions, including this one
sessions-browser-on-system = { $browser } on { $system }
sessions-some-browser = a browser
# The next three messages are values of $system.
sessions-some-system = an unknown system
sessions-iphone = an iPhone
sessions-ipad = an iPad
