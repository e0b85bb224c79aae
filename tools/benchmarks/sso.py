#!/usr/bin/env -S PYTHONPATH=tests python3
"""How fast people log in to apps by single sign-on, also while leaders are killed, and beside Glewlwyd.

    sso.py PROGRAM [--seconds 30] [--rounds 5] [--turn 5] [--json]

PROGRAM is a release build. Three servers with TLS run as `quorid demo` starts them. First, people log in with their
passwords, without and with changes of the leader. Then people who are logged in open an app, and the app renews its
access: at Quorid and at Glewlwyd in turns, with the same clients. Without Glewlwyd (apt-get install
--no-install-recommends glewlwyd), Quorid is measured alone.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import signal
import sys
import tempfile
import time
from concurrent.futures import Future, ProcessPoolExecutor
from dataclasses import dataclass, field
from multiprocessing import get_context
from pathlib import Path
from statistics import median
from typing import Any

from accounts import account, to_csv

from testkit import Cluster, Processes, glewlwyd, wait_for
from testkit.oidc_client import STEPS, ClientResult, LoginClient, Provider, log_people_in, open_apps, set_up

# Argon2id hash of `oidc_client.PASSWORD`, as costly as those that Quorid makes.
HASH = "$argon2id$v=19$m=19456,t=2,p=1$bG9naW5zdG90aGVhcHBzIQ$G1xmW419uogpgwDz0fEOwyHXbX3bbHwRBojz0JqIea0"
# Clients that log people in with passwords. None of them has more people for each second than it can log in.
PASSWORD_CLIENTS, PEOPLE_PER_SECOND = 4, 5
# People who are logged in when the comparison begins.
LOGGED_IN = 64
LOADS = [("logins", 1), ("logins", 16), ("refreshes", 1), ("refreshes", 16)]
# Time between the return of a killed server and the next kill.
BETWEEN_KILLS_S = 1
WARM_UP_S = 1


@dataclass
class Figures:
    """Measurements of one provider under one load."""

    # Requests per second, of each round.
    rates: list[float] = field(default_factory=list)
    latencies: list[float] = field(default_factory=list)
    failed: int = 0


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="a release build of quorid")
    parser.add_argument("--seconds", type=int, default=30, help="how long people log in with passwords, twice (30)")
    parser.add_argument("--rounds", type=int, default=5, help="how often each provider has its turn with a load (5)")
    parser.add_argument("--turn", type=int, default=5, help="seconds of a turn (5)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of tables")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        # Processes, because threads of Python would wait for each other. They must not inherit threads.
        ProcessPoolExecutor(max(clients for _, clients in LOADS), get_context("spawn")) as pool,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        measured = measure(cluster, processes, pool, Path(folder), arguments)
    if arguments.json:
        print(json.dumps(measured))
    else:
        print_tables(measured)
    if errors := measured["errors"]:
        sys.exit(f"error: {len(errors)} logins failed, the first one: {errors[0]}")


def measure(
    cluster: Cluster, processes: Processes, pool: ProcessPoolExecutor, folder: Path, arguments: argparse.Namespace
) -> dict[str, Any]:
    seconds = arguments.seconds
    provider = set_up(cluster)
    people = [account(number) for number in range(LOGGED_IN + 2 * PASSWORD_CLIENTS * PEOPLE_PER_SECOND * seconds)]
    names = [person["login_name"] for person in people]
    (folder / "people.csv").write_text(to_csv([person | {"password_hash": HASH} for person in people]))
    cluster.run("import", str(folder / "people.csv"))
    logged_in, *groups = names[:LOGGED_IN], names[LOGGED_IN::2], names[LOGGED_IN + 1 :: 2]

    client = LoginClient(provider, 0)
    sessions = {provider.name: [client.log_in(name) for name in logged_in]}
    logins = finish(begin_logins(pool, provider, groups[0], seconds))

    providers, servers = [provider], {provider.name: list(cluster.pids.values())}
    if glewlwyd.is_installed():
        certificates = cluster.authority.parent
        certificate, key = certificates / "s1.crt", certificates / "s1.key"
        other = glewlwyd.Glewlwyd(processes, folder, cluster.authority, certificate, key)
        providers.append(other.provider)
        servers["Glewlwyd"] = [other.process.popen.pid]
        sessions["Glewlwyd"] = [
            other.add_person(it["login_name"], it["real_name"], it["mail"]) for it in people[:LOGGED_IN]
        ]
    else:
        print("Glewlwyd is not installed, so Quorid is measured alone", file=sys.stderr)
    loads, share = compare(pool, providers, sessions, arguments)
    memory = {name: memory_mib(pids) for name, pids in servers.items()}
    if len(providers) > 1:
        other.process.popen.terminate()

    running = begin_logins(pool, provider, groups[1], seconds)
    kills = kill_leaders(cluster, seconds)
    during_kills = finish(running)
    return {
        "steps": [
            {"step": step, "normal": spread(logins.latencies[step]), "with_kills": spread(during_kills.latencies[step])}
            for step in STEPS
        ],
        "logins": len(logins.latencies[STEPS[-1]]),
        "logins_with_kills": len(during_kills.latencies[STEPS[-1]]),
        "kills": kills,
        "repeated_requests": during_kills.repeated,
        "errors": logins.errors + during_kills.errors,
        "loads": loads,
        "memory_mib": memory,
        "client_share": share,
    }


def begin_logins(
    pool: ProcessPoolExecutor, provider: Provider, people: list[str], seconds: float
) -> list[Future[ClientResult]]:
    """Has people log in with their passwords. Each logs in once, because servers remember passwords that were right."""
    clients = range(PASSWORD_CLIENTS)
    return [pool.submit(log_people_in, provider, it, people[it::PASSWORD_CLIENTS], seconds) for it in clients]


def finish(running: list[Future[ClientResult]]) -> ClientResult:
    """Returns the measurements of all clients together."""
    total = ClientResult()
    for result in (future.result() for future in running):
        for step, latencies in result.latencies.items():
            total.latencies[step] += latencies
        total.repeated += result.repeated
        total.errors += result.errors
        total.seconds = max(total.seconds, result.seconds)
        total.processor_s += result.processor_s
    return total


def kill_leaders(cluster: Cluster, seconds: float) -> int:
    """Kills leaders, and starts each again when the next one leads. Returns how many were killed."""
    ends, kills = time.monotonic() + seconds, 0
    while time.monotonic() < ends:
        replace_leader(cluster)
        kills += 1
        time.sleep(BETWEEN_KILLS_S)
    return kills


def replace_leader(cluster: Cluster) -> None:
    before = leader_term(cluster)
    with cluster.killed_leader():
        wait_for(lambda: leader_term(cluster) > before, "the next leader")


def leader_term(cluster: Cluster) -> int:
    """Returns the term of the leader, or 0 during an election."""
    try:
        return int(cluster.run_json("cluster", "leader")["term"])
    except RuntimeError:
        return 0


def compare(
    pool: ProcessPoolExecutor, providers: list[Provider], sessions: dict[str, list[str]], arguments: argparse.Namespace
) -> tuple[list[dict[str, Any]], float]:
    """Measures all loads. Also returns the clients' share of the machine's processor time."""
    processor_s, available_s, loads = 0.0, 0.0, []
    for load, clients in LOADS:
        figures = {provider.name: Figures() for provider in providers}
        # The first round only warms up.
        for number in range(arguments.rounds + 1):
            seconds = arguments.turn if number else WARM_UP_S
            # No provider always has the first turn.
            for provider in providers[:: 1 if number % 2 else -1]:
                people = sessions[provider.name]
                total = finish(
                    [pool.submit(open_apps, provider, it, people[it::clients], load, seconds) for it in range(clients)]
                )
                if number == 0:
                    continue
                latencies = total.latencies[load]
                measured = figures[provider.name]
                measured.rates.append(len(latencies) / total.seconds)
                measured.latencies += latencies
                measured.failed += len(total.errors)
                processor_s += total.processor_s
                available_s += total.seconds * len(os.sched_getaffinity(0))
        first = figures[providers[0].name].rates
        found = {
            name: {
                "per_second": median(it.rates),
                **spread(it.latencies),
                "ratio": median(own / rate for own, rate in zip(first, it.rates, strict=True)),
                "failed": it.failed,
            }
            for name, it in figures.items()
        }
        loads.append({"load": load, "clients": clients, "providers": found})
    return loads, processor_s / available_s


def spread(latencies: list[float]) -> dict[str, float]:
    if not latencies:
        return dict.fromkeys(("p50_ms", "p99_ms", "max_ms"), float("nan"))
    ordered = sorted(latencies)
    return {"p50_ms": median(ordered), "p99_ms": ordered[len(ordered) * 99 // 100], "max_ms": ordered[-1]}


def memory_mib(pids: list[int]) -> float:
    """Memory of processes. What several of them share is counted once."""
    files = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids]
    return sum(int(kib) for text in files for kib in re.findall(r"^Pss: +(\d+)", text, re.MULTILINE)) / 1024


def print_tables(measured: dict[str, Any]) -> None:
    print("| step of a login | p50 ms | p99 ms | p99 ms, leaders killed | max ms, leaders killed |")
    print("| --- | --- | --- | --- | --- |")
    for it in measured["steps"]:
        normal, killed = it["normal"], it["with_kills"]
        times = [normal["p50_ms"], normal["p99_ms"], killed["p99_ms"], killed["max_ms"]]
        print(f"| {it['step']} | {' | '.join(f'{time_ms:,.1f}' for time_ms in times)} |")
    print(
        f"\n{measured['logins']:,} logins, and {measured['logins_with_kills']:,} while {measured['kills']} leaders "
        f"were killed: {measured['repeated_requests']} requests were repeated at another server, and "
        f"{len(measured['errors'])} logins failed.\n"
    )
    names = list(measured["memory_mib"])
    titles = " | ".join(f"{name} | p50 ms | p99 ms" for name in names)
    print(f"| per second | {titles} | ratio |\n| --- |{' --- |' * (3 * len(names) + 1)}")
    for it in measured["loads"]:
        cells = []
        for name in names:
            figures = it["providers"][name]
            cells += [f"{figures['per_second']:,.0f}", f"{figures['p50_ms']:.1f}", f"{figures['p99_ms']:.1f}"]
        clients = f"{it['clients']} client{'s' * (it['clients'] > 1)}"
        ratio = it["providers"][names[-1]]["ratio"]
        print(f"| {it['load']}, {clients} | {' | '.join(cells)} | {ratio:.2f} |")
    failed = ", ".join(f"{name} {sum(it['providers'][name]['failed'] for it in measured['loads'])}" for name in names)
    used = ", ".join(f"{name} {mib:,.0f} MiB" for name, mib in measured["memory_mib"].items())
    print(f"\nFailed: {failed}. Memory of all servers: {used}.")
    print(f"The clients took {measured['client_share']:.0%} of the processor time.")


if __name__ == "__main__":
    main()
