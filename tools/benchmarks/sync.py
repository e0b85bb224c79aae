#!/usr/bin/env -S PYTHONPATH=tests python3
"""Cost of `quorid import --sync`: the first run, a run without changes, and a run in which 1 % of the users changed.

    sync.py PROGRAM [--accounts 10000 100000] [--rounds 3] [--servers 3]

For each size, the servers run as `quorid demo` starts them. Each user has an employee number, a manager and about ten
groups. There is a group for every ten users, and their sizes are skewed. After the first run, the groups are nested
three levels deep, and up to 200 apps and as many dynamic groups are added. Nobody is logged in. A changed user gets
another title and department, and so joins a dynamic group.

The table has the medians of the rounds. CPU time is that of the command and all servers, until the command exits.
Memory is the command's peak. Writes are revisions of the directory.
"""

from __future__ import annotations

import argparse
import csv
import itertools
import json
import random
import resource
import signal
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import NamedTuple

import servers
from import_memory import peak_memory_mib

from testkit import Cluster, Processes

ACCOUNTS_MIN = 200
APPS_MAX = 200
USERS_PER_DEPARTMENT = 50
USER_GROUPS_MAX = 300


class Run(NamedTuple):
    elapsed_s: float
    cpu_s: float
    servers_cpu_s: float
    requests: int
    writes: int
    memory_mib: int


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--accounts", type=int, nargs="+", default=[10_000, 100_000], help="the sizes")
    parser.add_argument("--rounds", type=int, default=3, help="runs without changes, and runs with changes (3)")
    parser.add_argument("--servers", type=int, default=3, help="number of servers (3)")
    arguments = parser.parse_args()
    if min(arguments.accounts) < ACCOUNTS_MIN:
        parser.error(f"the smallest size is {ACCOUNTS_MIN}")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print("| users | run | time, s | CPU, s | CPU of servers, s | requests | writes | MiB |")
    print("| ---: | --- | ---: | ---: | ---: | ---: | ---: | ---: |")
    for accounts in arguments.accounts:
        with (
            tempfile.TemporaryDirectory() as name,
            Processes(Path(name)) as processes,
            Cluster(arguments.program.resolve(), processes, "--servers", str(arguments.servers)) as cluster,
        ):
            benchmark(cluster, accounts, arguments.rounds)


def benchmark(cluster: Cluster, accounts: int, rounds: int) -> None:
    path = cluster.processes.folder / "staff.csv"
    cluster.run("sso", "init", cluster.issuer)
    cluster.run("create", "probe", "--service")
    teams = write_file(path, accounts, promoted_percent=0)
    print_row(accounts, "first", [measure(cluster, path)])
    add_groups_and_apps(cluster, teams, min(accounts // USERS_PER_DEPARTMENT, APPS_MAX))
    print_row(accounts, "unchanged", [measure(cluster, path) for _ in range(rounds)])
    runs = []
    for percent in range(1, rounds + 1):
        write_file(path, accounts, promoted_percent=percent)
        runs.append(measure(cluster, path))
        if runs[-1].writes < accounts // 100:
            sys.exit(f"error: {accounts // 100} users have changed, but the sync made {runs[-1].writes} writes")
    print_row(accounts, "1 % changed", runs)


def write_file(path: Path, accounts: int, promoted_percent: int) -> list[str]:
    """Writes the same users each time, apart from the promotions. Returns the teams that have members."""
    generator = random.Random(1)

    def word(syllables: int) -> str:
        return "".join(generator.choice("bdfgklmnprstvz") + generator.choice("aeiou") for _ in range(syllables))

    teams = [f"team-{word(3)}-{number}" for number in range(accounts // 10)]
    weights = list(itertools.accumulate(1 / (rank + 3) for rank in range(len(teams))))
    used: set[str] = set()
    # Write row by row, because the peak memory of a child process starts at that of this one.
    with path.open("w", newline="") as file:
        writer = csv.writer(file)
        for line, number in enumerate(generator.sample(range(accounts), accounts)):
            given_name = word(3).title()
            family_name = word(4).title()
            username = f"{given_name}.{family_name}".lower()
            count = min(USER_GROUPS_MAX, int(5 * generator.paretovariate(2)))
            groups = set(generator.choices(teams, cum_weights=weights, k=count))
            used |= groups
            user = {
                "login_name": username,
                "real_name": f"{given_name} {family_name}",
                "given_name": given_name,
                "family_name": family_name,
                "mail": f"{username}@example.org",
                "phone": f"+351 21 {generator.randrange(10**7):07}",
                "title": f"Title {generator.randrange(40)}",
                "department": f"Unit {generator.randrange(accounts // USERS_PER_DEPARTMENT)}",
                "employee_number": f"E{number}",
                "manager_number": f"E{(number - 1) // 8}" if number else "",
                "groups": ";".join(["everyone", *sorted(groups)]),
            }
            if number % 100 < promoted_percent:
                user |= {"title": "Promoted", "department": "Unit 1"}
            if line == 0:
                writer.writerow(user)
            writer.writerow(user.values())
    return sorted(used)


def add_groups_and_apps(cluster: Cluster, teams: list[str], count: int) -> None:
    """Nests the teams in areas and those in divisions. Adds `count` dynamic groups and as many apps."""
    generator = random.Random(2)
    areas = [f"area-{number}" for number in range(max(1, len(teams) // 20))]
    groups: list[dict[str, object]] = []
    groups += [{"name": area, "member_groups": teams[number :: len(areas)]} for number, area in enumerate(areas)]
    groups += [{"name": f"division-{number}", "member_groups": areas[number::5]} for number in range(5)]
    apps = []
    for number in range(count):
        groups.append({"name": f"unit-{number}", "attributes": {"member_rule": f'department="Unit {number}"'}})
        assigned = [*generator.sample(teams, 2), generator.choice(areas)]
        apps.append({"name": f"app-{number}", "redirect_uris": ["http://localhost/callback"], "groups": assigned})
    path = cluster.processes.folder / "site.json"
    path.write_text(json.dumps({"group": groups, "app": apps}))
    cluster.run("apply", str(path))


def measure(cluster: Cluster, path: Path) -> Run:
    """Syncs the file, once the servers are idle."""
    servers.wait_until_idle(cluster)
    first_revision = revision(cluster)
    requests = servers.requests(cluster)
    servers_s = servers.cpu_s(cluster)
    command_s = commands_cpu_s()
    began = time.monotonic()
    memory = peak_memory_mib(cluster, ["import", str(path), "--sync", "hr"])
    elapsed_s = time.monotonic() - began
    servers_s = servers.cpu_s(cluster) - servers_s
    command_s = commands_cpu_s() - command_s
    requests = servers.requests(cluster) - requests
    return Run(elapsed_s, command_s + servers_s, servers_s, requests, revision(cluster) - first_revision, memory)


def commands_cpu_s() -> float:
    """Returns the CPU time of all child processes that have exited."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def revision(cluster: Cluster) -> int:
    """Each lookup returns the revision of the directory."""
    return int(cluster.run_json("lookup", "probe")["revision"])


def print_row(accounts: int, name: str, runs: list[Run]) -> None:
    medians = Run._make(map(median, zip(*runs, strict=True)))
    seconds = [f"{value:.1f}" for value in (medians.elapsed_s, medians.cpu_s, medians.servers_cpu_s)]
    counts = [f"{value:,.0f}" for value in (medians.requests, medians.writes, medians.memory_mib)]
    print(f"| {accounts:,} | {' | '.join([name, *seconds, *counts])} |", flush=True)


if __name__ == "__main__":
    main()
