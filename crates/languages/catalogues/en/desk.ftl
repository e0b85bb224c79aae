## Overview and lists

desk-total = { $count } total
desk-deleted = Deleted. You can restore it for a limited time.
desk-new-group = New group
desk-new-account = New user
desk-new-service-account = New service account
desk-import = Import a file
desk-own-groups = You are a member of these groups.
desk-no-such-group = There is no group with that name.
desk-name-and-mail = Name or email
desk-name = Name
desk-mail = Email
desk-any = any
desk-in-group = In group
desk-state = Status
desk-last-login = Last login
desk-roles = Roles
desk-search = Search
desk-select = Select
desk-no-group-found = No groups found.
desk-no-account-found = No users found.
desk-continue-search = Continue the search
desk-next-page = Next page
desk-nothing-so-far = Nothing was found so far.
desk-unfinished = The search is not finished: only part of the directory was searched, so rows may be missing.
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
desk-locked = locked after too many wrong passwords
desk-without-password = not activated
desk-selected = the selected users
desk-all-matching = all matching users, on all pages
desk-apply-to = Apply to
desk-target-group = Target group
desk-export = Export as CSV

## The page of an account

desk-send-invitation = Send invitation
desk-new-password = New password
desk-reset-factors = Reset MFA
desk-access-report = Access report
desk-provider = Identity provider
desk-unlock = Unlock
desk-enable = Enable
desk-disable = Disable
desk-back = Back to the account
desk-created = Created
desk-last-change = Last change
desk-id = ID
desk-was-created = Created.
desk-was-restored = Restored.
desk-was-undone = The change was undone.
desk-rule = Rule
desk-sessions-ended = All sessions and tokens were revoked. Apps that may keep their own session are listed under Connected apps.
desk-ways = Login methods
desk-password = Password
desk-set = set
desk-at-source = managed by the organization's directory
desk-none = none
desk-not-used = not used yet
desk-last-used = last used { $time }
desk-codes-left = { $count } left
desk-codes = Codes
desk-codes-locked = locked until { $time }
desk-second-factor = MFA
desk-required-missing = required, but not set up
desk-required = required
desk-optional = optional
desk-invitation = Invitation
desk-no-sessions = No active sessions.
desk-apps = Connected apps
desk-app = App
desk-no-apps = No app has access to this user's data.
desk-no-apps-known = No app has access to this user's data. Some apps may keep their own session; user managers can see which ones.
desk-access-ended = Status
desk-app-told = access revoked; the app is notified
desk-app-not-told = access revoked; the app is not notified and may keep its own session
desk-first-rows = Showing { $shown } of { $count }.
desk-linked = Linked accounts
desk-linked-lead = Changing the password does not affect linked accounts. Unlinking revokes all sessions.
desk-account-there = External account
desk-removed-provider = a removed provider
desk-unlink = Unlink
desk-usable = usable
desk-not-usable = not usable

## Recent logins

desk-logins = Recent logins
desk-search-events = Search all events
desk-logins-missing = Logins from { $servers } are missing.
desk-time = Time
desk-result = Result
desk-way = Method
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
desk-by-provider = identity provider
desk-by-provider-and-factor = identity provider and MFA
desk-by-token = token
desk-by-client-secret = client secret
desk-by-session = session
desk-failed-wrong-password = wrong password
desk-failed-password-expired = password expired or must be changed at the source
desk-failed-no-password = account has no password
desk-failed-disabled = account disabled
desk-failed-expired = account expired
desk-failed-not-yet-valid = account not valid yet
desk-failed-locked = account locked after wrong passwords
desk-failed-throttled = not checked: too many failed attempts
desk-failed-second-factor-needed = MFA required
desk-failed-wrong-code = wrong code
desk-failed-codes-locked = too many wrong codes
desk-failed-factor-reused = code or signature used before
desk-failed-unknown-passkey = unknown or removed passkey
desk-failed-passkey-refused = invalid passkey response
desk-failed-wrong-token = wrong token
desk-failed-token-expired = token expired
desk-failed-not-admitted = missing a claim that the identity provider requires
desk-failed-not-in-group = not in a group with access to the app
desk-failed-no-mail-address = app requires an email address
desk-failed-not-vouched = account created or claimed without a login
desk-failed-no-api-access = no access to the app's API
desk-failed-name-unconfirmed = app requires a confirmed username
desk-failed-app-closed = app disabled, or flow not allowed

## Passwords, links and second factors

desk-no-password-right = You do not have permission to set this user's password.
desk-set-password = Set password
desk-set-yourself = Set it yourself
desk-set-yourself-lead = A reset link is safer, because only the user will know the password. Setting a password revokes the user's sessions.
desk-link-title = Password reset link
desk-link-lead = With this link, the user can set a new password. It works once and expires after a day. Earlier links stop working.
desk-link-lead-first = With this link, the user can choose a passkey or a password. It works once and expires after a day. Earlier links stop working.
desk-link-address = Emails are sent to { $address }.
desk-link-here = show it here
desk-link-by-mail = send it by email
desk-link-delivery = Delivery
desk-link-create = Create link
desk-link = Link
desk-link-valid = Valid until
desk-link-give = Give this link only to { $name }: whoever uses it first can log in to the account. The link is shown only once.
desk-link-not-sent = The email was not sent: { $why }. Give the user the link another way.
desk-link-sent = The link is on its way to { $address }.
desk-confirm-title = MFA confirmation link
desk-confirm-lead = The organization's directory manages this user's password, so reset it there. With this link, the user can confirm an MFA method. It works once and expires after a day. Earlier links stop working.
desk-confirm-give = Give this link only to { $name }: anyone who has it and the password can confirm an MFA method. The link is shown only once.
desk-no-reset-right = This user has no MFA methods that you can reset.
desk-factors = MFA methods
desk-reset-with-password = If the user has lost all MFA methods and recovery codes, a reset lets them log in with their password alone.
desk-reset-without-password = The user has no password. If they have lost their passkeys, reset MFA and then give them a new link.
desk-reset-warning = Verify the user's identity first. Their sessions are revoked, and they get an email. A reset cannot be undone.
desk-reset-not-needed = The user has no MFA methods.
desk-reset-sent = MFA was reset. An email is on its way to { $address }.
desk-reset-not-sent = MFA was reset. Tell the user yourself, because { $why }.
desk-reset-needs-link = The user has no password, and needs a link to log in again.

## The form behind Edit

desk-edit-title = Edit { $name }
desk-nothing-to-edit = You do not have permission to change anything here.
desk-contact = Contact
desk-organisation = Organization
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
desk-delete-lead = You can restore it from the Deleted page for a limited time.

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
desk-shared-groups = Only groups that you also belong to are shown.
desk-no-roles = Roles: none
desk-its-roles = Roles: { $roles }
desk-first-groups = Showing { $shown } of { $count } groups.
desk-no-groups = Not a member of any group.
desk-add-to-group = Add to a group
desk-term = Membership duration
desk-no-end = no expiry
desk-permanent = remove expiry
desk-reason = Reason, if temporary
desk-add = Add
desk-find-members = Find users and groups
desk-members = Members
desk-add-member = Add a member
desk-add-member-help = A username or a group name. If you add a group, its members also become members of this group.
desk-yes = yes
desk-no = no
desk-no-members = No members.
desk-more-members = More members
desk-nothing-found = Nothing was found.
desk-members-unfinished = The search is not finished, so rows may be missing.
desk-all-members = List all matching members
desk-name-or-kind = Full name or type
desk-direct-member = Direct member
desk-kind-group = group
desk-kind-user = user
desk-kind-service = service account
desk-kind-app = app
desk-kind-provider = identity provider

## Invitations

desk-invitations = Invitations
desk-invitations-lead = An invitation is an email with a link that is valid for a week. The user opens it to choose a passkey or a password.
desk-no-mail-server = Invitations need an SMTP server. Ask an admin to set up email.
desk-some-deferred = Some emails have not been sent yet, and are retried every minute: { $why }
desk-progress = Progress
desk-invite-all = Invite everybody who cannot log in yet
desk-send-all-again = Resend all
desk-cancel-all = Cancel all
desk-count-waiting = Waiting
desk-count-deferred = Deferred
desk-count-sent = Sent
desk-count-failed = Failed
desk-count-answered = Accepted
desk-stage-waiting = waiting
desk-stage-deferred = deferred
desk-stage-sent = sent
desk-stage-failed = failed
desk-stage-answered = accepted
desk-stage-expired = expired
desk-again = Resend
desk-send-again = Send again
desk-withdraw = Cancel
desk-none-in-stage = No invitations have this status.
desk-none-open = No pending invitations. Invite everybody from this page, or select users on the Users page.
desk-not-answered = Pending
desk-valid-until = valid until { $time }
desk-invited = { $count } invited.
desk-cancelled = { $count } canceled.
desk-skipped = { $count } skipped: { $why }.
desk-send-invitations = Send invitations
desk-send-lead = Nothing has been sent yet. Links in earlier emails stay valid.
desk-cancel-invitations = Cancel invitations
desk-cancel-lead = Nothing has been changed yet. Queued emails will not be sent, and all links stop working.
desk-will-invite = Will be invited
desk-will-cancel = Will be canceled
desk-will-skip = Skipped: { $why }
desk-all-invitations = All invitations
desk-unchanged = Nothing was changed: { $why }.
desk-status-waiting = Waiting to be sent to { $address }
desk-status-deferred = Not sent yet: { $why }
desk-status-failed = Failed: { $why }
desk-status-expired = Sent to { $address } on { $time }; the link is no longer valid
desk-status-sent = Sent to { $address } on { $time }; valid until { $expires }
desk-skip-not-found = no such user
desk-skip-not-person = not a user
desk-skip-can-log-in = can already log in
desk-skip-inactive = disabled, expired or not valid yet
desk-skip-no-address = no email address
desk-skip-not-permitted = has a role or is bound to an identity provider, so only an admin can invite them
desk-skip-already-invited = already invited
desk-skip-not-invited = no pending invitation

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
        [one] { $count } invitation has not been accepted.
       *[other] { $count } invitations have not been accepted.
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
desk-role-reader = Reader
desk-role-auditor = Auditor
desk-role-help-desk = Help desk
desk-role-user-manager = User manager
desk-role-admin = Admin
desk-no-access = The user has no access to any application.
desk-was-disabled = The user is disabled, and can no longer log in.
desk-disable-lead = Logins are blocked immediately. You can enable the account again at any time.
