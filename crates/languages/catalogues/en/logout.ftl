logout-question = Log out?
logout-submit = Log out
logout-by-app = { $app } asks to log you out everywhere.
logout-apps-remain = You may still be logged in to apps.
logout-done = You are logged out
logout-no-session = This browser is not logged in
logout-log-in-again = Log in again
