# The page on which people join groups for a while.

access-title = Temporary access
access-lead = You may join these groups for a while. The membership ends by itself.
access-group = Group
access-until = Member until
access-action = Action
access-none = There is no group that you may join.
access-no-member = not a member
access-leave = Leave
access-join = Join
access-choice = Group and time
access-reason = Reason
access-reason-help = The history keeps it, and administrators can read it.
access-reason-needed = Give a reason: one line of up to 256 characters.
access-no-factor = Joining needs a passkey or an authenticator app that you have added or used right after a password link. Ask an administrator for such a link.
access-stale = Joining needs a recent login with your passkey or a code.
access-log-in = Log in again
