"""Calls to the cluster: reads, lists in pages, changes with retries, and the stream of changes."""

from __future__ import annotations

import enum
import math
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from dataclasses import dataclass, replace
from typing import TypeVar

import grpc
from google.protobuf.message import Message

from quorid._cluster import Answer, Cluster
from quorid._requests import new_request_id
from quorid._tries import Tries
from quorid.errors import Rejected
from quorid.v1.accounts_pb2 import (
    CONSISTENCY_AT_LEAST_REVISION,
    CONSISTENCY_LEASED,
    CONSISTENCY_LINEARIZABLE,
    CONSISTENCY_STALE,
    CheckPasswordRequest,
    CreateAccountRequest,
    DeleteAccountRequest,
    GetAccountRequest,
    ListAccountsRequest,
    ListAccountsResponse,
    ReadOptions,
    UpdateAccountRequest,
)
from quorid.v1.changes_pb2 import (
    Change,
    ListChangesRequest,
    ListHistoryRequest,
    ListHistoryResponse,
    RevertChangeRequest,
    WatchChangesRequest,
    WatchChangesResponse,
)
from quorid.v1.cluster_pb2 import ClusterView, GetClusterRequest
from quorid.v1.deleted_pb2 import ListDeletedRequest, ListDeletedResponse, RestoreRequest
from quorid.v1.factors_pb2 import ListFactorsRequest, ResetFactorsRequest
from quorid.v1.groups_pb2 import (
    ChangeMembersRequest,
    CreateGroupRequest,
    DeleteGroupRequest,
    GetGroupRequest,
    ListGroupsRequest,
    ListGroupsResponse,
    ListMembersRequest,
    ListMembersResponse,
    UpdateGroupRequest,
)
from quorid.v1.reports_pb2 import (
    ListAccessChangesRequest,
    ListAccessChangesResponse,
    ListAccessRequest,
    ListAccessResponse,
)
from quorid.v1.requests_pb2 import ValidateRequest, ValidateResponse

PagedRequest = ListAccountsRequest | ListGroupsRequest | ListMembersRequest | ListHistoryRequest | ListDeletedRequest
ReadRequest = (
    PagedRequest | GetAccountRequest | CheckPasswordRequest | GetGroupRequest | ListChangesRequest | ListFactorsRequest
)
WriteRequest = (
    CreateAccountRequest
    | UpdateAccountRequest
    | DeleteAccountRequest
    | CreateGroupRequest
    | UpdateGroupRequest
    | DeleteGroupRequest
    | ChangeMembersRequest
    | RestoreRequest
    | RevertChangeRequest
    | ResetFactorsRequest
)
VALIDATED = {
    "Accounts/CreateAccount": "create_account",
    "Accounts/UpdateAccount": "update_account",
    "Accounts/DeleteAccount": "delete_account",
    "Groups/CreateGroup": "create_group",
    "Groups/UpdateGroup": "update_group",
    "Groups/DeleteGroup": "delete_group",
    "Groups/ChangeMembers": "change_members",
    "Factors/ResetFactors": "reset_factors",
}
"""Methods that a server can validate, with their fields in `ValidateRequest`."""

Page = TypeVar(
    "Page",
    ListAccountsResponse,
    ListGroupsResponse,
    ListMembersResponse,
    ListHistoryResponse,
    ListDeletedResponse,
)
ReportPage = TypeVar("ReportPage", ListAccessResponse, ListAccessChangesResponse)


class Read(enum.Enum):
    """Consistency of a read: how fresh the returned data must be, and which servers may answer."""

    LINEARIZABLE = enum.auto()
    """The read sees every change that was acknowledged before the call. The leader answers."""
    SESSION = enum.auto()
    """The read sees every change that this client has read or made. Any server answers."""
    STALE = enum.auto()
    """The read sees the current state of the server that answers, which may be old. Needs no majority of servers."""
    LEASED = enum.auto()
    """The read sees every acknowledged change but the latest logins. Any server answers; with a read lease, alone."""


@dataclass(frozen=True)
class Calls:
    """Sends calls to the servers of a cluster, with retries."""

    cluster: Cluster
    deadline: float
    attempt_timeout: float
    dry_run: bool = False
    """Whether changes are only validated."""

    async def read(self, read: Read, method: str, request: ReadRequest, answer: type[Answer]) -> Answer:
        """Sends a read to a server that can answer it with the requested consistency."""
        match read:
            case Read.LINEARIZABLE:
                options = ReadOptions(consistency=CONSISTENCY_LINEARIZABLE)
            case Read.SESSION:
                options = ReadOptions(consistency=CONSISTENCY_AT_LEAST_REVISION, min_revision=self.cluster.revision)
            case Read.STALE:
                options = ReadOptions(consistency=CONSISTENCY_STALE)
            case Read.LEASED:
                options = ReadOptions(consistency=CONSISTENCY_LEASED)
        request.read.CopyFrom(options)
        tries = Tries(self.cluster, self.deadline, to_leader=read is Read.LINEARIZABLE)
        return await self._call(tries, method, request, answer)

    async def report(self, method: str, request: Message, answer: type[Answer]) -> Answer:
        """Asks for a report. It may take seconds, so one try gets all the time."""
        return await replace(self, attempt_timeout=self.deadline).ask_leader(method, request, answer)

    async def report_pages(
        self, method: str, request: ListAccessRequest | ListAccessChangesRequest, answer: type[ReportPage]
    ) -> AsyncGenerator[ReportPage, None]:
        """Yields all pages of a report."""
        while True:
            response = await self.report(method, request, answer)
            yield response
            request.query.page_token = response.page.next_page_token
            if not request.query.page_token:
                return

    async def ask_leader(self, method: str, request: Message, answer: type[Answer]) -> Answer:
        """Sends a request that changes nothing, and has no choice of consistency, to the leader."""
        return await self._call(Tries(self.cluster, self.deadline, to_leader=True), method, request, answer)

    async def learn_revision(self) -> None:
        """Asks any server for the directory's revision."""
        tries = Tries(self.cluster, self.deadline, to_leader=False)
        await self._call(tries, "Cluster/GetCluster", GetClusterRequest(), ClusterView)

    async def pages(self, read: Read, method: str, request: PagedRequest, answer: type[Page]) -> AsyncIterator[Page]:
        """Yields the pages of a list. The deadline applies to each page separately."""
        while True:
            page = await self.read(read, method, request, answer)
            yield page
            if not page.next_page_token:
                return
            request.page_token = page.next_page_token

    async def write(self, method: str, request: WriteRequest, answer: type[Answer]) -> Answer:
        """Sends a request that changes data. All tries have the same request id, so the change is made only once."""
        if self.dry_run:
            return await self._validate(method, request, answer)
        if request.request_id:
            return await self._call(self._tries_of(request, self.deadline), method, request, answer)
        tries = self._tries_of(request, self.deadline)

        def set_id() -> None:
            if not request.request_id:
                tries.request_id = request.request_id = new_request_id(self.cluster.revision)

        try:
            # The id needs the revision from the greeting. An expired one cannot be replaced after a lost response.
            return await self._call(tries, method, request, answer, greeted=set_id)
        except Rejected as refused:
            # The revision in the request id is too old, or too high because the directory was restored from a backup.
            # Retry with a new id, unless an earlier try may have been executed: then the change could be made twice.
            if tries.outcome_unknown or refused.reason not in ("REQUEST_EXPIRED", "REQUEST_FROM_FUTURE"):
                raise
            begins = refused.metadata.get("revision")
            request.request_id = new_request_id(int(begins) - 1 if begins else self.cluster.revision)
        return await self._call(self._tries_of(request, tries.time_left), method, request, answer)

    async def _validate(self, method: str, request: WriteRequest, answer: type[Answer]) -> Answer:
        """Lets the leader validate a change without making it."""
        if method not in VALIDATED:
            raise NotImplementedError(f"{method} cannot be validated without making the change")
        change = ValidateRequest()
        getattr(change, VALIDATED[method]).CopyFrom(request)
        validated = await self.ask_leader("Requests/Validate", change, ValidateResponse)
        result = getattr(validated, validated.WhichOneof("result") or "")
        assert isinstance(result, answer)
        return result

    async def changes(self, since: int | None) -> AsyncGenerator[Change, None]:
        """Streams changes of the directory. If the server fails, the stream continues at another one."""
        tries = Tries(self.cluster, self.deadline, to_leader=False)
        while True:
            request = WatchChangesRequest(since_revision=since, from_the_oldest=since == 0)
            server = await tries.next()
            timeout = tries.timeout(server, self.attempt_timeout)
            sent = False
            try:
                await self.cluster.greet(server, timeout, is_slow=tries.is_slow(server))
                sent = True
                async with server.connection(tries.ping_timeout(server, self.attempt_timeout)) as connection:
                    call = connection.follow("Changes/WatchChanges", request, WatchChangesResponse)
                    try:
                        async for told in call:
                            # After its first message, the stream waits for a server without a deadline.
                            tries = Tries(self.cluster, math.inf, to_leader=False)
                            for change in told.changes:
                                yield change
                            since = told.revision
                            self.cluster.note_revision(since)
                    finally:
                        call.cancel()
            except grpc.aio.AioRpcError as error:
                tries.failed(server, error, sent=sent)

    def _tries_of(self, request: WriteRequest, deadline: float) -> Tries:
        return Tries(self.cluster, deadline, to_leader=True, request_id=request.request_id)

    async def _call(
        self,
        tries: Tries,
        method: str,
        request: Message,
        answer: type[Answer],
        greeted: Callable[[], None] = lambda: None,
    ) -> Answer:
        while True:
            server = await tries.next()
            timeout = tries.timeout(server, self.attempt_timeout)
            sent = False
            try:
                await self.cluster.greet(server, timeout, is_slow=tries.is_slow(server))
                greeted()
                sent = True
                timeout = min(timeout, tries.time_left)
                async with server.connection(tries.ping_timeout(server, self.attempt_timeout)) as connection:
                    answered = await self.cluster.ask(connection, method, request, answer, timeout)
            except grpc.aio.AioRpcError as error:
                tries.failed(server, error, sent=sent)
            else:
                tries.succeeded(server)
                return answered
