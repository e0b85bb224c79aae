"""Exceptions of the client library.

`Unavailable`: no server answered in time. `Rejected`: a server refused the request.

Common reasons have a class of their own, named like the reason in docs/reference/api.md: `LOGIN_NAME_TAKEN` is
`LoginNameTaken`. Other refusals have the class of their gRPC status, such as `InvalidArgument`, and the reason in
`reason`.
"""

from __future__ import annotations

from collections.abc import Mapping

import grpc


class QuoridError(Exception):
    """Base class of all errors of a call."""

    hint = ""
    """Advice for the caller on how to fix the error; may be empty. Tracebacks show it below the message."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        if self.hint:
            self.add_note(f"  try: {self.hint}")


class Unavailable(QuoridError):
    """No server answered the call in time, or none could be trusted. The same call may succeed later."""

    def __init__(
        self,
        message: str,
        tries: Mapping[str, str] | None = None,
        request_id: str | None = None,
        outcome_unknown: bool = False,
    ) -> None:
        self.tries = dict(tries or {})
        """The last failure at each server, by the server's address."""
        self.request_id = request_id
        """Request id with which the caller can repeat the change without making it twice; None if it has none."""
        self.outcome_unknown = outcome_unknown
        """Whether the change may have been made or may still be made, because the response of a server is missing."""
        if outcome_unknown and not request_id:
            self.hint = "check whether the change was made before you repeat it"
        elif outcome_unknown:
            self.hint = (
                "the same call with request_id=error.request_id: it tells the outcome, and makes no change twice"
            )
        elif any("CERTIFICATE_VERIFY_FAILED" in problem for problem in self.tries.values()):
            self.hint = "ca= with the certificate of the cluster's own authority"
        super().__init__(message)


class Rejected(QuoridError):
    """A server refused the request. The library does not retry it, because an immediate retry would fail too."""

    def __init__(
        self,
        message: str,
        reason: str = "",
        metadata: Mapping[str, str] | None = None,
        code: grpc.StatusCode = grpc.StatusCode.UNKNOWN,
        retry_after: float | None = None,
    ) -> None:
        super().__init__(message)
        self.reason = reason
        """Reason of the refusal, such as `LOGIN_NAME_TAKEN`. Empty for errors of proxies and unknown methods."""
        self.metadata = dict(metadata or {})
        """Details of the refusal, such as `account_id`."""
        self.code = code
        """gRPC status code of the refusal."""
        self.retry_after = retry_after
        """Time after which the same call may succeed, in seconds, if the server gave one."""


class NotFound(Rejected):
    """The requested object does not exist."""


class AccountNotFound(NotFound):
    """No account has the requested id or login name."""


class GroupNotFound(NotFound):
    """No group has the requested id or name."""


class DeletedNotFound(NotFound):
    """No deleted account or group with the requested id or name can be restored."""

    hint = "Client.deleted() lists all that can be restored"


class ChangeNotFound(NotFound):
    """The history has no change with the requested revision."""


class AlreadyExists(Rejected):
    """An object with the same name or value already exists."""


class LoginNameTaken(AlreadyExists):
    """The login name belongs to the account `account_id` or is reserved for it."""

    hint = "another login name; metadata['account_id'] is the owner of this one"


class ValueTaken(AlreadyExists):
    """Another account or group has the requested value of a unique attribute, such as a mail address."""

    hint = "another value; the metadata names the attribute and the owner of the value"


class InvalidArgument(Rejected):
    """An argument of the call is invalid. The message names the argument and the reason."""


class WeakPassword(InvalidArgument):
    """The new password is too short or easy to guess."""

    hint = "a longer password without the login name"


class RequestReused(InvalidArgument):
    """The request id was already used for a different change."""

    hint = "a new request id for each change, or none: the client makes one"


class Unauthenticated(Rejected):
    """The server could not authenticate the client."""


class LoginNeeded(Unauthenticated):
    """The request requires a login."""

    hint = "Client(..., user=, password=), or token=, or an admin's cert= and key="


class PasswordNeeded(Unauthenticated):
    """The request needs the password of the account."""

    hint = "current_password="


class WrongPassword(Unauthenticated):
    """The password is wrong, or the account may not log in. In a closed directory, it may also not exist."""


class CertificateRevoked(Unauthenticated):
    """The client's certificate was revoked."""

    hint = "another certificate: `quorid cert admin` makes them"


class PermissionDenied(Rejected):
    """The client has no right to make this request."""


class OperatorNeeded(PermissionDenied):
    """The request needs an operator, or a login with a role."""

    hint = "an admin's cert= and key=, or the login of an account with a role"


class NotPermitted(PermissionDenied):
    """The account has no role that allows this request; `role` in the metadata is the lowest sufficient one."""

    hint = "the login of an account whose group has that role"


class SecondFactorNeeded(PermissionDenied):
    """The account needs a second factor, so its password alone is not enough."""

    hint = "Client(..., token=) with a token of the account; an admin creates one with `quorid token create`"


class EtagMismatch(Rejected):
    """The account or group was changed after the client read it."""

    hint = "read it again, then repeat the change with the new etag"


class ChangedSince(Rejected):
    """The change cannot be reverted, because a later one has changed the same data."""


class NotReversible(Rejected):
    """Changes of this kind cannot be reverted, for example changes of passwords."""


class ChangesGone(Rejected):
    """Changes up to `floor_revision` are no longer stored."""

    hint = "read the directory as it is, then follow the changes after metadata['floor_revision']"


class RequestExpired(Rejected):
    """The request id is too old, so the server cannot determine whether an earlier try was executed."""

    hint = "check whether the change was made before you repeat it"


class GroupCycle(Rejected):
    """The group would become a member of itself through other groups."""


class LimitExceeded(Rejected):
    """The request would exceed a limit, such as the number of tokens of an account."""


class ReferenceInvalid(Rejected):
    """The requested value of the attribute refers to an account that does not exist."""


class FeatureLevel(Rejected):
    """The request needs a higher feature level than the directory has."""

    hint = "quorid cluster raise-level, as an admin"


class TooManyFailures(Rejected):
    """The password was not checked, because there were too many wrong ones for the account or from this address."""

    hint = "the same call after `retry_after` seconds"


class InsufficientStorage(Rejected):
    """The servers have too little disk space to create accounts or groups or to add members."""

    hint = "free space on the disks that `quorid cluster status` shows; the same call may succeed then"
