## Overview and lists

desk-total = { $count } in all
desk-deleted = Deleted. You can restore it for a while.
desk-new-group = New group
desk-new-account = New user
desk-new-service-account = New service account
desk-import = Import a file
desk-own-groups = These are the groups that you are in.
desk-no-such-group = There is no group of that name.
desk-name-and-mail = Name, mail address
desk-name = Name
desk-mail = Mail
desk-any = any
desk-in-group = In group
desk-state = State
desk-last-login = Last login
desk-roles = Roles
desk-search = Search
desk-select = Select
desk-no-group-found = No group was found.
desk-no-account-found = No account was found.
desk-continue-search = Continue the search
desk-next-page = Next page
desk-nothing-so-far = Nothing was found so far.
desk-unfinished = The search is not finished: only a part of the directory was examined, so rows may be missing.
desk-search-all = Search the whole directory
desk-within-7-days = within 7 days
desk-within-30-days = within 30 days
desk-over-30-days = over 30 days ago
desk-over-90-days = over 90 days ago
desk-over-a-year = over a year ago
desk-none-recorded = none recorded
desk-active = active
desk-disabled = disabled
desk-outside-validity = expired, or not valid yet
desk-locked = locked after wrong passwords
desk-without-password = without a password
desk-selected = the selected accounts
desk-all-matching = all that match, on all pages
desk-apply-to = Apply to
desk-target-group = Group to add them to
desk-apply = Apply
desk-export = Export as CSV

## The page of an account

desk-send-invitation = Send invitation
desk-new-password = New password
desk-reset-factors = Reset MFA
desk-access-report = Access report
desk-provider = Provider
desk-unlock = Unlock
desk-enable = Enable
desk-disable = Disable
desk-back = Back to the account
desk-created = Created
desk-last-change = Last change
desk-id = Id
desk-was-created = Created.
desk-was-restored = Restored.
desk-was-undone = The change was undone.
desk-rule = Rule
desk-sessions-ended = All sessions have ended. Connected apps names those that may keep their own.
desk-ways = Ways to log in
desk-password = Password
desk-set = set
desk-at-source = managed by the organization's directory
desk-none = none
desk-not-used = not used yet
desk-last-used = last used { $time }
desk-codes-left = { $count } left
desk-codes = Codes
desk-codes-locked = locked until { $time }
desk-second-factor = Second factor
desk-required-missing = required, and missing
desk-required = required
desk-optional = optional
desk-invitation = Invitation
desk-no-sessions = It is not logged in in any browser.
desk-apps = Connected apps
desk-app = App
desk-no-apps = No app has access to its data.
desk-no-apps-known = No app has access to its data. User managers also see those that may keep a session of their own.
desk-access-ended = Its access has ended, and it
desk-app-told = is told that the session has ended
desk-app-not-told = is not told, and may keep its own session
desk-first-rows = The first { $shown } of { $count }.
desk-linked = Linked accounts
desk-linked-lead = A new password leaves these as they are. Unlinking ends all sessions.
desk-account-there = Account there
desk-removed-provider = a removed provider
desk-unlink = Unlink
desk-usable = usable
desk-not-usable = not usable

## Recent logins

desk-logins = Recent logins
desk-logins-lead = Each server keeps the last { $count } successful and as many failed ones for { $duration }.
desk-logins-missing = Those of { $servers } are missing.
desk-time = Time
desk-result = Result
desk-way = Way
desk-to = To
desk-there-are-none = There are none.
desk-logged-in = logged in
desk-repeats = { $count } times since { $time }
desk-by-web = web
desk-by-password = password
desk-by-passkey = passkey
desk-by-password-and-passkey = password and passkey
desk-by-password-and-code = password and code
desk-by-password-and-recovery-code = password and recovery code
desk-by-remembered-device = password on a remembered device
desk-by-provider = provider
desk-by-provider-and-factor = provider and second factor
desk-by-token = token
desk-by-client-secret = client secret
desk-by-session = session
desk-failed-wrong-password = wrong password
desk-failed-no-password = account has no password
desk-failed-disabled = account disabled
desk-failed-expired = account expired
desk-failed-not-yet-valid = account not valid yet
desk-failed-locked = account locked after wrong passwords
desk-failed-throttled = not checked, after too many failures
desk-failed-second-factor-needed = second factor needed
desk-failed-wrong-code = wrong code
desk-failed-codes-locked = codes locked after wrong ones
desk-failed-factor-reused = code or signature used before
desk-failed-unknown-passkey = unknown or removed passkey
desk-failed-passkey-refused = invalid response of the passkey
desk-failed-wrong-token = wrong token
desk-failed-token-expired = token expired
desk-failed-not-admitted = lacks a claim that the provider needs
desk-failed-not-in-group = in no group that opens the app
desk-failed-no-mail-address = app needs a mail address
desk-failed-not-vouched = account created or taken without a login
desk-failed-no-api-access = no access to the app's API
desk-failed-name-unconfirmed = app needs a confirmed login name
desk-failed-app-closed = app disabled, or without this flow

## Passwords, links and second factors

desk-no-password-right = You may not set the password of this account.
desk-set-password = Set password
desk-set-yourself = Set it yourself
desk-set-yourself-lead = Then you know the password too, so prefer the link. The account's sessions end.
desk-link-title = Link for a new password
desk-link-lead = With this link, the owner can set a new password. It works once, within a day. Older links of the account become invalid.
desk-link-lead-first = With this link, the owner can choose a passkey or a password. It works once, within a day. Older links of the account become invalid.
desk-link-address = Mails are sent to { $address }.
desk-link-here = show it here
desk-link-by-mail = send it by mail
desk-link-delivery = Delivery
desk-link-create = Create link
desk-link = Link
desk-link-valid = Valid until
desk-link-give = Give this link to { $name } and to nobody else: whoever uses it first can log in to the account. It is shown only once.
desk-link-not-sent = The mail was not sent: { $why }. Give the link to its owner in another way.
desk-link-sent = The link is on its way to { $address }.
desk-no-reset-right = This account has no second factors that you may reset.
desk-factors = Second factors
desk-reset-with-password = If the owner has lost all second factors and recovery codes, a reset lets them log in with the password alone.
desk-reset-without-password = The owner has no password. If they have lost their passkeys, reset these, and then give them a new link.
desk-reset-warning = First make sure that it is the owner who asks. Their sessions end, and they get a mail. A reset cannot be undone.
desk-reset-not-needed = The account has no second factor.
desk-reset-sent = MFA was reset. A mail is on its way to { $address }.
desk-reset-not-sent = MFA was reset. Tell the owner yourself, because { $why }.
desk-reset-needs-link = The account has no password, so its owner needs a link to log in again.

## The form behind Edit

desk-edit-title = Edit { $name }
desk-nothing-to-edit = You may change nothing here.
desk-contact = Contact
desk-organisation = Organisation
desk-access = Access
desk-other = Other
desk-is-disabled = Disabled
desk-disabled-by = Disabled by
desk-hold-manual = An admin
desk-hold-inactivity = Inactivity
desk-hold-scim = SCIM client { $name }. Its next sync can disable the user again.
desk-hold-source = Source { $name }. Its next sync can disable the user again.
desk-keep-disabled = Keep disabled
desk-locked-until = Locked until
desk-group-name = Group name
desk-zone = Time zone: { $zone }
desk-delete = Delete
desk-delete-effects = Who would lose access?
desk-delete-lead = For a while, you can restore it on the page Deleted.

## Groups and members

desk-groups-and-roles = Groups and roles
desk-group = Group
desk-membership = Membership
desk-role-from = { $role } (from group { $group })
desk-remove = Remove
desk-remove-from = from { $group }
desk-direct = direct
desk-indirect = through another group
desk-origin-manual = Added manually
desk-origin-rule = Added by rule
desk-origin-provider = Added by identity provider { $name }
desk-origin-source = Added by source { $name }
desk-until = { $what }, until { $time }
desk-shared-groups = Only groups that you are in too are shown.
desk-no-roles = Roles: none
desk-its-roles = Roles: { $roles }
desk-first-groups = The table has the first { $shown } of { $count } groups.
desk-no-groups = It is in no group.
desk-add-to-group = Add to a group
desk-term = Membership for
desk-no-end = no end
desk-permanent = no end, even if it has one now
desk-reason = Reason, if it ends
desk-add = Add
desk-find-members = Find accounts and groups
desk-members = Members
desk-add-member = Add a member
desk-add-member-help = A login name or the name of a group. The members of that group become members too.
desk-yes = yes
desk-no = no
desk-no-members = It has no members.
desk-more-members = More members
desk-nothing-found = Nothing was found.
desk-members-unfinished = The search is not finished, so rows may be missing.
desk-all-members = List all members that match
desk-name-or-kind = Real name or kind
desk-direct-member = Direct member
desk-kind-group = group
desk-kind-user = user
desk-kind-service = service account
desk-kind-app = app
desk-kind-provider = identity provider

## Invitations

desk-invitations = Invitations
desk-invitations-lead = An invitation is a mail with a link that is valid for a week. There, the person chooses a passkey or a password.
desk-no-mail-server = Invitations need a mail server. Ask an operator to set one.
desk-some-deferred = Some mails are not sent yet, and are tried again every minute: { $why }
desk-progress = Progress
desk-invite-all = Invite everybody who cannot log in yet
desk-send-all-again = Send all again
desk-cancel-all = Cancel all
desk-count-waiting = Waiting
desk-count-deferred = Deferred
desk-count-sent = Sent
desk-count-failed = Failed
desk-count-answered = Answered
desk-stage-waiting = waiting
desk-stage-deferred = deferred
desk-stage-sent = sent
desk-stage-failed = failed
desk-stage-answered = answered
desk-stage-expired = expired
desk-again = Again
desk-send-again = Send again
desk-withdraw = Cancel
desk-none-in-stage = No invitation is in this state.
desk-none-open = No invitation is open. Invite everybody here, or select people in the list of accounts.
desk-not-answered = Not answered
desk-valid-until = valid until { $time }
desk-invited = { $count } invited.
desk-cancelled = { $count } cancelled.
desk-skipped = { $count } skipped: { $why }.
desk-send-invitations = Send invitations
desk-send-lead = Nothing was sent yet. Links in earlier mails stay valid.
desk-cancel-invitations = Cancel invitations
desk-cancel-lead = Nothing was changed yet. Mails that wait will not be sent, and all links become invalid.
desk-will-invite = Will be invited
desk-will-cancel = Will be cancelled
desk-will-skip = Skipped: { $why }
desk-all-invitations = All invitations
desk-unchanged = Nothing was changed: { $why }.
desk-status-waiting = Waiting to be sent to { $address }
desk-status-deferred = Not sent yet: { $why }
desk-status-failed = Failed: { $why }
desk-status-expired = Sent to { $address } on { $time }; the link is no longer valid
desk-status-sent = Sent to { $address } on { $time }; valid until { $expires }
desk-skip-not-found = no such account
desk-skip-not-person = not a person
desk-skip-can-log-in = can already log in
desk-skip-inactive = disabled, expired or not valid yet
desk-skip-no-address = no mail address
desk-skip-not-permitted = has a role or is bound to a provider, so it needs an operator
desk-skip-already-invited = already invited
desk-skip-not-invited = no open invitation

## Dashboard, tabs and search

desk-attention = Needs attention
desk-no-attention = Nothing needs your attention.
desk-mfa-coverage = Users with MFA
desk-waiting-requests =
    { $count ->
        [one] { $count } access request is waiting for your approval.
       *[other] { $count } access requests are waiting for your approval.
    }
desk-undelivered =
    { $count ->
        [one] { $count } invitation could not be delivered.
       *[other] { $count } invitations could not be delivered.
    }
desk-pending =
    { $count ->
        [one] { $count } invitation is pending.
       *[other] { $count } invitations are pending.
    }
desk-open-tasks =
    { $count ->
        [one] { $count } application may still have an active account.
       *[other] { $count } applications may still have an active account.
    }
desk-review = Review
desk-show-invitations = Show invitations
desk-show-tasks = Show tasks
desk-show-logins = Show recent logins
desk-last-login-failed = The last login failed at { $time }: { $why }.
desk-all-results = Show all results
desk-url = URL
desk-range = { $range } of { $count }
desk-first-page = First page
desk-mfa = MFA
desk-on = on
desk-profile = Profile
desk-security = Security
desk-activity = Activity
desk-member-of = Member of
desk-role = Role: { $role }
desk-no-access = The user has no access to any application.
desk-was-disabled = The user is disabled, and can no longer log in.
desk-disable-lead = Logins stop at once. You can enable the account again at any time.
