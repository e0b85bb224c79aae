# The page on which people join groups for a while.

access-title = Temporary access
access-lead = You can join these groups temporarily. The membership expires automatically.
access-group = Group
access-until = Member until
access-action = Action
access-none = There are no groups that you can join.
access-no-member = not a member
access-leave = Leave
access-join = Join
access-choice = Group and duration
access-reason = Reason
access-reason-help = Your reason is recorded in the audit log, where admins can read it.
access-reason-needed = Give a reason: one line of up to 256 characters.
access-no-factor = To join, you need a confirmed passkey or authenticator app. To confirm one, ask an admin for a password reset link, then add or use the passkey or app right after you open the link.
access-stale = Joining requires a recent login with your passkey or a code.
access-log-in = Log in again
