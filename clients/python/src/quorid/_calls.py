"""Calls to the cluster: reads, changes with retries, and the stream of changes."""

from __future__ import annotations

import enum
import math
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass, replace
from typing import Any

import grpc
from google.protobuf.message import Message

from quorid._cluster import Answer, Cluster
from quorid._method import Method
from quorid._requests import new_request_id
from quorid._tries import Tries
from quorid.errors import Rejected
from quorid.v1.accounts_pb2 import (
    CONSISTENCY_AT_LEAST_REVISION,
    CONSISTENCY_LEASED,
    CONSISTENCY_LINEARIZABLE,
    CONSISTENCY_STALE,
    ReadOptions,
)
from quorid.v1.changes_pb2 import Change, WatchChangesRequest, WatchChangesResponse
from quorid.v1.cluster_pb2 import ClusterView, GetClusterRequest
from quorid.v1.requests_pb2 import ValidateRequest

# Time that a server allows for a call with the option `bulk`, such as an import, in seconds.
BULK_DEADLINE = 3600.0
# Consistencies with which a read does not need the leader.
AT_ANY_SERVER = (CONSISTENCY_AT_LEAST_REVISION, CONSISTENCY_STALE, CONSISTENCY_LEASED)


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
    read: Read = Read.LINEARIZABLE
    """Consistency of the reads whose request does not set one."""
    quick: bool = False
    """Whether all calls have `attempt_timeout`. Otherwise, only quick methods and reads with a consistency do."""

    async def call(self, original: Message) -> Any:
        """Calls the method that takes this request, with the routing and retries that are right for it."""
        method = Method.taking(original)
        # The caller may send the request again, which must not reuse a generated request ID.
        request: Any = type(original)()
        request.CopyFrom(original)
        has_consistency = method.is_read and method.has("read")
        calls = self
        if method.http.bulk:
            calls = replace(calls, deadline=max(calls.deadline, BULK_DEADLINE))
        if method.http.bulk or not (self.quick or method.is_quick or has_consistency):
            calls = replace(calls, attempt_timeout=calls.deadline)
        if has_consistency and method.has("wait"):
            # The server rejects a negative or excessive wait.
            wait = min(max(request.wait.ToMilliseconds() / 1000, 0), BULK_DEADLINE)
            calls = replace(calls, attempt_timeout=calls.attempt_timeout + wait, deadline=calls.deadline + wait)

        if method.is_read:
            if has_consistency and not request.HasField("read"):
                request.read.CopyFrom(self._read_options())
            to_leader = not has_consistency or request.read.consistency not in AT_ANY_SERVER
            tries = Tries(self.cluster, calls.deadline, to_leader=to_leader)
        elif self.dry_run:
            return await self._validate(method, request)
        elif method.has("request_id"):
            return await calls._write_once(method.path, request, method.response)
        else:
            tries = Tries(self.cluster, calls.deadline, to_leader=True, is_write=True, repeatable=method.is_repeatable)
        return await calls._call(tries, method.path, request, method.response)

    def _read_options(self) -> ReadOptions:
        match self.read:
            case Read.LINEARIZABLE:
                return ReadOptions(consistency=CONSISTENCY_LINEARIZABLE)
            case Read.SESSION:
                return ReadOptions(consistency=CONSISTENCY_AT_LEAST_REVISION, min_revision=self.cluster.revision)
            case Read.STALE:
                return ReadOptions(consistency=CONSISTENCY_STALE)
            case Read.LEASED:
                return ReadOptions(consistency=CONSISTENCY_LEASED)

    async def learn_revision(self) -> None:
        """Asks any server for the directory's revision."""
        tries = Tries(self.cluster, self.deadline, to_leader=False)
        await self._call(tries, "Cluster/GetCluster", GetClusterRequest(), ClusterView)

    async def _write_once(self, method: str, request: Any, answer: type[Answer]) -> Answer:
        """Sends a request that changes data. All tries have the same request id, so the change is made only once."""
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

    async def _validate(self, method: Method, request: Message) -> Any:
        """Lets the leader validate a change without making it."""
        if method.validation is None:
            raise NotImplementedError(f"{method.path} cannot be validated without making the change")
        change = ValidateRequest()
        getattr(change, method.validation).CopyFrom(request)
        validated = await self.call(change)
        result = getattr(validated, validated.WhichOneof("result") or "")
        assert isinstance(result, method.response)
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

    def _tries_of(self, request: Any, deadline: float) -> Tries:
        return Tries(self.cluster, deadline, to_leader=True, is_write=True, request_id=request.request_id)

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
