"""Watches a restored server with strace, while every kind of sender is configured and provoked."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from testkit import Cluster, Processes, find_program, free_port, wait_for
from testkit.checks import expect
from testkit.object_store import Minio
from testkit.oidc_client import PASSWORD, LoginClient, set_up

SENDERS = ["email", "SCIM", "webhook", "logout notice", "identity provider", "LDAP source", "ACME", "traces"]
# The public key of RFC 8037, appendix A.2.
KEY = {"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}


class Discovery(BaseHTTPRequestHandler):
    """Enough of an identity provider to be added."""

    def do_GET(self) -> None:
        issuer = f"http://{self.headers['Host']}"
        document = dict.fromkeys(["issuer", "authorization_endpoint", "token_endpoint", "jwks_uri"], issuer)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(document | {"keys": [KEY]}).encode())

    def log_message(self, *_: object) -> None:
        pass


def run(processes: Processes, minio: Minio) -> None:
    provider = ThreadingHTTPServer(("127.0.0.1", 0), Discovery)
    threading.Thread(target=provider.serve_forever, daemon=True).start()
    ports = {name: free_port() for name in SENDERS} | {"identity provider": provider.server_port, "bucket": minio.port}
    key = processes.folder / "key.txt"
    # With three servers, the copy's configuration also names peers that it must leave alone.
    with Cluster(find_program(), processes, "--timing", "busy") as cluster:
        configure(cluster, ports, minio, key)
        cluster.stop()
        config = cluster.directory / "s1.toml"
        listen = "".join(f'{name}_listen = "127.0.0.1:{free_port()}"\n' for name in ["http", "https"])
        config.write_text(
            f'trace_collector = "http://127.0.0.1:{ports["traces"]}"\n{config.read_text()}\n[acme]\n{listen}'
        )
        source = [f"{minio.url}/backups/id", *minio.options, "--identity", str(key), "--server-config", str(config)]
        objects = minio.names("backups", "")

        def observe(*options: str) -> Path:
            """Restores, starts and provokes the server. Returns the file with its system calls."""
            shutil.rmtree(cluster.directory / "s1")
            cluster.run("restore", *source, *options)
            calls = processes.folder / f"calls{len(options)}"
            strace = ["strace", "-f", "--seccomp-bpf", "-e", "trace=connect,sendto,sendmsg,sendmmsg", "-o", str(calls)]
            tracer = processes.start("copy", [*strace, cluster.program, "serve", "--config", config])
            tracer.wait_for_port(cluster.ports["s1"])
            cluster.pids["s1"] = int(Path(f"/proc/{tracer.popen.pid}/task/{tracer.popen.pid}/children").read_text())
            provoke(cluster, ports)
            return calls

        try:
            calls = observe("--drill")
            log = processes.folder / "copy.log"
            # The senders that work in the background have tried, too.
            for event in ["app_not_told", "traces_failed", "acme_failed", "source_failed"]:
                wait_for(lambda event=event: event in log.read_text(), event)  # type: ignore[misc]
            cluster.kill("s1")
            expect("the drill's connections and datagrams", re.findall(r".*sa_family=AF_INET.*", calls.read_text()), [])
            expect("the bucket after the drill", minio.names("backups", ""), objects)

            calls = observe()
            for sender, port in ports.items():
                wait_for(lambda port=port: f"htons({port})" in calls.read_text(), sender)  # type: ignore[misc]
                expect(f"without --drill, the same steps reach: {sender}", f"htons({port})" in calls.read_text(), True)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.kill(cluster.pids["s1"], signal.SIGKILL)


def configure(cluster: Cluster, ports: dict[str, int], minio: Minio, key: Path) -> None:
    url = {name: f"http://127.0.0.1:{port}" for name, port in ports.items()}
    secret = minio.options[-1]
    provider = set_up(cluster, "wiki")
    cluster.run("app", "modify", "wiki", "--backchannel-logout", url["logout notice"])
    cluster.run("create", "ana", "Ana", "--set", "mail=ana@example.org", "--password-stdin", typed=PASSWORD)
    client = LoginClient(provider, 0)
    client.log_in("ana")
    cluster.run(
        "email", "set", "--host", f"127.0.0.1:{ports['email']}", "--tls=none", "--from=id@example.org", "--no-test"
    )
    cluster.run("provisioning", "create", "wiki", "--scim", url["SCIM"], "--secret-file", secret)
    cluster.run("provisioning", "create", "audit", "--webhook", url["webhook"])
    cluster.run(
        "provider", "create", "corp", "--issuer", url["identity provider"], "--client-id=id", "--secret-file", secret
    )
    cluster.run(
        "source", "add", "ad", f"ldap://127.0.0.1:{ports['LDAP source']}", "--without-tls", "--bind=", "--skip-test"
    )
    made = cluster.run_json("backup", "set", "--new-key", "--bucket", f"{minio.url}/backups/id", *minio.options)
    key.write_text(made["backup_key"])
    cluster.run("backup", "now")


def provoke(cluster: Cluster, ports: dict[str, int]) -> None:
    cluster.leader()
    for line in ["provisioning resume wiki", "provisioning resume audit", "invitation send ana", "disable ana"]:
        with contextlib.suppress(RuntimeError):
            cluster.run(*line.split())
    # Most of these fail, because nothing answers.
    for line in [
        "email test ana@example.org",
        "provisioning test wiki",
        "provisioning test audit",
        f"provider create other --issuer http://127.0.0.1:{ports['identity provider']}",
        "source sync ad",
        "backup set --keep 5",
        "backup now",
        "doctor",
        f"acme set --agree-tos --directory https://localhost:{ports['ACME']}/directory",
    ]:
        command = [str(cluster.program), *line.split()]
        subprocess.run(command, env=cluster.environment, capture_output=True, check=False, timeout=120)
