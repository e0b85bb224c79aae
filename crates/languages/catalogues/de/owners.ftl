### Model-written translation. No native speaker has reviewed it.

owners-title = Anträge und Prüfungen
owners-waiting = Wartet auf Ihre Antwort
owners-none-waiting = Kein Antrag wartet.
owners-person = Person
owners-approve = Genehmigen
owners-refuse = Ablehnen
owners-groups = Gruppen, für die Sie verantwortlich sind
owners-description = Beschreibung
owners-own = Ihre Anträge
owners-state = Stand
owners-open = offen
owners-approved = genehmigt
owners-refused = abgelehnt
owners-withdrawn = zurückgezogen
owners-withdraw = Zurückziehen
owners-ask = Zugang beantragen
owners-none-requestable = Es gibt keine weitere Gruppe, die Sie beantragen können.
owners-reason-help = Die Verantwortlichen der Gruppe und die Administration können das lesen.
owners-send = Antrag senden
owners-done-ask = Ihr Antrag wurde gesendet. Die Antwort erscheint auf dieser Seite.
owners-done-withdraw = Der Antrag wurde zurückgezogen.
owners-done-approve = Der Antrag wurde genehmigt.
owners-done-refuse = Der Antrag wurde abgelehnt.
owners-members = Mitglieder
owners-member = Mitglied
owners-no-members = Die Gruppe hat keine Mitglieder.
owners-more = Weitere Mitglieder
owners-review-lead = Verlängern Sie alle, die bleiben sollen. Die übrigen Mitgliedschaften enden zur angegebenen Zeit.
owners-permanent = unbefristet
owners-due = endet bald
owners-selection = Auswahl
owners-selected = Ausgewählte Mitglieder
owners-renew = Für { $duration } verlängern
owners-remove = Jetzt entfernen
owners-apply = Ausführen
owners-select = Wählen Sie mindestens ein Mitglied aus.
owners-add-title = Mitglied hinzufügen
owners-add-help = Geben Sie einen Benutzernamen ein, oder den Anfang eines Namens, und wählen Sie die Person.
owners-add = Hinzufügen
owners-no-account = Niemand hat diesen Benutzernamen.
owners-privileged = Diese Gruppe ist privilegiert. Nur Operatoren ändern ihre Mitglieder.
owners-own-membership = Ihre eigene Mitgliedschaft können Sie nicht genehmigen, anlegen oder verlängern. Fragen Sie andere Verantwortliche oder die Administration.
owners-not-requestable = Diese Gruppe nimmt von diesem Konto keine Anträge an.
owners-already-member = Sie sind schon Mitglied dieser Gruppe.
owners-already-asked = Sie haben diese Gruppe schon beantragt. Warten Sie auf die Antwort, oder einen Tag nach einer Ablehnung oder Rücknahme.
owners-too-many = Sie oder diese Gruppe haben zu viele Anträge. Versuchen Sie es wieder, wenn einige beantwortet sind, oder morgen.
owners-no-request = Dieser Antrag ist nicht mehr offen.
owners-asked-subject = { $person } beantragt die Gruppe { $group }
owners-asked-mail =
    Guten Tag { $name },

    { $person } möchte Mitglied Ihrer Gruppe { $group } bei { $site } werden.
    Lesen Sie den Grund und antworten Sie bis { $time }:

    { $link }
owners-approved-subject = Ihr Antrag für { $group } wurde genehmigt
owners-approved-mail =
    Guten Tag { $name },

    Sie sind jetzt Mitglied der Gruppe { $group } bei { $site }.

    { $link }
owners-refused-subject = Ihr Antrag für { $group } wurde abgelehnt
owners-refused-mail =
    Guten Tag { $name },

    Ihr Antrag für die Gruppe { $group } bei { $site } wurde abgelehnt.

    { $link }
owners-review-subject = Prüfen Sie die Mitglieder von { $group }
owners-review-mail =
    Guten Tag { $name },

    Ihre Gruppe { $group } bei { $site } steht zur Prüfung an.
    Mitgliedschaften, die bald enden: { $number }. Die erste endet am { $time }.
    Verlängern Sie alle, die bleiben sollen:

    { $link }
