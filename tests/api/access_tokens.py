#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/protect-api.md, and tests whom real programs let in with Quorid's access tokens.

    access_tokens.py                      runs all trials
    access_tokens.py mcp apache           runs these; the others are pyjwt, keys, agents, dpop, demo and kills
    access_tokens.py kills --kills 20     kills so many leaders while machines ask for tokens, instead of 2
    access_tokens.py --can                only installs the libraries; exit code 77 if the trials cannot run here

Quorid is the program $QUORID, or target/debug/quorid. The first run installs libraries from PyPI to
target/. The page needs curl and jq. Without Debian's apache2 and libapache2-mod-oauth2, that trial is skipped.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from testkit import Cluster, Processes, environment, find_program
from testkit.checks import expect

# The other modules need its libraries.
environment.enter("api")

import agents  # noqa: E402
import client_keys  # noqa: E402
import demo_server  # noqa: E402
import dpop  # noqa: E402
import kills  # noqa: E402
import mcp_sdk  # noqa: E402
import mod_oauth2  # noqa: E402
import pyjwt_api  # noqa: E402
from guide import Guide  # noqa: E402
from journal import Journal  # noqa: E402

from clients import BILLING, add_person  # noqa: E402

# Trials that follow the page.
PROGRAMS = {"pyjwt": pyjwt_api.test, "mcp": mcp_sdk.test, "apache": mod_oauth2.test}
# Trials of clients that an operator cannot change. They share one API.
CLIENTS = {"keys": client_keys.test, "agents": agents.test, "dpop": dpop.test}
TRIALS = [*PROGRAMS, *CLIENTS, "demo", "kills"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", metavar="TRIAL", help="trials to run (all)")
    parser.add_argument("--kills", type=int, default=2, help="number of leaders to kill (2)")
    parser.add_argument("--can", action="store_true", help="only check whether the trials can run")
    arguments = parser.parse_args()
    if unknown := [it for it in arguments.trials if it not in TRIALS]:
        parser.error(f"unknown trial: {unknown[0]}")
    if missing := [it for it in ("curl", "jq") if not shutil.which(it)]:
        environment.fail(f"{missing[0]} is not installed", "the packages in .ci/packages", code=77)
    if arguments.can:
        return
    trials = [it for it in TRIALS if it in (arguments.trials or TRIALS)]
    os.environ["PATH"] += ":/usr/sbin"
    if "apache" in trials and not mod_oauth2.is_installed():
        print("Skipped: apache (apache2 or libapache2-mod-oauth2 is not installed)")
        trials.remove("apache")
    program = find_program()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes, "--timing", "busy") as cluster,
    ):
        # Apache reads its files as another user.
        os.chmod(folder, 0o755)
        try:
            test(cluster, Path(folder), trials, arguments.kills)
        except Exception:
            for log in sorted(Path(folder).glob("*.log")):
                print(f"--- Output of {log.stem}:", *log.read_text().splitlines()[-15:], sep="\n", file=sys.stderr)
            raise


def test(cluster: Cluster, folder: Path, trials: list[str], kill_count: int) -> None:
    # Programs must trust the cluster's authority, and must not use a proxy for addresses of this machine.
    variables = dict.fromkeys(("SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE"), str(cluster.authority))
    variables |= dict.fromkeys(("NO_PROXY", "no_proxy"), "127.0.0.1,localhost")
    os.environ.update(variables)
    cluster.environment.update(variables)
    cluster.run("sso", "init", cluster.issuer)
    if programs := [it for it in trials if it in PROGRAMS]:
        guide = Guide(cluster, folder)
        add_person(cluster, "ana")
        guide.follow("register")
        guide.start("api", guide.api_port)
        guide.follow("machine")
        expect("the preview shows a token for the API", BILLING in guide.follow("person"), True)
        for name in programs:
            PROGRAMS[name](guide)
        if programs == list(PROGRAMS):
            expect("every step of the page was followed", guide.unused_steps(), set())
    if clients := [trial for trial in trials if trial in CLIENTS]:
        journal = Journal(cluster)
        for name in clients:
            CLIENTS[name](journal)
    if "demo" in trials:
        demo_server.test(cluster, folder)
    if "kills" in trials:
        kills.test(cluster, kill_count)


if __name__ == "__main__":
    main()
