### Model-written translation. No native speaker has reviewed it.

notice-password-set = Ihr Passwort wurde geändert
notice-password-removed = Ihr Passwort wurde entfernt
notice-factor-added = Ihrem Konto wurde ein zweiter Faktor hinzugefügt
notice-factor-removed = Aus Ihrem Konto wurde ein zweiter Faktor entfernt
notice-recovery-codes = Ihre Wiederherstellungscodes wurden ersetzt
notice-address = Ihre E-Mail-Adresse wurde geändert
notice-mail =
    Guten Tag { $name },

    diese Nachricht betrifft Ihr Konto bei { $site }.

    { $change } ({ $time }).

    Wenn Sie das nicht erwartet haben, wenden Sie sich sofort an Ihre Administration.
notice-dormant = Ihr Konto wird deaktiviert
notice-dormant-mail =
    Guten Tag { $name },

    Sie haben Ihr Konto bei { $site } lange nicht benutzt.

    Wenn Sie es behalten möchten, melden Sie sich vor diesem Zeitpunkt an: { $time }.

    Danach wird es deaktiviert, und nur Ihre Administration kann es wieder aktivieren.
notice-factors-reset = Ihre zweiten Faktoren wurden zurückgesetzt
notice-factors-reset-mail =
    Guten Tag { $name },

    die Administration hat die Passkeys, die Authenticator-App und die Wiederherstellungscodes
    Ihres Kontos bei { $site } entfernt und seine Sitzungen beendet.
    Melden Sie sich mit Ihrem Passwort an und fügen Sie wieder einen zweiten Faktor hinzu.
    Wenn Sie kein Passwort haben, bitten Sie Ihre Administration um einen neuen Link.

    Wenn Sie nicht darum gebeten haben, wenden Sie sich sofort an Ihre Administration.
