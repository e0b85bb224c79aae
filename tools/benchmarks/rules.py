#!/usr/bin/env python3
"""Creates a second with 100 groups by rule, divided by those without rules.

    rules.py PROGRAM [--accounts 20000] [--rounds 5]

PROGRAM is a release build. Each run has three new servers, and the 64 clients of `quorid bench create`. Its accounts
are in the departments `Unit 0` to `Unit 199`. A round has each set of rules once, in random order.
"""

from __future__ import annotations

import argparse
import random
import tempfile
from pathlib import Path
from statistics import median

from testkit import Cluster, Processes

NUMBERS = range(100)
BASE = "no rules"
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
    parser.add_argument("--accounts", type=int, default=20_000, help="creates of each run (20,000)")
    parser.add_argument("--rounds", type=int, default=5, help="runs with each set of rules (5)")
    arguments = parser.parse_args()
    rates: dict[str, list[float]] = {name: [] for name in RULES}
    members = {}
    for _ in range(arguments.rounds):
        for name in random.sample(list(RULES), len(RULES)):
            rate, members[name] = measure(arguments.program.resolve(), RULES[name], arguments.accounts)
            rates[name].append(rate)
    print("| | members | creates a second | to no rules (range) |")
    print("| --- | ---: | ---: | ---: |")
    for name, own in rates.items():
        ratios = [rate / base for rate, base in zip(own, rates[BASE], strict=True)]
        ratio = f"{median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"
        print(f"| {name} | {members[name]:,} | {median(own):,.0f} | {ratio} |")


def measure(program: Path, rules: list[str], accounts: int) -> tuple[float, int]:
    """Returns the creates a second, and the number of members that the groups have afterwards."""
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes) as cluster,
    ):
        for number, rule in enumerate(rules):
            cluster.run("group", "create", f"group{number}", "--set", f"member_rule={rule}")
        result = cluster.run_json("bench", "create", "--count", str(accounts))
        if result["failed"]:
            raise RuntimeError(f"{result['failed']} creates have failed")
        return result["per_second"], cluster.run("group", "export").count("bench-")


if __name__ == "__main__":
    main()
