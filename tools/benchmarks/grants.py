#!/usr/bin/env -S PYTHONPATH=tests python3
"""What a person's grants at other apps cost a login, and how soon an app learns of the loss of a nested group.

    grants.py PROGRAM [--accounts 100000] [--logged-in 200] [--rounds 5]

Three servers run as `quorid demo` starts them. First, a person with 64 grants in one app and one with 640 in ten open
an app in turns. Then a group of all accounts, of which some are logged in, leaves the group that opens an app.
"""

from __future__ import annotations

import argparse
import queue
import signal
import sys
import tempfile
import threading
import time
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from statistics import median

from accounts import login_name
from large_group import fill
from sso import HASH
from tokens import processor_s

from testkit import Cluster, Processes
from testkit.oidc_client import REDIRECT_URI, LoginClient, Provider, set_up

APPS = 10
GRANTS = 64
LOGINS = 300


class App(ThreadingHTTPServer):
    """Notes when logout notices arrive."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Notice)
        self.times: queue.Queue[float] = queue.Queue()


class Notice(BaseHTTPRequestHandler):
    server: App

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["content-length"]))
        self.server.times.put(time.monotonic())
        self.send_response_only(204)
        self.end_headers()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="a release build of quorid")
    parser.add_argument("--accounts", type=int, default=100_000, help="members of the group (100000)")
    parser.add_argument("--logged-in", type=int, default=200, help="members who are logged in (200)")
    parser.add_argument("--rounds", type=int, default=5, help="rounds of each measurement (5)")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        provider = replace(set_up(cluster), scopes="openid profile offline_access")
        fill(cluster, Path(folder), arguments.accounts)
        numbers = range(arguments.accounts - 1, 0, -(arguments.accounts // arguments.logged_in))
        names = [login_name(number) for number in numbers]
        passwords = Path(folder) / "passwords.csv"
        passwords.write_text("login_name,password_hash\n" + "".join(f'{name},"{HASH}"\n' for name in names))
        cluster.run("import", str(passwords), "--update")
        client = LoginClient(provider, 0)
        sessions = [client.log_in(name) for name in names]
        compare_logins(cluster, provider, sessions[0], sessions[1], arguments.rounds)
        time_notices(cluster, provider, sessions, arguments.rounds)


def add_app(cluster: Cluster, provider: Provider, name: str, *options: str) -> LoginClient:
    if "--group" not in options:
        options += ("--everybody",)
    app = cluster.run_json("app", "add", name, "--redirect-uri", REDIRECT_URI, "--signing-algorithm", "ES256", *options)
    return LoginClient(replace(provider, client_id=app["client_id"], client_secret=app["client_secret"]), 0)


def compare_logins(cluster: Cluster, provider: Provider, few: str, many: str, rounds: int) -> None:
    apps = [add_app(cluster, provider, f"app{number}") for number in range(APPS)]
    for app, session in [(apps[0], few), *((app, many) for app in apps)]:
        for _ in range(GRANTS):
            app.open_app(session)

    def login_ms(session: str) -> float:
        before = sum(map(processor_s, cluster.pids.values()))
        for _ in range(LOGINS):
            apps[0].open_app(session)
        return (sum(map(processor_s, cluster.pids.values())) - before) / LOGINS * 1000

    ratios = [login_ms(many) / login_ms(few) for _ in range(rounds)]
    print(f"processor time of a login with {APPS * GRANTS} grants, to one with {GRANTS}: {spread(ratios)}", flush=True)


def time_notices(cluster: Cluster, provider: Provider, sessions: list[str], rounds: int) -> None:
    app = App()
    threading.Thread(target=app.serve_forever, daemon=True).start()
    cluster.run("group", "create", "users")
    address = f"http://127.0.0.1:{app.server_port}/logout"
    client = add_app(cluster, provider, "told", "--group", "users", "--logout-notice", address)
    first: list[float] = []
    last: list[float] = []
    for _ in range(rounds):
        cluster.run("group", "add", "users", "--group", "all")
        for session in sessions:
            client.open_app(session)
        began = time.monotonic()
        cluster.run("group", "remove", "users", "--group", "all")
        times = [app.times.get(timeout=600) - began for _ in sessions]
        first.append(times[0])
        last.append(times[-1])
    print(f"seconds from the loss of the group to the first notice: {spread(first)}; to the last: {spread(last)}")


def spread(values: list[float]) -> str:
    return f"{median(values):.2f} ({min(values):.2f} to {max(values):.2f})"


if __name__ == "__main__":
    main()
