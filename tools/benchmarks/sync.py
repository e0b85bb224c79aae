#!/usr/bin/env -S PYTHONPATH=tests python3
"""Time, peak memory and writes of `quorid import --sync` for a file in which nothing has changed.

    sync.py PROGRAM [--accounts 10000 100000] [--rounds 3]

Each user has an employee number, and is in one of 200 groups. For each size, three servers run as `quorid demo` starts
them. The first run creates the users. The table has the median of the later runs.
"""

from __future__ import annotations

import argparse
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

from accounts import account, to_csv
from import_memory import peak_memory_mib

from testkit import Cluster, Processes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--accounts", type=int, nargs="+", default=[10_000, 100_000], help="the sizes")
    parser.add_argument("--rounds", type=int, default=3, help="runs without a change")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print("| users | first run, s | unchanged, s | MiB | writes |\n| --- | --- | --- | --- | --- |")
    for accounts in arguments.accounts:
        with (
            tempfile.TemporaryDirectory() as name,
            Processes(Path(name)) as processes,
            Cluster(arguments.program.resolve(), processes) as cluster,
        ):
            path = Path(name) / "staff.csv"
            write_file(path, accounts)
            cluster.run("create", "probe", "--service")
            first, _, _ = measure(cluster, path)
            rounds = [measure(cluster, path) for _ in range(arguments.rounds)]
            seconds, memory, writes = map(statistics.median, zip(*rounds, strict=True))
            print(f"| {accounts:,} | {first:.1f} | {seconds:.1f} | {memory:.0f} | {writes:.0f} |", flush=True)


def write_file(path: Path, accounts: int) -> None:
    """Writes row by row: the peak memory of a child process starts at that of this one."""
    with path.open("w") as file:
        for number in range(accounts):
            user = account(number)
            user |= {"employee_number": f"E{number}", "groups": user["department"].replace("Unit ", "unit-")}
            header, row = to_csv([user]).splitlines(keepends=True)
            file.write(row if number else header + row)


def measure(cluster: Cluster, path: Path) -> tuple[float, int, int]:
    """Syncs the file. Returns the seconds, the peak memory and the number of revisions that the run has written."""
    first, began = revision(cluster), time.monotonic()
    memory = peak_memory_mib(cluster, ["import", str(path), "--sync", "hr"])
    return time.monotonic() - began, memory, revision(cluster) - first


def revision(cluster: Cluster) -> int:
    """Each lookup returns the revision of the directory."""
    return int(cluster.run_json("lookup", "probe")["revision"])


if __name__ == "__main__":
    main()
