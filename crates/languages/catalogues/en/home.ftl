home-title = Your apps
home-welcome = Welcome, { $name }
home-welcome-lead = Your account is ready. Your login name is { $name }.
home-no-apps = There are no apps for you yet. They appear here as soon as your administrator gives you access. Meanwhile, you can check that your name and mail address are right.
home-no-apps-for-operator = There are no apps for you yet. An app appears here if it has an address and you may open it.
home-check-account = Check my details
home-all-apps = All apps
home-new-app = New app
home-passkey = Log in faster with a passkey
home-connected = Connected apps
home-connected-lead = These apps may read data about you, because you have logged in to them. If you end the access of an app, it asks you to log in again. It can take some minutes until it notices.
home-none-connected = No app has access to your data.
home-app = App
home-access = Access
home-end-access = End access
# Screen readers say this after the message above.
home-end-access-of = of { $app }
home-access-ended = The app has no access any more.
