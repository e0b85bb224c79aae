#!/usr/bin/env -S PYTHONPATH=tests python3
"""Where the processor time of a create or a lookup goes: by thread, and by library.

    request_profile.py PROGRAM [--kind create] [--clients 64] [--accounts 100000]

Three servers run as `quorid demo` starts them, and `perf` samples them and the clients. Needs root, Debian's package
linux-perf, and a program with symbols, as the release build has them. Inlined code counts for the function that has it.
"""

from __future__ import annotations

import argparse
import json
import re
import signal
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from testkit import Cluster, Processes

SAMPLE_MICROSECONDS = 500
SECONDS = 10
# The first pattern that matches the name of a function, or of the file that has it, decides.
LIBRARIES = {
    "kernel": r"\[kernel",
    "allocating, copying and erasing memory": (
        r"\b_?mi_|^\w+ (malloc|c?free|operator (new|delete))\b|__rust_(de|re)?alloc|__mem(move|set|cpy)"
    ),
    "redb": r"redb::",
    "openraft": r"openraft",
    "HTTP/2 and TLS": r"h2::|hyper|tonic|rustls|ring[:_]",
    "protobuf": r"prost|::proto::",
    "Quorid": r"quorid_",
    "tokio": r"tokio",
    "other": r"",
}
SAMPLE = re.compile(r"\s*(?P<thread>.+?)\s+(?P<pid>\d+)/(?P<tid>\d+)\s+(?P<code>.*)")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--kind", choices=["create", "lookup"], default="create", help="kind of the requests (create)")
    parser.add_argument("--clients", type=int, default=64, help="number of clients (64)")
    parser.add_argument("--accounts", type=int, default=100_000, help="number of accounts at first (100000)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        cluster.run("bench", "create", "--count", str(arguments.accounts), "--clients", "64")
        requests = [arguments.kind, "--clients", str(arguments.clients)]
        if arguments.kind == "lookup":
            requests += ["--names", str(arguments.accounts), "--consistency", "linearizable"]
        data = Path(folder) / "perf.data"
        bench = [cluster.program, "bench", *requests, "--seconds", str(SECONDS), "--output", "json"]
        result = subprocess.check_output([*record_command(data), *bench], env=cluster.environment)
        per_second = json.loads(result)["per_second"]
        print(f"{per_second:,.0f} {arguments.kind}s per second")
        print_profile(data, cluster, arguments.kind, per_second * SECONDS)


def record_command(data: Path) -> list[str | Path]:
    """Returns the first words of a command that samples the whole machine while the command after them runs."""
    return ["perf", "record", "-qa", "-e", "cpu-clock", "-c", f"{SAMPLE_MICROSECONDS}000", "-o", data, "--"]


def print_profile(data: Path, cluster: Cluster, kind: str, answered: float) -> None:
    """Prints the recorded processor time for each of the answered requests: by thread, and by library."""
    samples = subprocess.check_output(["perf", "script", "-i", data, "-F", "comm,pid,tid,ip,sym,dso"], text=True)
    threads, libraries = classify(samples.splitlines(), set(cluster.pids.values()))
    for title, counts in [("threads", threads), ("code in the servers", libraries)]:
        print(f"\n| {title} | microseconds for a {kind} |\n| --- | --- |")
        for name, count in [*counts.most_common(), ("all", counts.total())]:
            print(f"| {name} | {count * SAMPLE_MICROSECONDS / answered:.0f} |")


def classify(samples: list[str], servers: set[int]) -> tuple[Counter[str], Counter[str]]:
    """Counts all samples by the job of their thread, and those of the servers by library."""
    threads: Counter[str] = Counter()
    libraries: Counter[str] = Counter()
    for sample in filter(None, map(SAMPLE.match, samples)):
        pid = int(sample["pid"])
        if pid not in servers:
            threads["clients and other processes" if pid else "idle"] += 1
            continue
        libraries[next(name for name, pattern in LIBRARIES.items() if re.search(pattern, sample["code"]))] += 1
        if sample["tid"] == sample["pid"] or sample["thread"] == "apply":
            threads["consensus and state, three servers"] += 1
        elif sample["thread"].startswith("connections"):
            threads["client connections"] += 1
        else:
            threads["writing logs and checkpoints"] += 1
    return threads, libraries


if __name__ == "__main__":
    main()
