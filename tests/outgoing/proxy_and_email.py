#!/usr/bin/env -S PYTHONPATH=tests python3
"""Sends a webhook through tinyproxy, and invitations through Dovecot's submission service with a login by XOAUTH2.

    proxy_and_email.py          runs both trials
    proxy_and_email.py --can    exit code 77 if they cannot run here

Quorid is the program $QUORID, or target/debug/quorid. Everything listens on loopback.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

import mail  # noqa: E402
import proxy  # noqa: E402

from testkit import Cluster, Processes, environment, find_program  # noqa: E402


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--can", action="store_true", help="only check whether the trials can run")
    arguments = parser.parse_args()
    check_machine()
    if arguments.can:
        return
    program = find_program()
    # The servers get only the proxy that a trial gives them.
    for name in [name for name in os.environ if name.upper().endswith("_PROXY")]:
        del os.environ[name]
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        try:
            with Cluster(program, processes, "--timing", "busy", "--servers", "1") as cluster:
                cluster.run("sso", "init", cluster.issuer)
                tinyproxy = proxy.Tinyproxy(processes)
                proxy.test(cluster, tinyproxy)
                mail.test(cluster, tinyproxy)
        except Exception:
            for log in sorted(Path(folder).glob("*.log")):
                print(f"--- Output of {log.stem}:", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise


def check_machine() -> None:
    if not shutil.which("tinyproxy") or not Path("/usr/lib/dovecot/submission").exists():
        needed = "apt-get install tinyproxy-bin dovecot-submissiond"
        environment.fail("tinyproxy or Dovecot's submission service is not installed", needed, code=77)
    if os.geteuid() != 0:
        environment.fail("Dovecot needs root, to run as its own users", code=77)


if __name__ == "__main__":
    main()
