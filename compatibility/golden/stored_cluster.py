"""Runs the servers of an unpacked archive, and notes their answers."""

import contextlib
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from answers import CREATED, EVERY_KEY, NO_KEY, Json, parsed, without_run_values
from grpc_reads import GrpcReads
from translation import as_recorded, with_recorded_keys

from testkit import Process, Processes, free_port, wait_for
from testkit.browser import BrowserError
from testkit.cluster import Servers
from testkit.processes import PATIENCE_S

# A server's address when the data was made. Hosts that end in .9 are peers: see `redirect`.
STORED_ADDRESS = re.compile(r"127\.67\.\d+\.[1-8]:\d+")
# X509_V_FLAG_NO_CHECK_TIME of OpenSSL.
NO_CHECK_TIME = 0x200000


class Failed(RuntimeError):
    """The program did not do what the next step needs."""


class StoredCluster(Servers):
    """The servers of an archive, and the answers of the program to commands."""

    command_timeout_s = PATIENCE_S

    def __init__(self, program: Path, processes: Processes) -> None:
        """The archive is unpacked in the folder of `processes`."""
        directory = processes.folder
        self.authority = directory / "certs/ca.crt"
        environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORID_")}
        environment |= {
            "HOME": str(directory),
            "XDG_CACHE_HOME": str(directory / "xdg"),
            "XDG_CONFIG_HOME": str(directory / "xdg"),
            "QUORID_CONFIG": str(directory / "client.toml"),
            "QUORID_OUTPUT": "json",
            "SSL_CERT_FILE": str(self.authority),
        }
        super().__init__(program, processes, directory, environment)
        # Servers and commands share the clock and the redirected ports.
        self.server_environment = environment
        self.cwd = directory
        self.items: dict[str, Json] = {}
        # The values that the items must have; empty while they are being recorded.
        self.expected: dict[str, Json] = {}
        kept = directory / "kept.json"
        # Secrets, tokens and cookies that the released program gave out.
        self.kept: dict[str, Json] = json.loads(kept.read_text()) if kept.exists() else {}
        self.running: dict[str, Process] = {}
        self._shift_s = 0
        # Releases up to 0.5 have no `quorid api`, and print the recorded form themselves.
        self._prints_api_objects = self.attempt("api", "--help").returncode == 0

    @property
    def names(self) -> list[str]:
        """Names of the archive's servers."""
        return sorted(path.stem for path in self.directory.glob("s?.toml"))

    def set_clock(self, library: Path, now: float) -> None:
        """Sets the clock of the programs that start from now on. `library` is compiled from clock.c."""
        self.environment["LD_PRELOAD"] = f"{library} {os.environ.get('LD_PRELOAD', '')}".strip()
        self.advance_clock(int(now - self.now()))

    def advance_clock(self, seconds: int) -> None:
        self._shift_s += seconds
        self.environment["CLOCK_SHIFT_S"] = str(self._shift_s)

    def redirect(self, host: str, stored_port: int, port: int) -> None:
        """Sends connections for a host in the stored data to a local port, by redirect.c in the clock's library."""
        self.environment |= {"STORED_HOST": host, f"ACTUAL_PORT_{stored_port}": str(port)}

    def now(self) -> float:
        """The time on the program's clock."""
        return time.time() + self._shift_s

    def item(self, name: str, *command: str, run_keys: re.Pattern[str] = NO_KEY) -> Json:
        """Notes the answer to a command under a name, and returns the first object of it.

        Values under `run_keys` are noted by their type.
        """
        assert name not in self.items, f"two items are named {name}"
        done = self.attempt(*command)
        output = self._completed(self._translated(done.stdout, command), command)
        answer: dict[str, Json] = {"exit": done.returncode, "output": without_run_values(output, run_keys)}
        errors = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
        if self._prints_api_objects:
            errors = [with_recorded_keys(line) for line in errors]
        # Lines about rejected groups had no reason in version 0.1.0.
        refusals = [line for line in errors if "reason" in line and "group_name" not in line]
        answer["reasons"] = [it["reason"] for it in refusals]
        if done.returncode:
            answer["refusal"] = [{**without_run_values(it, EVERY_KEY), "reason": it["reason"]} for it in refusals]
        self.items[name] = answer
        return next((it for it in output if isinstance(it, dict)), {})

    def change(self, name: str, *command: str, run_keys: re.Pattern[str] = CREATED) -> Json:
        """The same for a command whose answer depends on the run."""
        return self.item(name, *command, run_keys=run_keys)

    def note(self, name: str, function: Callable[..., Json], *arguments: object) -> None:
        """Notes what a function returns, or that it failed."""
        try:
            self.items[name] = function(*arguments)
        except (BrowserError, LookupError, OSError, RuntimeError, TypeError, ValueError) as error:
            self.items[name] = f"failed: {error!r}"

    def expect(self, name: str, expected: Json, function: Callable[..., Json], *arguments: object) -> None:
        """Notes an item that no released program has recorded."""
        self.expected[name] = expected
        self.note(name, function, *arguments)

    def json(self, *command: str) -> list[Json]:
        """The output of a command that succeeds."""
        return self._translated(self.run(*command), command)

    def outcome(self, *command: str) -> tuple[int, list[Json]]:
        """The exit code and output of a command that may fail."""
        done = self.attempt(*command)
        return done.returncode, self._translated(done.stdout, command)

    def accounts(self) -> dict[str, Json]:
        """All accounts with their actors, by username."""
        return {account["login_name"]: account for account in self._completed(self.json("get", "all"), ())}

    def first_line(self, *command: str) -> Json:
        """The first line of a command that runs until it is stopped."""
        process = self._spawn(*command)
        try:
            assert process.stdout
            return json.loads(process.stdout.readline())
        finally:
            process.terminate()
            process.wait(PATIENCE_S)

    @contextlib.contextmanager
    def invitation(self, name: str, *command: str) -> Iterator[str]:
        """The token of an invitation, which ends once it was taken."""
        process = self._spawn(*command)
        try:
            assert process.stdout
            invited = process.stdout.readline()
            yield json.loads(invited)["token"]
            rest, _ = process.communicate(timeout=PATIENCE_S)
            output = without_run_values(self._translated(invited + rest, command), CREATED)
            self.items[name] = {"exit": process.returncode, "output": output}
        finally:
            process.kill()
            process.wait()

    def write(self, name: str, text: str) -> None:
        """Makes a file in the directory, where commands are run."""
        (self.directory / name).write_text(text)

    def port(self, name: str, key: str = "client_listen") -> int:
        """The port under a key of a server's configuration."""
        config = (self.directory / f"{name}.toml").read_text()
        return int(re.findall(rf'^{key} = \[?".*:(\d+)"', config, re.M)[0])

    def addresses(self) -> list[str]:
        """All servers with both addresses, as `quorid recover` takes them."""
        return [f"{name}=127.0.0.1:{self.port(name, 'peer_listen')},127.0.0.1:{self.port(name)}" for name in self.names]

    def move(self) -> None:
        """Gives the servers free ports, in their configurations and their data."""
        texts = {path: path.read_text() for path in self.directory.glob("*.toml")}
        stored = set(STORED_ADDRESS.findall("".join(texts.values())))
        free = {address: f"127.0.0.1:{free_port()}" for address in stored}
        for path, text in texts.items():
            path.write_text(STORED_ADDRESS.sub(lambda it: free[it[0]], text))
        # The client's cache has the former addresses.
        shutil.rmtree(self.directory / "xdg", ignore_errors=True)
        for name in self.names:
            if (self.directory / name).exists():
                self.json("recover", name, "--addresses", *self.addresses())

    def start_from_backup(self, backup: str, key: str, *serve_options: str) -> None:
        """Replaces s1 with a server from `quorid init`, which has a new CA and admin certificate."""
        ports = {kind: free_port() for kind in ("client", "peer", "proxy")}
        options = "--host 127.0.0.1 --timing wan --no-start --dir . --data-dir data --client-dir admin"
        options += "".join(f" --{kind}-port {port}" for kind, port in ports.items())
        self.json("init", "--from-backup", backup, "--identity", key, *options.split())
        self.use_client("admin")
        (self.directory / "quorid.toml").replace(self.directory / "s1.toml")
        listen = [f"--{kind}-listen=127.0.0.1:{ports[kind]}" for kind in ("client", "peer")]
        self._wait_until_ready(self.serve("s1", self.directory / "s1.toml", *listen, *serve_options))

    def use_client(self, folder: str) -> None:
        """Runs later commands with the configuration, certificate and CA in this folder."""
        self.environment["QUORID_CONFIG"] = str(self.directory / folder / "client.toml")
        self.authority = self.directory / folder / "ca.crt"

    def serve(self, server: str, config: Path, *options: str) -> Process:
        self.running[server] = super().serve(server, config, *options)
        return self.running[server]

    def level(self) -> int:
        """The feature level."""
        return int(self.json("cluster", "status")[0]["level"])

    def wait_moved(self) -> None:
        """Waits until the cluster lists the addresses from `move`, which the leader records after the start."""

        def are_reachable() -> bool:
            servers = self.json("cluster", "status")[0]["servers"]
            return all(server["reachable"] for server in servers if server["name"] in self.running)

        wait_for(are_reachable, "the new addresses")

    def wait_comparable(self) -> None:
        """Waits until the servers have a revision in common, which they may lack just after a start."""
        wait_for(lambda: self.attempt("cluster", "verify").returncode != 5, "a common revision")

    def terminate(self, name: str) -> int:
        """Stops a server in order, and returns its exit code."""
        return self.running.pop(name).stop()

    def stop(self) -> None:
        """Kills the servers that still run."""
        while self.running:
            _, server = self.running.popitem()
            server.stop(signal.SIGKILL)

    def trust(self, ca: str = "") -> ssl.SSLContext:
        """Settings of TLS that accept certificates on any date, by default those of the cluster's CA."""
        context = ssl.create_default_context(cafile=self.directory / (ca or self.authority))
        context.verify_flags |= NO_CHECK_TIME
        return context

    def _translated(self, output: str, command: Sequence[str]) -> list[Json]:
        lines = parsed(output, command)
        return [as_recorded(command, line) for line in lines] if self._prints_api_objects else lines

    def _completed(self, lines: list[Json], command: Sequence[str]) -> list[Json]:
        if not self._prints_api_objects:
            return lines
        ports = [self.port(name) for name in self.names if name in self.running]
        return GrpcReads(ports, self.environment, command).complete(lines)

    def _spawn(self, *command: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [self.program, *command], cwd=self.cwd, env=self.environment, stdout=subprocess.PIPE, text=True
        )
