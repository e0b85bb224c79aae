### Model-written translation. No native speaker has reviewed it.

email-greeting = Hallo { $name },
email-username = Benutzername
email-fact = { $label }: { $value }
email-expiry = Dieser Link funktioniert einmal und ist { $duration } gültig (bis { $time }).
email-link-hint = Falls die Schaltfläche nicht funktioniert, kopieren Sie diesen Link in Ihren Browser:
email-help = Brauchen Sie Hilfe?
email-help-admin = Brauchen Sie Hilfe? Wenden Sie sich an Ihre Administration.
email-sent-by = Dies ist eine automatische E-Mail von { $site }.
email-time = { $day }. { $month } { $year } um { $clock } UTC
email-month =
    { $count ->
        [1] Januar
        [2] Februar
        [3] März
        [4] April
        [5] Mai
        [6] Juni
        [7] Juli
        [8] August
        [9] September
        [10] Oktober
        [11] November
       *[12] Dezember
    }
