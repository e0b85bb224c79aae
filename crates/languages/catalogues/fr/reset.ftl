### Model-written translation. No native speaker has reviewed it.

reset-title = Mot de passe oublié ?
reset-exceptions = Aucun e-mail n’est envoyé pour les comptes ayant un rôle d’administration ou qui se connectent avec un autre service.
reset-at-source = Si l’annuaire de votre organisation gère votre mot de passe, comme celui de Windows, réinitialisez-le dans cet annuaire ou contactez votre administrateur. Un lien de ce site ne peut pas le changer.
reset-unavailable = Ce site n’envoie pas d’e-mails de réinitialisation du mot de passe. Demandez un lien à votre administrateur.
reset-lead = Vous recevrez un e-mail avec un lien pour définir un nouveau mot de passe.
reset-submit = Envoyer le lien
reset-sent = Si ce compte existe, un lien vient d’être envoyé à son adresse e-mail. Il est valable une heure. Si vous ne recevez rien, contactez votre administrateur.
reset-subject = Réinitialisez votre mot de passe { $site }
reset-source-subject = Votre compte { $site }
reset-email-lead = Nous avons reçu une demande de nouveau mot de passe pour votre compte { $site }.
reset-email-button = Réinitialiser le mot de passe
reset-email-note = Si vous n’êtes pas à l’origine de cette demande, ignorez cet e-mail. Votre mot de passe restera inchangé.
