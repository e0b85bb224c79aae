"""The asyncio client of a cluster, and its calls."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
from collections.abc import AsyncGenerator, Iterable
from datetime import datetime
from typing import Any, Literal, Self

from google.protobuf.field_mask_pb2 import FieldMask
from google.protobuf.message import Message

from quorid._calls import Calls, Read
from quorid._cluster import Cluster
from quorid._login import File, addresses, authorization, credentials, environment_arguments
from quorid._requests import (
    Values,
    account_name,
    attributes_of_new,
    edits,
    group_name,
    listed,
    new_request_id,
    not_empty,
)
from quorid.errors import Rejected
from quorid.v1._api import Api
from quorid.v1.accounts_pb2 import (
    ACCOUNT_KINDS_PERSONS,
    ACCOUNT_KINDS_SERVICES,
    ACCOUNT_KINDS_UNSPECIFIED,
    Account,
)
from quorid.v1.changes_pb2 import (
    Change,
)
from quorid.v1.deleted_pb2 import (
    DeletedObject,
)
from quorid.v1.factors_pb2 import ListFactorsResponse, ResetFactorsResponse
from quorid.v1.groups_pb2 import (
    Group,
    Member,
)
from quorid.v1.reports_pb2 import (
    AccessEffects,
    AccessQuery,
    ListAccessChangesRequest,
    ListAccessChangesResponse,
    ListAccessRequest,
    ListAccessResponse,
)
from quorid.v1.requests_pb2 import ValidateRequest
from quorid.v1.sso_pb2 import ClaimsPreview

KINDS = {None: ACCOUNT_KINDS_UNSPECIFIED, "person": ACCOUNT_KINDS_PERSONS, "service": ACCOUNT_KINDS_SERVICES}


class Client:
    """A client of one cluster.

    The client is configured with some servers and learns the others from them. It finds the leader and retries a call
    until a server has executed or refused it, or the deadline has passed. All retries of a change carry the same
    request id, so the change is made only once.

    Accounts and groups are given by name or id. Resource names from responses, such as `accounts/{id}`, work too. A
    group whose name begins with `groups/` must be given by its id or resource name.

    The client connects at the first call and belongs to the event loop of that call.
    """

    def __init__(
        self,
        servers: str | Iterable[str],
        *,
        ca: File | None = None,
        cert: File | None = None,
        key: File | None = None,
        user: str | None = None,
        password: str | None = None,
        token: str | None = None,
        deadline: float = 30.0,
        attempt_timeout: float = 2.0,
        any_server: bool = False,
    ) -> None:
        """Admins pass `cert` and `key`; accounts pass `user` and `password`, or `token`.

        servers: addresses of some servers of the cluster, `host:port`, as a list or separated by commas.
        ca: PEM file with the certificate of the cluster's CA. By default, the client trusts the system's CAs and uses
        only `servers`, because those CAs do not cover the internal addresses of the cluster.
        deadline: time limit for a call with all its retries, in seconds.
        attempt_timeout: time limit for the first try at each server, in seconds. It doubles after each timeout.
        any_server: use only `servers`, and send every call to any of them. For servers behind a load balancer.
        """
        cluster = Cluster(
            addresses(servers),
            credentials(ca, cert, key),
            authorization(user, password, token),
            any_server=any_server or ca is None,
        )
        self._calls = Calls(cluster, deadline, attempt_timeout)

    @classmethod
    def from_environment(cls) -> Self:
        """Creates a client from the environment variables of the command line, which `quorid demo` prints.

        They are QUORID_SERVERS, QUORID_ANY_SERVER, QUORID_CA, QUORID_CERT, QUORID_KEY, QUORID_USER,
        QUORID_USER_PASSWORD and QUORID_USER_PASSWORD_FILE. QUORID_TOKEN overrides any other login.

        Without QUORID_SERVERS, the client also reads ~/.config/quorid/client.toml, or the file in QUORID_CONFIG. A
        login in the environment replaces the file's.
        """
        return cls(**environment_arguments())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections to the servers."""
        await self._calls.cluster.close()

    @property
    def api(self) -> Api:
        """Every method of the API except the streams, such as `client.api.get_app(name="wiki")`."""
        return Api(self._calls)

    async def call(self, request: Message) -> Any:
        """Sends a request message as it is, and returns the response, which is one page of a list.

        An empty `request_id` is filled in, so that the change is made once. A change without that field is repeated
        only if that is harmless; otherwise a lost response raises `Unavailable` with `outcome_unknown`.
        """
        return await self._calls.call(request)

    def _quick(self, read: Read = Read.LINEARIZABLE) -> Api:
        """Returns the API for fast calls, which try another server after `attempt_timeout`."""
        return Api(dataclasses.replace(self._calls, read=read, quick=True))

    def with_deadline(self, seconds: float) -> Self:
        """Returns the same client, with the same connections, but another deadline for each call and its retries."""
        other = copy.copy(self)
        other._calls = dataclasses.replace(self._calls, deadline=seconds)
        return other

    def dry_run(self) -> Self:
        """Returns a client that changes nothing, with the same connections.

        Its methods that create, change or delete accounts and groups raise the same errors as the change itself, or
        return the object as it would be, without an etag, and without the id of a new object. `reset_factors` is
        validated too. Other changes raise `NotImplementedError`.
        """
        other = copy.copy(self)
        other._calls = dataclasses.replace(self._calls, dry_run=True)
        return other

    @property
    def session_revision(self) -> int:
        """The highest revision in any response to this client so far.

        The revision is a number that grows with every change of the directory. At this revision, the directory
        contains everything that this client has read or written.
        """
        return self._calls.cluster.revision

    def raise_session_revision(self, revision: int) -> None:
        """Raises `session_revision` to a revision that another client has seen, for example in another process.

        Later reads with `Read.SESSION` see at least that revision.
        """
        self._calls.cluster.note_revision(revision)

    async def fresh_request_id(self) -> str:
        """Creates a request id for a later change.

        A program can store it first and repeat the change after a crash without making it twice. The id contains the
        directory's revision, so this asks a server.
        """
        await self._calls.learn_revision()
        return self.new_request_id()

    def new_request_id(self) -> str:
        """Like `fresh_request_id`, but with `session_revision`.

        If the client is new or was idle for long, a server may refuse the id as expired.
        """
        return new_request_id(self.session_revision)

    # Methods for accounts

    async def get_account(self, account: str, *, with_groups: bool = False, read: Read = Read.LINEARIZABLE) -> Account:
        """Returns an account, without the data that the client may not see.

        account: a username, ID or email address. A username takes precedence over another user's email address.
        with_groups: also return the names of its groups and the day of its last login.
        """
        api = self._quick(read)
        try:
            return await api.get_account(name=account_name(account), with_groups=with_groups)
        except Rejected as error:
            if "@" not in account or error.reason not in ("ACCOUNT_NOT_FOUND", "INVALID_LOGIN_NAME"):
                raise
            quoted = account.replace("\\", "\\\\").replace('"', '\\"')
            # A client may be allowed to read accounts, but not to search by email address.
            with contextlib.suppress(Rejected):
                async for owner in api.list_accounts(filter=f'mail="{quoted}"'):
                    return await api.get_account(name=owner.name, with_groups=with_groups)
            raise

    async def accounts(
        self,
        where: str = "",
        *,
        kind: Literal["person", "service"] | None = None,
        read: Read = Read.LINEARIZABLE,
    ) -> AsyncGenerator[Account, None]:
        """Yields all accounts that match a filter, in the order of their ids.

        where: filter such as `department=Sales and not title=*`; docs/reference/attributes.md describes the syntax.
        """
        async for account in self._quick(read).list_accounts(filter=where, kinds=KINDS[kind]):
            yield account

    async def create_account(
        self,
        login_name: str,
        real_name: str = "",
        *,
        service: bool = False,
        attributes: Values | None = None,
        assign_posix_number: bool = False,
        password: str | None = None,
        password_hash: str | None = None,
        request_id: str | None = None,
    ) -> Account:
        """Creates an account and returns it with the id from the server. The account of a service has no real name."""
        account = Account(
            login_name=login_name,
            real_name=real_name,
            kind="service" if service else "",
            attributes=attributes_of_new(attributes),
        )
        return await self._quick().create_account(
            account=account,
            password=not_empty(password),
            password_hash=not_empty(password_hash),
            assign_posix_number=assign_posix_number,
            request_id=request_id,
        )

    async def update_account(
        self,
        account: str,
        *,
        login_name: str | None = None,
        real_name: str | None = None,
        attributes: Values | None = None,
        add: Values | None = None,
        remove: Values | None = None,
        assign_posix_number: bool = False,
        new_password: str | None = None,
        new_password_hash: str | None = None,
        remove_password: bool = False,
        current_password: str | None = None,
        etag: str | None = None,
        request_id: str | None = None,
    ) -> Account:
        """Changes an account and returns it after the change. Omitted arguments change nothing.

        attributes: new values, which replace all present ones; `[]` removes the attribute.
        add, remove: single values to add to or remove from attributes.
        current_password: not needed if the client is an operator, has a role that allows the change, or is logged in
        with this password.
        etag: expected etag of the account; if it has another one, the call raises `EtagMismatch`.
        """
        if sum([remove_password, new_password is not None, new_password_hash is not None]) > 1:
            raise ValueError("give only one of new_password, new_password_hash and remove_password")
        named = {
            "login_name": login_name is not None,
            "real_name": real_name is not None,
            "password": remove_password or new_password is not None or new_password_hash is not None,
        }
        return await self._quick().update_account(
            account=Account(name=account_name(account), login_name=login_name, real_name=real_name, etag=etag),
            update_mask=FieldMask(paths=[name for name, changes in named.items() if changes]),
            edits=edits(attributes, add, remove, assign_posix_number),
            new_password=not_empty(new_password),
            new_password_hash=not_empty(new_password_hash),
            current_password=current_password,
            request_id=request_id,
        )

    async def delete_account(
        self,
        account: str,
        *,
        current_password: str | None = None,
        etag: str | None = None,
        request_id: str | None = None,
    ) -> None:
        """Deletes an account. For a limited time, `restore_account` can restore it."""
        await self._quick().delete_account(
            name=account_name(account), current_password=current_password, etag=etag, request_id=request_id
        )

    async def check_password(self, account: str, password: str, *, read: Read = Read.LINEARIZABLE) -> Account:
        """Checks a password and returns its account. Raises `WrongPassword` also if the account may not log in."""
        return await self._quick(read).check_password(name=account_name(account), password=password)

    # Methods for groups

    async def get_group(self, group: str, *, read: Read = Read.LINEARIZABLE) -> Group:
        """Returns a group with the names of the groups that it is a member of."""
        return await self._quick(read).get_group(name=group_name(group), with_groups=True)

    async def groups(self, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[Group, None]:
        """Yields all groups that the client may see, in the order of their names."""
        async for group in self._quick(read).list_groups():
            yield group

    async def members(self, group: str, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[Member, None]:
        """Yields the direct members of a group: accounts and groups."""
        async for member in self._quick(read).list_members(name=group_name(group)):
            yield member

    async def create_group(
        self,
        name: str,
        *,
        attributes: Values | None = None,
        assign_posix_number: bool = False,
        members: str | Iterable[str] = (),
        request_id: str | None = None,
    ) -> Group:
        """Creates a group with its members and returns it with its id.

        members: login names or ids of accounts, and groups as `groups/name:staff`. If one is refused, no group is
        created.
        """
        return await self._quick().create_group(
            group=Group(group_name=name, attributes=attributes_of_new(attributes)),
            assign_posix_number=assign_posix_number,
            members=[*map(account_name, listed(members))],
            request_id=request_id,
        )

    async def update_group(
        self,
        group: str,
        *,
        attributes: Values | None = None,
        add: Values | None = None,
        remove: Values | None = None,
        assign_posix_number: bool = False,
        add_members: str | Iterable[str] = (),
        remove_members: str | Iterable[str] = (),
        etag: str | None = None,
        request_id: str | None = None,
    ) -> Group:
        """Changes a group; the arguments work as in `update_account`. The attribute `group_name` renames it.

        add_members, remove_members: members as in `create_group`. If a part is refused, nothing is changed.
        """
        changes = edits(attributes, add, remove, assign_posix_number)
        added, removed = [*map(account_name, listed(add_members))], [*map(account_name, listed(remove_members))]
        if not changes and (added or removed):
            return await self.change_members(group, add=added, remove=removed, etag=etag, request_id=request_id)
        return await self._quick().update_group(
            name=group_name(group),
            edits=changes,
            add_members=added,
            remove_members=removed,
            etag=etag,
            request_id=request_id,
        )

    async def change_members(
        self,
        group: str,
        *,
        add: str | Iterable[str] = (),
        remove: str | Iterable[str] = (),
        add_groups: str | Iterable[str] = (),
        remove_groups: str | Iterable[str] = (),
        etag: str | None = None,
        request_id: str | None = None,
    ) -> Group:
        """Adds members to a group and removes others: all of these changes are made, or none. Returns the group.

        add, remove: login names or ids of accounts.
        add_groups, remove_groups: names or ids of groups.
        """
        return await self._quick().change_members(
            name=group_name(group),
            add=[*map(account_name, listed(add)), *map(group_name, listed(add_groups))],
            remove=[*map(account_name, listed(remove)), *map(group_name, listed(remove_groups))],
            etag=etag,
            request_id=request_id,
        )

    async def delete_group(self, group: str, *, etag: str | None = None, request_id: str | None = None) -> None:
        """Deletes a group, but not its members. For a limited time, `restore_group` can restore the group."""
        await self._quick().delete_group(name=group_name(group), etag=etag, request_id=request_id)

    # Methods for second factors

    async def list_factors(self, account: str, *, read: Read = Read.LINEARIZABLE) -> ListFactorsResponse:
        """Returns the second factors and remembered devices of an account, without their secrets."""
        return await self._quick(read).list_factors(account=account_name(account))

    async def reset_factors(self, account: str, *, request_id: str | None = None) -> ResetFactorsResponse:
        """Removes all second factors and remembered devices of an account, and ends its sessions.

        The response says whether the owner of the account was told by mail, or why not.
        """
        # The server answers after its SMTP server has. A short time limit for each try would cancel the email, or send
        # it several times.
        return await self.api.reset_factors(account=account, request_id=request_id)

    # Methods for single sign-on

    async def preview_claims(self, app: str, account: str, *, scope: str = "", resource: str = "") -> ClaimsPreview:
        """Returns the claims that an account would get from an app, or the `refusal`. Only for operators.

        The claims are JSON objects in `id_token_json` and `access_token_json`. No token is issued.

        account: the person who logs in, or `app` itself for its client credentials.
        scope, resource: as in a request for tokens. A person's default scopes are `openid profile email phone groups`.
        """
        return await self._quick().preview_claims(
            app=account_name(app), account=account_name(account), scope=scope, resource=resource
        )

    # Methods for reports about access

    async def access(
        self,
        account: str = "",
        *,
        resource: str = "",
        at: datetime | None = None,
        with_refused: bool = False,
        only_privileged: bool = False,
        unused_since: datetime | None = None,
    ) -> AsyncGenerator[ListAccessResponse, None]:
        """Yields the pages of a report about who has access to what. The rows are their `entries`.

        account: the only account; all by default.
        resource: the only app or API, or a group as `groups/name:staff`; all apps, APIs and roles by default.
        at: an earlier time. Then `page.purged` of the first page has the accounts that the report lacks.
        """
        request = ListAccessRequest(
            query=_access_query(account, resource, at),
            with_refused=with_refused,
            only_privileged=only_privileged,
            unused_since=unused_since,
        )
        async for page in self._report_pages(request):
            yield page

    async def access_changes(
        self,
        since: datetime,
        account: str = "",
        *,
        resource: str = "",
        until: datetime | None = None,
        with_renewals: bool = False,
    ) -> AsyncGenerator[ListAccessChangesResponse, None]:
        """Yields the pages of a report about who has gained and lost access. The rows are their `changes`."""
        query = _access_query(account, resource, until)
        request = ListAccessChangesRequest(query=query, since=since, with_renewals=with_renewals)
        async for page in self._report_pages(request):
            yield page

    async def preview_access(self, changes: Iterable[ValidateRequest]) -> AccessEffects:
        """Returns who would gain and lose access by these changes, in their order. Changes nothing."""
        return await self.api.preview_access(changes=changes)

    async def _report_pages(self, request: ListAccessRequest | ListAccessChangesRequest) -> AsyncGenerator[Any, None]:
        while True:
            response = await self.call(request)
            yield response
            request.query.page_token = response.page.next_page_token
            if not request.query.page_token:
                return

    # Methods for deleted accounts and groups

    async def deleted(self, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[DeletedObject, None]:
        """Yields all deleted accounts and groups that can be restored."""
        async for deleted in self._quick(read).list_deleted():
            yield deleted

    async def restore_account(self, account: str, *, request_id: str | None = None) -> Account:
        """Restores a deleted account with its id, password and groups."""
        return (await self._quick().restore(name=account_name(account), request_id=request_id)).account

    async def restore_group(self, group: str, *, request_id: str | None = None) -> Group:
        """Restores a deleted group with its id and members."""
        return (await self._quick().restore(name=group_name(group), request_id=request_id)).group

    # Methods for the history of changes

    async def changes(self, since: int = 0, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[Change, None]:
        """Yields all changes after the revision `since`, or all stored ones if it is 0. Ends after the latest one."""
        more = True
        while more:
            page = await self._quick(read).list_changes(since_revision=since)
            for change in page.changes:
                yield change
            since, more = page.revision, page.more

    async def account_history(self, account: str, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[Change, None]:
        """Yields the changes of an account and of its memberships in groups, newest first."""
        async for change in self._quick(read).list_history(name=account_name(account)):
            yield change

    async def group_history(self, group: str, *, read: Read = Read.LINEARIZABLE) -> AsyncGenerator[Change, None]:
        """Yields the changes of a group, including added and removed members, newest first."""
        async for change in self._quick(read).list_history(name=group_name(group)):
            yield change

    async def revert_change(self, revision: int, *, request_id: str | None = None) -> Change:
        """Reverts the change that was made at a revision, unless a later change conflicts. Returns the new change."""
        return await self._quick().revert_change(revision=revision, request_id=request_id)

    def watch_changes(self, since: int | None = None) -> AsyncGenerator[Change, None]:
        """Yields every change after a revision, once and in order, then each new change as it is made.

        since: `None` begins with the next change, 0 with the oldest one that is still stored. To continue in a later
        run of the program, pass the `revision` of the last change that it has processed.

        If the server fails, the stream continues at another one. After its first message, it waits as long as no server
        can be reached.
        """
        return self._calls.changes(since)


def _access_query(account: str, resource: str, time: datetime | None) -> AccessQuery:
    return AccessQuery(
        account=account and account_name(account), resource=resource and account_name(resource), time=time
    )
