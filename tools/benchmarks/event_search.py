#!/usr/bin/env -S PYTHONPATH=tests python3
"""Measures the size of a large event log, and searches in it: in the store alone, and through a server.

    event_search.py PROGRAM [--events 1000000,10000000] [--shapes small,large]

PROGRAM is a release build. For each size and shape, the example `event_log` fills the data directory of a stopped
server, and prints its own measurements. Then the server starts, and answers the same searches via the JSON API. The
operating system has the file in its cache.

Needs `cargo build --release -p quorid-state --example event_log`, or its path in $EVENT_LOG. $TMPDIR must be on a
real disk with 4 GB free.

Shapes:
    small    400 users and 20 apps. A user has one session a day, and comes from the office or from home
    large    100,000 users and 200 apps. Each event has a random session and a random IP address
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from testkit import TOP, Cluster, Processes, wait_for

EVENT_LOG = Path(os.environ.get("EVENT_LOG", TOP / "target/release/examples/event_log"))
PAGE = 100


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--events", default="1000000,10000000", help="numbers of events (1000000,10000000)")
    parser.add_argument("--shapes", default="small,large", help="shapes to measure (all)")
    arguments = parser.parse_args()
    if not EVENT_LOG.exists():
        sys.exit(f"error: no program {EVENT_LOG}\n  needed: cargo build --release -p quorid-state --example event_log")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for shape in arguments.shapes.split(","):
        for events in arguments.events.split(","):
            with (
                tempfile.TemporaryDirectory() as folder,
                Processes(Path(folder)) as processes,
                Cluster(arguments.program.resolve(), processes, "--servers", "1") as cluster,
            ):
                measure(cluster, shape, events)


def measure(cluster: Cluster, shape: str, events: str) -> None:
    data = cluster.directory / "s1"
    # A first command sets the directory's clock, which dates the events.
    cluster.run("group", "create", "staff")
    stop(cluster)
    printed = subprocess.check_output([EVENT_LOG, data, shape, events], text=True)
    print(printed, end="")
    # The state is ahead of the Raft log now, so it needs a new one.
    cluster.run("recover", str(data), "--yes")
    cluster.start("s1")
    stop(cluster)

    began = time.monotonic()
    cluster.start("s1")
    print(f"server: ready after {time.monotonic() - began:.2f} s")
    tls = ssl.create_default_context(cafile=cluster.authority)
    tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
    with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", cluster.ports["s1"], context=tls)) as connection:
        connection.connect()
        for name, query in re.findall(r"^store: (.*) \((\S+)\):", printed, re.MULTILINE):
            began = time.monotonic()
            count = first_page(connection, query)
            print(f"server: {name}: {count} events in {(time.monotonic() - began) * 1000:.1f} ms")
    peak_kib = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{cluster.pids['s1']}/status").read_text())[0]
    print(f"server: peak RSS {int(peak_kib) / 1024:.0f} MiB\n", flush=True)


def first_page(connection: http.client.HTTPSConnection, query: str) -> int:
    """Searches until it has a full page or all matches, and returns their number. A response may be short."""
    count = 0
    cursor = ""
    while True:
        connection.request("GET", f"/api/v1/events/search?{query}&limit={PAGE - count}{cursor}")
        response = connection.getresponse()
        page = json.load(response)
        if response.status != 200:
            sys.exit(f"error: the search {query} has failed: {page}")
        count += len(page["events"])
        if count == PAGE or not page["next_cursor"]:
            return count
        cursor = f"&cursor={page['next_cursor']}"


def stop(cluster: Cluster) -> None:
    """Shuts the server down, so that its state has all entries of its log."""
    pid = cluster.pids["s1"]
    os.kill(pid, signal.SIGTERM)

    def has_ended() -> bool:
        try:
            return "State:\tZ" in Path(f"/proc/{pid}/status").read_text()
        except OSError:
            return True

    wait_for(has_ended, "the end of the server")


if __name__ == "__main__":
    main()
