#!/usr/bin/env -S PYTHONPATH=tests python3
"""Processor time that a server takes to issue or check a token, also in multiples of a request for /healthz.

    tokens.py PROGRAM [--kinds refresh,introspection] [--rounds 5] [--turn 2] [--json]
    tokens.py PROGRAM --rs256            compares tokens by RS256 with the signatures of OpenSSL on all cores
    tokens.py PROGRAM --keep refresh     sends this kind until Ctrl-C, so that the server can be profiled

PROGRAM is a release build. One server with TLS runs as `quorid demo` starts it, and `wrk` (apt-get install wrk) asks it
on 32 connections. The kinds of requests take turns; figures are medians of the rounds. Tokens are signed by ES256, and
person and machine are in five groups. Any unexpected answer ends the run.

Kinds:
    healthz               /healthz, the cheapest request
    client-credentials    a machine gets a token for an API, by its client secret
    dpop                  the same with a DPoP proof by ES256, which openssl signs. No server remembers a proof
    refresh               an app with a client secret gets an access token and an ID token
    introspection         an API asks about the same token of a person again and again
    first-introspection   it asks about each token once. The server issues them before each turn, which is not counted
    forward-auth          a reverse proxy asks about a person who is logged in
"""

from __future__ import annotations

import argparse
import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from statistics import median
from typing import Any
from urllib.parse import urlencode, urlsplit

from testkit import Cluster, Processes
from testkit.oidc_client import FORM, PASSWORD, REDIRECT_URI, Fields, LoginClient, Provider

HERE = Path(__file__).resolve().parent
KINDS = ["healthz", "client-credentials", "dpop", "refresh", "introspection", "first-introspection", "forward-auth"]
CONNECTIONS = 32
GROUPS = ["staff", "engineers", "accounting", "berlin", "on-call"]
SCOPES = "openid profile email groups"
APP_OPTIONS = ("--redirect-uri", REDIRECT_URI, "--everybody", "--signing-algorithm", "ES256")
MACHINE_FORM = {"grant_type": "client_credentials", "scope": "billing:read"}
WARM_UP_S = 1
# Length of a turn with --keep.
KEEP_S = 20
# Fewest tokens for a turn of first introspections.
TOKENS_MIN = 1000


@dataclass(frozen=True)
class Load:
    """HTTP requests of one turn. A single one is repeated."""

    requests: list[str]
    # Text that each answer has in its body, or as the name of a header.
    expected: str


@dataclass(frozen=True)
class Turn:
    per_second: float
    # Processor time of the server for one request.
    processor_us: float


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--kinds", default=",".join(KINDS), help="kinds to measure beside healthz (all)")
    parser.add_argument("--rounds", type=int, default=5, help="how often each kind has its turn (5)")
    parser.add_argument("--turn", type=int, default=2, help="seconds of a turn (2)")
    parser.add_argument("--keep", choices=KINDS, metavar="KIND", help="send only this kind, until Ctrl-C")
    parser.add_argument("--rs256", action="store_true", help="compare tokens by RS256 with OpenSSL")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    arguments = parser.parse_args()
    kinds = list(dict.fromkeys(["healthz", *arguments.kinds.split(",")]))
    if unknown := [kind for kind in kinds if kind not in KINDS]:
        parser.error(f"unknown kind: {unknown[0]}")
    if not shutil.which("wrk"):
        sys.exit("error: wrk is not installed\n  needed: apt-get install wrk")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes, "--servers", "1") as cluster,
    ):
        server = Server(cluster, Path(folder))
        if arguments.keep:
            keep_loaded(server, arguments.keep)
            return
        if arguments.rs256:
            compare_rs256(server, arguments.rounds, arguments.turn)
            return
        measured = measure(server, kinds, arguments.rounds, arguments.turn)
    if arguments.json:
        print(json.dumps(measured))
    else:
        print_table(measured)


def measure(server: Server, kinds: list[str], rounds: int, seconds: int) -> dict[str, dict[str, float]]:
    for kind in kinds:
        server.run(server.load(kind, WARM_UP_S), WARM_UP_S)
    turns: dict[str, list[Turn]] = {kind: [] for kind in kinds}
    for _ in range(rounds):
        for kind in kinds:
            turns[kind].append(server.run(server.load(kind, seconds), seconds))
    return {kind: summary(turns[kind], turns["healthz"]) for kind in kinds}


def summary(turns: list[Turn], healthz: list[Turn]) -> dict[str, float]:
    # The machine's speed varies, so each turn is compared with that of /healthz in the same round.
    multiples = [turn.processor_us / base.processor_us for turn, base in zip(turns, healthz, strict=True)]
    return {
        "per_second": median(turn.per_second for turn in turns),
        "processor_us": median(turn.processor_us for turn in turns),
        "multiple": median(multiples),
        "multiple_min": min(multiples),
        "multiple_max": max(multiples),
    }


def print_table(measured: dict[str, dict[str, float]]) -> None:
    print("| request | per second | processor time, µs | multiple of `/healthz` (range) |")
    print("| --- | ---: | ---: | ---: |")
    for kind, it in measured.items():
        multiple = f"{it['multiple']:.1f} ({it['multiple_min']:.1f} to {it['multiple_max']:.1f})"
        print(f"| {kind} | {it['per_second']:,.0f} | {it['processor_us']:,.0f} | {multiple} |")


def compare_rs256(server: Server, rounds: int, seconds: int) -> None:
    load = server.load("client-credentials", seconds)
    server.cluster.run("modify", "billing", "--set", "signing_algorithm=RS256")
    openssl = ["openssl", "speed", "-mr", "-multi", str(os.cpu_count()), "-seconds", str(seconds), "rsa2048"]
    rates, ratios = [], []
    for _ in range(rounds):
        # The last line is +F2:index:bits:signatures a second:verifications a second.
        line = subprocess.check_output(openssl, text=True, stderr=subprocess.DEVNULL).splitlines()[-1]
        rates.append(server.run(load, seconds).per_second)
        ratios.append(rates[-1] / float(line.split(":")[3]))
    print(f"{median(rates):,.0f} a second, {median(ratios):.2f} of OpenSSL ({min(ratios):.2f} to {max(ratios):.2f})")


def keep_loaded(server: Server, kind: str) -> None:
    with contextlib.suppress(KeyboardInterrupt):
        while True:
            load = server.load(kind, KEEP_S)
            print(f"Sending {kind} to process {server.pid} for up to {KEEP_S} s", flush=True)
            turn = server.run(load, KEEP_S)
            print(f"{turn.per_second:,.0f} per second, {turn.processor_us:,.0f} µs each", flush=True)


class Server:
    """Server with a person who is logged in. Apps are added when a load first needs them."""

    def __init__(self, cluster: Cluster, folder: Path, connections: int = CONNECTIONS) -> None:
        self.cluster, self.folder, self.connections = cluster, folder, connections
        # Of three servers, this is a follower.
        self.port, self.pid = cluster.ports[cluster.names[0]], cluster.pids[cluster.names[0]]
        self.host = urlsplit(cluster.issuer).netloc
        cluster.run("sso", "init", cluster.issuer)
        cluster.run("create", "ana", "Ana Lima", "--set", "mail=ana@example.org", "--password-stdin", typed=PASSWORD)
        for group in GROUPS:
            cluster.run("group", "create", group)
            cluster.run("group", "add", group, "ana")
        app = self.add("portal", *APP_OPTIONS)
        self.provider = Provider(
            name="Quorid",
            ports=(self.port,),
            authority=str(cluster.authority),
            host=self.host,
            authorization_path="/oauth2/authorize?",
            token_path="/oauth2/token",
            userinfo_path="/oauth2/userinfo",
            client_id=app["client_id"],
            client_secret=app["client_secret"],
            scopes=SCOPES,
        )
        self.session = LoginClient(self.provider, 0).log_in("ana")

    def load(self, kind: str, seconds: int) -> Load:
        """Prepares the requests for a turn of this length."""
        match kind:
            case "healthz":
                return Load([self.request("GET /healthz", {})], "alive")
            case "client-credentials":
                return Load([self.post("/oauth2/token", self.machine, MACHINE_FORM)], '"access_token":')
            case "dpop":
                proof = dpop_proof(self.folder / "dpop.pem", f"{self.cluster.issuer}/oauth2/token")
                return Load([self.post("/oauth2/token", self.machine, MACHINE_FORM, DPoP=proof)], '"DPoP"')
            case "refresh":
                return self.refreshes(self.provider)
            case "introspection":
                return self.introspections([self.open_app(self.api_caller)["access_token"]])
            case "first-introspection":
                return self.introspections(self.new_tokens(seconds))
            case "forward-auth":
                return Load([self.request("GET /forward-auth?app=wiki", self.proxy_headers)], "remote-user")
        raise ValueError(kind)

    def run(self, load: Load, seconds: int, *tokens: Path) -> Turn:
        """Has wrk send a load. Appends the access tokens of the answers to the file `tokens`, if it is given."""
        requests = self.folder / "requests"
        requests.write_bytes("\0".join(load.requests).encode())
        wrk = ["wrk", "--threads=1", f"--connections={self.connections}", f"-d{seconds}s", "--timeout=30s"]
        script: list[str | Path] = ["--script", HERE / "tokens.lua", f"https://127.0.0.1:{self.port}", "--", requests]
        before_s = processor_s(self.pid)
        output = subprocess.check_output([*wrk, *script, load.expected, *tokens], text=True)
        used_s = processor_s(self.pid) - before_s
        counts, _, unexpected = output.partition("result: ")[2].partition("\n")
        answers, elapsed_s, failed = map(float, counts.split())
        if unexpected.strip() or failed or not answers:
            reason = unexpected.strip() or f"{answers:.0f} answers, {failed:.0f} failed connections"
            sys.exit(f"error: {load.requests[0].splitlines()[0]}: expected `{load.expected}`, but got {reason}")
        return Turn(answers / elapsed_s, used_s / answers * 1e6)

    def refreshes(self, app: Provider) -> Load:
        form = {"grant_type": "refresh_token", "refresh_token": self.open_app(app)["refresh_token"]}
        credentials = {"client_id": app.client_id, "client_secret": app.client_secret}
        return Load([self.post("/oauth2/token", credentials, form)], '"id_token":')

    def introspections(self, tokens: list[str]) -> Load:
        return Load([self.post("/oauth2/introspect", self.api, {"token": token}) for token in tokens], '"active":true')

    def new_tokens(self, seconds: int) -> list[str]:
        """Returns the person's access tokens for the API: different ones, enough for a turn of about this length."""
        file, refreshes = self.folder / "tokens", self.refreshes(self.api_caller)
        file.write_text("")
        while len(tokens := file.read_text().split()) < TOKENS_MIN:
            self.run(refreshes, seconds, file)
        if len(set(tokens)) < len(tokens):
            sys.exit("error: the server has issued the same access token twice")
        return tokens

    def open_app(self, app: Provider) -> dict[str, Any]:
        return LoginClient(app, 0).open_app(self.session)

    def add(self, name: str, *options: str) -> dict[str, Any]:
        return dict(self.cluster.run_json("app", "create", name, *options))

    @cached_property
    def api(self) -> dict[str, Any]:
        return self.add("billing", "--api", "https://billing.example.org", "--scope", "billing:read=staff")

    @cached_property
    def api_caller(self) -> Provider:
        app = self.add("invoices", *APP_OPTIONS, "--calls", self.api["client_id"])
        scopes = f"{SCOPES} billing:read"
        return replace(self.provider, client_id=app["client_id"], client_secret=app["client_secret"], scopes=scopes)

    @cached_property
    def machine(self) -> dict[str, Any]:
        machine = self.add("reports", "--calls", self.api["client_id"])
        for group in GROUPS:
            self.cluster.run("group", "add", group, "reports")
        return machine

    @cached_property
    def proxy_headers(self) -> Fields:
        """Headers with which a proxy asks about the person, after her login to the app behind it."""
        self.add("wiki", "--everybody", "--preset", "caddy", "--url", "https://wiki.example.org")
        client = LoginClient(self.provider, 0)
        page = {"X-Forwarded-Proto": "https", "X-Forwarded-Host": "wiki.example.org", "X-Forwarded-Uri": "/"}
        begun = client.send("GET", "/forward-auth?app=wiki", headers=page)
        authorized = client.send("GET", target(begun.location()), headers={"Cookie": self.session})
        callback = {**page, "X-Forwarded-Uri": target(authorized.location()), "Cookie": begun.session()}
        return {**page, "Cookie": client.send("GET", "/forward-auth?app=wiki", headers=callback).session()}

    def post(self, path: str, client: dict[str, Any], form: Fields, **more: str) -> str:
        secret = base64.b64encode(f"{client['client_id']}:{client['client_secret']}".encode()).decode()
        body = urlencode(form)
        headers = {"Authorization": f"Basic {secret}", "Content-Type": FORM, "Content-Length": str(len(body))}
        return self.request(f"POST {path}", headers | more) + body

    def request(self, method_and_path: str, headers: Fields) -> str:
        lines = "".join(f"{name}: {value}\r\n" for name, value in {"Host": self.host, **headers}.items())
        return f"{method_and_path} HTTP/1.1\r\n{lines}\r\n"


def dpop_proof(key: Path, url: str) -> str:
    """Returns a proof for a POST to `url`, by a new key that is saved in the file `key`."""

    def openssl(*arguments: str | Path, typed: bytes = b"") -> bytes:
        return subprocess.check_output(["openssl", *arguments], input=typed)

    def encoded(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    point = openssl("pkey", "-in", key, "-pubout", "-outform", "DER")[-64:]
    jwk = {"kty": "EC", "crv": "P-256", "x": encoded(point[:32]), "y": encoded(point[32:])}
    header = {"typ": "dpop+jwt", "alg": "ES256", "jwk": jwk}
    claims = {"jti": encoded(point[:12]), "htm": "POST", "htu": url, "iat": int(time.time())}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in (header, claims))
    # openssl writes the two numbers of a signature in DER, and a JWT has 32 bytes for each.
    der = openssl("dgst", "-sha256", "-sign", key, typed=signed.encode())
    r, s = der[4 : 4 + der[3]], der[6 + der[3] :]
    return f"{signed}.{encoded(b''.join(int.from_bytes(it).to_bytes(32) for it in (r, s)))}"


def target(url: str) -> str:
    """Returns path and query of an address."""
    return urlsplit(url)._replace(scheme="", netloc="").geturl()


def processor_s(pid: int) -> float:
    """Processor time of all threads of a process. /proc has it only in steps of 10 ms."""
    # The id that clock_getcpuclockid(3) computes on Linux.
    return time.clock_gettime(~pid << 3 | 2)


if __name__ == "__main__":
    main()
