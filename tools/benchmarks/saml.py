#!/usr/bin/env -S PYTHONPATH=tests python3
"""Logins to an app by SAML, beside those by OpenID Connect with RS256.

    saml.py PROGRAM [--rounds 5] [--turn 3]

Three servers with TLS run as `quorid demo` starts them. 16 people who are logged in open an app again and again. A
login by OpenID Connect is a request of the browser and one of the app; by SAML, only the first. No app verifies.
"""

from __future__ import annotations

import argparse
import base64
import signal
import sys
import tempfile
import time
import zlib
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from urllib.parse import urlencode

from testkit import Cluster, Processes
from testkit.oidc_client import PASSWORD, REDIRECT_URI, LoginClient, Provider, found, set_up

CLIENTS = 16
REQUEST = (
    b'<AuthnRequest xmlns="urn:oasis:names:tc:SAML:2.0:protocol" ID="_1" Version="2.0">'
    b'<Issuer xmlns="urn:oasis:names:tc:SAML:2.0:assertion">urn:bench</Issuer></AuthnRequest>'
)
PATH = f"/saml/sso?{urlencode({'SAMLRequest': base64.b64encode(zlib.compress(REQUEST, wbits=-15))})}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="an optimised build of quorid")
    parser.add_argument("--rounds", type=int, default=5, help="how often each protocol has its turn (5)")
    parser.add_argument("--turn", type=int, default=3, help="seconds of a turn (3)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
        ProcessPoolExecutor(CLIENTS, get_context("spawn")) as pool,
    ):
        provider, sessions = set_up(cluster), []
        cluster.run("app", "add", "crm", "--everybody", "--saml-entity", "urn:bench", "--redirect-uri", REDIRECT_URI)
        for number in range(CLIENTS):
            cluster.run("create", f"person{number}", "Person", "--password-stdin", typed=PASSWORD)
            sessions.append(LoginClient(provider, number).log_in(f"person{number}"))

        def rate(by_saml: bool) -> float:
            turns = [pool.submit(log_in, provider, *it, by_saml, arguments.turn) for it in enumerate(sessions)]
            return sum(it.result() for it in turns)

        # The first round only warms up.
        rounds = [(rate(False), rate(True)) for _ in range(arguments.rounds + 1)][1:]
    oidc, saml = map(median, zip(*rounds, strict=True))
    ratios = [it[1] / it[0] for it in rounds]
    print(f"logins a second: {oidc:,.0f} by OpenID Connect, {saml:,.0f} by SAML")
    print(f"ratio: median {median(ratios):.2f}, from {min(ratios):.2f} to {max(ratios):.2f}")


def log_in(provider: Provider, number: int, session: str, by_saml: bool, seconds: int) -> float:
    """Returns the logins a second of one client."""
    client, began, count = LoginClient(provider, number), time.monotonic(), 0
    while time.monotonic() - began < seconds:
        if by_saml:
            found(r'name="SAMLResponse" value="([^"]+)"', client.send("GET", PATH, headers={"Cookie": session}).body())
        else:
            client.open_app(session)
        count += 1
    return count / (time.monotonic() - began)


if __name__ == "__main__":
    main()
