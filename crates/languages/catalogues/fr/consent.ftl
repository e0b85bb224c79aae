### Model-written translation. No native speaker has reviewed it.

consent-title = Autoriser { $app } ?
consent-lead = { $app } obtiendra :
consent-allow = Autoriser
consent-cancel = Annuler
consent-destination = L’accès est accordé à
consent-local-program = Un programme sur cet appareil ({ $address }). N’autorisez l’accès que si vous venez d’y lancer la connexion.
consent-openid = Votre identité dans cette organisation
consent-profile = Vos nom, identifiant, langue et fuseau horaire
consent-email = Votre adresse e-mail
consent-phone = Votre numéro de téléphone
consent-groups = Les groupes dont vous faites partie
consent-offline = L’accès à ces données jusqu’à ce que vous y mettiez fin, même après votre déconnexion
consent-cli = Un accès d’administration en ligne de commande, pendant 8 heures au plus, avec tous les droits de vos rôles
consent-api = L’accès à { $api } en votre nom
consent-api-scopes = L’accès à { $api } en votre nom : { $scopes }
