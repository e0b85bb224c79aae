#!/usr/bin/env -S PYTHONPATH=tests python3
"""Measures the gain and the price of read leases, and tests their promise.

    leases.py PROGRAM speed [--rounds 5]
    leases.py PROGRAM failover [--rounds 5]
    leases.py PROGRAM stall [--rounds 5]
    sudo leases.py PROGRAM revocation [--rounds 100] [--lease 500ms]

PROGRAM is an optimised build.

    speed        forward authentication on one connection (`wrk`), beside 20 logins to an app a second: at a single
                 server, and at a follower without and with leases, in turns
    failover     the time from `kill -9` of the leader to the end of a whole login, without and with leases, in turns
    stall        the time of a create while a follower stalls for 1.5 s, without and with leases, in turns
    revocation   each round stops a holder, and cuts one off, while a person is disabled. The run fails if the holder
                 accepts her token after the acknowledgement
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import itertools
import os
import select
import signal
import ssl
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import median

from delay_line import Network
from far_apart import CLIENT_PORT, FarCluster, Scenario, elapsed_ms
from tokens import Server

from testkit import Cluster, Processes, wait_for
from testkit.oidc_client import PASSWORD, LoginClient, Provider, set_up

LOGINS_PER_S = 20
TURN_S = 3
STALL_S = 1.5
# Time in which a holder that is cut off would have answered by its lease.
ANSWER_S = 0.1
# Name and host of the server that fails.
HOLDER, HOLDER_HOST = "s3", 2

numbers = itertools.count()


def main() -> None:
    measurements = {"speed": speed, "failover": failover, "stall": stall, "revocation": revocation}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="an optimised build of quorid")
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--rounds", type=int, default=5, help="how often each case has its turn (%(default)s)")
    parser.add_argument("--lease", default="2s", help="the setting read_lease (%(default)s)")
    arguments = parser.parse_args()
    if arguments.measurement == "revocation" and os.geteuid() != 0:
        parser.error("network namespaces need root")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        measurements[arguments.measurement](arguments.program.resolve(), processes, arguments.lease, arguments.rounds)


def speed(program: Path, processes: Processes, lease: str, rounds: int) -> None:
    rates = defaultdict(list)
    with Cluster(program, processes, "--servers", "1") as one, Cluster(program, processes) as three:
        single, follower = (Server(cluster, processes.folder, connections=1) for cluster in (one, three))
        for _ in range(rounds):
            rates["single server"].append(forward_auth_rate(single))
            for length in ("0s", lease):
                set_lease(three, length)
                rates[f"follower, read_lease={length}"].append(forward_auth_rate(follower))
    print_table("a second", rates)


def forward_auth_rate(server: Server) -> float:
    client = LoginClient(server.provider, 0)
    sessions = itertools.cycle([client.log_in(new_person(server.cluster)) for _ in range(2)])
    with ThreadPoolExecutor() as threads:
        turn = threads.submit(server.run, server.load("forward-auth", TURN_S), TURN_S)
        began = time.monotonic()
        for number in range(LOGINS_PER_S * TURN_S):
            time.sleep(max(0, began + number / LOGINS_PER_S - time.monotonic()))
            client.open_app(next(sessions))
    return turn.result().per_second


def failover(program: Path, processes: Processes, lease: str, rounds: int) -> None:
    times = defaultdict(list)
    with Cluster(program, processes) as without, Cluster(program, processes) as leased:
        set_lease(leased, lease)
        cases = [("0s", without, set_up(without)), (lease, leased, set_up(leased))]
        for _, (length, cluster, provider) in itertools.product(range(rounds), cases):
            person = new_person(cluster)
            set_lease(cluster, length)
            # A server that has just started needs some seconds for its connections.
            time.sleep(TURN_S + 1)
            leader = cluster.leader()
            others = tuple(port for name, port in cluster.ports.items() if name != leader)
            client = LoginClient(replace(provider, ports=others), 0)
            client.log_in(person)
            began = time.perf_counter()
            os.kill(cluster.pids[leader], signal.SIGKILL)
            client.log_in(person)
            times[f"read_lease={length}"].append((time.perf_counter() - began) * 1000)
            cluster.start(leader)
    print_table("ms", times)


def stall(program: Path, processes: Processes, lease: str, rounds: int) -> None:
    times = defaultdict(list)
    with Cluster(program, processes) as without, Cluster(program, processes) as leased, ThreadPoolExecutor() as threads:
        set_lease(leased, lease)
        for _, (length, cluster) in itertools.product(range(rounds), [("0s", without), (lease, leased)]):
            leader = cluster.leader()
            follower = next(name for name in cluster.names if name != leader)
            cluster.environment["QUORID_SERVERS"] = f"127.0.0.1:{cluster.ports[leader]}"
            with stopped(cluster.pids[follower]):
                create = threads.submit(elapsed_ms, partial(cluster.run, "create", f"user{next(numbers)}", "User"))
                time.sleep(STALL_S)
            times[f"read_lease={length}"].append(create.result())
    print_table("ms", times)


def revocation(program: Path, processes: Processes, lease: str, rounds: int) -> None:
    scenario = Scenario("2", 0, "busy")
    waits = defaultdict(list)
    with (
        Network(scenario.round_trips_ms(), 0, 1) as network,
        network.on(0),
        FarCluster(program, processes, network, scenario) as cluster,
    ):
        cluster.lead_from_s1()
        provider = set_up(cluster)
        for _ in range(rounds):
            faults: dict[str, contextlib.AbstractContextManager[None]] = {
                "all answer": contextlib.nullcontext(),
                "holder stopped": stopped(cluster.pids[HOLDER]),
                "holder cut off": network.cut(HOLDER_HOST),
            }
            for name, fault in faults.items():
                set_lease(cluster, lease)
                waits[name].append(disable_ms(cluster, provider, fault))
    print(f"The holder has admitted nobody after the acknowledgement, in {rounds} tries of each kind.\n")
    print_table("the command, ms", waits)


def disable_ms(cluster: FarCluster, provider: Provider, fault: contextlib.AbstractContextManager[None]) -> float:
    """Disables a person during a fault, and asks the holder about her before it ends."""
    person = new_person(cluster)
    client = LoginClient(provider, 0)
    bearer = {"Authorization": f"Bearer {client.open_app(client.log_in(person))['access_token']}"}
    tls = ssl.create_default_context(cafile=provider.authority)
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", CLIENT_PORT, timeout=30, context=tls)) as holder:
        with cluster.network.on(HOLDER_HOST):
            holder.request("GET", provider.userinfo_path, headers=bearer)
        if person.encode() not in holder.getresponse().read():
            sys.exit(f"error: {HOLDER} has refused {person} before she was disabled")
        with fault:
            time_ms = elapsed_ms(partial(cluster.run, "modify", person, "--set", "disabled=true"))
            holder.request("GET", provider.userinfo_path, headers=bearer)
            select.select([holder.sock], [], [], ANSWER_S)
        if (status := holder.getresponse().status) not in (401, 503):
            sys.exit(f"error: {HOLDER} has answered {person} with {status} after she was disabled")
    return time_ms


@contextlib.contextmanager
def stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def set_lease(cluster: Cluster, length: str) -> None:
    """Returns when all servers hold a lease, or with `0s`, when none does."""

    def holds() -> set[bool | None]:
        return {server.get("holds_read_lease") for server in cluster.run_json("cluster", "status")["servers"]}

    if holds() != {length != "0s"}:
        cluster.run("cluster", "settings", "--set", f"read_lease={length}")
        wait_for(lambda: holds() == {length != "0s"}, f"leases of {length}")


def new_person(cluster: Cluster) -> str:
    name = f"person{next(numbers)}"
    cluster.run("create", name, name.title(), "--password-stdin", typed=PASSWORD)
    return name


def print_table(unit: str, figures: dict[str, list[float]]) -> None:
    print(f"| | {unit}: median (range) | to the first row |\n| --- | ---: | ---: |")
    base = next(iter(figures.values()))
    for name, own in figures.items():
        ratio = median(figure / first for figure, first in zip(own, base, strict=True))
        print(f"| {name} | {median(own):,.0f} ({min(own):,.0f} to {max(own):,.0f}) | {ratio:.2f} |")


if __name__ == "__main__":
    main()
