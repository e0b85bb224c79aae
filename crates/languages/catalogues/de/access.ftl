### Model-written translation. No native speaker has reviewed it.

access-title = Befristeter Zugang
access-lead = Diesen Gruppen können Sie für eine Weile beitreten. Die Mitgliedschaft endet von selbst.
access-group = Gruppe
access-until = Mitglied bis
access-action = Aktion
access-none = Es gibt keine Gruppe, der Sie beitreten können.
access-no-member = kein Mitglied
access-leave = Verlassen
access-join = Beitreten
access-choice = Gruppe und Dauer
access-reason = Grund
access-reason-help = Er steht im Verlauf, und Administratoren können ihn lesen.
access-reason-needed = Nennen Sie einen Grund: eine Zeile mit höchstens 256 Zeichen.
access-no-factor = Zum Beitreten brauchen Sie einen Passkey oder eine Authenticator-App, die Sie direkt nach einem Passwort-Link hinzugefügt oder benutzt haben. Bitten Sie einen Administrator um einen solchen Link.
access-stale = Zum Beitreten müssen Sie sich gerade mit Ihrem Passkey oder einem Code angemeldet haben.
access-log-in = Erneut anmelden
