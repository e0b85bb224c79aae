# Parts that all emails share.

email-greeting = Hi { $name },
email-username = Username
email-fact = { $label }: { $value }
email-expiry = This link works once and expires in { $duration } ({ $time }).
email-link-hint = If the button does not work, copy this link into your browser:
email-help = Need help?
email-help-admin = Need help? Contact your admin.
email-sent-by = This is an automated email from { $site }.
email-time = { $month } { $day }, { $year } at { $clock } UTC
# $count is the number of the month.
email-month =
    { $count ->
        [1] January
        [2] February
        [3] March
        [4] April
        [5] May
        [6] June
        [7] July
        [8] August
        [9] September
        [10] October
        [11] November
       *[12] December
    }
