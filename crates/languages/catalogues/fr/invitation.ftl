### Model-written translation. No native speaker has reviewed it.

invitation-subject = Configurez votre compte { $site }
invitation-lead = { $site } vous a créé un compte.
invitation-choose = Pour commencer, choisissez comment vous connecter : avec une clé d’accès ou un mot de passe.
invitation-button = Configurer le compte
invitation-note = Ne le partagez pas. S’il a expiré, demandez-en un nouveau à votre administrateur.
invitation-again-subject = Votre invitation { $site } a un nouveau lien
invitation-again-lead = Notre page de connexion est passée de { $from } à { $to }. Utilisez cette invitation à la place de la précédente.
invitation-moved-subject = Votre connexion { $site } change d’adresse
invitation-moved-lead = Notre page de connexion est passée de { $from } à { $to }. Votre compte et vos accès restent les mêmes.
invitation-moved-why = Les clés d’accès ne fonctionnent que sur le domaine où elles ont été créées. Vos anciennes clés et votre éventuel mot de passe ont donc été supprimés. Configurez une nouvelle clé d’accès ou un nouveau mot de passe pour vous reconnecter.
invitation-moved-button = Configurer la connexion
