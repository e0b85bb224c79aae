#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/provisioning.md with real receivers: scim2-server, a second Quorid, and standardwebhooks.

    provisioning.py                                  runs all trials
    provisioning.py page faults                      runs these; the others are quorid, kills, products, chance,
                                                     misleading, isolation, options and traps
    provisioning.py chance --seed 7                  draws other receivers, changes and failures
    provisioning.py products --only zulip            delivers to one product, instead of all in products/
    provisioning.py kills --kills 20 --changes 10000 sets the numbers of killed leaders (2) and of changes (300)
    provisioning.py --can                            only installs the libraries; exit code 77 if that fails

Quorid is the program $QUORID, or target/debug/quorid. The first run installs libraries from PyPI to target/.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from testkit import Cluster, Processes, environment, find_program

# The other modules need its libraries.
environment.enter("deliveries")

import chance  # noqa: E402
import faults  # noqa: E402
import isolation  # noqa: E402
import kills  # noqa: E402
import misleading  # noqa: E402
import options  # noqa: E402
import page  # noqa: E402
import second_quorid  # noqa: E402
import traps  # noqa: E402
from products import trial as products  # noqa: E402
from sender import Sender  # noqa: E402

TRIALS = ["page", "quorid", "faults", "kills", "products", "chance", "misleading", "isolation", "options", "traps"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", metavar="TRIAL", help="trials to run (all)")
    parser.add_argument("--kills", type=int, default=2, help="number of leaders to kill (2)")
    parser.add_argument("--changes", type=int, default=300, help="number of random changes meanwhile (300)")
    parser.add_argument("--seed", type=int, default=1, help="seed of those changes, and of the random trials (1)")
    parser.add_argument("--only", choices=products.NAMES, metavar="NAME", help="the one product to deliver to (all)")
    parser.add_argument("--can", action="store_true", help="only check whether the trials can run")
    arguments = parser.parse_args()
    if unknown := [trial for trial in arguments.trials if trial not in TRIALS]:
        parser.error(f"unknown trial: {unknown[0]}")
    if arguments.can:
        return
    program = find_program()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        try:
            test(program, processes, arguments)
        except Exception:
            for log in sorted(Path(folder).glob("*.log")):
                print(f"--- Output of {log.stem}:", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise


def test(program: Path, processes: Processes, arguments: argparse.Namespace) -> None:
    trials = arguments.trials or TRIALS
    # Each has a cluster of its own, because a receipt waits for all apps.
    separate: dict[str, Callable[[Sender], None]] = {
        "products": lambda sender: products.test(sender, arguments.only),
        "chance": lambda sender: chance.test(sender, arguments.seed),
        "misleading": lambda sender: misleading.test(sender, arguments.seed),
        "isolation": isolation.test,
        "options": options.test,
        "traps": traps.test,
    }
    for trial, run in separate.items():
        if trial in trials:
            with Cluster(program, processes, "--timing", "busy", "--servers", "1") as cluster:
                run(Sender(cluster))
    if set(trials) <= set(separate):
        return
    with Cluster(program, processes, "--timing", "busy", "--servers", "1") as second:
        os.environ["SSL_CERT_FILE"] = str(second.authority)
        with Cluster(program, processes, "--timing", "busy") as cluster:
            sender = Sender(cluster)
            if "page" in trials:
                page.test(sender)
            if "quorid" in trials:
                second_quorid.test(sender, second)
            if "faults" in trials:
                faults.test(sender)
            if "kills" in trials:
                kills.test(sender, arguments.kills, arguments.changes, arguments.seed)


if __name__ == "__main__":
    main()
