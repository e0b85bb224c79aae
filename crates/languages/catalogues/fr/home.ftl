### Model-written translation. No native speaker has reviewed it.

home-title = Mes applications
home-welcome = Bienvenue, { $name }
home-welcome-lead = Votre compte est prêt. Votre identifiant est { $name }.
home-no-apps = Vous n’avez pas encore d’applications. Elles apparaîtront ici dès que votre administrateur vous y donnera accès. En attendant, vous pouvez vérifier votre nom et votre adresse e-mail.
home-no-apps-for-operator = Vous n’avez pas encore d’applications. Une application apparaît ici si elle a une adresse et que vous pouvez l’ouvrir.
home-check-account = Vérifier mes informations
home-all-apps = Toutes les applications
home-new-app = Nouvelle application
home-requestable = Applications que vous pouvez demander
home-passkey = Connectez-vous plus vite avec une clé d’accès
home-connected = Applications connectées
home-connected-lead = Ces applications peuvent lire des données vous concernant, car vous y avez ouvert une session. Si vous retirez l’accès à l’une d’elles, elle vous demandera de vous reconnecter. Cela peut prendre quelques minutes.
home-none-connected = Aucune application n’a accès à vos données.
home-app = Application
home-access = Accès
home-end-access = Révoquer l’accès
home-end-access-of = à { $app }
home-access-ended = L’application n’a plus accès à vos données.
