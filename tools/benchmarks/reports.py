#!/usr/bin/env -S PYTHONPATH=tests python3
"""Time and memory of access reports in a large directory, and their effect on logins.

    reports.py PROGRAM [--people 100000] [--rounds 3]

PROGRAM is a release build. One server gets a group for every 20 people, nested four deep, an app for every 500, and ten
changes for each person. The app `payroll` is open to a tenth of the people. Times are those of the whole command, with
its CSV file. Memory is the largest growth of the server's resident set during a command.
"""

from __future__ import annotations

import argparse
import json
import random
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from statistics import median, quantiles

from testkit import Cluster, Processes
from testkit.oidc_client import PASSWORD, REDIRECT_URI, LoginClient, set_up

DIVISIONS = 10
# Rounds in which each person gets another title, and in which somebody of each team joins another one.
TITLE_ROUNDS = 8
JOIN_ROUNDS = 22
# Logins with and without a report take turns, so that a busy minute of the machine slows both.
TURNS = 10
LOGINS = 100


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--people", type=int, default=100_000, help="a multiple of 10,000 (100,000)")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each report (3)")
    arguments = parser.parse_args()
    random.seed(1)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes, "--servers", "1") as cluster,
    ):
        client = LoginClient(set_up(cluster), 0)
        cluster.run("create", "visitor", "Visitor", "--password-stdin", typed=PASSWORD)
        site = Site(cluster, Path(folder), arguments.people)
        oldest = datetime.now(UTC).isoformat()
        site.age()
        print(f"revision {cluster.run_json('lookup', 'visitor')['revision']}")
        reports = {
            "one person": [site.people[0]],
            "an app": ["--app", "payroll"],
            "an app at the oldest time": ["--app", "payroll", "--at", oldest],
            "an app since the oldest time": ["--app", "payroll", "--since", oldest],
        }
        print("| report | lines | time, s (range) | more memory, MiB | p99 of logins, to none |")
        print("| --- | ---: | ---: | ---: | ---: |")
        for name, options in reports.items():
            lines, seconds, mib = zip(*(site.report(options) for _ in range(arguments.rounds)), strict=True)
            times = f"{median(seconds):.3f} ({min(seconds):.3f} to {max(seconds):.3f})"
            slowdown = site.slowdown(client, options)
            print(f"| {name} | {lines[0]:,} | {times} | {max(mib):.0f} | {slowdown:.2f} |", flush=True)


class Site:
    """People in teams, which are in units, in departments, in divisions."""

    def __init__(self, cluster: Cluster, folder: Path, people: int) -> None:
        self.cluster, self.folder = cluster, folder
        self.people = [f"u{number:08x}" for number in random.sample(range(1 << 32), people)]
        self.load(["import"], ({"login_name": name, "real_name": name.title()} for name in self.people))
        groups = people // 20
        sizes = {"unit": groups // 10, "department": groups // 50, "division": DIVISIONS}
        teams = groups - sum(sizes.values())
        self.teams = {f"team{number}": self.people[number::teams] for number in range(teams)}
        self.load_teams()
        inner = list(self.teams)
        for kind, size in sizes.items():
            outer = {f"{kind}{number}": inner[number::size] for number in range(size)}
            self.load(["group", "import"], ({"group_name": name, "member_groups": outer[name]} for name in outer))
            inner = list(outer)
        apps = {f"app{number}": f"department{number % sizes['department']}" for number in range(people // 500 - 2)}
        specs = [
            {"name": name, "redirect_uris": [REDIRECT_URI], "groups": [group]}
            for name, group in {**apps, "payroll": "division0"}.items()
        ]
        cluster.run("apply", "-", typed=json.dumps({"app": specs}))

    def age(self) -> None:
        """Fills the history."""
        for turn in range(TITLE_ROUNDS):
            self.load(["import", "--update"], ({"login_name": name, "title": f"Grade {turn}"} for name in self.people))
        teams = list(self.teams.values())
        for turn in range(JOIN_ROUNDS):
            # Only the first round crosses divisions, so that `payroll` keeps about a tenth of the people.
            step = DIVISIONS if turn else 1
            for team, other in zip(teams, teams[step:] + teams[:step], strict=True):
                other.append(team[turn])
            self.load_teams()

    def load_teams(self) -> None:
        lines = ({"group_name": name, "members": members} for name, members in self.teams.items())
        self.load(["group", "import", "--update"], lines)

    def load(self, command: list[str], lines: Iterable[object]) -> None:
        file = self.folder / "lines.jsonl"
        file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
        self.cluster.run(*command, str(file))

    def report(self, options: list[str]) -> tuple[int, float, float]:
        """Returns the lines, the seconds and the further MiB of one report."""
        [pid] = self.cluster.pids.values()
        # Sets the peak to the present size.
        Path(f"/proc/{pid}/clear_refs").write_text("5")
        before = peak_mib(pid)
        began = time.perf_counter()
        lines = self.cluster.run("access", *options, "--csv", "-").count("\n") - 1
        return lines, time.perf_counter() - began, peak_mib(pid) - before

    def slowdown(self, client: LoginClient, options: list[str]) -> float:
        """The p99 of logins while a report is repeated, divided by that without it."""
        quiet, loaded = [], []
        for _ in range(TURNS):
            quiet += login_times_s(client)
            with self.repeated(options):
                loaded += login_times_s(client)
        return quantiles(loaded, n=100)[-1] / quantiles(quiet, n=100)[-1]

    @contextmanager
    def repeated(self, options: list[str]) -> Iterator[None]:
        """Repeats a report without a pause, in a process that shares no lock with the client of the logins."""
        report = [str(self.cluster.program), "access", *options, "--csv", "-"]
        # The command stands for an auditor's own machine, so it yields the cores. A signal lets its last run finish.
        command = ["nice", "-n", "19", "sh", "-ec", "trap 'exit 0' TERM; while :; do \"$@\"; done", "sh", *report]
        with subprocess.Popen(command, env=self.cluster.environment, stdout=subprocess.DEVNULL) as loop:
            try:
                yield
            finally:
                loop.terminate()
        if loop.returncode:
            raise RuntimeError("a report has failed")


def login_times_s(client: LoginClient) -> list[float]:
    seconds = []
    for _ in range(LOGINS):
        began = time.perf_counter()
        client.log_in("visitor")
        seconds.append(time.perf_counter() - began)
    return seconds


def peak_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


if __name__ == "__main__":
    main()
