"""Clients that write and log in while a test breaks things. They never repeat a request, so every failure counts."""

from __future__ import annotations

import csv
import http.client
import itertools
import json
import re
import secrets
import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from testkit import Browser, oidc_client
from testkit.authenticator_app import AuthenticatorApp
from testkit.checks import expect, report
from testkit.processes import wait_for

PAUSE_S = 0.1
TIMEOUT_S = 15
# Successes of each client that must precede and follow an operation.
MARGIN = 5


@dataclass
class Target:
    """Where the clients connect, what they trust, and their credentials."""

    address: tuple[str, int]
    tls: ssl.SSLContext
    # Host of the public URL.
    host: str
    scim_token: str
    client_secret: str

    def connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(*self.address, timeout=TIMEOUT_S, context=self.tls)


def prepare(quorid: Callable[..., str]) -> tuple[str, str]:
    """Creates the user `ana`, an app and a SCIM client with the admin command `quorid`. Returns their secrets."""
    quorid("create", "ana", "Ana Lima", "--password-stdin", typed=oidc_client.PASSWORD)
    app_options = ("--everybody", "--redirect-uri", oidc_client.REDIRECT_URI, "--output=json")
    app = json.loads(quorid("app", "create", "load", *app_options))
    quorid("service", "create", "writer")
    quorid("group", "create", "writers", "--set", "role=operator")
    quorid("group", "add", "writers", "writer")
    token = quorid("token", "create", "writer", "--scope=write", "--output=text").strip()
    return token, app["client_secret"]


class Login(oidc_client.LoginClient):
    """Sends each request once, on a new connection."""

    def __init__(self, target: Target) -> None:
        self.target = target
        paths = ("/oauth2/authorize?", "/oauth2/token", "/oauth2/userinfo")
        provider = oidc_client.Provider(
            "Quorid", (0,), "", target.host, *paths, "load", target.client_secret, "openid profile"
        )
        super().__init__(provider, 0)

    def _connect(self) -> None:
        self._connection = self.target.connect()

    def _send_once(self, method: str, path: str, body: str | None, headers: dict[str, str]) -> oidc_client.Response:
        try:
            return super()._send_once(method, path, body, headers)
        except (OSError, http.client.HTTPException, oidc_client.UnavailableError) as error:
            raise oidc_client.LoginError(f"{method} {path.partition('?')[0]}: {error!r}") from error
        finally:
            self._connection.close()


class Load:
    """One client creates users via SCIM, and one logs in to an app via OpenID Connect."""

    def __init__(self, target: Target) -> None:
        self.target = target
        self.acknowledged: list[str] = []
        self.logins = 0
        self.failures: list[str] = []
        self._names = (f"user-{secrets.token_hex(2)}-{number}" for number in itertools.count())
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._repeat, args=(step,)) for step in (self._write, self._log_in)]

    def __enter__(self) -> Load:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        for thread in self._threads:
            thread.join()

    @contextmanager
    def during(self, what: str, is_planned: bool = True) -> Iterator[None]:
        """Checks that the clients work before and after an operation. A planned one must fail no request."""
        self._await_progress()
        writes, logins, failures = len(self.acknowledged), self.logins, len(self.failures)
        yield
        self._await_progress()
        counts = f"{len(self.acknowledged) - writes} writes, {self.logins - logins} logins"
        if is_planned:
            expect(f"{what}: {counts}, no failure", self.failures[failures:], [])
        else:
            report(f"{what}: {counts}, {len(self.failures) - failures} failed")

    def check_kept(self, quorid: Callable[..., str]) -> None:
        """Checks that the cluster has every acknowledged user."""
        acknowledged = set(self.acknowledged)
        names = {row["login_name"] for row in csv.DictReader(quorid("export").splitlines())}
        expect(f"all {len(acknowledged)} acknowledged users exist", acknowledged - names, set())

    def _await_progress(self) -> None:
        writes, logins = len(self.acknowledged) + MARGIN, self.logins + MARGIN
        try:
            wait_for(lambda: len(self.acknowledged) >= writes and self.logins >= logins, "writes and logins")
        except TimeoutError as error:
            raise TimeoutError(f"{error}; last failures: {self.failures[-3:]}") from None

    def _repeat(self, step: Callable[[], None]) -> None:
        while not self._stop.wait(PAUSE_S):
            try:
                step()
            except (OSError, http.client.HTTPException, oidc_client.LoginError) as error:
                self.failures.append(repr(error))

    def _write(self) -> None:
        name = next(self._names)
        user = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": name, "displayName": name}
        headers = {"Host": self.target.host, "Content-Type": "application/scim+json"}
        headers["Authorization"] = f"Bearer {self.target.scim_token}"
        connection = self.target.connect()
        try:
            connection.request("POST", "/scim/v2/Users", json.dumps(user), headers)
            response = connection.getresponse()
            if response.status != 201:
                raise OSError(f"SCIM: {response.status} {response.read()[:200]!r}")
        finally:
            connection.close()
        self.acknowledged.append(name)

    def _log_in(self) -> None:
        Login(self.target).log_in("ana")
        self.logins += 1


def create_first_admin(link: str, authority: Path) -> None:
    """Opens the link for the first admin, and checks that it leads through MFA to the console, and only once."""
    password = "a long password of the first admin"
    browser = Browser(authority)
    browser.open(link)
    page = browser.submit(login_name="olga", real_name="Olga", again=password, **{"new-password": password})
    expect("the password alone is not enough", "/console/cluster" in page.text, False)
    site = page.url.split("/console")[0]
    key = re.findall(r'data-copy="Key">([^<]+)', browser.open(f"{site}/console/factors/totp").text)[0]
    browser.submit("code", code=AuthenticatorApp(key).next_code())
    page = browser.open(f"{site}/console")
    expect("the first admin is logged in", (page.status, "/console/cluster" in page.text), (200, True))
    expect("the link works only once", Browser(authority).open(link).has_form("again"), False)
