"""Clients that log in, and remember what the event log must therefore contain."""

from __future__ import annotations

import contextlib
import http.client
import ipaddress
import itertools
import json
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlencode

from testkit import Cluster, oidc_client, wait_for
from testkit.oidc_client import FORM, PASSWORD, LoginClient

Event = dict[str, Any]

APP = "payroll"
# One user's failures alone would soon count as a flood.
MISTYPERS = ("eve", "fay", "gus", "hal")
LOAD_USERS = ("ana", "ben", *MISTYPERS)
LDAP_BASE = "dc=example,dc=org"
SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}
TIMEOUT_S = 30
# Pause between two requests of a client in a load.
PAUSE_S = 0.1
# Linux routes all of 127.0.0.0/8 to the loopback interface.
FIRST_ADDRESS = ipaddress.IPv4Address("127.1.0.1")


class Site:
    """A cluster with single sign-on and an app."""

    def __init__(self, cluster: Cluster, *users: str) -> None:
        self.cluster = cluster
        self.provider = oidc_client.set_up(cluster, APP)
        for user in users:
            cluster.run("create", user, user.title(), "--password-stdin", typed=PASSWORD)
        self._tls = ssl.create_default_context(cafile=cluster.authority)
        self._admin_tls = ssl.create_default_context(cafile=cluster.authority)
        self._admin_tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
        self._ports = itertools.cycle(list(cluster.ports.values()))
        self._ldap_ports = itertools.cycle([int(address.rsplit(":", 1)[1]) for address in cluster.ldap_addresses])
        self._addresses = itertools.count(int(FIRST_ADDRESS))

    def new_address(self) -> str:
        """Returns an unused IP address. A request from it has an event of its own."""
        return str(ipaddress.IPv4Address(next(self._addresses)))

    def browser(self) -> LoginClient:
        return LoginClient(self.provider, 0)

    def send_password(self, name: str, password: str, address: str) -> bool:
        """Sends the login form once. Returns whether a server has checked it."""
        connection = http.client.HTTPSConnection(
            "127.0.0.1", next(self._ports), timeout=TIMEOUT_S, source_address=(address, 0), context=self._tls
        )
        headers = {"Host": self.provider.host, "Content-Type": FORM, **SAME_ORIGIN}
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("POST", "/console/login", urlencode({"name": name, "password": password}), headers)
            return connection.getresponse().status < 500
        return False

    def bind(self, name: str, password: str, address: str) -> int | None:
        """Sends one LDAP bind, and returns its result code; `None` if there is no response."""
        dn = f"uid={name},ou=people,{LDAP_BASE}"
        bind = _ber(0x60, _ber(0x02, b"\3") + _ber(0x04, dn.encode()) + _ber(0x80, password.encode()))
        server = ("127.0.0.1", next(self._ldap_ports))
        with (
            contextlib.suppress(OSError),
            socket.create_connection(server, TIMEOUT_S, (address, 0)) as plain,
            self._tls.wrap_socket(plain, server_hostname="127.0.0.1") as connection,
        ):
            connection.sendall(_ber(0x30, _ber(0x02, b"\1") + bind))
            # The result code is the first ENUMERATED value, and has one byte.
            _, _, result = connection.recv(4096).partition(b"\x0a\x01")
            return result[0] if result else None
        return None

    def get(self, path: str, **query: str | int) -> dict[str, Any]:
        """Reads from the JSON API as an admin. Asks the servers in turn until one answers."""

        def attempt() -> dict[str, Any] | None:
            connection = http.client.HTTPSConnection(
                "127.0.0.1", next(self._ports), timeout=TIMEOUT_S, context=self._admin_tls
            )
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", f"/api/v1{path}?{urlencode(query)}")
                response = connection.getresponse()
                text = response.read().decode()
                assert response.status == 200 or response.status >= 500, f"GET {path} {query}: {response.status} {text}"
                return json.loads(text) if response.status == 200 else None
            return None

        return wait_for(attempt, f"a response to GET {path}")

    def events(self, **filters: str) -> list[Event]:
        """Returns all matching events, the oldest first."""
        page = self.get("/events", **filters)
        events = list(page["events"])
        while page["has_more"]:
            page = self.get("/events", after=page["cursor"], **filters)
            events += page["events"]
        return events

    def wait_for_event(self, **filters: str) -> Event:
        return wait_for(lambda: self.events(**filters), f"an event with {filters}")[0]

    def mistype(self, user: str) -> Event:
        """Sends a wrong password, and waits for its event."""
        address = self.new_address()
        assert self.send_password(user, "not the password", address)
        return self.wait_for_event(ip_address=address)

    def revision(self) -> int:
        """Index of the last log entry that a server has applied."""
        servers = self.cluster.run_json("cluster", "status")["servers"]
        return int(max(server.get("applied") or 0 for server in servers))


def _ber(tag: int, content: bytes) -> bytes:
    assert len(content) < 0x80
    return bytes([tag, len(content)]) + content


def log_in(browser: LoginClient, user: str) -> str:
    """Begins a session, and returns its cookie."""
    response = browser.send("POST", "/console/login", {"name": user, "password": PASSWORD}, SAME_ORIGIN)
    assert "=quorid_" in response.session(), f"{user} cannot log in: {response.status} {response.text[:300]}"
    return response.session()


def session_id(cookie: str) -> str:
    """The cookie has a token, which begins with its ID."""
    return cookie.partition("=quorid_")[2].partition("_")[0]


@dataclass
class Acknowledged:
    """The requests of a load that got a response."""

    # IDs of sessions.
    logins: list[str] = field(default_factory=list)
    app_logins: list[str] = field(default_factory=list)
    # The IP address of each request, and the monotonic time of its response.
    binds: list[tuple[str, float]] = field(default_factory=list)
    failures: list[tuple[str, float]] = field(default_factory=list)

    def counts(self) -> list[int]:
        return [len(self.logins), len(self.app_logins), len(self.binds), len(self.failures)]

    def wait_for_more(self, count: int) -> None:
        """Waits until each client has had so many more responses."""
        before = self.counts()
        wait_for(lambda: all(now >= then + count for now, then in zip(self.counts(), before, strict=True)), "logins")


@contextlib.contextmanager
def repeating(*steps: Callable[[], None], pause_s: float = PAUSE_S) -> Iterator[None]:
    """Repeats each step in a thread of its own. A step's error is raised at the end."""
    stop = threading.Event()

    def repeat(step: Callable[[], None]) -> None:
        while not stop.wait(pause_s):
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        futures = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            stop.set()
            for future in futures:
                future.result()


@contextlib.contextmanager
def load(site: Site) -> Iterator[Acknowledged]:
    """In the background, ana opens the app, ben binds via LDAP, and the others mistype their passwords."""
    acknowledged = Acknowledged()
    browser = site.browser()
    mistypers = itertools.cycle(MISTYPERS)

    def open_app() -> None:
        cookie = log_in(browser, "ana")
        acknowledged.logins.append(session_id(cookie))
        browser.open_app(cookie)
        acknowledged.app_logins.append(session_id(cookie))

    def bind() -> None:
        address = site.new_address()
        if site.bind("ben", PASSWORD, address) == 0:
            acknowledged.binds.append((address, time.monotonic()))

    def mistype() -> None:
        address = site.new_address()
        if site.send_password(next(mistypers), "not the password", address):
            acknowledged.failures.append((address, time.monotonic()))

    with repeating(open_app, bind, mistype):
        yield acknowledged
