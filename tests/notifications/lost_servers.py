#!/usr/bin/env -S PYTHONPATH=tests python3
"""Counts the emails that admins get from three servers, through aiosmtpd, while servers restart and are killed.

    lost_servers.py          runs the test, which takes about 12 minutes
    lost_servers.py --can    exit code 77 if it cannot run here

Quorid is the program $QUORID, or target/debug/quorid. Everything listens on loopback.
"""

from __future__ import annotations

import argparse
import contextlib
import email
import email.policy
import shutil
import signal
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import Cluster, Processes, environment, find_program, free_port, wait_for  # noqa: E402
from testkit.checks import expect  # noqa: E402

ADMINS = ["olga@example.org", "omar@example.org"]
# The manual promises an email within this time.
PROMISE_S = 120
# Longer than a server takes to report anything about servers.
QUIET_S = 100


class Inbox:
    """The emails that aiosmtpd has received."""

    def __init__(self, processes: Processes) -> None:
        self.port = free_port()
        self.folder = processes.folder / "inbox"
        self.seen: set[Path] = set()
        command: list[str | Path] = ["aiosmtpd", "-n", "-l", f"127.0.0.1:{self.port}"]
        command += ["-c", "aiosmtpd.handlers.Mailbox", self.folder]
        processes.start("smtp", command).wait_for_port(self.port)

    def unread(self) -> set[Path]:
        return set(self.folder.glob("new/*")) - self.seen

    def take(self) -> list[tuple[str, str]]:
        """Returns the recipient and the subject, without the site's name, of each unread email."""
        files = self.unread()
        self.seen |= files
        messages = [email.message_from_bytes(file.read_bytes(), policy=email.policy.default) for file in files]
        return sorted((str(message["to"]), str(message["subject"]).partition(": ")[2]) for message in messages)

    def expect_one_each(self, subject: str) -> None:
        wait_for(lambda: len(self.unread()) >= len(ADMINS), subject, PROMISE_S)
        expect(f"each admin gets one email: {subject}", self.take(), [(admin, subject) for admin in ADMINS])

    def expect_none(self, what: str) -> None:
        with contextlib.suppress(TimeoutError):
            wait_for(self.unread, "an unwanted email", QUIET_S)
        expect(what, self.take(), [])


def test(cluster: Cluster, inbox: Inbox) -> None:
    cluster.run("sso", "init", cluster.issuer)
    cluster.run("group", "create", "admins", "--set", "role=operator")
    for name in ("olga", "omar", "ana"):
        cluster.run("create", name, name.title(), "--set", f"mail={name}@example.org")
    cluster.run("group", "add", "admins", "olga", "omar")
    wait_for(lambda: cluster.run("events", "--type", "admin_added").count("omar"), "the event for a new admin")
    cluster.run("email", "set", f"--host=127.0.0.1:{inbox.port}", "--tls=none", "--from=id@example.org")

    for server in cluster.names:
        cluster.kill(server)
        cluster.start(server)
    inbox.expect_none("neither a new cluster nor a rolling restart causes an email")

    leader = cluster.leader()
    cluster.kill(leader)
    inbox.expect_one_each(f"server {leader} is not responding")
    inbox.expect_none("a lost server is reported once")
    cluster.start(leader)
    inbox.expect_one_each(f"resolved: server {leader} is not responding")
    with cluster.killed_leader():
        cluster.leader()
    inbox.expect_none("a new leader repeats nothing")

    *lost, survivor = cluster.names
    for server in lost:
        cluster.kill(server)
    inbox.expect_one_each(f"server {survivor} has lost its majority")
    inbox.expect_none("a lost majority is reported once")
    cluster.start(*lost)
    inbox.expect_one_each(f"resolved: server {survivor} has lost its majority")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--can", action="store_true", help="only check whether the test can run")
    arguments = parser.parse_args()
    if not shutil.which("aiosmtpd"):
        environment.fail("aiosmtpd is not installed", "apt-get install python3-aiosmtpd", code=77)
    if arguments.can:
        return
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy") as cluster,
    ):
        test(cluster, Inbox(processes))


if __name__ == "__main__":
    main()
