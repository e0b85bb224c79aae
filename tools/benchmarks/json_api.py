#!/usr/bin/env -S PYTHONPATH=tests python3
"""CPU time that a server takes for a read via the JSON API, and for the same method as a unary gRPC call.

    json_api.py PROGRAM [--accounts 1000] [--rounds 5] [--turn 1.5]

PROGRAM is a release build. One server with TLS runs as `quorid demo` starts it. `h2load` (apt-get install
nghttp2-client) sends both forms over HTTP/2 with an admin's API token, one request at a time on each of 8 connections.
The forms take turns, and each round reverses their order. Times are medians of the rounds, and the ratio is the median
of each round's ratio. Any failed request ends the run.
"""

from __future__ import annotations

import argparse
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median

import servers
from accounts import account, login_name, to_csv

from testkit import Cluster, Processes

CONNECTIONS = 8
PAGE_SIZE = 100
GROUPS = ["staff", "engineers", "accounting", "berlin", "on-call"]
WARM_UP_REQUESTS = 400


@dataclass(frozen=True)
class Read:
    name: str
    path: str
    method: str
    # Fields of the gRPC request, by number.
    fields: dict[int, str | int]


READS = [
    Read("one user", f"/users/{login_name(0)}", "Directory/GetUser", {1: f"accounts/login:{login_name(0)}"}),
    Read("one group", "/groups/staff", "Directory/GetDirectoryGroup", {1: "groups/name:staff"}),
    Read(f"{PAGE_SIZE} users", f"/users?limit={PAGE_SIZE}", "Directory/ListUsers", {1: PAGE_SIZE}),
    Read(
        f"{PAGE_SIZE} members",
        f"/groups/staff/members?limit={PAGE_SIZE}",
        "Groups/ListMembers",
        {1: "groups/name:staff", 2: PAGE_SIZE},
    ),
]


@dataclass(frozen=True)
class Turn:
    per_second: float
    cpu_us: float
    response_bytes: float


@dataclass
class Load:
    """One form of a read, with its results."""

    # Arguments of h2load, with the URL last.
    arguments: list[str]
    turns: list[Turn] = field(default_factory=list)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--accounts", type=int, default=1000, help="number of users (1000)")
    parser.add_argument("--rounds", type=int, default=5, help="how often each form of each read has its turn (5)")
    parser.add_argument("--turn", type=float, default=1.5, help="approximate seconds of a turn (1.5)")
    arguments = parser.parse_args()
    if arguments.accounts < PAGE_SIZE:
        parser.error(f"a full page needs at least {PAGE_SIZE} users")
    if not shutil.which("h2load"):
        sys.exit("error: h2load is not installed\n  needed: apt-get install nghttp2-client")
    # Stop the server even if this process is terminated.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as name,
        Processes(Path(name)) as processes,
        Cluster(arguments.program.resolve(), processes, "--servers", "1") as cluster,
    ):
        token = prepare(cluster, arguments.accounts)
        print("| read | JSON, µs | gRPC, µs | ratio (range) | JSON, bytes | gRPC, bytes |")
        print("| --- | ---: | ---: | ---: | ---: | ---: |")
        for read in READS:
            json, grpc = loads(cluster, read, token)
            measure(cluster, [json, grpc], arguments.rounds, arguments.turn)
            print_row(read.name, json.turns, grpc.turns)


def prepare(cluster: Cluster, accounts: int) -> str:
    """Creates users who are in all `GROUPS`. Returns an admin's API token."""
    path = cluster.processes.folder / "users.csv"
    path.write_text(to_csv([account(number) | {"groups": ";".join(GROUPS)} for number in range(accounts)]))
    cluster.run("import", str(path))
    cluster.run("service", "create", "reader")
    cluster.run("group", "create", "readers", "--set", "role=operator", "--member", "reader")
    token: str = cluster.run_json("token", "create", "reader")["token"]
    servers.wait_until_idle(cluster)
    return token


def loads(cluster: Cluster, read: Read, token: str) -> tuple[Load, Load]:
    """Returns the JSON form and the gRPC form of a read."""
    url = f"https://127.0.0.1:{cluster.ports[cluster.names[0]]}"
    credentials = f"--header=authorization: Bearer {token}"
    body = cluster.processes.folder / "request"
    body.write_bytes(grpc_body(read.fields))
    grpc_options = ["--header=content-type: application/grpc", "--header=te: trailers", f"--data={body}"]
    json = Load([credentials, f"{url}/api/v1{read.path}"])
    grpc = Load([credentials, *grpc_options, f"{url}/quorid.v1.{read.method}"])
    return json, grpc


def grpc_body(fields: dict[int, str | int]) -> bytes:
    """Encodes a request. Numbers and lengths must be below 128, so that each takes one byte."""
    message = b""
    for number, value in fields.items():
        if isinstance(value, int):
            message += bytes([number << 3, value])
        else:
            message += bytes([number << 3 | 2, len(value)]) + value.encode()
    return b"\0" + len(message).to_bytes(4) + message


def measure(cluster: Cluster, forms: list[Load], rounds: int, seconds: float) -> None:
    # Both forms send the same number of requests, so that they share the cost of the handshakes alike.
    rate = min(send(cluster, load, WARM_UP_REQUESTS).per_second for load in forms)
    for _ in range(rounds):
        count = max(CONNECTIONS, round(rate * seconds))
        for load in forms:
            load.turns.append(send(cluster, load, count))
        rate = min(load.turns[-1].per_second for load in forms)
        forms = forms[::-1]


def send(cluster: Cluster, load: Load, count: int) -> Turn:
    command = ["h2load", f"--requests={count}", f"--clients={CONNECTIONS}", *load.arguments]
    successes = servers.requests(cluster, "OK")
    before_s = servers.cpu_s(cluster)
    began = time.monotonic()
    output = subprocess.check_output(command, text=True)
    elapsed_s = time.monotonic() - began
    used_s = servers.cpu_s(cluster) - before_s
    # A failed gRPC call also has HTTP status 200, so the server's own count is checked too.
    successes = servers.requests(cluster, "OK") - successes
    received = re.search(r"\((\d+)\) data", output)
    if successes != count or f"status codes: {count} 2xx" not in output or not received:
        sys.exit(f"error: {load.arguments[-1]}: the server counted {successes} successes, not {count}\n{output}")
    return Turn(count / elapsed_s, used_s / count * 1e6, int(received[1]) / count)


def print_row(name: str, json: list[Turn], grpc: list[Turn]) -> None:
    # The machine's speed varies, so turns are compared within their round.
    ratios = [first.cpu_us / second.cpu_us for first, second in zip(json, grpc, strict=True)]
    ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
    times = [f"{median(turn.cpu_us for turn in turns):,.0f}" for turns in (json, grpc)]
    sizes = [f"{turns[0].response_bytes:,.0f}" for turns in (json, grpc)]
    print(f"| {' | '.join([name, *times, ratio, *sizes])} |", flush=True)


if __name__ == "__main__":
    main()
