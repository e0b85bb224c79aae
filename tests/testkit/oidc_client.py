"""Load generator for OpenID Connect providers. Each client is a person's browser and an app on one TLS connection."""

from __future__ import annotations

import base64
import html
import http.client
import itertools
import json
import random
import re
import ssl
import time
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit

from testkit.cluster import Cluster

PASSWORD = "four words of ana"
REDIRECT_URI = "http://localhost/callback"
Fields = dict[str, str]
FORM = "application/x-www-form-urlencoded"
# Requests of a login to an app, in their order.
STEPS = ("request of the app", "login page", "password", "return to the app", "token", "userinfo", "refresh")
# A request is repeated at the next server for this time.
REPEATED_FOR_S = 30
# Mean time between two steps of a login. Otherwise a failure would almost always meet the slowest step.
PAUSE_MS = 50


class LoginError(Exception):
    """A login failed, although its requests were repeated."""


class UnavailableError(Exception):
    """A server cannot answer now."""


@dataclass(frozen=True)
class Provider:
    """OpenID Connect provider with an app."""

    name: str
    # Ports of its servers at 127.0.0.1. Each of them answers every request.
    ports: tuple[int, ...]
    # File with the certificate of the authority that signed those of the servers.
    authority: str
    # Host and port of the issuer.
    host: str
    # Path to which the parameters of an app's request are appended.
    authorization_path: str
    token_path: str
    userinfo_path: str
    client_id: str
    client_secret: str
    scopes: str


@dataclass
class ClientResult:
    """Measurements of one client."""

    # Latencies in ms, by step.
    latencies: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    # Number of requests that were sent to another server, because one did not answer.
    repeated: int = 0
    errors: list[str] = field(default_factory=list)
    seconds: float = 0
    # Processor time of the client itself.
    processor_s: float = 0


@dataclass(frozen=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def location(self) -> str:
        if self.status not in (302, 303):
            raise LoginError(f"status {self.status} instead of a redirect: {self.text[:300]}")
        return self.headers["Location"] or ""

    def body(self) -> str:
        if self.status != 200:
            raise LoginError(f"status {self.status}: {self.text[:300]}")
        return self.text

    def session(self) -> str:
        """Returns the session cookie."""
        cookie: str = self.headers["Set-Cookie"] or ""
        return cookie.split(";")[0]


def set_up(cluster: Cluster, app_name: str = "bench") -> Provider:
    """Sets up single sign-on, and registers an app."""
    cluster.run("sso", "init", cluster.issuer)
    app = cluster.run_json("app", "create", app_name, "--everybody", "--redirect-uri", REDIRECT_URI)
    return Provider(
        name="Quorid",
        ports=tuple(cluster.ports.values()),
        authority=str(cluster.authority),
        host=cluster.issuer.removeprefix("https://"),
        authorization_path="/oauth2/authorize?",
        token_path="/oauth2/token",
        userinfo_path="/oauth2/userinfo",
        client_id=app["client_id"],
        client_secret=app["client_secret"],
        scopes="openid profile email",
    )


class LoginClient:
    """Browser of a person, and the app that the person opens."""

    def __init__(self, provider: Provider, number: int) -> None:
        self.provider = provider
        self.result = ClientResult()
        self._tls = ssl.create_default_context(cafile=provider.authority)
        first = number % len(provider.ports)
        self._ports = itertools.cycle(provider.ports[first:] + provider.ports[:first])
        self._connect()
        secret = f"{provider.client_id}:{provider.client_secret}".encode()
        self._app = {"Authorization": f"Basic {base64.b64encode(secret).decode()}"}

    def _connect(self) -> None:
        self._connection = http.client.HTTPSConnection(
            "127.0.0.1", next(self._ports), timeout=REPEATED_FOR_S, context=self._tls
        )

    def send(self, method: str, path: str, form: Fields | None = None, headers: Fields | None = None) -> Response:
        """Sends a request. If the server does not answer it, repeats it at the next one."""
        body = urlencode(form) if form else None
        sent = {"Host": self.provider.host, **(headers or {})}
        if form:
            sent["Content-Type"] = FORM
        ends = time.monotonic() + REPEATED_FOR_S
        while True:
            try:
                return self._send_once(method, path, body, sent)
            except (OSError, http.client.HTTPException, UnavailableError) as error:
                self._connection.close()
                self._connect()
                if time.monotonic() > ends:
                    raise LoginError(f"{path.split('?')[0]}: {type(error).__name__}: {error}") from error
            self.result.repeated += 1
            time.sleep(0.005)

    def _send_once(self, method: str, path: str, body: str | None, headers: dict[str, str]) -> Response:
        self._connection.request(method, path, body, headers)
        response = self._connection.getresponse()
        text = response.read().decode()
        if response.status >= 500:
            raise UnavailableError(f"status {response.status}: {text[:300]}")
        return Response(response.status, response.headers, text)

    def log_in(self, person: str, pause_ms: float = 0) -> str:
        """Logs a person in at Quorid's login page, opens the app, and returns the session cookie. `pause_ms` is the
        mean time between two steps."""
        steps = iter(STEPS)

        def step(method: str, path: str, form: Fields | None = None, headers: Fields | None = None) -> Response:
            time.sleep(random.uniform(0, 2 * pause_ms / 1000))
            began = time.perf_counter()
            response = self.send(method, path, form, headers)
            self.result.latencies[next(steps)].append((time.perf_counter() - began) * 1000)
            return response

        page = step("GET", step("GET", self._authorization()).location()).body()
        form = {"request": found(r'name="request" value="([^"]*)"', page), "name": person, "password": PASSWORD}
        logged_in = step("POST", "/login", form, {"Sec-Fetch-Site": "same-origin"})
        session = logged_in.session()
        next_path = found(r'content="0; url=([^"]*)"', logged_in.body())
        location = step("GET", next_path, headers={"Cookie": session}).location()
        path, app = self.provider.token_path, self._app
        tokens = json.loads(step("POST", path, self._code(location), app).body())
        bearer = {"Authorization": f"Bearer {tokens['access_token']}"}
        claims = json.loads(step("GET", self.provider.userinfo_path, headers=bearer).body())
        if claims.get("preferred_username") != person:
            raise LoginError(f"{person} logged in, but the app got the claims {claims}")
        step("POST", path, self._refresh(tokens), app).body()
        return session

    def open_app(self, session: str) -> dict[str, Any]:
        """Opens the app for a person who is logged in, and returns the app's tokens."""
        tokens: dict[str, Any] = json.loads(self.redeem(self.authorize(session)).body())
        return tokens

    def authorize(self, session: str) -> str:
        """Sends the app's request with a session cookie, and returns the address to which the browser is redirected."""
        return self.send("GET", self._authorization(), headers={"Cookie": session}).location()

    def redeem(self, location: str) -> Response:
        """Redeems the authorization code in the address that `authorize` returned."""
        return self.send("POST", self.provider.token_path, self._code(location), self._app)

    def refresh(self, tokens: dict[str, Any]) -> Response:
        """Asks for a new access token for the app."""
        return self.send("POST", self.provider.token_path, self._refresh(tokens), self._app)

    def _authorization(self) -> str:
        parameters = {
            "client_id": self.provider.client_id,
            "redirect_uri": REDIRECT_URI,
            "response_type": "code",
            "scope": self.provider.scopes,
            "state": "state",
            "nonce": f"{random.getrandbits(64):x}",
        }
        return f"{self.provider.authorization_path}{urlencode(parameters)}"

    def _code(self, location: str) -> Fields:
        code = parse_qs(urlsplit(location).query).get("code")
        if not code:
            raise LoginError(f"no code in {location[:300]}")
        return {"grant_type": "authorization_code", "code": code[0], "redirect_uri": REDIRECT_URI}

    def _refresh(self, tokens: dict[str, Any]) -> Fields:
        return {"grant_type": "refresh_token", "refresh_token": tokens["refresh_token"]}


def found(pattern: str, page: str) -> str:
    match = re.search(pattern, page)
    if match is None:
        text = re.sub(r"<[^>]*>", " ", page)
        raise LoginError(f"unexpected page: {' '.join(text.split())[:300]}")
    return html.unescape(match[1])


def log_people_in(provider: Provider, number: int, people: list[str], seconds: float) -> ClientResult:
    """Logs in one person after the other with their passwords."""
    client = LoginClient(provider, number)
    began, used = time.monotonic(), time.process_time()
    for person in people:
        if time.monotonic() - began > seconds:
            break
        try:
            client.log_in(person, PAUSE_MS)
        except LoginError as error:
            client.result.errors.append(str(error))
    else:
        client.result.errors.append("there were not enough people")
    return finished(client, began, used)


def open_apps(provider: Provider, number: int, sessions: list[str], load: str, seconds: float) -> ClientResult:
    """Opens the app again and again for people who are logged in (`load` is "logins"), or renews the app's access."""
    client = LoginClient(provider, number)
    tokens = client.open_app(sessions[0])
    began, used = time.monotonic(), time.process_time()
    for session in itertools.cycle(sessions):
        before = time.perf_counter()
        if time.monotonic() - began > seconds:
            break
        try:
            if load == "logins":
                client.open_app(session)
            else:
                client.refresh(tokens).body()
        except LoginError as error:
            client.result.errors.append(f"{provider.name}: {error}")
            continue
        client.result.latencies[load].append((time.perf_counter() - before) * 1000)
    return finished(client, began, used)


def finished(client: LoginClient, began: float, used: float) -> ClientResult:
    client.result.seconds = time.monotonic() - began
    client.result.processor_s = time.process_time() - used
    # A function cannot be sent to another process.
    client.result.latencies = dict(client.result.latencies)
    return client.result
