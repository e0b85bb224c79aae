#!/usr/bin/env -S PYTHONPATH=tests python3
"""How many one-time codes attackers can try, and how long honest logins take meanwhile.

    code_guessers.py PROGRAM [--clients 1000] [--seconds 60] [--accounts 10]

PROGRAM is a release build. Three servers with TLS run as `quorid demo` starts them. The clients know the passwords of
some accounts, and guess their codes at all servers, each from its own address in 127.0.0.0/8. Meanwhile other people
log in with password and code, and the attacked people with password and recovery code. The exit code is 1 if more
guesses than `lockout_failures` were checked for an account, or if an honest login failed.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import ipaddress
import random
import resource
import signal
import ssl
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from urllib.parse import urlencode

from accounts import account, to_csv
from sso import HASH

from testkit import AuthenticatorApp, Cluster, Processes
from testkit.oidc_client import FORM, PASSWORD, Fields, LoginClient, LoginError, Provider, found, set_up

# Default of the setting `lockout_failures`.
LOCKOUT_FAILURES = 10
# Longest run. `AuthenticatorApp.near_codes` must cover it, and no lock may end during it.
SECONDS_MAX = 240
# Processes among which the guessing clients are divided.
GUESSER_PROCESSES = 2
FIRST_GUESSER_ADDRESS = ipaddress.IPv4Address("127.1.0.1")
LOGIN = "/console/login"
SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}
VERIFIED = r'name="verified" value="([^"]*)"'
# Outcomes of a guess. A guess counts as checked if the response tells the client whether the code is right.
CHECKED, LOCKED, UNANSWERED = "checked", "refused unchecked", "not answered"

# Numbers of guesses, by login name and outcome.
GuessCounts = Counter[tuple[str, str]]


@dataclass
class Person:
    """Person who has added an authenticator app."""

    name: str
    # Index of the server at which the person added it.
    server: int
    app: AuthenticatorApp
    recovery_codes: list[str]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="a release build of quorid")
    parser.add_argument("--clients", type=int, default=1000, help="how many clients guess at the same time (1000)")
    parser.add_argument("--seconds", type=int, default=60, help=f"how long they guess, at most {SECONDS_MAX} (60)")
    parser.add_argument("--accounts", type=int, default=10, help="how many accounts they attack (10)")
    arguments = parser.parse_args()
    if not 1 <= arguments.seconds <= SECONDS_MAX or not 1 <= arguments.accounts <= arguments.clients:
        parser.error(f"--seconds must be 1 to {SECONDS_MAX}, and --accounts 1 to the number of clients")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with (
        tempfile.TemporaryDirectory() as folder,
        # The guessers get their own processes, so that the threads of honest people do not wait for them.
        ProcessPoolExecutor(GUESSER_PROCESSES, get_context("spawn")) as pool,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        errors = measure(cluster, pool, Path(folder), arguments)
    if errors:
        sys.exit("\n".join(f"error: {error}" for error in errors))


def measure(cluster: Cluster, pool: ProcessPoolExecutor, folder: Path, arguments: argparse.Namespace) -> list[str]:
    """Runs the attack and prints the results. Returns the reasons why the run failed."""
    clients, seconds = arguments.clients, arguments.seconds
    provider = set_up(cluster)
    accounts = [account(number) | {"password_hash": HASH} for number in range(arguments.accounts + seconds)]
    names = [it["login_name"] for it in accounts]
    (folder / "people.csv").write_text(to_csv(accounts))
    cluster.run("import", str(folder / "people.csv"))
    people = [enrol(provider, name, number) for number, name in enumerate(names)]
    attacked, honest = people[: arguments.accounts], people[arguments.accounts :]

    targets = [(person.name, person.app.near_codes()) for person in attacked]
    # The processes need a moment to start. All of them share the monotonic clock.
    begins = time.monotonic() + 2
    guessers = [
        pool.submit(run_guessers, provider, range(first, clients, GUESSER_PROCESSES), targets, begins, seconds)
        for first in range(GUESSER_PROCESSES)
    ]
    # Each login has its own thread and start time, so that a slow login does not postpone the later ones.
    with ThreadPoolExecutor(len(people)) as threads:
        logins = {
            kind: [
                threads.submit(log_in, provider, person, is_attacked, begins + seconds * (number + 0.5) / len(group))
                for number, person in enumerate(group)
            ]
            for kind, group, is_attacked in [("code", honest, False), ("recovery code", attacked, True)]
        }
    guesses: GuessCounts = sum((future.result() for future in guessers), Counter())
    print(f"{clients:,} clients guessed the codes of {len(attacked)} accounts for {seconds} s.\n")
    return report_guesses(guesses, attacked) + report_logins(logins)


def enrol(provider: Provider, name: str, server: int) -> Person:
    client = LoginClient(provider, server)
    logged_in = client.send("POST", LOGIN, {"name": name, "password": PASSWORD}, SAME_ORIGIN)
    headers = {"Cookie": logged_in.session(), **SAME_ORIGIN}
    page = client.send("GET", "/console/factors/totp", headers=headers).body()
    app = AuthenticatorApp(found(r'data-copy="Key">([^<]*)', page))
    form = {field: found(f'name="{field}" value="([^"]*)"', page) for field in ("seal", "seed")}
    page = client.send("POST", "/console/factors/totp", {**form, "code": app.next_code()}, headers).body()
    return Person(name, server, app, found(r'data-copy="Recovery codes">([^<]*)', page).split())


def log_in(provider: Provider, person: Person, by_recovery_code: bool, at: float) -> float:
    """Logs a person in at the monotonic time `at`. Returns the seconds from connecting to the first page after it."""
    # The server of the enrolment remembers that the password was right, and would not compute its hash again.
    client = LoginClient(provider, person.server + 1)
    time.sleep(max(0, at - time.monotonic()))
    code = person.recovery_codes[0] if by_recovery_code else person.app.next_code()
    began = time.monotonic()
    client.send("GET", LOGIN).body()
    page = client.send("POST", LOGIN, {"name": person.name, "password": PASSWORD}, SAME_ORIGIN).body()
    logged_in = client.send("POST", LOGIN, {"verified": found(VERIFIED, page), "code": code}, SAME_ORIGIN)
    client.send("GET", logged_in.location(), headers={"Cookie": logged_in.session()}).body()
    return time.monotonic() - began


def run_guessers(
    provider: Provider, numbers: range, targets: list[tuple[str, set[str]]], begins: float, seconds: float
) -> GuessCounts:
    """Runs the clients with these numbers. `targets` has the login name and the right codes of each account."""
    counts: GuessCounts = Counter()
    tls = ssl.create_default_context(cafile=provider.authority)

    async def run_client(number: int) -> None:
        name, right_codes = targets[number % len(targets)]
        port = provider.ports[number // len(targets) % len(provider.ports)]
        source = (str(FIRST_GUESSER_ADDRESS + number), 0)
        while time.monotonic() < begins + seconds:
            with contextlib.suppress(OSError, asyncio.IncompleteReadError, LoginError):
                reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls, local_addr=source)
                with contextlib.closing(writer):
                    await guess(GuesserConnection(provider.host, reader, writer), name, right_codes)

    async def guess(connection: GuesserConnection, name: str, right_codes: set[str]) -> None:
        _, page = await connection.post({"name": name, "password": PASSWORD})
        verified = found(VERIFIED, page)
        while time.monotonic() < begins + seconds:
            code = f"{random.randrange(1_000_000):06}"
            # A lucky guess would reset the count of wrong codes, and make the result random.
            if code in right_codes:
                continue
            outcome = UNANSWERED
            try:
                status, page = await connection.post({"verified": verified, "code": code})
                if "Too many wrong codes" in page:
                    outcome = LOCKED
                elif status != 429 and status < 500:
                    outcome = CHECKED
            finally:
                counts[name, outcome] += 1

    async def run_all() -> None:
        await asyncio.sleep(begins - time.monotonic())
        await asyncio.gather(*map(run_client, numbers))

    asyncio.run(run_all())
    return counts


@dataclass
class GuesserConnection:
    """HTTP/1.1 connection for asyncio. `LoginClient` would need a thread for each client."""

    host: str
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def post(self, form: Fields) -> tuple[int, str]:
        """Sends a login form. Returns the status and the body of the response."""
        body = urlencode(form)
        headers = {"Host": self.host, "Content-Type": FORM, "Content-Length": len(body), **SAME_ORIGIN}
        lines = [f"POST {LOGIN} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", body]
        self.writer.write("\r\n".join(lines).encode())
        head = (await self.reader.readuntil(b"\r\n\r\n")).decode().lower()
        if "transfer-encoding: chunked" in head:
            content = b""
            while size := int(await self.reader.readuntil(b"\r\n"), 16):
                content += (await self.reader.readexactly(size + 2))[:-2]
            await self.reader.readexactly(2)
        else:
            content = await self.reader.readexactly(int(found(r"content-length: (\d+)", head)))
        return int(head.split()[1]), content.decode()


def report_guesses(guesses: GuessCounts, attacked: list[Person]) -> list[str]:
    outcomes, errors = [CHECKED, LOCKED, UNANSWERED], []
    print(f"| account | {' | '.join(outcomes)} |\n| --- | --- | --- | --- |")
    for name in (person.name for person in attacked):
        print(f"| {name} | {' | '.join(f'{guesses[name, outcome]:,}' for outcome in outcomes)} |")
        if guesses[name, CHECKED] > LOCKOUT_FAILURES:
            errors.append(f"{guesses[name, CHECKED]} guesses were checked for {name}; the limit is {LOCKOUT_FAILURES}")
        elif not guesses[name, LOCKED]:
            errors.append(f"the guesses for {name} did not reach the limit; use more clients or more seconds")
    print(f"\nGuesses: {guesses.total():,}. At most {LOCKOUT_FAILURES} may be checked for an account.\n")
    return errors


def report_logins(logins: dict[str, list[Future[float]]]) -> list[str]:
    errors = []
    for kind, futures in logins.items():
        errors += [f"a login with a {kind} failed: {error}" for future in futures if (error := future.exception())]
        if times := [future.result() for future in futures if not future.exception()]:
            print(f"{len(times)} honest logins with a {kind}: median {median(times):.2f} s, slowest {max(times):.2f} s")
    return errors


if __name__ == "__main__":
    main()
