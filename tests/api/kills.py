"""Machines ask for tokens without a pause, while leaders are killed and credentials are revoked.

Each client asks the servers in turn. Like a balancer, it passes a request on to the next server only if its connection
is refused or breaks. It signs a new assertion then, because the first server may have used up the old one. Every answer
counts, so a 503 is a failure.
"""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import math
import ssl
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from urllib.parse import urlencode, urlsplit

import jwt

from clients import ACCESS_TOKEN, EXCHANGE, TIMEOUT_S, Client, Key, revoke_secret
from testkit import Cluster, wait_for
from testkit.checks import expect, report

Form = dict[str, str]
GRANTED = "granted"
# Requests that a client makes between two events: two for each server.
REQUESTS_MIN = 6
# Errors of a connection to a server that has ended. A time-out is none of them.
BROKEN = (ConnectionError, ssl.SSLEOFError, http.client.IncompleteRead)


@dataclass(frozen=True)
class Request:
    began: float
    ended: float
    # GRANTED, or the status and the error.
    outcome: str


@dataclass
class Caller:
    """Client that asks for tokens with one credential."""

    kind: str
    form: Callable[[], Form]
    revoke_credential: Callable[[], object] | None = None
    # Outcome of its requests after the revocation.
    refusal: str = "401 invalid_client"
    revocation_began: float = math.inf
    revocation_acknowledged: float = math.inf
    requests: list[Request] = field(default_factory=list)
    # Requests that went on to the next server, by the reason.
    passed_on: Counter[str] = field(default_factory=Counter)

    def revoke(self) -> None:
        assert self.revoke_credential
        self.revocation_began = time.monotonic()
        self.revoke_credential()
        self.revocation_acknowledged = time.monotonic()

    def allowed_outcomes(self, request: Request) -> list[str]:
        if request.ended < self.revocation_began:
            return [GRANTED]
        return [self.refusal] if request.began > self.revocation_acknowledged else [GRANTED, self.refusal]


def test(cluster: Cluster, kills: int) -> None:
    machines = Machines(cluster)
    steady, revoked = machines.steady_callers(), list[Caller]()
    with asking(cluster, steady):
        for number in range(kills):
            callers = machines.revocable_callers()
            with asking(cluster, callers):
                wait_for_requests(steady + callers)
                kill_and_revoke(cluster, callers, number)
                wait_for_requests(steady + callers)
            revoked += callers
            report(f"leader {number + 1} of {kills} was killed, and is back")
    judge(steady + revoked, kills)


def kill_and_revoke(cluster: Cluster, callers: list[Caller], number: int) -> None:
    """Revokes credentials just before the kill, at the same time, and just after it. The kinds take turns in that."""
    before, during, after = (callers[(number + shift) % 3 :: 3] for shift in range(3))
    leader = cluster.leader()
    with ThreadPoolExecutor(len(callers)) as pool:
        list(pool.map(Caller.revoke, before))
        running = [pool.submit(caller.revoke) for caller in during]
        with cluster.killed_leader(leader):
            running += [pool.submit(caller.revoke) for caller in after]
            for revocation in running:
                revocation.result()
            wait_for_requests(callers)


def judge(callers: list[Caller], kills: int) -> None:
    failed: Counter[str] = Counter()
    granted: Counter[str] = Counter()
    late: Counter[bool] = Counter()
    for caller in callers:
        for request in caller.requests:
            is_granted, is_late = request.outcome == GRANTED, request.began > caller.revocation_acknowledged
            granted[caller.kind] += is_granted
            late[is_granted] += is_late
            if request.outcome not in caller.allowed_outcomes(request) and not (is_granted and is_late):
                failed[f"{caller.kind}: {request.outcome}"] += 1
    requests = [request for caller in callers for request in caller.requests]
    passed_on = sum((caller.passed_on for caller in callers), Counter[str]())
    print(
        f"{len(requests):,} token requests while {kills} leaders were killed; the slowest took "
        f"{max(it.ended - it.began for it in requests) * 1000:,.0f} ms.\n"
        f"Granted: {', '.join(f'{count:,} by {kind}' for kind, count in granted.items())}.\n"
        f"Passed on to another server: {passed_on['broken']:,} after a broken connection, "
        f"{passed_on['refused']:,} after a refused one.\n"
        f"{sum(bool(it.revoke_credential) for it in callers)} credentials were revoked. Of the {late.total():,} "
        f"requests that began afterwards, {late[True]:,} were granted.\nFailed: {failed.total():,}."
    )
    expect("the kills have broken connections", passed_on["broken"] >= kills, True)
    expect("no token was granted after a revocation", late[True], 0)
    expect("no token request failed", dict(failed), {})


class Machines:
    """Two machines that call the API `front`, which exchanges their tokens for those of the API `back`."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.run("group", "create", "machines")
        Client.add(cluster, "back", "--api", "https://back.example.org", "--scope", "back:read=machines")
        api = ("--api", "https://front.example.org", "--scope", "front:read=machines")
        self.front = Client.add(cluster, "front", *api, "--calls", "back")
        self.sender = Client.add(cluster, "sender", "--calls", "front", group="machines")
        self.key = Key.generate("ES256")
        Client.add(cluster, "signer", "--calls", "front", group="machines", key=self.key)
        self.token = self.sender.token()

    def steady_callers(self) -> list[Caller]:
        """Returns callers whose credentials stay valid."""
        return [
            Caller("secret", lambda: self.by_secret(str(self.sender.credential))),
            Caller("private_key_jwt", lambda: self.by_key(self.key)),
            Caller("exchange", lambda: self.by_exchange(str(self.front.credential), self.token)),
        ]

    def revocable_callers(self) -> list[Caller]:
        """Returns callers with new credentials. Also renews the token that callers exchange, so it never expires."""
        cluster, key = self.cluster, Key.generate("ES256")
        secret, subject_secret, api_secret = (
            cluster.run_json("app", "secret", name)["client_secret"] for name in ("sender", "sender", "front")
        )
        cluster.run("modify", "signer", "--add", f"client_key={key.public}")
        self.token, subject = self.sender.token(), Client(cluster, "sender", subject_secret).token()
        return [
            Caller("secret", lambda: self.by_secret(secret), lambda: revoke_secret(cluster, "sender", secret)),
            Caller(
                "private_key_jwt",
                lambda: self.by_key(key),
                lambda: cluster.run("modify", "signer", "--remove", f"client_key={key.public}"),
            ),
            Caller(
                "exchange",
                lambda: self.by_exchange(api_secret, self.token),
                lambda: revoke_secret(cluster, "front", api_secret),
            ),
            # A machine's token ends with the credential that got it.
            Caller(
                "exchange",
                lambda: self.by_exchange(str(self.front.credential), subject),
                lambda: revoke_secret(cluster, "sender", subject_secret),
                refusal="400 invalid_request",
            ),
        ]

    def by_secret(self, secret: str) -> Form:
        return {"grant_type": "client_credentials", "client_id": "sender", "client_secret": secret}

    def by_key(self, key: Key) -> Form:
        claims = {"iss": "signer", "sub": "signer", "aud": self.cluster.issuer, "exp": int(time.time()) + 60}
        return {
            "grant_type": "client_credentials",
            "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
            "client_assertion": jwt.encode({**claims, "jti": str(uuid.uuid4())}, key.private, key.algorithm),
        }

    def by_exchange(self, secret: str, token: str) -> Form:
        subject = {"subject_token": token, "subject_token_type": ACCESS_TOKEN}
        return {"grant_type": EXCHANGE, "client_id": "front", "client_secret": secret, **subject}


@contextlib.contextmanager
def asking(cluster: Cluster, callers: list[Caller]) -> Iterator[None]:
    """Has callers ask for tokens until the `with` block ends."""
    stop = threading.Event()
    with ThreadPoolExecutor(len(callers)) as pool:
        running = [pool.submit(keep_asking, cluster, caller, stop) for caller in callers]
        try:
            yield
        finally:
            stop.set()
            for thread in running:
                thread.result()


def wait_for_requests(callers: list[Caller]) -> None:
    """Waits until each caller has asked every server anew."""
    counts = [(caller, len(caller.requests) + 1 + REQUESTS_MIN) for caller in callers]
    wait_for(lambda: all(len(caller.requests) >= count for caller, count in counts), "answers to all callers")


def keep_asking(cluster: Cluster, caller: Caller, stop: threading.Event) -> None:
    tls = ssl.create_default_context(cafile=cluster.authority)
    ports = cluster.ports.values()
    servers = [http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_S, context=tls) for port in ports]
    turns = itertools.cycle(servers)
    while not stop.is_set():
        began = time.monotonic()
        outcome = ask(cluster, caller, itertools.islice(turns, len(servers)))
        caller.requests.append(Request(began, time.monotonic(), outcome))
    for server in servers:
        server.close()


def ask(cluster: Cluster, caller: Caller, servers: Iterator[http.client.HTTPSConnection]) -> str:
    """Returns the outcome of a request at the first of the servers that keeps its connection."""
    headers = {"Host": urlsplit(cluster.issuer).netloc, "Content-Type": "application/x-www-form-urlencoded"}
    for server in servers:
        try:
            server.request("POST", "/oauth2/token", urlencode(caller.form()).encode(), headers)
            response = server.getresponse()
            return outcome_of(response.status, response.read().decode())
        except BROKEN as error:
            server.close()
            caller.passed_on["refused" if isinstance(error, ConnectionRefusedError) else "broken"] += 1
        except (OSError, http.client.HTTPException) as error:
            server.close()
            return repr(error)
    return "no server answered"


def outcome_of(status: int, body: str) -> str:
    if status == 200 and "access_token" in json.loads(body):
        return GRANTED
    return f"{status} {json.loads(body)['error'] if status in (400, 401) else body[:200]}"
