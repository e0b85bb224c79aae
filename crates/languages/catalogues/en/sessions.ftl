sessions-title = Sessions
sessions-lead = A session expires after { $idle } of inactivity, and lasts at most { $lifetime }.
sessions-browser = Browser
# An IP address.
sessions-address = IP address
sessions-since = Since
sessions-last-use = Last used
sessions-action = Action
sessions-none = No active sessions.
sessions-this-one = current session
sessions-end = Revoke
# Screen readers say this after the name of a row's button.
sessions-row = { $name }, since { $time }
sessions-end-all = Revoke all sessions
sessions-end-all-submit = Revoke all sessions and tokens, including this session
sessions-browser-on-system = { $browser } on { $system }
sessions-some-browser = a browser
# The next three messages are values of $system.
sessions-some-system = an unknown system
sessions-iphone = an iPhone
sessions-ipad = an iPad
