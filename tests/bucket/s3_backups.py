#!/usr/bin/env -S PYTHONPATH=tests python3
"""Sends scheduled backups to SeaweedFS, an S3 server, also while it refuses or hangs and while leaders are killed.

    s3_backups.py          runs the trials
    s3_backups.py --can    exit code 77 if they cannot run here

Quorid is the program $QUORID, or target/debug/quorid. Everything listens on loopback.
"""

from __future__ import annotations

import argparse
import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import socketserver
import sys
import tempfile
import threading
import urllib.error
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import Cluster, Processes, environment, find_program, free_port, programs, wait_for  # noqa: E402
from testkit.checks import expect, report  # noqa: E402

SECRET = "the/secret+of=the-bucket"
PART_BYTES = 8 << 20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--can", action="store_true", help="only check whether the trials can run")
    arguments = parser.parse_args()
    programs.install()
    if not shutil.which("weed"):
        environment.fail("SeaweedFS is not installed", "micromamba", code=77)
    if arguments.can:
        return
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        store = Store(processes)
        with Cluster(find_program(), processes, "--timing", "busy") as cluster, Relay(store.port) as relay:
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            cluster.run("sso", "init", cluster.issuer)
            key = set_up(cluster, relay, Path(folder))
            grow(cluster, Path(folder))
            kill_leaders(cluster, store, relay, key)


class Store:
    """SeaweedFS with the bucket `backups`. The trials look at its files through the filer, not by S3."""

    def __init__(self, processes: Processes) -> None:
        data = processes.folder / "weed"
        data.mkdir()
        identity = {"name": "quorid", "credentials": [{"accessKey": "quorid", "secretKey": SECRET}]}
        actions = [f"{action}:backups" for action in ["Read", "Write", "List"]]
        (data / "s3.json").write_text(json.dumps({"identities": [identity | {"actions": actions}]}))
        ports = {
            f"{part}.port{kind}": free_port() for part in ["master", "volume", "filer", "s3"] for kind in ["", ".grpc"]
        }
        options = [f"-{name}={port}" for name, port in ports.items()]
        options += [f"-dir={data}", f"-s3.config={data}/s3.json", "-ip=127.0.0.1", "-ip.bind=127.0.0.1"]
        options += ["-s3.port.iceberg=0", "-master.volumeSizeLimitMB=64", "-volume.max=40", "-master.telemetry=false"]
        self.port = ports["s3.port"]
        self.filer = f"http://127.0.0.1:{ports['filer.port']}/buckets/backups/"
        processes.start("weed", ["weed", "server", "-s3", *options]).wait_for_port(self.port)
        urllib.request.urlopen(urllib.request.Request(self.filer, method="POST")).close()

    def names(self) -> list[str]:
        request = urllib.request.Request(f"{self.filer}id/", headers={"Accept": "application/json"})
        with urllib.request.urlopen(request) as response:
            names = {Path(entry["FullPath"]).name for entry in json.load(response)["Entries"] or []}
        return sorted(names - {"log"})

    def uploads(self) -> int:
        """Counts the incomplete multipart uploads."""
        request = urllib.request.Request(f"{self.filer}.uploads/", headers={"Accept": "application/json"})
        try:
            with urllib.request.urlopen(request) as response:
                return len(json.load(response)["Entries"] or [])
        except urllib.error.HTTPError as error:
            # SeaweedFS removes the folder some time after it has become empty.
            if error.code == 404:
                return 0
            raise

    def download(self, name: str, to: Path) -> None:
        urllib.request.urlretrieve(f"{self.filer}id/{name}", to)


class Relay(socketserver.ThreadingTCPServer):
    """Passes connections on to the store, but stalls the next one on which a request matches `trap`."""

    daemon_threads = True

    def __init__(self, store_port: int) -> None:
        super().__init__(("127.0.0.1", 0), Relayed)
        self.store_port = store_port
        self.trap: bytes | None = None
        self.url = f"http://127.0.0.1:{self.server_address[1]}/backups/id"


class Relayed(socketserver.BaseRequestHandler):
    server: Relay

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", self.server.store_port)) as store, contextlib.suppress(OSError):
            threading.Thread(target=self.answer, args=[store], daemon=True).start()
            withholds = False
            while sent := self.request.recv(1 << 16):
                if self.server.trap and re.search(self.server.trap, sent):
                    self.server.trap = None
                    withholds = True
                if not withholds:
                    store.sendall(sent)

    def answer(self, store: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while answered := store.recv(1 << 16):
                self.request.sendall(answered)


def set_up(cluster: Cluster, relay: Relay, folder: Path) -> Path:
    """Tries wrong settings, and stores the right ones. Returns the file with the key."""

    def configure(url: str, secret: str) -> str:
        (folder / "secret").write_text(f"{secret}\n")
        bucket = ["--bucket", url, "--access-key", "quorid", "--secret-file", str(folder / "secret")]
        try:
            return str(cluster.run_json("backup", "set", "--new-key", "--keep", "2", *bucket)["backup_key"])
        except RuntimeError as error:
            return str(error)

    for url, secret, trap, cause in [
        (relay.url, "another", None, "SignatureDoesNotMatch"),
        (relay.url.replace("/backups/", "/others/"), SECRET, None, "AccessDenied"),
        (f"http://127.0.0.1:{free_port()}/backups", SECRET, None, "cannot connect"),
        (relay.url, SECRET, b"PUT ", "did not respond"),
    ]:
        relay.trap = trap
        refusal = configure(url, secret)
        expect("the cause of the refusal", cause if cause in refusal else refusal, cause)
        expect("the bucket afterwards", cluster.run_json("backup", "show")["bucket"], None)
    report("a bucket that refuses, is down or hangs is not stored")

    (folder / "key").write_text(configure(relay.url, SECRET))
    expect("what the backups lack", cluster.run_json("backup", "now")["gap"], None)
    expect("the secret in the history", SECRET in cluster.run("changes", "--since", "0"), False)
    report("the leader sends a backup, and reads it back")
    return folder / "key"


def grow(cluster: Cluster, folder: Path) -> None:
    """Adds accounts with random texts, so that a backup has several parts."""
    rows = (f"p{number},P,{base64.b64encode(os.urandom(750)).decode()}\n" for number in range(7_000))
    (folder / "people.csv").write_text("login_name,real_name,description\n" + "".join(rows))
    cluster.run("import", str(folder / "people.csv"))


def kill_leaders(cluster: Cluster, store: Store, relay: Relay, key: Path) -> None:
    def counted() -> list[str]:
        return [name.removesuffix(".checked") for name in store.names() if name.endswith(".checked")]

    moments = [("between two parts", b"partNumber=2"), ("before the read", rb"GET \S+\.backup\?")]
    for number, (moment, trap) in enumerate(moments):
        before, leader = counted(), cluster.leader()
        relay.trap = trap
        cluster.run("backup", "set", "--every-minutes", str(600 + number))
        wait_for(lambda: relay.trap is None, "the backup")
        # The bucket hangs, and the directory goes on.
        cluster.run("create", f"meanwhile{number}", "Meanwhile")
        expect(f"the backups that count {moment}", counted(), before)
        expect("objects without a mark", len(store.names()) - 2 * len(before), number)
        expect("incomplete uploads", store.uploads(), 1 - number)
        with cluster.killed_leader(leader):
            wait_for(lambda before=before: counted()[-1:] != before[-1:], "the next leader's backup")  # type: ignore[misc]
            wait_for(lambda: len(store.names()) == 4, "the removal of all but two backups and their marks")
        expect("incomplete uploads afterwards", store.uploads(), 0)
        file = key.with_name("downloaded")
        store.download(counted()[-1], file)
        verified = cluster.run_json("backup", "verify", str(file), "--identity", str(key))
        expect("the backup has several parts", file.stat().st_size > PART_BYTES, True)
        expect(
            "its accounts and secret", [verified["accounts"], verified["has_cluster_secret"]], [7_001 + number, True]
        )
        report(f"the leader is killed {moment}: the next one makes the backup, and no other object counts")

    source = [
        relay.url,
        "--access-key",
        "quorid",
        "--secret-file",
        str(key.with_name("secret")),
        "--identity",
        str(key),
    ]
    server = ["--name", "s1", "--client-address", "127.0.0.1:1", "--peer-address", "127.0.0.1:2"]
    restored = cluster.run_json("restore", *source, "--data-dir", str(key.with_name("restored")), *server)
    expect("a restore of the multipart backup from the bucket", restored["accounts"], 7_002)


if __name__ == "__main__":
    main()
