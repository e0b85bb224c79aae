"""The client's knowledge of the servers and their leader, and its connections to them."""

from __future__ import annotations

import logging
import math
import random
import time
from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterable
from contextlib import asynccontextmanager
from functools import cached_property
from typing import TypeVar

import grpc
from google.protobuf.message import Message

from quorid.v1.cluster_pb2 import ClusterView, GetClusterRequest

Answer = TypeVar("Answer", bound=Message)
Metadata = Iterable[tuple[str, str | bytes]]

log = logging.getLogger("quorid")

# Time limit for connecting to a server and for its answer about the leader, in seconds.
CONNECT_TIMEOUT = 1.0
# Time for which a slow handshake continues for later tries, in seconds. Servers have the same limit.
HANDSHAKE_TIMEOUT = 5.0
# Usual and longest time limit for the answer to a ping, in seconds.
PING_TIMEOUT = 1.0
PING_TIMEOUT_MAX = 64.0
# Time after a server's failure during which the client prefers other servers, in seconds.
AVOID_FOR = 10.0
# Time after which the client asks a server for the cluster's members again, in seconds. So a program that runs for long
# still knows some members when all configured servers are gone.
VIEW_HOLDS = 10.0

CHANNEL_OPTIONS = (
    # The class `Tries` retries calls, not gRPC. The client connects to servers without an HTTP proxy.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    # An export is one response of any size.
    ("grpc.max_receive_message_length", -1),
    # Despite its name, `min_reconnect_backoff_ms` is the time limit for a connection attempt. The two options after it
    # limit the pause between attempts.
    ("grpc.min_reconnect_backoff_ms", int(HANDSHAKE_TIMEOUT * 1000)),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    # Pings detect a disconnected server within three seconds, even while no call is in progress.
    ("grpc.keepalive_time_ms", 2000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.keepalive_permit_without_calls", 1),
)


class Server:
    """A server of the cluster and the client's connection to it."""

    def __init__(
        self, address: str, credentials: grpc.ChannelCredentials, metadata: Metadata, ping_timeout: float = PING_TIMEOUT
    ) -> None:
        self.address = address
        self._credentials = credentials
        self._metadata = tuple(metadata)
        self._ping_timeout = ping_timeout
        # Temporary connections and the numbers of their calls, by ping timeout.
        self._temporary: dict[float, Server] = {}
        self._users: Counter[float] = Counter()
        self._failed_at = -math.inf

    @cached_property
    def channel(self) -> grpc.aio.Channel:
        """The gRPC channel to the server. Created at its first use, because it belongs to the event loop in use."""
        options = (*CHANNEL_OPTIONS, ("grpc.http2.ping_timeout_ms", int(self._ping_timeout * 1000)))
        return grpc.aio.secure_channel(self.address, self._credentials, options=options)

    @asynccontextmanager
    async def connection(self, ping_timeout: float | None) -> AsyncIterator[Server]:
        """Yields the usual connection, or a temporary one whose pings have a longer time limit."""
        if ping_timeout is None:
            yield self
            return
        # Round up to a power of two, so that calls which failed together share a connection.
        limit = 2.0 ** math.ceil(math.log2(min(max(ping_timeout, PING_TIMEOUT), PING_TIMEOUT_MAX)))
        if limit not in self._temporary:
            self._temporary[limit] = Server(self.address, self._credentials, self._metadata, limit)
        self._users[limit] += 1
        try:
            yield self._temporary[limit]
        finally:
            self._users[limit] -= 1
            if not self._users[limit]:
                await self._temporary.pop(limit).close()

    @property
    def is_connected(self) -> bool:
        return self.channel.get_state() is grpc.ChannelConnectivity.READY

    @property
    def failed_lately(self) -> bool:
        return time.monotonic() < self._failed_at + AVOID_FOR

    def note_answer(self) -> None:
        self._failed_at = -math.inf

    def note_failure(self) -> None:
        self._failed_at = time.monotonic()

    async def close(self) -> None:
        for temporary in list(self._temporary.values()):
            await temporary.close()
        if "channel" in vars(self):
            await self.channel.close()

    def ask(
        self, method: str, request: Message, answer: type[Answer], timeout: float
    ) -> grpc.aio.UnaryUnaryCall[Message, Answer]:
        """Makes a call that has one response. `method` is the gRPC method, such as `Accounts/GetAccount`."""
        call = self.channel.unary_unary(f"/quorid.v1.{method}", type(request).SerializeToString, answer.FromString)
        return call(request, timeout=timeout, metadata=self._metadata)

    def follow(self, method: str, request: Message, answer: type[Answer]) -> grpc.aio.UnaryStreamCall[Message, Answer]:
        """Makes a call that has a stream of responses, without a time limit."""
        call = self.channel.unary_stream(f"/quorid.v1.{method}", type(request).SerializeToString, answer.FromString)
        return call(request, metadata=self._metadata)


class Cluster:
    """The client's knowledge of its cluster: members, leader, term and revision."""

    def __init__(
        self,
        seeds: Iterable[str],
        credentials: grpc.ChannelCredentials,
        authorization: str | None,
        *,
        any_server: bool,
    ) -> None:
        self._credentials = credentials
        self._metadata: list[tuple[str, str]] = []
        if authorization:
            self._metadata.append(("authorization", authorization))
        if not any_server:
            self._metadata.append(("quorid-if-not-leader", "refuse"))
        self._any_server = any_server
        self._known: dict[str, Server] = {}
        self._seeds = [self._server_at(address) for address in dict.fromkeys(seeds)]
        self._servers = self._seeds
        self._id = ""
        self._viewed_at = -math.inf
        self.term = 0
        self.leader: Server | None = None
        self.revision = 0
        """The highest revision of the directory in any response so far."""

    def choose(self, tried: Collection[Server], *, to_leader: bool) -> Server | None:
        """Returns the best server for the next try of a call; None if all servers are in `tried`."""

        def rank(server: Server) -> tuple[bool, bool, float]:
            does_not_lead = to_leader and not self._any_server and server is not self.leader
            return server.failed_lately, does_not_lead, random.random()

        known = [*self._servers, self.leader] if self.leader else self._servers
        return min((server for server in known if server not in tried), key=rank, default=None)

    async def greet(self, server: Server, timeout: float, *, is_slow: bool) -> None:
        """Connects to a server and asks it for leader and members, unless it is connected and these are recent."""
        if server.is_connected and time.monotonic() < self._viewed_at + VIEW_HOLDS:
            return
        if not (is_slow and server.is_connected):
            timeout = min(timeout, CONNECT_TIMEOUT)
        self.accept(await self.ask(server, "Cluster/GetCluster", GetClusterRequest(), ClusterView, timeout))

    async def ask(self, server: Server, method: str, request: Message, answer: type[Answer], timeout: float) -> Answer:
        """Makes a call and records the directory's revision in the response."""
        call = server.ask(method, request, answer, timeout)
        try:
            answered = await call
        except grpc.aio.AioRpcError as error:
            self.note_revision(revision_in(error.trailing_metadata()))
            raise
        self.note_revision(revision_in(await call.initial_metadata()))
        return answered

    def note_revision(self, revision: int) -> None:
        """Records the directory's revision in a response."""
        self.revision = max(self.revision, revision)

    def accept(self, view: ClusterView) -> None:
        """Updates members and leader from a server's view of the cluster. Ignores older terms and other clusters."""
        if not view.servers or view.term < self.term:
            return
        if self._id and self._id != view.cluster_id:
            log.warning("ignored a server that is a member of another cluster, %s", view.cluster_id)
            return
        self._id = view.cluster_id
        self._viewed_at = time.monotonic()
        if self._any_server:
            return
        # The HTTPS port shows the addresses only to admins.
        members = {
            server.id: self._server_at(server.client_address) for server in view.servers if server.client_address
        }
        # The client may be unable to reach a member's address, so the configured servers remain in the list.
        self._servers = list(dict.fromkeys([*members.values(), *self._seeds]))
        leader = members.get(view.leader_id)
        # Within a term, only the leader itself can report that it has stepped down.
        if leader or view.term > self.term or members.get(view.answered_by) is self.leader:
            self.leader = leader
        self.term = view.term

    def note_refusal(self, server: Server, term: int, leader_address: str | None) -> None:
        """Updates the known leader from a `NOT_LEADER` error of a server, which may contain the leader's address."""
        if term > self.term or server is self.leader:
            self.leader = None
        self.term = max(self.term, term)
        if leader_address and term == self.term and not self.leader:
            self.leader = self._server_at(leader_address)

    def note_leader(self, server: Server, term: int) -> None:
        """Records that a server completed a call for the leader. `term` was the newest known term at that time."""
        if term == self.term:
            self.leader = server

    async def close(self) -> None:
        for server in self._known.values():
            await server.close()

    def _server_at(self, address: str) -> Server:
        if address not in self._known:
            self._known[address] = Server(address, self._credentials, self._metadata)
        return self._known[address]


def revision_in(metadata: Metadata | None) -> int:
    return int(dict(metadata or ()).get("quorid-revision", 0))
