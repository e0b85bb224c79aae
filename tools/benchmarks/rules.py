#!/usr/bin/env -S PYTHONPATH=tests python3
"""Creates a second with 100 groups by rule, divided by those without rules.

    rules.py PROGRAM [--accounts 5000] [--rounds 20]

PROGRAM is a release build. Each set of rules has three servers, and the 64 clients of `quorid bench create`. Its
accounts are in the departments `Unit 0` to `Unit 199`. The clusters take short turns in random order, so that a busy
minute of the machine slows all of them. The ratio is that of the total times.

The last row stores as many memberships without rules: the creates of the first row, and then one import of all groups.
"""

from __future__ import annotations

import argparse
import csv
import json
import random
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import harmonic_mean, quantiles

from testkit import Cluster, Processes

NUMBERS = range(100)
BASE = "no rules"
IMPORTED = "no rules, and an import adds all to one"
RULES = {
    BASE: [],
    "nobody joins a group": [f'department="Office {number}"' for number in NUMBERS],
    "half join one": [f'department="Unit {number}"' for number in NUMBERS],
    "all join one": [f'department="Unit {number}" or department="Unit {number + 100}"' for number in NUMBERS],
    "nobody joins, by prefixes": [f"department=Unit-{number}*" for number in NUMBERS],
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a release build of quorid")
    parser.add_argument("--accounts", type=int, default=5_000, help="creates of each turn (5,000)")
    parser.add_argument("--rounds", type=int, default=20, help="turns of each set of rules, at least 2 (20)")
    arguments = parser.parse_args()
    rates: dict[str, list[float]] = {name: [] for name in RULES}
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes, ExitStack() as stack:
        clusters = {}
        for name, rules in RULES.items():
            # With these time-outs, the waiting clusters send few heartbeats.
            clusters[name] = stack.enter_context(Cluster(arguments.program.resolve(), processes, "--timing", "busy"))
            for number, rule in enumerate(rules):
                clusters[name].run("group", "create", f"group{number}", "--set", f"member_rule={rule}")
        for _ in range(arguments.rounds):
            for name in random.sample(list(RULES), len(RULES)):
                rates[name].append(creates_per_second(clusters[name], arguments.accounts))
        members = {name: count_members(cluster) for name, cluster in clusters.items()}
        import_s = import_groups(clusters[BASE], Path(folder) / "groups.jsonl")
        members[IMPORTED] = count_members(clusters[BASE])
    rates[IMPORTED] = [1 / (1 / rate + import_s / members[IMPORTED]) for rate in rates[BASE]]
    print("| | members | creates a second | to no rules (quartiles of the rounds) |")
    print("| --- | ---: | ---: | ---: |")
    for name, own in rates.items():
        low, _, high = quantiles(rate / base for rate, base in zip(own, rates[BASE], strict=True))
        ratio = f"{harmonic_mean(own) / harmonic_mean(rates[BASE]):.2f} ({low:.2f} to {high:.2f})"
        print(f"| {name} | {members[name]:,} | {harmonic_mean(own):,.0f} | {ratio} |")


def creates_per_second(cluster: Cluster, accounts: int) -> float:
    result = cluster.run_json("bench", "create", "--count", str(accounts))
    if result["failed"]:
        raise RuntimeError(f"{result['failed']} creates have failed")
    return float(result["per_second"])


def count_members(cluster: Cluster) -> int:
    return cluster.run("group", "export").count("bench-")


def import_groups(cluster: Cluster, file: Path) -> float:
    """Adds each account to one of 100 new groups, and returns the seconds that this takes."""
    names = [row["login_name"] for row in csv.DictReader(cluster.run("export").splitlines())]
    groups = ({"group_name": f"group{number}", "members": names[number :: len(NUMBERS)]} for number in NUMBERS)
    file.write_text("".join(f"{json.dumps(group)}\n" for group in groups))
    began = time.perf_counter()
    cluster.run("group", "import", str(file))
    return time.perf_counter() - began


if __name__ == "__main__":
    main()
