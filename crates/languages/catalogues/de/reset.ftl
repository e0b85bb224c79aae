### Model-written translation. No native speaker has reviewed it.

reset-title = Passwort vergessen?
reset-lead = Sie erhalten eine E-Mail mit einem Link, über den Sie ein neues Passwort festlegen können.
reset-submit = Link senden
reset-sent = Wenn es dieses Konto gibt, ist ein Link an seine E-Mail-Adresse unterwegs. Er gilt eine Stunde lang. Wenn Sie keinen erhalten, wenden Sie sich an Ihre Administration.
reset-subject = Ein neues Passwort für Ihr Konto bei { $site }
reset-mail =
    Guten Tag { $name },

    über diesen Link legen Sie ein neues Passwort für Ihr Konto bei { $site } fest:

    { $link }

    Der Link gilt einmal, bis { $time }. Wenn Sie ihn nicht angefordert haben,
    müssen Sie nichts tun: Ihr Passwort bleibt, wie es ist.
