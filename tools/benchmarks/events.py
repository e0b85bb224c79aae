#!/usr/bin/env -S PYTHONPATH=tests python3
"""Compares two binaries on the requests that leave events: LDAP binds, M2M tokens and password logins.

    events.py PROGRAM --against OLD [--kinds binds,tokens,logins] [--rounds 7] [--turn 4] [--users 500] [--json]

Both are release builds. Each has three servers with TLS, as `quorid demo` starts them. They take turns, and the order
changes with each round. A ratio is PROGRAM's figure divided by OLD's in the same round; the table has the medians. CPU
time is that of all three servers, until they are idle again. The run takes about five minutes.

Kinds:
    binds     32 connections bind as random users at a follower. The passwords are in its cache, so an event is a large
              part of the work. Needs `cargo build --release -p quorid-lab --example peers`, or its path in $PEERS
    tokens    32 connections get M2M tokens at a follower, as in tokens.py. Needs wrk
    logins    4 clients log in with a password and open an app, as in sso.py, but without pauses
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from functools import cached_property
from multiprocessing import get_context
from pathlib import Path
from statistics import median

import tokens
from accounts import Account, account, login_name, to_csv
from servers import cpu_s, wait_until_idle
from sso import HASH, PASSWORD_CLIENTS

from testkit import TOP, Cluster, Processes
from testkit.oidc_client import LoginClient, Provider

# The password `bench`, which `peers` sends.
BIND_HASH = "{SSHA}Ozgqy3YmIygzI69TVTZNa5tJXKdzYWx0"
PEERS = Path(os.environ.get("PEERS", TOP / "target/release/examples/peers"))
# `binds` is first, because `peers` binds as every user that exists.
KINDS = ["binds", "tokens", "logins"]
LOGIN_USERS = 40

# Sends requests for some seconds, and returns their rate.
Load = Callable[[int], float]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--against", type=Path, required=True, metavar="OLD", help="the build to compare it with")
    parser.add_argument("--kinds", default=",".join(KINDS), help="kinds to measure (all)")
    parser.add_argument("--rounds", type=int, default=7, help="how often each binary has its turn with a kind (7)")
    parser.add_argument("--turn", type=int, default=4, help="seconds of a turn (4)")
    parser.add_argument("--users", type=int, default=500, help="number of users who bind (500)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    arguments = parser.parse_args()
    kinds = arguments.kinds.split(",")
    if unknown := [kind for kind in kinds if kind not in KINDS]:
        parser.error(f"unknown kind: {unknown[0]}")
    if "tokens" in kinds and not shutil.which("wrk"):
        sys.exit("error: wrk is not installed\n  needed: apt-get install wrk")
    if "binds" in kinds and not PEERS.exists():
        sys.exit(f"error: no program {PEERS}\n  needed: cargo build --release -p quorid-lab --example peers")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as stack:
        # Processes, because threads of Python would wait for each other. They must not inherit threads.
        pool = stack.enter_context(ProcessPoolExecutor(PASSWORD_CLIENTS, get_context("spawn")))
        sites = []
        for program in (arguments.program, arguments.against):
            processes = stack.enter_context(Processes(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
            sites.append(Site(stack.enter_context(Cluster(program.resolve(), processes)), pool, arguments.users))
        measured = {kind: compare(sites, kind, arguments.rounds, arguments.turn) for kind in KINDS if kind in kinds}
    if arguments.json:
        print(json.dumps(measured))
    else:
        print_table(measured)


def compare(sites: list[Site], kind: str, rounds: int, seconds: int) -> dict[str, float]:
    """`sites` has the new binary, and then the old one."""
    loads = {site: site.prepare(kind) for site in sites}
    turns: dict[Site, list[tokens.Turn]] = {site: [] for site in sites}
    for number in range(rounds):
        for site in reversed(sites) if number % 2 else sites:
            before_s = cpu_s(site.cluster)
            rate = loads[site](seconds)
            # The last batch of events belongs to this turn.
            wait_until_idle(site.cluster)
            turns[site].append(tokens.Turn(rate, (cpu_s(site.cluster) - before_s) / (rate * seconds) * 1e6))
    new, old = turns.values()
    pairs = list(zip(new, old, strict=True))
    ratios = [one.per_second / other.per_second for one, other in pairs]
    return {
        "per_second": median(turn.per_second for turn in new),
        "old_per_second": median(turn.per_second for turn in old),
        "ratio": median(ratios),
        "ratio_min": min(ratios),
        "ratio_max": max(ratios),
        "cpu_us": median(turn.processor_us for turn in new),
        "old_cpu_us": median(turn.processor_us for turn in old),
        "cpu_ratio": median(one.processor_us / other.processor_us for one, other in pairs),
    }


def print_table(measured: dict[str, dict[str, float]]) -> None:
    print("| request | per second | old | ratio (range) | CPU time, µs | old | ratio |")
    print("| --- | ---: | ---: | ---: | ---: | ---: | ---: |")
    for kind, row in measured.items():
        rates = f"{row['per_second']:,.0f} | {row['old_per_second']:,.0f}"
        ratio = f"{row['ratio']:.2f} ({row['ratio_min']:.2f} to {row['ratio_max']:.2f})"
        cpu = f"{row['cpu_us']:,.0f} | {row['old_cpu_us']:,.0f} | {row['cpu_ratio']:.2f}"
        print(f"| {kind} | {rates} | {ratio} | {cpu} |")


class Site:
    """The cluster of one binary."""

    def __init__(self, cluster: Cluster, pool: ProcessPoolExecutor, bind_users: int) -> None:
        self.cluster = cluster
        self.pool = pool
        self.bind_users = bind_users

    def prepare(self, kind: str) -> Load:
        """Creates what a kind of request needs, and warms the servers up."""
        load = {"binds": self.binds, "tokens": self.m2m_tokens, "logins": self.logins}[kind]()
        load(tokens.WARM_UP_S)
        wait_until_idle(self.cluster)
        return load

    def binds(self) -> Load:
        cluster = self.cluster
        for name in cluster.names:
            config = cluster.directory / f"{name}.toml"
            config.write_text(config.read_text().replace("dc=example,dc=org", "dc=bench"))
        cluster.restart()
        # The other kinds also expect the last name to lead.
        if cluster.leader() != cluster.names[-1]:
            cluster.run("cluster", "transfer", cluster.names[-1])
        self.add([{"login_name": "bench", "kind": "service", "password_hash": BIND_HASH}])
        self.add([account(number) | {"password_hash": BIND_HASH} for number in range(self.bind_users)])
        follower = cluster.ldap_addresses[list(cluster.ports).index(cluster.names[0])]
        command: list[str | Path] = [PEERS, "openldap", "bind", "--servers", follower, "--ca", cluster.authority]
        command += ["--bind", "uid=bench,ou=services,dc=bench", f"--clients={tokens.CONNECTIONS}"]

        def load(seconds: int) -> float:
            result = json.loads(subprocess.check_output([*command, f"--seconds={seconds}"]))
            if result["failed"]:
                sys.exit(f"error: {result['failed']} binds failed: {result['errors']}")
            return float(result["per_second"])

        # The first bind of each user takes an Argon2 hash.
        subprocess.run([*command, f"--count={30 * self.bind_users}"], stdout=subprocess.DEVNULL, check=True)
        return load

    def m2m_tokens(self) -> Load:
        requests = self.server.load("client-credentials", 0)
        return lambda seconds: self.server.run(requests, seconds).per_second

    def logins(self) -> Load:
        numbers = range(self.bind_users, self.bind_users + LOGIN_USERS)
        self.add([account(number) | {"password_hash": HASH} for number in numbers])
        names = [login_name(number) for number in numbers]
        provider = self.server.provider

        def load(seconds: int) -> float:
            shares = [names[client::PASSWORD_CLIENTS] for client in range(PASSWORD_CLIENTS)]
            futures = [self.pool.submit(log_in, provider, share, seconds) for share in shares]
            return sum(future.result() for future in futures)

        return load

    @cached_property
    def server(self) -> tokens.Server:
        return tokens.Server(self.cluster, self.cluster.processes.folder)

    def add(self, accounts: list[Account]) -> None:
        file = self.cluster.processes.folder / "accounts.csv"
        file.write_text(to_csv(accounts))
        self.cluster.run("import", str(file))


def log_in(provider: Provider, names: list[str], seconds: int) -> float:
    """Logs the users in, in turn, and returns the rate."""
    client = LoginClient(provider, 0)
    count = 0
    began = time.monotonic()
    while (elapsed_s := time.monotonic() - began) < seconds:
        client.log_in(names[count % len(names)])
        count += 1
    return count / elapsed_s


if __name__ == "__main__":
    main()
