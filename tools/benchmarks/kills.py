#!/usr/bin/env -S PYTHONPATH=tests python3
"""How long writes stand still when the leader is killed on an overloaded machine, and how many terms that takes.

    kills.py PROGRAM... [--kills 20] [--burners 2] [--accounts 0] [--behind]

Each program has three servers as `quorid demo` starts them, and the programs take turns. 64 clients of the last program
create accounts, while other processes keep the cores busy. A kill waits until the last victim has caught up.
With --behind, the load begins as soon as the victim has restarted, and the next kill follows 2 s later, as in
`quorid demo --bench`. The victim has then missed 3 s of load. A server that is still starting could not vote.
"""

from __future__ import annotations

import argparse
import json
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

from testkit import Cluster, Processes, wait_for

BEFORE_KILL_S = 2
LOAD = ["bench", "create", "--clients", "64", "--connections", "4", "--seconds", "5", "--output", "json"]


@dataclass
class Kill:
    gap_ms: float
    terms: int
    victim: str
    # Entries that the previous victim had yet to apply when the load began.
    backlog: int


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--kills", type=int, default=20, help="kills for each program (20)")
    parser.add_argument("--burners", type=int, default=2, help="processes that only compute (2)")
    parser.add_argument("--accounts", type=int, default=0, help="accounts before the first kill (0)")
    parser.add_argument("--behind", action="store_true", help="do not wait for the last victim")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    programs: list[Path] = [program.resolve() for program in arguments.programs]
    kills: dict[Cluster, list[Kill]] = {}
    with ExitStack() as stack:
        for program in programs:
            processes = stack.enter_context(Processes(Path(stack.enter_context(tempfile.TemporaryDirectory()))))
            cluster = stack.enter_context(Cluster(program, processes))
            if arguments.accounts:
                cluster.run("bench", "create", "--count", str(arguments.accounts))
            kills[cluster] = []
        for _ in range(arguments.kills):
            for cluster, results in kills.items():
                if results:
                    cluster.launch(results[-1].victim)
                if not arguments.behind:
                    wait_for(partial(is_in_sync, cluster), "the killed server to catch up")
                results.append(kill_leader(cluster, programs[-1], arguments.burners))
    print("| program | without writes, ms: median | worst | kills with several terms | median backlog | ms (terms) |")
    print("| --- | ---: | ---: | ---: | ---: | --- |")
    for cluster, results in kills.items():
        gaps = [kill.gap_ms for kill in results]
        repeated = sum(kill.terms > 1 for kill in results)
        backlog = median(kill.backlog for kill in results)
        each = ", ".join(f"{kill.gap_ms:.0f} ({kill.terms})" for kill in results)
        print(f"| {cluster.program} | {median(gaps):.0f} | {max(gaps):.0f} | {repeated} | {backlog:.0f} | {each} |")


def kill_leader(cluster: Cluster, client: Path, burners: int) -> Kill:
    leader = cluster.leader()
    term = cluster.run_json("cluster", "leader")["term"]
    applied = wait_for(partial(applied_indexes, cluster), "the killed server to start")
    burning = [cluster.processes.start("burner", ["sh", "-c", "while :; do :; done"]) for _ in range(burners)]
    with subprocess.Popen([client, *LOAD], env=cluster.environment, stdout=subprocess.PIPE) as load:
        time.sleep(BEFORE_KILL_S)
        cluster.kill(leader)
        measured = json.loads(load.communicate()[0])
    for burner in burning:
        burner.popen.kill()
    cluster.leader()
    terms = cluster.run_json("cluster", "leader")["term"] - term
    return Kill(measured["longest_gap_ms"], terms, leader, max(applied) - min(applied))


def is_in_sync(cluster: Cluster) -> bool:
    return len(applied_indexes(cluster)) == 1


def applied_indexes(cluster: Cluster) -> set[int]:
    """Returns an empty set unless all servers respond."""
    try:
        servers = cluster.run_json("cluster", "status")["servers"]
    except RuntimeError:
        return set()
    indexes = {server.get("applied") for server in servers}
    return set() if None in indexes else indexes


if __name__ == "__main__":
    main()
