#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests continuous archiving and point-in-time recovery with MinIO, an S3 server.

    recovery.py [TRIAL...]   runs these trials, or all: total-loss, digests, outage, access, drill
    recovery.py --can        exit code 77 if they cannot run here

Quorid is the program $QUORID, or target/debug/quorid. Everything listens on loopback.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True

import drill  # noqa: E402

from testkit import TOP, Cluster, Processes, environment, find_program, free_port, object_store, wait_for  # noqa: E402
from testkit.checks import expect, report  # noqa: E402
from testkit.object_store import DOMAIN, Aws, Minio  # noqa: E402
from testkit.oidc_client import PASSWORD  # noqa: E402

# The promise: no change that is older than this is lost.
LOSS_MAX_S = 15


def main() -> None:
    trials = {"total-loss": total_loss, "digests": digests, "outage": outage, "access": access, "drill": drill.run}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--can", action="store_true", help="only check whether the trials can run")
    parser.add_argument("trials", nargs="*", metavar="TRIAL")
    arguments = parser.parse_args()
    object_store.require()
    if not shutil.which("strace"):
        environment.fail("strace is not installed", "apt-get install strace", code=77)
    if arguments.can:
        return
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    # No server may ask the metadata service of the host that runs the tests.
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    for name in arguments.trials or trials:
        with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
            trials[name](processes, Minio(processes))


class Site:
    """A cluster that backs up to a bucket."""

    def __init__(self, cluster: Cluster, url: str, options: list[str]) -> None:
        self.cluster = cluster
        self.folder = cluster.processes.folder
        self.key = self.folder / "key.txt"
        self.source = [url, *options, "--identity", str(self.key)]
        cluster.run("sso", "init", cluster.issuer)
        self.key.write_text(cluster.run_json("backup", "set", "--new-key", "--bucket", url, *options)["backup_key"])
        cluster.run("backup", "now")

    def archive(self) -> dict[str, Any]:
        places = self.cluster.run_json("backup", "show")["locations"]
        return next((place["archive"] for place in places if place["archive"]), {"revision": 0, "error": "none"})

    def wait_archived(self) -> None:
        revision = max(server.get("applied", 0) for server in self.cluster.run_json("cluster", "status")["servers"])
        assert revision > 0
        wait_for(lambda: (now := self.archive())["revision"] >= revision and not now["error"], f"revision {revision}")

    def sample(self) -> tuple[int, str]:
        """The cluster's current revision and digest."""
        backup = self.cluster.run_json("backup", str(self.folder / "sample"), "--replace")
        return backup["revision"], backup["digest"]

    def expect_restorable(self, what: str) -> None:
        """Checks that the archive restores the current state. Events may raise the revision afterwards."""
        revision, digest = self.sample()
        self.wait_archived()
        expect(what, self.restore("--until", str(revision))["digest"], digest)

    def restore(self, *options: str) -> dict[str, Any]:
        data = self.folder / "restored"
        shutil.rmtree(data, ignore_errors=True)
        server = ["--name", "s1", "--client-address", "127.0.0.1:1", "--peer-address", "127.0.0.1:2"]
        return self.cluster.run_json("restore", *self.source, "--data-dir", str(data), *server, *options)


@contextlib.contextmanager
def writes(cluster: Cluster) -> Iterator[dict[str, float]]:
    """Creates users in the background. Yields the time at which each was acknowledged."""
    acknowledged: dict[str, float] = {}
    done = threading.Event()

    def create() -> None:
        while not done.is_set():
            name = f"u{random.getrandbits(48):x}"
            with contextlib.suppress(RuntimeError):
                cluster.run("create", name, "Some User", "--timeout", "3s")
                acknowledged[name] = time.time()

    thread = threading.Thread(target=create)
    thread.start()
    try:
        yield acknowledged
    finally:
        done.set()
        thread.join()


def write_for(acknowledged: dict[str, float], seconds: float) -> None:
    until = time.time() + seconds
    wait_for(lambda: max(list(acknowledged.values()), default=0) > until, "more writes")


def total_loss(processes: Processes, minio: Minio) -> None:
    """Deletes all hosts under writes and leader kills, and restores with one command."""
    with Cluster(find_program(), processes, "--timing", "busy") as cluster:
        site = Site(cluster, f"{minio.url}/backups/id", minio.options)
        with writes(cluster) as acknowledged:
            # After each kill, the archive must catch up in time too.
            for _ in range(4):
                write_for(acknowledged, random.uniform(4, 9))
                with cluster.killed_leader():
                    write_for(acknowledged, 1)
            write_for(acknowledged, random.uniform(0, 9))
            cluster.stop()
            lost_at = time.time()
    expect("the hosts are gone", cluster.directory.exists(), False)

    host = processes.folder / "new-host"
    variables = {name: value for name, value in os.environ.items() if not name.startswith("QUORID_")}
    variables |= {"XDG_CONFIG_HOME": str(host / "config"), "XDG_CACHE_HOME": str(host / "cache")}

    def run(*arguments: str) -> str:
        return subprocess.check_output([cluster.program, *arguments], env=variables, text=True)

    options = ["--host", "127.0.0.1", "--dir", str(host / "etc"), "--data-dir", str(host / "data")]
    options += [f"--{kind}-port={free_port()}" for kind in ["client", "peer", "proxy"]]
    server = json.loads(run("init", "--from-backup", *site.source, *options, "--output", "json"))["process"]
    try:
        lines = run("user", "list", "--output", "json").splitlines()
        restored = {json.loads(line)["username"] for line in lines}
    finally:
        os.kill(server, signal.SIGKILL)
    old = {name for name, at in acknowledged.items() if at < lost_at - LOSS_MAX_S}
    expect(f"missing among the {len(old)} users that are older than {LOSS_MAX_S} s", old - restored, set())
    assert old
    loss = lost_at - min((at for name, at in acknowledged.items() if name not in restored), default=lost_at)
    report(f"the restore has lost the last {loss:.1f} s")


def digests(processes: Processes, minio: Minio) -> None:
    """Restores random revisions from before and after an upgrade, a failover and a rekey."""
    released = Path(subprocess.check_output([TOP / "compatibility/released.sh"], text=True).strip())
    with Cluster(released, processes, "--timing", "busy") as cluster:
        site = Site(cluster, f"{minio.url}/backups/id", minio.options)
        samples: list[tuple[str, int, str]] = []
        with writes(cluster) as acknowledged:

            def take_samples(phase: str) -> None:
                for _ in range(3):
                    write_for(acknowledged, random.uniform(0, 1))
                    samples.append((phase, *site.sample()))

            take_samples("under the last release")
            cluster.program = find_program()
            for name in cluster.names:
                cluster.kill(name)
                cluster.start(name)
            take_samples("after the upgrade")
            cluster.run("cluster", "raise-level", "--yes")
            take_samples("at the new feature level")
            site.wait_archived()
            with cluster.killed_leader():
                take_samples("after a failover")
            site.wait_archived()
            cluster.run("sso", "rekey", "--yes")
            take_samples("after a rekey")
        site.wait_archived()
        marks = wait_for(lambda: [name for name in minio.names("backups", "id/") if ".checked" in name][1:], "a backup")
        report("the rekey has caused a full backup")

        def compare(how: str) -> None:
            for phase, revision, digest in samples:
                restored = site.restore("--until", str(revision))
                found = [restored[field] for field in ["backup_revision", "digest", "lacks_cluster_secret"]]
                expect(f"revision {revision} {phase}, {how}", found, [revision, digest, False])

        compare("from the nearest backup")
        for mark in marks:
            minio.request("DELETE", f"/backups/{mark}")
        compare("from the backup of the last release")


def outage(processes: Processes, minio: Minio) -> None:
    """An idle cluster uploads nothing. A bucket that is down costs neither logins nor disk space."""
    with Cluster(find_program(), processes, "--timing", "busy") as cluster:
        cluster.restart_with("log_keep_entries", 100)
        cluster.restart_with("snapshot_after_entries", 100)
        site = Site(cluster, f"{minio.url}/backups/id", minio.options)
        cluster.run("create", "ana", "Ana", "--password-stdin", typed=PASSWORD)
        site.wait_archived()
        objects = minio.names("backups", "")
        # Timestamps in UTC sort as text.
        until = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() + 21))
        wait_for(lambda: (site.archive()["recoverable_time"] or "") >= until, "the recoverable time of an idle cluster")
        expect("the objects after 20 idle seconds", minio.names("backups", ""), objects)

        minio.stop()
        cluster.run("bench", "create", "--count", "1000")
        wait_for(lambda: "cannot connect" in (site.archive()["error"] or ""), "the error")
        cluster.run("check-password", "ana", "--password-stdin", typed=PASSWORD)
        archived = site.archive()["revision"]
        wait_for(
            lambda: all(server["purged"] > archived for server in cluster.run_json("cluster", "status")["servers"]),
            "the truncation of the log",
        )
        expect("spooled files", list(cluster.directory.glob("*/upload/**/*.*")), [])
        checks = subprocess.run([cluster.program, "doctor"], env=cluster.environment, capture_output=True, check=False)
        expect("the doctor's warning", b"archiving is interrupted" in checks.stdout, True)

        minio.start()
        site.wait_archived()
        cluster.run("create", "ben", "Ben")
        site.expect_restorable("the digest after the outage")
        windows = cluster.run_json("backup", "list", *site.source[:-2])["recoverable"]
        expect("the periods before and after the gap", len(windows), 2)


def access(processes: Processes, minio: Minio) -> None:
    """Object Lock, roles without permission to delete, and virtual-hosted URLs."""
    aws = Aws(minio, minio.temporary_credentials(["s3:ListBucket", "s3:GetObject", "s3:PutObject"]))
    with contextlib.ExitStack() as stack:
        stack.callback(os.environ.update, os.environ.copy())
        os.environ.update(aws.variables)
        cluster = stack.enter_context(Cluster(find_program(), processes, "--timing", "busy", "--servers", "1"))
        site = Site(cluster, f"{minio.url}/locked/id", minio.options)

        def archive_and_restore(name: str) -> None:
            cluster.run("backup", "now")
            cluster.run("create", name, "Some User")
            site.expect_restorable(f"the digest with {name}")

        archive_and_restore("object-lock")
        expect("requests for a role that is not configured", aws.issued, [])

        for role in ["instance", "web-identity"]:
            # Credentials that are about to expire are renewed for each request.
            aws.lifetime_s = 60 if role == "instance" else 3600
            aws.token_file.write_text(f"token-{role}")
            site.source = [f"{minio.url}/backups/{role}", "--role", role, "--identity", str(site.key)]
            cluster.run("backup", "set", "--keep", "1", "--bucket", *site.source[:3])
            cluster.run("backup", "now")
            archive_and_restore(role)
            expect(f"requests for the {role} role", role in aws.issued, True)
            kept = [name for name in minio.names("backups", role) if name.endswith(".backup")]
            expect("backups that the role may not delete", len(kept) > 1, True)

        config = cluster.directory / "s1.toml"
        config.write_text(f'outgoing_proxy = "{aws.url}"\noutgoing_proxy_all = true\n{config.read_text()}')
        cluster.restart()
        cluster.run("backup", "set", "--bucket", f"http://backups.{DOMAIN}/a/b", "--virtual-hosted", *minio.options)
        site.source = [f"{minio.url}/backups/a/b", *minio.options, "--identity", str(site.key)]
        archive_and_restore("virtual-host")
        expect("the virtual host", f"backups.{DOMAIN}:80" in aws.tunnels, True)


if __name__ == "__main__":
    main()
