#!/usr/bin/env -S PYTHONPATH=tests python3
"""How often the servers of an idle cluster wake up, and how much processor time they use.

    idle.py PROGRAM... [--seconds 10]

For each program in turn, three servers run as `quorid demo` starts them, with 10,000 accounts in one group. The second
measurement is made while the console's page "Changes" is open at one follower.
"""

from __future__ import annotations

import argparse
import signal
import sys
import tempfile
import time
from pathlib import Path

from console import Console, fill

from testkit import Cluster, Processes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--seconds", type=int, default=10, help="duration of the measurement (10)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for program in arguments.programs:
        with (
            tempfile.TemporaryDirectory() as folder,
            Processes(Path(folder)) as processes,
            Cluster(program.resolve(), processes) as cluster,
        ):
            fill(cluster.program, cluster.environment, cluster.issuer, 10_000)
            leader = cluster.leader()
            follower = next(server for server in cluster.pids if server != leader)
            print(f"\n{program}\n\n| server | wake-ups per second | % of a core |\n| --- | --- | --- |")
            measure({"leader": cluster.pids[leader], "follower": cluster.pids[follower]}, arguments.seconds)
            console = Console(f"localhost:{cluster.ports[follower]}", cluster.authority)
            headers = {**console.headers, "Accept": "text/event-stream"}
            console.connection.request("GET", "/console/changes", headers=headers)
            with console.connection.getresponse() as events:
                if not events.readline().startswith((b"data", b"event", b"retry")):
                    sys.exit("error: the page sends no events")
                measure({"follower with an open page": cluster.pids[follower]}, arguments.seconds)


def measure(pids: dict[str, int], seconds: int) -> None:
    """Prints a row for each of the processes."""
    before = {name: usage(pid) for name, pid in pids.items()}
    time.sleep(seconds)
    for name, pid in pids.items():
        added = [growth(before[name].get(thread), now) for thread, now in usage(pid).items()]
        nanoseconds, wake_ups = (sum(column) / seconds for column in zip(*added, strict=True))
        print(f"| {name} | {wake_ups:.0f} | {nanoseconds / 1e7:.1f} |", flush=True)


def usage(pid: int) -> dict[str, tuple[int, int]]:
    """For each thread of a process: its processor time in nanoseconds, and how often it was scheduled."""
    threads = {it.name: (it / "schedstat").read_text().split() for it in Path(f"/proc/{pid}/task").iterdir()}
    return {thread: (int(nanoseconds), int(runs)) for thread, (nanoseconds, _, runs) in threads.items()}


def growth(before: tuple[int, int] | None, now: tuple[int, int]) -> tuple[int, int]:
    return (now[0] - before[0], now[1] - before[1]) if before else now


if __name__ == "__main__":
    main()
