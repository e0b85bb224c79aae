# Pages and mails about delegated groups: requests for membership, and reviews.

owners-title = Requests and reviews
owners-waiting = Waiting for your answer
owners-none-waiting = No request is waiting.
owners-person = Person
owners-approve = Approve
owners-refuse = Refuse
owners-groups = Groups that you own
owners-description = Description
owners-own = Your requests
owners-state = State
owners-open = waiting
owners-approved = approved
owners-refused = refused
owners-withdrawn = withdrawn
owners-withdraw = Withdraw
owners-ask = Ask for access
owners-none-requestable = There is no further group that you can ask for.
owners-reason-help = The owners of the group and administrators can read it.
owners-send = Send the request
owners-done-ask = Your request was sent. This page will show the answer.
owners-done-withdraw = The request was withdrawn.
owners-done-approve = The request was approved.
owners-done-refuse = The request was refused.
owners-members = Members
owners-member = Member
owners-no-members = The group has no members.
owners-more = More members
owners-review-lead = Renew those who should stay. The other memberships end at the time shown.
owners-permanent = no end
owners-due = ends soon
owners-selection = Selection
owners-selected = Selected members
owners-renew = Renew for { $duration }
owners-remove = Remove now
owners-apply = Apply
owners-select = Select at least one member.
owners-add-title = Add a member
owners-add-help = Type a login name, or the beginning of a name and choose the person.
owners-add = Add
owners-no-account = Nobody has this login name.
owners-privileged = This group is privileged. Only operators change its members.
owners-own-membership = You cannot approve, add or renew your own membership. Ask another owner or your administrator.
owners-not-requestable = This group takes no requests from this account.
owners-already-member = You are a member of this group already.
owners-already-asked = You have asked for this group already. Wait for the answer, or for a day after a refusal or a withdrawal.
owners-too-many = You or this group have too many requests. Ask again when some are answered, or tomorrow.
owners-no-request = This request is no longer open.
owners-asked-subject = { $person } asks to join { $group }
owners-asked-mail =
    Hello { $name },

    { $person } asks to join your group { $group } at { $site }.
    Read the reason and answer by { $time }:

    { $link }
owners-approved-subject = Your request for { $group } was approved
owners-approved-mail =
    Hello { $name },

    you are now a member of the group { $group } at { $site }.

    { $link }
owners-refused-subject = Your request for { $group } was refused
owners-refused-mail =
    Hello { $name },

    your request to join the group { $group } at { $site } was refused.

    { $link }
owners-review-subject = Review the members of { $group }
owners-review-mail =
    Hello { $name },

    your group { $group } at { $site } is up for review.
    Memberships that end soon: { $number }. The first ends at { $time }.
    Renew those who should stay:

    { $link }
