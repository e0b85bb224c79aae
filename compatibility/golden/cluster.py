"""Runs servers and commands in one directory, and notes their answers."""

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
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from answers import CREATED, EVERY_KEY, NO_KEY, Json, parsed, without_run_values

from testkit import wait_for

# Longer than an election, a start or a snapshot takes on a busy machine.
TIMEOUT_S = 120
# A server's address when the data was made. Hosts that end in .9 are peers: see `redirect`.
STORED_ADDRESS = re.compile(r"127\.67\.\d+\.[1-8]:\d+")
# X509_V_FLAG_NO_CHECK_TIME of OpenSSL.
NO_CHECK_TIME = 0x200000


class Failed(Exception):
    """The program did not do what the next step needs."""


class Cluster:
    """The servers of an archive, and the answers of the program to commands."""

    def __init__(self, program: Path, directory: Path) -> None:
        self.items: dict[str, Json] = {}
        # The values that the items must have; empty while they are being recorded.
        self.expected: dict[str, Json] = {}
        self.directory = directory
        kept = directory / "kept.json"
        # Secrets, tokens and cookies that the released program gave out.
        self.kept: dict[str, Json] = json.loads(kept.read_text()) if kept.exists() else {}
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self._program = program
        self._reserved: list[socket.socket] = []
        self._shift_s = 0
        self._ca = directory / "certs/ca.crt"
        ours = {name: value for name, value in os.environ.items() if not name.startswith("QUORID_")}
        self._environment = ours | {
            "HOME": str(directory),
            "XDG_CACHE_HOME": str(directory / "xdg"),
            "XDG_CONFIG_HOME": str(directory / "xdg"),
            "QUORID_CONFIG": str(directory / "client.toml"),
            "QUORID_OUTPUT": "json",
            "SSL_CERT_FILE": str(self._ca),
        }

    @property
    def names(self) -> list[str]:
        """Names of the archive's servers."""
        return sorted(path.stem for path in self.directory.glob("s?.toml"))

    def set_clock(self, library: Path, now: float) -> None:
        """Sets the clock of the programs that start from now on. `library` is compiled from clock.c."""
        self._environment["LD_PRELOAD"] = f"{library} {os.environ.get('LD_PRELOAD', '')}".strip()
        self.advance_clock(int(now - self.now()))

    def advance_clock(self, seconds: int) -> None:
        self._shift_s += seconds
        self._environment["CLOCK_SHIFT_S"] = str(self._shift_s)

    def redirect(self, host: str, stored_port: int, port: int) -> None:
        """Sends connections for a host in the stored data to a local port, by redirect.c in the clock's library."""
        self._environment |= {"STORED_HOST": host, f"ACTUAL_PORT_{stored_port}": str(port)}

    def now(self) -> float:
        """The time on the program's clock."""
        return time.time() + self._shift_s

    def item(self, name: str, *command: str, run_keys: re.Pattern[str] = NO_KEY) -> Json:
        """Notes the answer to a command under a name, and returns the first object of it.

        Values under `run_keys` are noted by their type.
        """
        assert name not in self.items, f"two items are named {name}"
        done = self.run(*command)
        output = parsed(done.stdout, command)
        answer: dict[str, Json] = {"exit": done.returncode, "output": without_run_values(output, run_keys)}
        errors = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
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
        except (Failed, LookupError, OSError, TypeError, ValueError, http.client.HTTPException) as error:
            self.items[name] = f"failed: {error!r}"

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """The outcome of a command."""
        return subprocess.run(
            [self._program, *command],
            cwd=self.directory,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    def json(self, *command: str) -> list[Json]:
        """The output of a command that succeeds."""
        done = self.run(*command)
        if done.returncode:
            raise Failed(f"quorid {' '.join(command)}: exit code {done.returncode}\n{done.stderr}")
        return parsed(done.stdout, command)

    @contextlib.contextmanager
    def first_line(self, *command: str) -> Iterator[Json]:
        """The first line of a command that runs until it is stopped."""
        process = subprocess.Popen(
            [self._program, *command], cwd=self.directory, env=self._environment, stdout=subprocess.PIPE, text=True
        )
        try:
            assert process.stdout
            yield json.loads(process.stdout.readline())
        finally:

            def has_ended() -> bool:
                # Each time, because the first signal may come too early for some released programs.
                process.terminate()
                return process.poll() is not None

            wait_for(has_ended, f"the end of quorid {command[0]}")

    @contextlib.contextmanager
    def invitation(self, name: str, *command: str) -> Iterator[str]:
        """The token of an invitation, which ends once it was taken."""
        process = subprocess.Popen(
            [self._program, *command], cwd=self.directory, env=self._environment, stdout=subprocess.PIPE, text=True
        )
        try:
            assert process.stdout
            invited = process.stdout.readline()
            yield json.loads(invited)["token"]
            rest, _ = process.communicate(timeout=TIMEOUT_S)
            output = without_run_values(parsed(invited + rest, command), CREATED)
            self.items[name] = {"exit": process.returncode, "output": output}
        finally:
            process.kill()
            process.wait()

    def write(self, name: str, text: str) -> None:
        """Makes a file in the directory, where commands are run."""
        (self.directory / name).write_text(text)

    def address(self, name: str, key: str = "client_listen") -> tuple[str, int]:
        """Host and port under a key of a server's configuration."""
        return configured_address(self.directory / f"{name}.toml", key)

    def addresses(self) -> list[str]:
        """All servers with both addresses, as `quorid recover` takes them."""
        return ["{}={}:{},{}:{}".format(it, *self.address(it, "peer_listen"), *self.address(it)) for it in self.names]

    def reserve_port(self) -> int:
        """A port at which a server can listen, and which the system gives to nobody else until `close`."""
        holder = socket.socket()
        self._reserved.append(holder)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return int(holder.getsockname()[1])

    def move(self) -> None:
        """Gives the servers free ports, in their configurations and their data."""
        texts = {path: path.read_text() for path in self.directory.glob("*.toml")}
        stored = set(STORED_ADDRESS.findall("".join(texts.values())))
        free = {address: f"127.0.0.1:{self.reserve_port()}" for address in stored}
        for path, text in texts.items():
            path.write_text(STORED_ADDRESS.sub(lambda it: free[it[0]], text))
        # The client's cache has the former addresses.
        shutil.rmtree(self.directory / "xdg", ignore_errors=True)
        for name in self.names:
            if (self.directory / name).exists():
                self.json("recover", name, "--addresses", *self.addresses())

    def start(self, *names: str) -> None:
        """Starts servers, and waits until they are ready."""
        for name in names:
            self.serve(name)
        self.wait_ready()

    def start_from_backup(self, backup: str, key: str, *serve_options: str) -> None:
        """Replaces s1 with a server from `quorid init`, which has a new CA and admin certificate."""
        ports = {kind: self.reserve_port() for kind in ("client", "peer", "proxy")}
        options = "--host 127.0.0.1 --timing wan --no-start --dir . --data-dir data --client-dir admin"
        options += "".join(f" --{kind}-port {port}" for kind, port in ports.items())
        self.json("init", "--from-backup", backup, "--identity", key, *options.split())
        self.use_client("admin")
        (self.directory / "quorid.toml").replace(self.directory / "s1.toml")
        listen = [f"--{kind}-listen=127.0.0.1:{ports[kind]}" for kind in ("client", "peer")]
        self.serve("s1", *listen, *serve_options)
        self.wait_ready()

    def use_client(self, folder: str) -> None:
        """Runs later commands with the configuration, certificate and CA in this folder."""
        self._environment["QUORID_CONFIG"] = str(self.directory / folder / "client.toml")
        self._ca = self.directory / folder / "ca.crt"

    def serve(self, name: str, *options: str, config: str = "") -> None:
        """Starts one server, and waits until it listens."""
        path = self.directory / (config or f"{name}.toml")
        with (self.directory / f"{name}.log").open("wb") as log:
            self.running[name] = subprocess.Popen(
                [self._program, "serve", "--config", path, *options],
                cwd=self.directory,
                env=self._environment | {"QUORID_CONFIG": str(path)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self._wait(f"{name} to listen", lambda: listens(configured_address(path, "client_listen")))

    def wait_ready(self) -> None:
        def is_ready(name: str) -> bool:
            return self.run("health", "--config", f"{name}.toml").returncode == 0

        self._wait("the servers to be ready", lambda: all(map(is_ready, self.running)))

    def wait_moved(self) -> None:
        """Waits until the cluster lists the addresses from `move`, which the leader records after the start."""

        def are_reachable() -> bool:
            servers = self.json("cluster", "status")[0]["servers"]
            return all(server["reachable"] for server in servers if server["name"] in self.running)

        self._wait("the new addresses", are_reachable)

    def wait_comparable(self) -> None:
        """Waits until the servers have a revision in common, which they may lack just after a start."""
        self._wait("a common revision", lambda: self.run("cluster", "verify").returncode != 5)

    def stop(self, name: str, how: signal.Signals = signal.SIGTERM) -> int:
        """Ends a server, and returns its exit code."""
        self.running[name].send_signal(how)
        self.running[name].wait(TIMEOUT_S)
        return self.running.pop(name).returncode

    def close(self) -> None:
        """Kills the servers that still run, and frees their ports."""
        for name in list(self.running):
            self.stop(name, signal.SIGKILL)
        for holder in self._reserved:
            holder.close()

    def trust(self, ca: str = "") -> ssl.SSLContext:
        """Settings of TLS that accept certificates on any date, by default those of the cluster's CA."""
        context = ssl.create_default_context(cafile=self.directory / (ca or self._ca))
        context.verify_flags |= NO_CHECK_TIME
        return context

    def _wait(self, what: str, condition: Callable[[], bool]) -> None:
        """Like `wait_for`, but fails at once if a server ends."""

        def holds() -> bool:
            for name, server in self.running.items():
                if server.poll() is not None:
                    log = (self.directory / f"{name}.log").read_text().splitlines()
                    raise Failed("\n".join([f"{name} ended:", *log[-3:]]))
            return condition()

        wait_for(holds, what)


def configured_address(config: Path, key: str) -> tuple[str, int]:
    """Where a client reaches the listener under this key."""
    host, port = re.findall(rf'^{key} = \[?"(.*):(\d+)"', config.read_text(), re.M)[0]
    return host if host.startswith("127.") else "127.0.0.1", int(port)


def listens(address: tuple[str, int]) -> bool:
    with socket.socket() as client:
        return client.connect_ex(address) == 0
