frame-skip = Skip to the content
frame-pages = Pages
frame-log-out = Log out
frame-apps = My apps
frame-account = My account
frame-accounts = Accounts
frame-groups = Groups
frame-no-scripts = Passkeys need JavaScript, which is switched off in this browser.
