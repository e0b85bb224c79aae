"""The retries of a call: selection of the next server, pauses, and the decision when the call has failed."""

from __future__ import annotations

import asyncio
import random
import re
import time
from collections import Counter

import grpc

from quorid._cluster import Cluster, Server, log
from quorid._refusal import refusal
from quorid.errors import Unavailable

# First and longest upper limit of the pause between rounds of tries, in seconds. The pause is random up to this limit,
# so that clients whose calls failed together do not retry together.
FIRST_WAIT = 0.01
LONGEST_WAIT = 0.5
# Longest pause that an overloaded server can ask for, in seconds.
LONGEST_ASKED_WAIT = 10.0
# Bound for the growth of the time limit of a try. Only calls without a deadline reach it.
DOUBLINGS_MAX = 8

TIMED_OUT = {grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED}
# gRPC status codes without a decision about the call: another server, or this one later, may succeed.
UNDECIDED = {grpc.StatusCode.UNAVAILABLE, *TIMED_OUT}
# gRPC status codes that come from the network or a proxy, unless the error has a reason of a Quorid server.
BROKEN = {grpc.StatusCode.UNKNOWN, grpc.StatusCode.INTERNAL}
# Error reasons after which the server has certainly changed nothing.
NOTHING_DONE = {"NOT_LEADER", "NO_QUORUM", "BEHIND", "BUSY"}


class Tries:
    """The tries of one call at the servers of a cluster."""

    def __init__(
        self,
        cluster: Cluster,
        deadline: float,
        *,
        to_leader: bool,
        is_write: bool = False,
        repeatable: bool = True,
        request_id: str | None = None,
    ) -> None:
        self._cluster = cluster
        self._to_leader = to_leader
        self._is_write = is_write
        self._repeatable = repeatable
        self.request_id = request_id
        self._begun = time.monotonic()
        self._ends = self._begun + deadline
        self._longest_wait = FIRST_WAIT
        self._asked_wait = 0.0
        self._term = 0
        self._tried: set[Server] = set()
        self._interruptions: Counter[Server] = Counter()
        self._disconnected: set[Server] = set()
        self._problems: dict[str, str] = {}
        self.outcome_unknown = False
        """Whether a server may have made the change, because its response is missing."""

    @property
    def time_left(self) -> float:
        return self._ends - time.monotonic()

    async def next(self) -> Server:
        """Returns the next server for the call: each server once, and after a pause each one again."""
        server = self._cluster.choose(self._tried, to_leader=self._to_leader)
        while server is None:
            problems = self._problems.values()
            if problems and all("CERTIFICATE_VERIFY_FAILED" in problem for problem in problems):
                raise self._unavailable("no server could be trusted")
            wait = max(random.uniform(0, self._longest_wait), self._asked_wait * random.uniform(1, 1.5))
            self._asked_wait = 0.0
            self._longest_wait = min(2 * self._longest_wait, LONGEST_WAIT)
            await asyncio.sleep(min(wait, max(self.time_left, 0)))
            self._tried.clear()
            server = self._cluster.choose(self._tried, to_leader=self._to_leader)
        if self.time_left <= 0:
            raise self._unavailable("no server responded")
        self._tried.add(server)
        self._term = self._cluster.term
        return server

    def is_slow(self, server: Server) -> bool:
        """Whether a try at this server has timed out or lost its connection."""
        return server in self._interruptions

    def timeout(self, server: Server, initial: float) -> float:
        """Returns the time limit of the next try. It grows for each server separately, which keeps failover fast."""
        limit = initial * (1 << min(self._interruptions[server], DOUBLINGS_MAX))
        if self.is_slow(server) and 2 * limit >= self.time_left:
            # The remainder would be too short for a longer try than this one.
            return self.time_left
        return min(limit, self.time_left)

    def ping_timeout(self, server: Server, initial: float) -> float | None:
        """Returns a longer limit for pings after a lost connection: one may have been queued behind this call."""
        return self.timeout(server, initial) if server in self._disconnected else None

    def succeeded(self, server: Server) -> None:
        """Records that a server has decided the call."""
        server.note_answer()
        if self._to_leader:
            self._cluster.note_leader(server, self._term)

    def failed(self, server: Server, error: grpc.aio.AioRpcError, *, sent: bool) -> None:
        """Records a failed try of the call. Raises the error if a server has finally refused the call."""
        refused = refusal(error)
        log.debug("%s: %s", server.address, refused)
        lost = error.code() in UNDECIDED or (error.code() in BROKEN and not refused.reason)
        if not lost and refused.reason != "BUSY":
            raise refused from None
        # Remove the addresses with which the gRPC library begins its error message.
        self._problems[server.address] = re.sub(r"^.*last error: \w+: \S+ ", "", str(refused))
        if refused.reason == "BUSY":
            self._asked_wait = min(refused.retry_after or 0.0, LONGEST_ASKED_WAIT)
        elif refused.reason == "NOT_LEADER":
            term = int(refused.metadata.get("term", 0))
            self._cluster.note_refusal(server, term, refused.metadata.get("leader_address"))
        elif refused.reason not in NOTHING_DONE:
            server.note_failure()
            self.outcome_unknown |= sent and self._is_write
            if self.outcome_unknown and not self._repeatable:
                raise self._unavailable("no response arrived") from None
            if error.code() in TIMED_OUT and (sent or server.is_connected):
                self._interruptions[server] += 1
            elif sent and not refused.reason:
                self._interruptions[server] += 1
                self._disconnected.add(server)

    def _unavailable(self, what: str) -> Unavailable:
        told = [f"{what} within {time.monotonic() - self._begun:.1f} s"]
        if self.outcome_unknown:
            told.append("the change may have been made")
        told.extend(f"{address}: {problem}" for address, problem in self._problems.items())
        return Unavailable("; ".join(told), self._problems, self.request_id or None, self.outcome_unknown)
