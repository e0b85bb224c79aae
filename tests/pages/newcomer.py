#!/usr/bin/env python3
"""Plays a newcomer: runs the commands of the README and the first pages one after the other, in two orders.

    sudo QUORID=target/debug/quorid tests/pages/newcomer.py            both orders
    sudo QUORID=target/debug/quorid tests/pages/newcomer.py PAGE...    these pages of the clone, in this order

run.py gives each page new hosts. Here all pages of an order share three hosts and one terminal on the reader's
machine, so a page meets the files, variables and servers that earlier pages have left.

Nothing is built: `make` finds $QUORID as its result. `--without-demo` before the pages leaves out `make demo`. Every
command that is not run is printed with the reason.

The exit code is 1 if a command fails or is not marked to be run, and 77 if this machine cannot create the hosts.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True

import run  # noqa: E402

README = "README.md"
ONE_MACHINE = "docs/operations/one-host.md"
FIRST_CLUSTER = "docs/operations/first-cluster.md"
LDAP = "docs/integrations/README.md"
CERTIFICATES = "docs/operations/certificates.md"
# Its commands need an ACME server, so the suite `first-day` runs them.
ONE_SERVER = "docs/operations/one-server.md"

# The README and a page both have this command. It takes a minute, so it runs once: in the second order, between other
# pages. In the first order it would meet an unused machine, as it does everywhere else.
DEMO = "make demo"
WITHOUT_DEMO = "--without-demo"

# The first order follows the links. LDAP and certificates need the cluster, so they follow it in every order.
ORDERS = [
    [WITHOUT_DEMO, README, ONE_MACHINE, FIRST_CLUSTER, LDAP, CERTIFICATES],
    [FIRST_CLUSTER, CERTIFICATES, ONE_MACHINE, LDAP, README],
]

SKIPPED = {
    "make test": "it builds and runs all tests",
    "make hosts-demo": "it creates hosts of its own",
    "make docker-demo": "it builds a container image",
}

# The parts of the clone that the commands of the pages read.
CLONED = ["Makefile", "docs", "samples"]

CODE_BLOCK = re.compile(r"(?:<!-- (?P<mark>[^\n]*) -->)?\n\n {4,}(?:\$ )?(?P<first_line>\S[^\n]*)")


def main() -> None:
    """Plays both orders, or the one that the arguments give."""
    arguments = sys.argv[1:]
    pages = [argument for argument in arguments if argument != WITHOUT_DEMO]
    if any(page.startswith("-") for page in pages) or (arguments and not pages):
        sys.exit(__doc__)
    run.end_commands_on_signals()
    if pages and "LAB_INVENTORY" in os.environ:
        play(pages, SKIPPED | ({DEMO: "the other order runs it"} if WITHOUT_DEMO in arguments else {}))
        return
    for order in [arguments] if pages else ORDERS:
        lab = subprocess.run([run.LAB, "--", Path(__file__).resolve(), *order], cwd=run.ROOT, check=False)
        if lab.returncode:
            sys.exit(lab.returncode)


def play(pages: list[str], skipped: dict[str, str]) -> None:
    """Runs the commands of the pages on the hosts of the present lab. Exits if one fails."""
    began, commands = time.monotonic(), 0
    with tempfile.TemporaryDirectory() as home:
        lab = run.Lab(os.environ["LAB_INVENTORY"], home)
        use_one_terminal(lab, Path(home))
        try:
            for page in pages:
                print(f"=== {page}", flush=True)
                check_unmarked_blocks(page)
                for section in run.sections(page):
                    # The page that it builds on has run on these hosts already.
                    section.after_page = None
                    for block in section.blocks:
                        block.lines = without_skipped(block.lines, skipped)
                    section.blocks = [block for block in section.blocks if block.lines]
                    lab.run(section)
                    commands += sum(block.count() for block in section.blocks)
        finally:
            lab.leave()
    seconds = time.monotonic() - began
    print(f"{', '.join(pages)}: {commands} commands, all of them succeeded in {seconds:.0f} s")


def use_one_terminal(lab: run.Lab, home: Path) -> None:
    """Makes `here` and `you` one machine, whose home directory is a clone with a finished build."""
    for name in CLONED:
        (home / name).symlink_to(run.ROOT / name)
    program = home / "target/debug/quorid"
    program.parent.mkdir(parents=True)
    program.symlink_to(lab.program)
    inherited = ("MAKE", "CARGO_TARGET_DIR", "QUORID_", "XDG_")
    lab.env = {name: value for name, value in lab.env.items() if not name.startswith(inherited)} | {"CARGO": "true"}
    lab.clone, lab.env_here = home, lab.env


def without_skipped(lines: list[str], skipped: dict[str, str]) -> list[str]:
    """Leaves out the commands that are in `skipped`, and prints them. Adds the demonstration once it is kept."""
    kept = []
    for line in lines:
        command = line.partition(" #")[0].strip()
        if command in skipped:
            print(f"Skipped: {command}: {skipped[command]}", flush=True)
            continue
        kept.append(line)
        if command == DEMO:
            skipped[command] = "an earlier page has run it"
    return kept


def check_unmarked_blocks(page: str) -> None:
    """Prints the commands that need other programs' servers. Exits if a page has a command that nothing runs."""
    for block in CODE_BLOCK.finditer(Path(page).read_text()):
        mark, command = block["mark"] or "", block["first_line"]
        if re.fullmatch(r"try \S+: run", mark):
            print(f"Skipped: the block `{command}`: `make ldap-test` runs it", flush=True)
        elif not mark and page == README and f"\n    {command} " in Path(ONE_SERVER).read_text():
            print(f"Skipped: {command}: `make first-day-test` runs it, with more options", flush=True)
        elif not mark and command.startswith(("quorid ", "make ", "systemctl ", "scp ", "ssh ")):
            sys.exit(f"error: {page} does not say where `{command}` runs; try: tests/pages/run.py --help")


if __name__ == "__main__":
    main()
