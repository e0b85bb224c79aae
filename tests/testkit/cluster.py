"""Quorid servers on this machine, and a load balancer that keeps them reachable at one address."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import shlex
import signal
import socket
import socketserver
import subprocess
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import TracebackType
from typing import Any

from testkit.paths import TOP
from testkit.processes import Process, Processes, is_open, wait_for

# How to set up single sign-on.
PAGE = TOP / "docs/operations/sso.md"


class Servers:
    """Servers with the configurations NAME.toml in one directory, and the commands of their admin."""

    # Working directory of servers and commands. By default, that of the script.
    cwd: Path | None = None
    server_environment: Mapping[str, str] = os.environ
    command_timeout_s: float | None = None

    def __init__(self, program: Path, processes: Processes, directory: Path, environment: dict[str, str]) -> None:
        """`environment` is that of the admin's commands."""
        self.program = program
        self.processes = processes
        self.directory = directory
        self.environment = environment
        # Client ports and process IDs, by server.
        self.ports: dict[str, int] = {}
        self.pids: dict[str, int] = {}
        self.restarted: list[Process] = []

    def attempt(self, *arguments: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command as an admin. It may fail."""
        return subprocess.run(
            [self.program, *arguments],
            cwd=self.cwd,
            env=self.environment,
            input=typed,
            text=True,
            capture_output=True,
            timeout=self.command_timeout_s,
            check=False,
        )

    def run(self, *arguments: str, typed: str = "") -> str:
        """Runs a command as an admin, and returns its output. Raises `RuntimeError` if it fails."""
        done = self.attempt(*arguments, typed=typed)
        if done.returncode:
            raise RuntimeError(f"quorid {' '.join(arguments)}: {done.stderr.strip()}")
        return done.stdout

    def run_json(self, *arguments: str) -> dict[str, Any]:
        answer: dict[str, Any] = json.loads(self.run(*arguments, "--output", "json"))
        return answer

    def follow_page(self, begin: str, addresses: dict[str, str], page: Path = PAGE) -> str:
        """Runs the command of a page that begins like this, and returns its output. `addresses` are the ones to use
        instead of those on the page."""
        command = next((line for line in page.read_text().splitlines() if line.strip().startswith(begin)), None)
        if command is None:
            raise RuntimeError(f"{page} has no command that begins with: {begin}")
        for documented, used in addresses.items():
            command = command.replace(documented, used)
        print(f"$ {command.strip()}", flush=True)
        return self.run(*shlex.split(command)[1:])

    def leader(self) -> str:
        """Returns the leader's name. Waits for one, because the last one may have been killed a moment ago."""
        name = ""

        def is_known() -> bool:
            nonlocal name
            with contextlib.suppress(RuntimeError):
                name = self.run_json("cluster", "leader")["leader"]
            return bool(name)

        wait_for(is_known, "a leader")
        return name

    @contextlib.contextmanager
    def killed_leader(self, known: str = "") -> Iterator[None]:
        """Kills the leader. The `with` block begins at once, without waiting for the next one. At its end, the server
        starts again. If the leader's name is `known`, no time passes before the kill."""
        server = known or self.leader()
        self.kill(server)
        try:
            yield
        finally:
            self.start(server)

    def start(self, *servers: str) -> None:
        """Starts servers that do not run, and waits until they are ready."""
        for process in [self.launch(server) for server in servers]:
            self._wait_until_ready(process)

    def stop(self) -> None:
        """Kills all servers."""
        for server in self.ports:
            self.kill(server)

    def restart(self) -> None:
        """Restarts all servers."""
        self.stop()
        self.start(*self.ports)

    def restart_with(self, setting: str, value: int) -> None:
        """Restarts all servers with a further setting."""
        for server in self.ports:
            config = self.directory / f"{server}.toml"
            config.write_text(f"{setting} = {value}\n{config.read_text()}")
        self.restart()

    def kill(self, server: str) -> None:
        os.kill(self.pids[server], signal.SIGKILL)
        # For a few milliseconds, the system still accepts connections to it.
        wait_for(lambda: not is_open(self.ports[server]), f"the end of {server}")

    def launch(self, server: str) -> Process:
        """Starts a server without waiting for it."""
        return self.serve(server, self.directory / f"{server}.toml")

    def serve(self, server: str, config: Path, *options: str) -> Process:
        """Like `launch`, with any configuration and options."""
        command: list[str | Path] = [self.program, "serve", "--config", config, *options]
        process = self.processes.start(server, command, self.server_environment, self.cwd)
        self.restarted.append(process)
        self.pids[server] = process.popen.pid
        return process

    def _wait_until_ready(self, server: Process) -> None:
        command: list[str | Path] = [self.program, "health", "--config", self.directory / f"{server.name}.toml"]

        def is_ready() -> bool:
            done = subprocess.run(command, cwd=self.cwd, env=self.server_environment, capture_output=True, check=False)
            return done.returncode == 0

        server.wait_for(is_ready, "a server that is ready")


class Cluster(Servers):
    """Three servers with single sign-on. Their issuer is the address of the balancer."""

    def __init__(self, program: Path, processes: Processes, *demo_options: str) -> None:
        command: list[str | Path] = [program, "demo", "--output", "json", *demo_options]
        self.demo = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        assert self.demo.stdout
        # The demo prints this line once the servers have a leader. The line is empty if the program ends first.
        started = json.loads(self.demo.stdout.readline() or "{}")
        if not started:
            raise RuntimeError("`quorid demo` did not start (see above)")
        super().__init__(program, processes, Path(started["directory"]), {**os.environ, **started["environment"]})
        self.authority = Path(started["environment"]["QUORID_CA"])
        # A certificate for this machine that browsers of the test trust.
        self.certificate, self.key = self.directory / "certs/s1.crt", self.directory / "certs/s1.key"
        for server in started["servers"]:
            self.pids[server["name"]] = server["process"]
            self.ports[server["name"]] = int(server["client_address"].rsplit(":", 1)[1])
        # The first leader is the last one. Neither list follows later elections.
        servers = sorted(started["servers"], key=lambda server: server["name"] == started["leader"])
        self.names: list[str] = [server["name"] for server in servers]
        self.followers = [f"https://{server['client_address']}" for server in servers[:-1]]
        # Benchmarks also run the released version, whose demo has no LDAP.
        self.ldap_addresses: list[str] = [it["ldap_address"] for it in started["servers"] if "ldap_address" in it]
        self.balancer = Balancer(list(self.ports.values()))
        # Programs are at 127.0.0.1, so they are other web sites than the issuer, as in a real network.
        self.issuer = f"https://localhost:{self.balancer.port}"

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.balancer.shutdown()
        self.balancer.server_close()
        # Nobody needs the data, so the servers need no clean end. The demo ends its own ones.
        for process in self.restarted:
            process.popen.kill()
        self.demo.send_signal(signal.SIGINT)
        self.demo.wait()


class Balancer(socketserver.ThreadingTCPServer):
    """Forwards each connection to the next server that accepts it. It decrypts nothing."""

    daemon_threads = True

    def __init__(self, ports: list[int]) -> None:
        super().__init__(("127.0.0.1", 0), _ForwardedConnection)
        self.port: int = self.server_address[1]
        self.turns = itertools.cycle(range(len(ports)))
        self.server_ports = ports
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def connect(self) -> socket.socket | None:
        first = next(self.turns)
        for port in self.server_ports[first:] + self.server_ports[:first]:
            with contextlib.suppress(OSError):
                return socket.create_connection(("127.0.0.1", port), timeout=5)
        return None


class _ForwardedConnection(socketserver.BaseRequestHandler):
    server: Balancer

    def handle(self) -> None:
        upstream = self.server.connect()
        if upstream is None:
            return
        with upstream:
            upstream.settimeout(None)
            requests = threading.Thread(target=_copy, args=(self.request, upstream), daemon=True)
            requests.start()
            _copy(upstream, self.request)
            requests.join()


def _copy(source: socket.socket, target: socket.socket) -> None:
    """Copies data until one side closes the connection, then closes both directions."""
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    for end in (source, target):
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
