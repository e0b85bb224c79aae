"""Servers that `init` and `join` set up, each with its own directory and loopback address, and their clients."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import network
from acme_ca import AcmeCa
from network import DOMAIN, URL

from testkit import Browser, wait_for
from testkit.paths import QUORID

PASSWORD = "a long enough test password"
BASE = "dc=example,dc=org"
MAIL = ["--mail-server", "localhost:25", "--mail-tls", "none", "--mail-from", "id@example.org"]
CONTACT = "contact@example.org"
Argument = str | Path


def acme_options(ca: AcmeCa) -> list[str]:
    return ["--url", URL, "--acme", "--agree-tos", "--acme-email", CONTACT, *ca.options("--acme-")]


class Server:
    def __init__(self, number: int, program: Path = QUORID) -> None:
        self.name, self.host, self.program = f"s{number}", f"127.0.0.{number}", program
        self.client_port, self.peer_port, self.proxy_port = (7000 + 100 * number + offset for offset in (0, 1, 80))
        self.folder = Path(self.name).resolve()
        self.etc, self.data, self.admin = self.folder / "etc", self.folder / "data", self.folder / ".config/quorid"
        self.log = self.folder / "data.log"
        self.ca_file = self.etc / "tls/ca.crt"
        self.pid = 0
        self.variables = {
            **os.environ,
            "HOME": str(self.folder),
            "QUORID_ACME_HTTPS_LISTEN": f"{self.host}:443",
            "QUORID_ACME_HTTP_LISTEN": f"{self.host}:80",
        }

    def attempt(self, *arguments: Argument, typed: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command on this server's host."""
        command = [self.program, *arguments]
        return subprocess.run(command, env=self.variables, input=typed, capture_output=True, text=True, check=False)

    def run(self, *arguments: Argument, typed: str = "") -> str:
        result = self.attempt(*arguments, typed=typed)
        assert result.returncode == 0, f"{result.args}: exit code {result.returncode}\n{result.stdout}{result.stderr}"
        return result.stdout

    def run_json(self, *arguments: Argument) -> Any:
        return json.loads(self.run(*arguments, "--output", "json"))

    def fails(self, cause: str, *arguments: Argument) -> None:
        """Asserts that a command fails with a message that matches `cause`."""
        result = self.attempt(*arguments)
        output = f"{result.args}: exit code {result.returncode}\n{result.stdout}{result.stderr}"
        assert result.returncode, output
        assert re.search(cause, result.stderr, re.IGNORECASE), f"expected `{cause}` of {output}"

    def place(self) -> list[Argument]:
        """Returns the options of `init` and `join` that keep this server apart from the others."""
        ports = f"--client-port {self.client_port} --peer-port {self.peer_port} --proxy-port {self.proxy_port}"
        return ["--dir", self.etc, "--data-dir", self.data, "--host", self.host, *ports.split()]

    def install(self, *arguments: Argument) -> tuple[subprocess.CompletedProcess[str], Any]:
        """Runs `init` or `join`, which must start the server. `init` may still have got no certificate."""
        result = self.attempt(*arguments, *self.place(), "--output", "json")
        assert '"process"' in result.stdout, f"{arguments[0]} {self.name}: {result.stdout}{result.stderr}"
        installed = json.loads(result.stdout.splitlines()[-1])
        self.pid = installed["process"]
        return result, installed

    def recover_admin(self, key: Path, *options: Argument) -> None:
        self.run(*self.recover_command(key), *options)

    def recover_command(self, key: Path) -> list[Argument]:
        return ["admin", "recover", "--dir", self.etc, "--identity", key]

    def launch(self) -> None:
        command: list[Argument] = [self.program, "serve", "--config", self.etc / "quorid.toml"]
        with self.log.open("a") as log:
            self.pid = subprocess.Popen(command, env=self.variables, stdout=log, stderr=log).pid

    def start(self) -> None:
        self.launch()
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            with contextlib.suppress(OSError):
                return get(connect(self.host, self.client_port, self.ca_file, self.host), "/readyz").status == 200
            return False

        wait_for(is_ready, f"{self.name} is ready")

    def is_running(self) -> bool:
        # The scenario is the first process of its namespace, so it is the parent of every server.
        with contextlib.suppress(ChildProcessError):
            return os.waitpid(self.pid, os.WNOHANG) == (0, 0)
        return False

    def kill(self) -> None:
        if self.is_running():
            os.kill(self.pid, signal.SIGKILL)
        wait_for(lambda: not self.is_running(), f"the end of {self.name}")

    def certificate(self, root: Path, name: str = DOMAIN, port: int = 443) -> str | None:
        """Returns the certificate at a port, if the root and the name verify it."""
        with contextlib.suppress(OSError), connect(self.host, port, root, name) as connection:
            return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True) or b"")
        return None

    def own_certificate(self) -> str | None:
        return self.certificate(self.ca_file, self.host, self.client_port)

    def binds(self, root: Path, name: str, password: str = PASSWORD) -> bool:
        """Returns whether ana can log in via LDAPS. The client sends SNI unless `name` is an IP address."""

        def element(tag: int, content: bytes) -> bytes:
            return bytes([tag, len(content)]) + content

        bind = element(2, b"\3") + element(4, f"uid=ana,ou=people,{BASE}".encode()) + element(0x80, password.encode())
        with connect(self.host, 636, root, name) as connection:
            connection.sendall(element(0x30, element(2, b"\1") + element(0x60, bind)))
            return b"\x0a\x01\x00" in connection.recv(4096)

    def logs_in(self, root: Path) -> bool:
        """Returns whether ana can log in to the console, with DNS pointing to this server."""
        network.dns[DOMAIN] = self.host
        browser = Browser(root)
        browser.open(f"{URL}/console")
        page = browser.submit(name="ana", password=PASSWORD)
        return page.status == 200 and "Log out" in page.text


class Cluster:
    """Starts with one server, on whose host the admin works."""

    def __init__(self, *options: Argument, first: Server | None = None, ldap: bool = False, ok: bool = True) -> None:
        self.admin = first or Server(1)
        self.servers = [self.admin]
        self.ldap = ldap
        self._listen(self.admin)
        more = ["--ldap", BASE] if ldap else []
        self.init, installed = self.admin.install("init", self.admin.name, "--timing", "busy", *more, *options)
        assert not ok or self.init.returncode == 0, f"init: {self.init.stdout}{self.init.stderr}"
        self.key = Path(f"backup-key-{self.admin.name}").resolve()
        self.key.write_text(f"{installed.get('backup_key')}\n")

    def _listen(self, server: Server) -> None:
        if self.ldap:
            server.variables["QUORID_LDAP_LISTEN"] = f"{server.host}:636"

    def grow(self, *numbers: int, replace: str | None = None) -> None:
        for number in numbers:
            server = Server(number, self.admin.program)
            self._listen(server)
            key: list[Argument] = [] if (self.admin.admin / "ca.key").exists() else ["--identity", self.key]
            lost = ["--replace", replace] if replace else []
            command = [self.admin.program, "cluster", "invite", server.name, *key, *lost, "--output", "json"]
            invite = subprocess.Popen(command, env=self.admin.variables, stdout=subprocess.PIPE)
            assert invite.stdout
            result, _ = server.install("join", json.loads(invite.stdout.readline())["token"])
            assert (result.returncode, invite.wait()) == (0, 0), result.stderr
            self.servers.append(server)

    def add_user(self) -> None:
        self.admin.run("user", "create", "ana", "Ana Lima", "--password-stdin", typed=PASSWORD)

    def leader(self) -> Server:
        name = self.admin.run_json("cluster", "leader")["leader"]
        return next(server for server in self.servers if server.name == name)

    def follower(self) -> Server:
        leader = self.leader()
        return next(server for server in self.servers if server is not leader and server.is_running())

    def certificate(self, ca: AcmeCa, other_than: str | None = None, name: str = DOMAIN) -> str:
        """Waits until all running servers have the same verified certificate on port 443, and returns it."""

        def shared() -> str | None:
            found = {server.certificate(ca.root, name) for server in self.servers if server.is_running()}
            return found.pop() if len(found) == 1 and other_than not in found else None

        return wait_for(shared, f"{'a new' if other_than else 'a'} certificate for {name} on every server")

    def shown(self, pattern: str) -> str:
        """Waits until `acme show` prints something that matches, and returns that."""
        try:
            return wait_for(lambda: re.search(pattern, self.admin.run("acme", "show")), f"`{pattern}` in acme show")[0]
        except TimeoutError as error:
            raise AssertionError(self.admin.run("acme", "show")) from error

    def doctor(self, check: str) -> Any:
        checks = json.loads(self.admin.attempt("doctor", "--output", "json").stdout)["checks"]
        return next(found for found in checks if found["id"] == check)

    def backup(self) -> Path:
        """Returns a copy of a new scheduled backup."""
        self.admin.run("backup", "now")
        files = [file for server in self.servers for file in server.data.glob("backups/*.backup")]
        return Path(shutil.copy(max(files, key=os.path.getmtime), "last.backup"))

    def plain_backup(self) -> bytes:
        """Returns the uncompressed content of an unencrypted backup."""
        self.admin.run("backup", "plain.backup", "--replace", "--unencrypted")
        return subprocess.run(["zstd", "-dc", "plain.backup"], stdout=subprocess.PIPE, check=True).stdout

    def logs(self) -> str:
        return "".join(server.log.read_text() for server in self.servers)


def connect(host: str, port: int, root: Path, name: str, client: tuple[Path, Path] | None = None) -> ssl.SSLSocket:
    context = ssl.create_default_context(cafile=root)
    if client:
        context.load_cert_chain(*client)
        context.set_alpn_protocols(["h2"])
    return context.wrap_socket(socket.create_connection((host, port), timeout=30), server_hostname=name)


def get(connection: socket.socket, path: str, host: str = DOMAIN) -> http.client.HTTPResponse:
    """Returns the status and the headers of a page, and closes the connection."""
    with connection:
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
        with http.client.HTTPResponse(connection) as response:
            response.begin()
            return response


def pem_blocks(kind: str, content: str) -> Iterator[str]:
    return (block[0] for block in re.finditer(rf"-----BEGIN ([A-Z ]*{kind})-----.*?-----END \1-----\n", content, re.S))
