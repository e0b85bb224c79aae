"""A cluster of three real servers on this machine, for the tests."""

import asyncio
import contextlib
import json
import os
import signal
import subprocess
import time
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import quorid

PROGRAM = Path(os.environ["QUORID"]).resolve()


class Cluster:
    """Runs `quorid demo` and can suspend or kill its servers. The end of the `with` block ends all of them."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._restarted: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Cluster":
        command = [str(PROGRAM), "demo", "--timing", "busy", "--output", "json", "--dir", str(self._directory)]
        self._demo = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self._demo.stdout
        # The demo prints this line once the servers have a leader. The line is empty if the program ends first.
        started = json.loads(self._demo.stdout.readline())
        self.environment: dict[str, str] = started["environment"]
        self.addresses: dict[str, str] = {server["name"]: server["client_address"] for server in started["servers"]}
        self._processes: dict[str, int] = {server["name"]: server["process"] for server in started["servers"]}
        return self

    def __exit__(self, *_: object) -> None:
        for process in [*self._restarted, self._demo]:
            process.terminate()
            process.wait()

    def client(self, **options: Any) -> quorid.Client:
        """Creates a client, which has no login unless the options contain one."""
        return quorid.Client(self.environment["QUORID_SERVERS"], ca=self.environment["QUORID_CA"], **options)

    def operator(self, **options: Any) -> quorid.Client:
        """Creates a client with an operator's certificate."""
        given = self.environment
        return self.client(cert=given["QUORID_CERT"], key=given["QUORID_KEY"], **options)

    def command(self, *arguments: str | Path) -> str:
        """Runs a `quorid` command as an operator and returns its output."""
        environment = {**os.environ, **self.environment, "XDG_CACHE_HOME": str(self._directory)}
        done = subprocess.run([PROGRAM, *arguments], env=environment, stdout=subprocess.PIPE, check=True, text=True)
        return done.stdout

    def enable_read_leases(self) -> None:
        """Returns when every server holds a lease."""
        self.command("cluster", "settings", "--set", "read_lease=1s")
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            servers = json.loads(self.command("cluster", "status", "--output", "json"))["servers"]
            if all(server.get("holds_read_lease") for server in servers):
                return
        raise TimeoutError("a server gets no read lease")

    def leader(self) -> str:
        """Returns the server name of the leader."""
        name: str = json.loads(self.command("cluster", "leader", "--output", "json"))["leader"]
        return name

    @contextlib.contextmanager
    def stopped(self, server: str) -> Iterator[None]:
        """Suspends a server within the `with` block. Its connections stay open."""
        os.kill(self._processes[server], signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self._processes[server], signal.SIGCONT)

    @contextlib.asynccontextmanager
    async def killed(self, server: str) -> AsyncIterator[None]:
        """Kills a server and restarts it at the end of the `with` block."""
        os.kill(self._processes[server], signal.SIGKILL)
        try:
            yield
        finally:
            await asyncio.to_thread(self._start, server)

    def _start(self, server: str) -> None:
        config = self._directory / f"{server}.toml"
        process = subprocess.Popen([PROGRAM, "serve", "--config", config], stderr=subprocess.DEVNULL)
        self._restarted.append(process)
        self._processes[server] = process.pid
        ends = time.monotonic() + 30
        while subprocess.run([PROGRAM, "health", "--config", config], capture_output=True, check=False).returncode:
            assert time.monotonic() < ends, f"{server} is not ready"
            time.sleep(0.05)
