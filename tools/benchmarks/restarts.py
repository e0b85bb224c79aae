#!/usr/bin/env -S PYTHONPATH=tests python3
"""Counts the requests that fail in a rolling restart behind HAProxy, while one follower has a slow disk.

    sudo restarts.py PROGRAM [--rounds 3] [--shutdown-delay-ms 5000]

HAProxy is configured as docs/operations/balancers.md advises for restarts without failed requests.
Four clients create users via SCIM, each request on a new connection and without retries, beside a bulk load.
strace delays every disk read of one follower. Ten seconds later, the count begins, and the other two servers restart
in turn. Each round ends with a restart of the slow one.
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import json
import os
import signal
import ssl
import sys
import tempfile
import textwrap
import threading
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from testkit import Cluster, Processes, wait_for
from testkit.paths import TOP
from testkit.processes import free_port

CLIENTS = 4
SLOW_DISK = ["strace", "-f", "-o", os.devnull, "-e", "trace=pread64", "-e", "inject=pread64:delay_enter=50ms", "-p"]
SETTLE_S = 10
# HAProxy needs two checks to take a server back.
RISE_S = 3


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="an optimised build of quorid")
    parser.add_argument("--rounds", type=int, default=3, help="restarts of each server (%(default)s)")
    parser.add_argument("--shutdown-delay-ms", default="5000", help="the setting of this name (%(default)s)")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    os.environ.update(QUORID_SHUTDOWN_DELAY_MS=arguments.shutdown_delay_ms, QUORID_CACHE_BYTES=str(1 << 20))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        cluster.run("bench", "create", "--count", "20000")
        cluster.restart()
        port = start_haproxy(cluster)
        load = ["bench", "create", "--clients", "1", "--seconds", "3600"]
        processes.start("load", [cluster.program, *load], cluster.environment)
        outcomes = sum((rolling_restart(cluster, port) for _ in range(arguments.rounds)), Counter[str]())
    print(f"{outcomes.total() - outcomes['201']} of {outcomes.total()} requests failed: {dict(outcomes)}")


def start_haproxy(cluster: Cluster) -> int:
    port = free_port()
    page = (TOP / "docs/operations/balancers.md").read_text()
    text = textwrap.dedent(page.partition("# /etc/haproxy/haproxy.cfg\n")[2].partition("\n`")[0])
    text = text.replace("bind :7400", f"bind 127.0.0.1:{port}").replace(" send-proxy-v2", "")
    text = text.replace(" on-marked-down shutdown-sessions", "")
    text = text.replace("/etc/haproxy/quorid-ca.crt", str(cluster.authority))
    for number, server_port in enumerate(cluster.ports.values(), 1):
        text = text.replace(f"10.0.0.{number}:7400", f"127.0.0.1:{server_port}")
    config = cluster.processes.folder / "haproxy.cfg"
    config.write_text(text)
    cluster.processes.start("haproxy", ["haproxy", "-db", "-f", config]).wait_for_port(port)
    return port


def rolling_restart(cluster: Cluster, port: int) -> Counter[str]:
    leader = cluster.leader()
    other, slow = (name for name in cluster.ports if name != leader)
    strace = cluster.processes.start("strace", [*SLOW_DISK, str(cluster.pids[slow])])
    time.sleep(SETTLE_S)
    if strace.popen.poll() is not None:
        sys.exit(f"error: cannot slow down {slow}: {strace.tail()}")
    done = threading.Event()
    with ThreadPoolExecutor(CLIENTS) as threads:
        clients = [threads.submit(create_users, cluster, port, done) for _ in range(CLIENTS)]
        try:
            for server in (other, leader, slow):
                restart(cluster, server)
        finally:
            done.set()
    return sum((client.result() for client in clients), Counter[str]())


def restart(cluster: Cluster, server: str) -> None:
    process = next(process for process in reversed(cluster.restarted) if process.name == server).popen
    process.terminate()
    wait_for(lambda: process.poll() is not None, f"the end of {server}")
    cluster.start(server)
    time.sleep(RISE_S)


def create_users(cluster: Cluster, port: int, done: threading.Event) -> Counter[str]:
    """Returns how often each HTTP status and each error has occurred."""
    tls = ssl.create_default_context(cafile=cluster.authority)
    tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
    outcomes = Counter[str]()
    while not done.wait(0.02):
        user = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": f"u{uuid.uuid4().hex[:20]}"}
        try:
            with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=20, context=tls)) as server:
                server.request("POST", "/scim/v2/Users", json.dumps(user), {"Content-Type": "application/scim+json"})
                outcomes[str(server.getresponse().status)] += 1
        except (OSError, http.client.HTTPException) as error:
            outcomes[type(error).__name__] += 1
    return outcomes


if __name__ == "__main__":
    main()
