#!/usr/bin/env -S PYTHONPATH=tests python3
"""Sets up a cluster on loopback with `quorid platform`, as the first boot on AWS and the Helm chart do.

tests/deploy/platform_commands.py          runs the checks
tests/deploy/platform_commands.py --can    exit code 77 if they cannot run here
"""

from __future__ import annotations

import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from testkit import Process, Processes, find_program, free_port, object_store, wait_for
from testkit.checks import expect

INITIAL = ("s1", "s2", "s3")
URL = "https://id.example.org"


class Site:
    """Four servers with the same settings. The fourth is not among the initial ones."""

    def __init__(self, processes: Processes) -> None:
        self.processes, self.folder = processes, processes.folder
        self.minio = object_store.Minio(processes)
        self.bucket = [f"{self.minio.url}/backups/setup", *self.minio.options]
        self.ports = {name: (free_port(), free_port(), free_port()) for name in (*INITIAL, "s4")}
        self.running: dict[str, Process] = {}
        initial = [f"{name}=127.0.0.1:{self.ports[name][1]},127.0.0.1:{self.ports[name][0]}" for name in INITIAL]
        for name, (client, peer, http) in self.ports.items():
            settings: dict[str, object] = {"name": name, "data_dir": "data", "initial_servers": initial}
            settings |= {"timing": "busy", "join_if_unlisted": True, "fallback.url": URL}
            settings |= {"http_listen": f"127.0.0.1:{http}"}
            settings |= {f"client_{key}": f"127.0.0.1:{client}" for key in ("listen", "address")}
            settings |= {f"peer_{key}": f"127.0.0.1:{peer}" for key in ("listen", "address")}
            settings |= {"tls.ca": "ca.crt", "tls.cert": f"{name}.crt", "tls.key": f"{name}.key"}
            (self.folder / name).mkdir()
            lines = (f"{key} = {json.dumps(value)}\n" for key, value in settings.items())
            Path(self.config(name)).write_text("".join(lines))

    def config(self, name: str) -> str:
        return str(self.folder / name / "quorid.toml")

    def attempt(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        command: list[str | Path] = [find_program(), *arguments]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False, timeout=120)

    def run(self, *arguments: str) -> Any:
        result = self.attempt(*arguments, "--output=json")
        assert result.returncode == 0, (arguments, result.stderr)
        return json.loads(result.stdout or "null")

    def admin(self, *arguments: str) -> Any:
        return self.run(*arguments, "--config=admin/client.toml")

    def start(self, label: str, *arguments: str) -> Process:
        (self.folder / f"{label}.log").unlink(missing_ok=True)
        return self.processes.start(label, [find_program(), *arguments])

    def get_certificate(self, name: str, admin: str, *options: str) -> Process:
        options += (f"--server-config={self.config(name)}", f"--client-dir={self.folder / admin}")
        return self.start(f"certificates-{name}", "platform", "certificates", *self.bucket, *options)

    def serve(self, *names: str) -> None:
        for name in names:
            self.running[name] = self.start(name, "serve", f"--config={self.config(name)}")
            self.running[name].wait_for_port(self.ports[name][0])

    def lose(self, name: str) -> None:
        self.running[name].popen.kill()
        self.running[name].popen.wait()
        shutil.rmtree(self.folder / name / "data")

    def status(self, name: str, path: str, is_proxy: bool = False) -> int:
        client, _, http = self.ports[name]
        url = f"http://127.0.0.1:{http}" if is_proxy else f"https://127.0.0.1:{client}"
        tls = ssl.create_default_context(cafile=self.folder / "admin/ca.crt")
        try:
            with urllib.request.urlopen(url + path, context=tls) as response:
                return int(response.status)
        except urllib.error.HTTPError as error:
            return error.code

    def objects(self) -> list[str]:
        return self.minio.names("backups", "setup/")


def await_line(process: Process, text: str) -> None:
    process.wait_for(lambda: text in process.log.read_text(), text)


def get_certificates(site: Site) -> None:
    site.minio.request("PUT", "/backups/setup/binary", body=b"no certificate")
    second = site.get_certificate("s2", "unused")
    await_line(second, "waiting for servers/s2/")
    with socket.create_server(("127.0.0.1", site.ports["s3"][0])):
        first = site.get_certificate("s1", "admin")
        await_line(first, "waiting for servers/s1/")
        expect("no CA is created by a later server, or while another one runs", site.objects(), ["setup/binary"])
    expect(
        "the first server creates it, and the second gets its files",
        [first.popen.wait(60), second.popen.wait(60)],
        [0, 0],
    )
    third = site.get_certificate("s3", "unused", "--output=json")
    assert third.popen.wait(60) == 0
    expect("the JSON names the server", json.loads(third.log.read_text()), {"server": "s3"})

    key = (site.folder / "s1/s1.key").read_text()
    (site.folder / "s1/s1.key").unlink()
    assert site.get_certificate("s1", "unused").popen.wait(60) == 0
    expect("a replaced first host gets the same key", (site.folder / "s1/s1.key").read_text(), key)
    expect("and no CA key", (site.folder / "unused").exists(), False)


def configure(site: Site) -> None:
    site.serve("s2", "s3")
    expect("an empty server is joinable", site.status("s2", "/joinable"), 200)
    site.serve("s1")
    expect("`wait` ends once the cluster has formed", site.admin("platform", "wait", "--timeout=2m"), {"ready": True})
    waited = site.attempt("platform", "wait", "--sso", "--timeout=1s", "--config=admin/client.toml")
    expect("but not with --sso", waited.returncode, 5)

    command = ("platform", "configure", *site.bucket, f"--url={URL}")
    expect("`configure` uploads the link", site.admin(*command), {"first_login": "admin/first-login.txt"})
    site.admin("platform", "wait", "--sso")
    uploaded = {name: site.minio.request("GET", f"/backups/{name}") for name in site.objects()}
    assert uploaded["setup/admin/first-login.txt"].startswith(f"{URL}/console/"), uploaded
    assert uploaded["setup/admin/backup-key.txt"].startswith("AGE-SECRET-KEY-")
    revision = site.admin("create", "ana", "Ana")["revision"]
    site.admin(*command[:-1], "--url=https://other.example.org")
    changes = site.admin("changes", f"--since={revision}")
    expect("a second run changes nothing, not even with another URL", changes, None)
    site.admin("create", "ben", "Ben")
    assert uploaded == {name: site.minio.request("GET", f"/backups/{name}") for name in site.objects()}

    checks = {
        check["id"]: check["status"]
        for check in json.loads(site.attempt("doctor", "--config=admin/client.toml", "--output=json").stdout)["checks"]
    }
    expect(
        "the CA can be recovered, and no certificate needs renewal",
        [checks["ca_recovery"], checks["certificates"]],
        ["ok", "ok"],
    )
    expect(
        "there is an audit log",
        "ana" in "".join(path.read_text() for path in site.folder.glob("s?/data/audit.log")),
        True,
    )
    wait_for(lambda: site.status("s2", "/readyz") == 200, "a ready server")
    expect("a member is not joinable", site.status("s2", "/joinable"), 404)
    statuses = [
        site.status("s2", path, is_proxy)
        for path, is_proxy in [("/readyz", True), ("/metrics", True), ("/metrics", False)]
    ]
    expect("only the client port serves the metrics", statuses, [200, 404, 200])


def add_unlisted(site: Site) -> None:
    site.run("cert", "server", "s4", "--host=127.0.0.1", "--ca=admin", "--out=s4")
    shutil.copy(site.folder / "admin/ca.crt", site.folder / "s4")
    site.serve("s4")
    client, peer, _ = site.ports["s4"]
    view = site.admin(
        "cluster", "add", "s4", f"--client-address=127.0.0.1:{client}", f"--peer-address=127.0.0.1:{peer}"
    )
    expect("a server that is not listed joins", len(view["servers"]), 4)
    site.admin("cluster", "remove", "s4", "--yes")


def restore(site: Site) -> None:
    site.admin("backup", "now")
    shutil.copytree(site.folder / "s2/data/backups", site.folder / "saved", ignore=shutil.ignore_patterns("*.partial"))

    def command(name: str) -> list[str]:
        options = [f"--identity={site.folder}/admin/backup-key.txt", f"--server-config={site.config(name)}"]
        return ["platform", "restore", str(site.folder / "saved"), *options]

    site.lose("s1")
    site.run(*command("s1"))
    expect("a first server that has lost its data restores nothing", (site.folder / "s1/data").exists(), False)

    site.lose("s2")
    site.lose("s3")
    site.run(*command("s2"))
    site.serve("s2")
    waiting = site.start("restore", *command("s1"))
    await_line(waiting, "waiting for s3")
    expect("nor while another server is silent", (site.folder / "s1/data").exists(), False)
    site.serve("s3")
    await_line(waiting, "restored  revision")
    expect("it restores once all are empty", waiting.popen.wait(60), 0)
    expect("but only once", site.run(*command("s1")), None)
    site.serve("s1")
    expect("the data is back", site.admin("lookup", "ben")["full_name"], "Ben")


def main() -> None:
    object_store.require()
    if "--can" in sys.argv:
        return
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        os.environ |= {"HOME": folder, "XDG_CACHE_HOME": folder}
        site = Site(processes)
        for step in (get_certificates, configure, add_unlisted, restore):
            step(site)


if __name__ == "__main__":
    main()
