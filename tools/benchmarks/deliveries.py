#!/usr/bin/env -S PYTHONPATH=tests python3
"""How fast apps confirm a disabled account, and what deliveries cost the clients.

    deliveries.py PROGRAM receipts [--accounts 100000]
    deliveries.py PROGRAM creates [--seconds 10] [--rounds 3]

Three servers with TLS run as `quorid demo` starts them. The receivers are one Python process on the same machine.
`receipts` times the whole command `quorid disable NAME --wait`, during a first synchronisation and after it. `creates`
runs `quorid bench create` in new clusters, in turn without receivers and with ten, of which one hangs.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import json
import multiprocessing
import signal
import socket
import statistics
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from accounts import account, to_csv

from testkit import Cluster, Processes

SAMPLES = 300


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="an optimised build of quorid")
    parser.add_argument("kind", choices=["receipts", "creates"])
    parser.add_argument("--accounts", type=int, default=100_000, help="persons of the first synchronisation (100,000)")
    parser.add_argument("--seconds", type=int, default=10, help="length of a round of creates (10)")
    parser.add_argument("--rounds", type=int, default=3, help="number of those rounds (3)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    program = arguments.program.resolve()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        multiprocessing.Process(target=lambda: asyncio.run(receive(listener)), daemon=True).start()
        if arguments.kind == "receipts":
            receipts(program, url, arguments.accounts)
        else:
            creates(program, url, arguments.seconds, arguments.rounds)


def receipts(program: Path, url: str, accounts: int) -> None:
    def disable() -> float:
        with urllib.request.urlopen(f"{url}/last-user") as answer:
            name = json.load(answer)["userName"]
        began = time.perf_counter()
        output = cluster.run("disable", name, "--wait")
        took = time.perf_counter() - began
        if output.count("has confirmed") != 2:
            sys.exit(f"error: {output}")
        return took * 1000

    with started(program) as cluster:
        cluster.run("import", "-", typed=to_csv([account(number) for number in range(accounts)]))
        add(cluster, "hook", "webhook", url)
        began = time.monotonic()
        add(cluster, "app", "scim", url)
        while cluster.run_json("delivery", "show", "app")["accounts"] < SAMPLES:
            time.sleep(0.05)
        print_latencies("during the first synchronisation", [disable() for _ in range(SAMPLES)])
        if cluster.run_json("delivery", "show", "app")["state"] != "comparing":
            sys.exit("error: the synchronisation has ended too early; use more accounts")
        wait_until_current(cluster, 2)
        print(f"first synchronisation of {accounts:,} persons: {time.monotonic() - began:.0f} s")
        print_latencies("afterwards", [disable() for _ in range(SAMPLES)])


def print_latencies(when: str, ms: list[float]) -> None:
    p99 = statistics.quantiles(ms, n=100)[-1]
    print(f"disable --wait {when}: median {statistics.median(ms):.0f} ms, p99 {p99:.0f} ms", flush=True)


def creates(program: Path, url: str, seconds: int, rounds: int) -> None:
    ratios = []
    for number in range(rounds):
        rates = []
        for receivers in (0, 10):
            with started(program) as cluster:
                for at in range(receivers):
                    add(cluster, f"app{at}" if at else "hangs", "scim" if at % 2 else "webhook", url)
                rates.append(cluster.run_json("bench", "create", "--seconds", str(seconds))["per_second"])
                if receivers and number == 0:
                    began = time.monotonic()
                    wait_until_current(cluster, receivers - 1)
                    print(f"nine receivers have caught up {time.monotonic() - began:.0f} s after the load")
        ratios.append(rates[1] / rates[0])
        print(f"creates a second: {rates[0]:,.0f} without receivers, {rates[1]:,.0f} with ten", flush=True)
    print(f"ratio: median {statistics.median(ratios):.2f}, from {min(ratios):.2f} to {max(ratios):.2f}")


@contextlib.contextmanager
def started(program: Path) -> Iterator[Cluster]:
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes) as cluster,
    ):
        cluster.run("sso", "init", cluster.issuer)
        yield cluster


def add(cluster: Cluster, app: str, protocol: str, url: str) -> None:
    secret = cluster.processes.folder / "secret"
    secret.write_text("whsec_" + "a" * 32)
    cluster.run("create", app, "--service")
    cluster.run("delivery", "add", app, f"--{protocol}", f"{url}/{app}", "--secret-file", str(secret))


def wait_until_current(cluster: Cluster, count: int) -> None:
    def current() -> int:
        receivers = map(json.loads, cluster.run("delivery", "list", "--output", "json").splitlines())
        return sum(it["state"] == "current" and it["lag_ms"] == 0 for it in receivers)

    while current() < count:
        time.sleep(0.5)


async def receive(listener: socket.socket) -> None:
    """Accepts every request, and keeps only the users that were created, for the benchmark to disable."""
    users: list[bytes] = []
    by_path: dict[bytes, dict[str, object]] = {}

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                method, path, _ = head.split(b" ", 2)
                length = head.lower().partition(b"content-length: ")[2].partition(b"\r")[0]
                body = await reader.readexactly(int(length or 0))
                answer = b'{"totalResults": 0}'
                if path == b"/hangs":
                    continue
                if path == b"/last-user":
                    answer = users.pop()
                elif method == b"POST" and path.endswith(b"/Users"):
                    users.append(body)
                    user = json.loads(body) | {"id": str(len(by_path))}
                    by_path[b"%s/%d" % (path, len(by_path))] = user
                    answer = json.dumps(user).encode()
                elif path in by_path:
                    # The only change is the deactivation.
                    by_path[path]["active"] = method == b"GET" and by_path[path]["active"]
                    answer = json.dumps(by_path[path]).encode()
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(answer), answer))

    await (await asyncio.start_server(serve, sock=listener)).serve_forever()


if __name__ == "__main__":
    main()
