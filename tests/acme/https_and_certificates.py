#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests built-in HTTPS with Pebble, the renewal of server certificates, and CA recovery.

    https_and_certificates.py [SCENARIO...]    runs these scenarios, or all
    https_and_certificates.py --can            exit code 77 if they cannot run here

Quorid is the program $QUORID, or target/debug/quorid. It must be linked dynamically, so that its clock can be shifted.
Each scenario has its own network without a route out, and all of its processes end with it.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True

import bad_input  # noqa: E402
import failovers  # noqa: E402
import lifetimes  # noqa: E402
import network  # noqa: E402
import orders  # noqa: E402
import recovery  # noqa: E402

from testkit import environment, find_program  # noqa: E402

SCENARIOS: dict[str, Callable[[], None]] = {
    scenario.__name__: scenario
    for module in (orders, failovers, bad_input, lifetimes, recovery)
    for scenario in module.SCENARIOS
}
UNSHARE = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]


def main() -> None:
    epilog = f"scenarios: {' '.join(SCENARIOS)}"
    parser = argparse.ArgumentParser(description=__doc__, epilog=epilog, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO")
    parser.add_argument("--can", action="store_true", help="only check whether the scenarios can run")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    names = arguments.scenarios or list(SCENARIOS)
    if unknown := [name for name in names if name not in SCENARIOS]:
        parser.error(f"unknown scenario: {unknown[0]}; try: --help")
    if arguments.isolated:
        network.set_up()
        SCENARIOS[names[0]]()
        return
    check_host()
    if not arguments.can and (failed := [name for name in names if not run(name)]):
        environment.fail(f"failed scenarios: {' '.join(failed)}")


def check_host() -> None:
    if missing := [
        tool for tool in ("pebble", "openssl", "nft", "ip", "setpriv", "cc", "zstd") if not shutil.which(tool)
    ]:
        needed = "apt-get install pebble openssl nftables iproute2 util-linux gcc zstd"
        environment.fail(f"not installed: {', '.join(missing)}", needed, code=77)
    if os.geteuid() != 0 or subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode:
        environment.fail("it needs root, for namespaces", code=77)


def run(name: str) -> bool:
    """Runs a scenario in new namespaces and a new directory, which is kept after a failure."""
    print(f"--- {name}", flush=True)
    variables = {key: value for key, value in os.environ.items() if not key.upper().endswith("_PROXY")}
    variables = {key: value for key, value in variables.items() if not key.startswith(("QUORID", "XDG_"))}
    folder = Path(tempfile.mkdtemp(prefix=f"quorid-{name}-"))
    here = Path(__file__).resolve()
    subprocess.run(["cc", "-shared", "-fPIC", "-o", folder / "clock.so", here.with_name("clock.c")], check=True)
    (folder / "clock").write_bytes(bytes(8))
    variables |= {"QUORID": str(find_program()), "PYTHONPATH": str(environment.PROJECT), "HOME": str(folder)}
    variables |= {"LD_PRELOAD": str(folder / "clock.so"), "CLOCK_SHIFT": str(folder / "clock")}
    command = [*UNSHARE, sys.executable, str(here), "--isolated", name]
    if subprocess.run(command, cwd=folder, env=variables, stdin=subprocess.DEVNULL, check=False).returncode:
        for log in sorted(folder.glob("*/data.log")):
            print(f"--- {log}:", *log.read_text().splitlines()[-10:], sep="\n", file=sys.stderr)
        print(f"The files of {name} are in {folder}", file=sys.stderr)
        return False
    shutil.rmtree(folder)
    return True


if __name__ == "__main__":
    main()
