#!/usr/bin/env -S PYTHONPATH=tests python3
"""What a cluster answers when far more clients ask than it can serve, and how long logins and operators wait then.

    overload.py PROGRAM [--kind lookup] [--clients 10000] [--accounts 10000] [--seconds 30] [--profile]

Three servers with TLS run as `quorid demo` starts them. A service account sends requests without a pause: first by 192
clients, which reach the peak because 16 share a connection. Lookups are stale, and are repeated with a connection for
each client: by 192, and then by all. The load of all is measured twice, because its connections are new at first.
Rates are the servers' counts of successful responses. `--profile` needs what request_profile.py needs.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median

from request_profile import print_profile, record_command

from testkit import Cluster, Processes
from testkit.oidc_client import PASSWORD, LoginClient, set_up

PEAK_CLIENTS = 192
METHODS = {"lookup": "GetAccount", "create": "CreateAccount"}
# Time for which the load continues beyond the measurement, whose last probe may be slow.
SPARE_S = 5
PAUSE_S = 0.25
# Time that `perf` may need for each measurement, to start and to write its file.
PROFILER_S = 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="an optimised build of quorid")
    parser.add_argument("--kind", choices=list(METHODS), default="lookup", help="kind of the requests (lookup)")
    parser.add_argument("--clients", type=int, default=10_000, help="number of clients (10000)")
    parser.add_argument("--accounts", type=int, default=10_000, help="number of accounts at first (10000)")
    parser.add_argument("--seconds", type=int, default=30, help="time of each measurement (30)")
    parser.add_argument("--profile", action="store_true", help="also show where the processor time of each load goes")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        cluster.restart_with("connections_max", arguments.clients)
        browser = LoginClient(set_up(cluster), 0)
        cluster.run("create", "ana", "Ana", "--password-stdin", typed=PASSWORD)
        cluster.run("create", "load", "--service")
        cluster.run("group", "create", "managers", "--set", "role=user_manager")
        cluster.run("group", "add", "managers", "load")
        token = Path(folder) / "token"
        token.write_text(cluster.run_json("token", "create", "load", "--scope", "write")["token"])
        cluster.run("bench", "create", "--count", str(arguments.accounts), "--clients", "64")
        session = browser.log_in("ana")
        probes: dict[str, Callable[[], object]] = {
            "login to an app": lambda: browser.open_app(session),
            "operator's command": lambda: cluster.run("lookup", "ana"),
        }
        # For stale lookups, each of the `--connections` of `quorid bench` is one to every server.
        sharing = 3 if arguments.kind == "lookup" else 16
        loads = dict.fromkeys([(PEAK_CLIENTS, 16, 1), (PEAK_CLIENTS, sharing, 1), (arguments.clients, sharing, 2)])
        rates = []
        data = Path(folder) / "perf.data"
        round_s = arguments.seconds + (PROFILER_S if arguments.profile else 0)
        for clients, divisor, rounds in loads:
            print(f"{clients:,} clients", flush=True)
            size = (clients, clients // divisor, arguments.accounts)
            with load(cluster, token, arguments.kind, size, rounds * round_s):
                for _ in range(rounds):
                    with record(data, arguments.seconds) if arguments.profile else contextlib.nullcontext():
                        rates.append(measure(cluster, arguments.kind, arguments.seconds, probes))
                    print(f"  ratio to the peak: {rates[-1] / rates[0]:.2f}", flush=True)
            if arguments.profile:
                print_profile(data, cluster, arguments.kind, rates[-1] * arguments.seconds)


def record(data: Path, seconds: int) -> subprocess.Popen[bytes]:
    """Starts to sample the whole machine for so many seconds. A `with` block waits for the end."""
    return subprocess.Popen([*record_command(data), "sleep", str(seconds)])


@contextlib.contextmanager
def load(cluster: Cluster, token: Path, kind: str, size: tuple[int, int, int], seconds: int) -> Iterator[None]:
    """Runs `quorid bench` with so many clients, connections and names. The block begins with its first responses."""
    clients, connections, names = size
    environment = {name: it for name, it in cluster.environment.items() if name not in ("QUORID_CERT", "QUORID_KEY")}
    command = [str(cluster.program), "bench", kind, "--clients", str(clients), "--connections", str(connections)]
    command += ["--user", "load", "--user-password-file", str(token), "--names", str(names), "--output", "json"]
    command += ["--seconds", str(seconds + SPARE_S), *["--consistency", "stale"] * (kind == "lookup")]
    before = counts(cluster, kind)["answered"]
    run = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE)
    try:
        while counts(cluster, kind)["answered"] == before and run.poll() is None:
            time.sleep(PAUSE_S)
        yield
        if run.poll() is not None:
            raise RuntimeError("the load has ended before the measurement")
        result = json.loads(run.communicate()[0])
    finally:
        run.kill()
        run.wait()
    print(f"  p99 with retries: {result['latency_us']['p99'] / 1000:,.0f} ms; failed calls: {result['failed']:,}")


def measure(cluster: Cluster, kind: str, seconds: int, probes: dict[str, Callable[[], object]]) -> float:
    """Prints the servers' rates and the times of the probes. Returns the successful responses per second."""
    before, began = counts(cluster, kind), time.monotonic()
    times_ms: dict[str, list[float]] = {name: [] for name in probes}
    while time.monotonic() < began + seconds:
        for name, probe in probes.items():
            start = time.monotonic()
            probe()
            times_ms[name].append((time.monotonic() - start) * 1000)
            time.sleep(PAUSE_S)
    after = counts(cluster, kind)
    added, took = after - before, time.monotonic() - began
    print(f"  a second: {added['answered'] / took:,.0f} answered, {added['refused'] / took:,.0f} refused")
    print(f"  connections: {after['connections']:,}; elections: {added['terms'] // 3}")
    for name, times in times_ms.items():
        print(f"  {name}: median {median(times):,.0f} ms, slowest of {len(times)} {max(times):,.0f} ms")
    return added["answered"] / took


def counts(cluster: Cluster, kind: str) -> Counter[str]:
    """Returns the sums of some metrics over all servers."""
    patterns = {
        "answered": rf'quorid_requests_total{{code="OK",method="[^"]*/{METHODS[kind]}"}}',
        "refused": "quorid_overload_refusals_total",
        "connections": "quorid_connections",
        "terms": "quorid_term",
    }
    tls = ssl.create_default_context(cafile=cluster.authority)
    sums: Counter[str] = Counter()
    for port in cluster.ports.values():
        with urllib.request.urlopen(f"https://127.0.0.1:{port}/metrics", context=tls) as response:
            text = response.read().decode()
        for name, pattern in patterns.items():
            sums[name] += sum(map(int, re.findall(rf"^{pattern} (\d+)$", text, re.MULTILINE)))
    return sums


if __name__ == "__main__":
    main()
