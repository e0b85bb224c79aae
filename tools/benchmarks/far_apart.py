#!/usr/bin/env -S PYTHONPATH=tests python3
"""Latencies, needless elections and failover times of three servers that are far apart. It needs root.

    far_apart.py PROGRAM [--round-trips 0,2,30,100,2/100/100] [--loss 0,1] [--timing lan,busy,wan] [--json]

PROGRAM is an optimised build. Each combination of the three options is a cluster on three hosts of `delay_line.py`.
Round trips are in ms: one for all pairs, or those of s1-s2, s1-s3 and s2-s3. Loss is in percent of the packets, in each
direction. A timing is a preset, or heartbeat_ms/election_min_ms/election_max_ms. The cluster without delay and loss is
the control: an election there is caused by this machine.

s1 is made the leader. For ten minutes, one client on s1 and one on s3 take turns, and ask the server of their host:

    login     a person's first login of the day to an app, from the app's request to userinfo
    token     a machine gets a token, by its client secret
    refresh   the app renews its access
    create    an operator creates an account
    lookup    a lookup with the consistency `leased`. Without --lease, it costs as much as a linearizable one

Then s1 is killed, or cut off, again and again. The failover time is that of a `quorid create` which is started on
another host at that moment.

All processes run at raised priority. Data is in memory, unless --dir names a disk, so the times include no syncs.
"""

from __future__ import annotations

import argparse
import base64
import contextlib
import itertools
import json
import math
import os
import random
import re
import signal
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from types import TracebackType
from typing import Any

from accounts import account, to_csv
from delay_line import Network, address
from sso import HASH, leader_term

from testkit import Cluster, Process, Processes, wait_for
from testkit.oidc_client import STEPS, LoginClient, LoginError, set_up

SERVERS = ["s1", "s2", "s3"]
PAIRS = [(0, 1), (0, 2), (1, 2)]
CLIENT_PORT, PEER_PORT = 7400, 7401
# Hosts of the clients, by the role of their server.
PLACES = {"leader": 0, "follower": 2}
OPERATIONS = ["login", "token", "refresh", "create", "lookup"]
TIMING_KEYS = ["heartbeat_ms", "election_min_ms", "election_max_ms"]
# Time in which each client does each operation once.
ROUND_S = 5
# Time in which a new leader opens its connections.
SETTLE_S = 3
NICE = -15


@dataclass(frozen=True)
class Scenario:
    round_trips: str
    loss_percent: float
    timing: str

    def round_trips_ms(self) -> list[list[float]]:
        given = [float(it) for it in self.round_trips.split("/")]
        a, b, c = given * 3 if len(given) == 1 else given
        return [[0, a, b], [a, 0, c], [b, c, 0]]

    def settings(self) -> str:
        if "/" not in self.timing:
            return f'timing = "{self.timing}"'
        return "\n".join(f"{key} = {int(ms)}" for key, ms in zip(TIMING_KEYS, self.timing.split("/"), strict=True))

    def __str__(self) -> str:
        return f"{self.round_trips} ms, {self.loss_percent:g} %, {self.timing}"


def main() -> None:
    arguments = parse_arguments()
    scenarios = [
        Scenario(round_trips, loss, timing)
        for timing in arguments.timing
        for round_trips in arguments.round_trips
        for loss in arguments.loss
        if round_trips != "0" or loss == arguments.loss[0]
    ]
    # End the processes also if this one is asked to end. The pool ends its workers in this way.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory(dir=arguments.dir) as folder,
        get_context("fork").Pool(min(arguments.at_once, len(scenarios)), raise_priority) as pool,
    ):
        measured = pool.map(partial(try_scenario, arguments, Path(folder)), scenarios, chunksize=1)
    if arguments.json:
        print(json.dumps(measured))
    else:
        print_tables(measured)


def parse_arguments() -> argparse.Namespace:
    def words(text: str) -> list[str]:
        return text.split(",")

    def numbers(text: str) -> list[float]:
        return [float(it) for it in words(text)]

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="an optimised build of quorid")
    parser.add_argument("--round-trips", type=words, default="0,2,30,100,2/100/100", help="in ms (%(default)s)")
    parser.add_argument("--loss", type=numbers, default="0,1", help="in percent (%(default)s)")
    parser.add_argument("--timing", type=words, default="lan,busy,wan", help="time-outs (%(default)s)")
    parser.add_argument("--lease", help="the setting read_lease, such as 2s (off)")
    parser.add_argument("--seconds", type=int, default=600, help="duration of the light load (%(default)s)")
    parser.add_argument("--failovers", type=int, default=10, help="number of kills, and of cuts (%(default)s)")
    parser.add_argument("--at-once", type=int, default=9, help="clusters that run at the same time (%(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="seed of the loss (%(default)s)")
    parser.add_argument("--dir", type=Path, default="/dev/shm", help="place for data and logs (%(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of tables")
    arguments = parser.parse_args()
    for option, values in [("--round-trips", arguments.round_trips), ("--timing", arguments.timing)]:
        if wrong := [it for it in values if it.count("/") not in (0, 2)]:
            parser.error(f"{option} {wrong[0]}: give one value, or three with / between them")
    if not os.access(arguments.program, os.X_OK):
        parser.error(f"{arguments.program} is not a program")
    if os.geteuid() != 0:
        sys.exit("error: network namespaces and raised priority need root\n  try: sudo " + " ".join(sys.argv))
    return arguments


def raise_priority() -> None:
    # If the kernel groups processes by session, only the priority of the group counts against other sessions.
    os.setsid()
    with contextlib.suppress(FileNotFoundError):
        Path("/proc/self/autogroup").write_text(str(NICE))
    os.setpriority(os.PRIO_PROCESS, 0, NICE)


def try_scenario(arguments: argparse.Namespace, parent: Path, scenario: Scenario) -> dict[str, Any]:
    """Measures one cluster. With time-outs that are too short it may not work at all, which is a result too."""
    measured: dict[str, Any] = {"scenario": str(scenario)}
    folder = Path(tempfile.mkdtemp(dir=parent, prefix=re.sub(r"\W+", "-", f"{scenario} ")))
    with (
        Network(scenario.round_trips_ms(), scenario.loss_percent / 100, arguments.seed) as network,
        network.on(0),
        Processes(folder) as processes,
    ):
        measured["round_trips_ms"] = [network.measure_round_trip_ms(*pair) for pair in PAIRS]
        try:
            with FarCluster(arguments.program.resolve(), processes, network, scenario) as cluster:
                if arguments.lease:
                    cluster.run("cluster", "settings", "--set", f"read_lease={arguments.lease}")
                measured |= light_load(cluster, arguments.seconds)
                for failure in ("kill", "cut"):
                    measured[f"{failure}_ms"] = [failover_ms(cluster, failure, it) for it in range(arguments.failovers)]
        except (RuntimeError, TimeoutError) as error:
            measured["error"] = str(error)
    print(f"{scenario}: {measured.get('error', 'measured')}", file=sys.stderr)
    return measured


class FarCluster(Cluster):
    """A server on each host. Commands go to the server of the host on which they run."""

    def __init__(self, program: Path, processes: Processes, network: Network, scenario: Scenario) -> None:
        self.program, self.processes, self.network = program, processes, network
        self.directory = processes.folder
        self.ports = dict.fromkeys(SERVERS, CLIENT_PORT)
        self.pids: dict[str, int] = {}
        self.restarted: list[Process] = []
        self.issuer = f"https://localhost:{CLIENT_PORT}"
        certificates = self.directory / "certs"
        self.authority = certificates / "ca.crt"
        self.environment = {}
        self.run("cert", "ca", "--out", str(certificates))
        self.run("cert", "admin", "admin", "--ca", str(certificates))
        members = [f"{it}={address(n)}:{PEER_PORT},{address(n)}:{CLIENT_PORT}" for n, it in enumerate(SERVERS)]
        for host, name in enumerate(SERVERS):
            self.run("cert", "server", name, "--host", address(host), "--host", "127.0.0.1", "--ca", str(certificates))
            (self.directory / f"{name}.toml").write_text(
                f'name = "{name}"\ndata_dir = "{name}"\ninitial_servers = {json.dumps(members)}\n'
                f'log_format = "json"\ndisk_reserve_bytes = 0\n{scenario.settings()}\n'
                f'[tls]\nca = "certs/ca.crt"\ncert = "certs/{name}.crt"\nkey = "certs/{name}.key"\n'
            )
        self.environment = {
            "QUORID_SERVERS": f"127.0.0.1:{CLIENT_PORT}",
            "QUORID_CA": str(self.authority),
            "QUORID_CERT": str(certificates / "admin.crt"),
            "QUORID_KEY": str(certificates / "admin.key"),
        }
        for process in [self.launch(name) for name in SERVERS]:
            self._wait_until_ready(process)

    def __enter__(self) -> FarCluster:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        for process in self.restarted:
            process.popen.kill()

    def lead_from_s1(self) -> None:
        """Makes s1 the leader, and returns once it has led for some seconds."""

        def leads() -> bool:
            with contextlib.suppress(RuntimeError):
                if self.leader() != "s1":
                    self.run("cluster", "transfer", "s1")
                # The random part varies the time between the last heartbeat and a failure.
                time.sleep(SETTLE_S + random.random())
                return bool(self.leader() == "s1")
            return False

        wait_for(leads, "s1 as the leader")

    def count_events(self, event: str) -> int:
        """Returns how often the servers have logged an event."""
        return sum((self.directory / f"{name}.log").read_text().count(f'"event":"{event}"') for name in SERVERS)

    def launch(self, server: str) -> Process:
        with self.network.on(SERVERS.index(server)):
            return super().launch(server)

    def kill(self, server: str) -> None:
        os.kill(self.pids[server], signal.SIGKILL)

    def _wait_until_ready(self, server: Process) -> None:
        with self.network.on(SERVERS.index(server.name)):
            super()._wait_until_ready(server)


def light_load(cluster: FarCluster, seconds: int) -> dict[str, Any]:
    """Returns the latencies of the operations, and what has disturbed the cluster meanwhile."""
    cluster.lead_from_s1()
    rounds = seconds // ROUND_S
    people = [account(number) | {"password_hash": HASH} for number in range(rounds * len(PLACES))]
    (cluster.directory / "people.csv").write_text(to_csv(people))
    cluster.run("import", str(cluster.directory / "people.csv"))
    names = (person["login_name"] for person in people)
    provider = set_up(cluster)
    cluster.run("group", "create", "staff")
    cluster.run("app", "create", "billing", "--api", "https://billing.example.org", "--scope", "billing:read=staff")
    machine = cluster.run_json("app", "create", "reports", "--calls", "billing")
    cluster.run("group", "add", "staff", "reports")
    clients = {place: Client(cluster, LoginClient(provider, 0), machine) for place in PLACES}
    # Clusters that began together must not hash their passwords at the same moments.
    time.sleep(random.uniform(0, ROUND_S))

    events = {event: cluster.count_events(event) for event in ("elected", "majority_lost")}
    cluster.network.counts()
    began = time.monotonic()
    for number in range(1, rounds + 1):
        for place, client in clients.items():
            with cluster.network.on(PLACES[place]):
                client.do_round(next(names))
        time.sleep(max(0, began + number * ROUND_S - time.monotonic()))
        if time.monotonic() - began >= seconds:
            break
    return {
        "events": {event: cluster.count_events(event) - before for event, before in events.items()},
        "line": vars(cluster.network.counts()),
        "failed": [error for client in clients.values() for error in client.errors],
        "repeated": sum(client.browser.result.repeated for client in clients.values()),
        "latencies_ms": {place: dict(client.latencies) for place, client in clients.items()},
        "login_steps_ms": {place: dict(client.browser.result.latencies) for place, client in clients.items()},
    }


class Client:
    """A person, an app, a machine and an operator on one host."""

    def __init__(self, cluster: FarCluster, browser: LoginClient, machine: dict[str, Any]) -> None:
        self.cluster, self.browser = cluster, browser
        secret = f"{machine['client_id']}:{machine['client_secret']}".encode()
        self._machine = {"Authorization": f"Basic {base64.b64encode(secret).decode()}"}
        # Latencies in ms, by operation.
        self.latencies: dict[str, list[float]] = defaultdict(list)
        self.errors: list[str] = []

    def do_round(self, person: str) -> None:
        try:
            self.browser.log_in(person)
            *login, refresh = (self.browser.result.latencies[step][-1] for step in STEPS)
            self.latencies["login"].append(sum(login))
            self.latencies["refresh"].append(refresh)
            self.latencies["token"].append(elapsed_ms(self._get_token))
            for kind, *options in (["create"], ["lookup", "--names=1", "--consistency=leased"]):
                # Unlike `quorid create`, this does not count the start of the program and the handshake.
                done = self.cluster.run_json("bench", kind, "--any-server", "--clients=1", "--count=1", *options)
                self.latencies[kind].append(done["latency_us"]["p50"] / 1000)
        except (LoginError, RuntimeError) as error:
            self.errors.append(str(error))

    def _get_token(self) -> None:
        form = {"grant_type": "client_credentials", "scope": "billing:read"}
        self.browser.send("POST", self.browser.provider.token_path, form, self._machine).body()


def failover_ms(cluster: FarCluster, failure: str, number: int) -> float:
    """Kills the leader or cuts it off, and returns the time until one of the other hosts has created an account."""
    cluster.lead_from_s1()
    before = leader_term(cluster)
    with (
        cluster.killed_leader("s1") if failure == "kill" else cluster.network.cut(0),
        cluster.network.on(1 + number % 2),
    ):
        time_ms = elapsed_ms(lambda: cluster.run("create", f"{failure}{number}", "Failover", "--any-server"))
    wait_for(lambda: leader_term(cluster) > before, "s1 to follow the next leader")
    return time_ms


def elapsed_ms(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return (time.perf_counter() - began) * 1000


def print_tables(measured: list[dict[str, Any]]) -> None:
    print(f"Median / 99th percentile, ms:\n\n| cluster | client beside | {' | '.join(OPERATIONS)} |")
    print(f"|{' --- |' * (len(OPERATIONS) + 2)}")
    for it, place in itertools.product(measured, PLACES):
        if latencies := it.get("latencies_ms", {}).get(place):
            cells = [spread(latencies.get(operation), 0.99) for operation in OPERATIONS]
            print(f"| {it['scenario']} | {place} | {' | '.join(cells)} |")
    titles = ["measured round trips", "lost", "longest stall", "elections", "majority lost", "failed", "kill", "cut"]
    print(f"\nTimes in ms; of failovers the median / the longest:\n\n| cluster | {' | '.join(titles)} |")
    print(f"|{' --- |' * (len(titles) + 1)}")
    for it in measured:
        cells = ["/".join(f"{ms:.1f}" for ms in it["round_trips_ms"]), *["-"] * 5]
        if line := it.get("line"):
            counts = [it["events"]["elected"], it["events"]["majority_lost"], len(it["failed"])]
            cells[1:] = [f"{line['lost'] / line['packets']:.1%}", f"{line['late_max_ms']:.0f}", *map(str, counts)]
        cells += [spread(it.get("kill_ms"), 1), spread(it.get("cut_ms"), 1)]
        print(f"| {it['scenario']} | {' | '.join(cells)} |")


def spread(times_ms: list[float] | None, quantile: float) -> str:
    if not times_ms:
        return "-"
    return f"{median(times_ms):,.0f} / {sorted(times_ms)[math.ceil(quantile * len(times_ms)) - 1]:,.0f}"


if __name__ == "__main__":
    main()
