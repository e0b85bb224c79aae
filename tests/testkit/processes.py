"""Background processes that end with the trial, free ports for them, and waiting for conditions."""

from __future__ import annotations

import os
import random
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import TypeVar

T = TypeVar("T")

# Longer than an election, a start or a snapshot takes on a busy machine.
PATIENCE_S = 120
# Ports that were handed out. Their programs may not listen yet.
_TAKEN: set[int] = set()


class Processes:
    """Ends all processes that it started when the `with` block ends."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._started: list[subprocess.Popen[str]] = []

    def __enter__(self) -> Processes:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        # One after the other, because some programs end only while the programs that they use still run.
        for process in reversed(self._started):
            process.terminate()
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def start(
        self,
        name: str,
        command: Sequence[str | Path],
        environment: Mapping[str, str] = os.environ,
        cwd: Path | None = None,
    ) -> Process:
        """Starts a program. Its output goes to the file `name`.log."""
        log = self.folder / f"{name}.log"
        with log.open("a") as output:
            popen = subprocess.Popen(
                command, cwd=cwd, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output, text=True
            )
        self._started.append(popen)
        return Process(name, popen, log)


class Process:
    """Program that runs in the background."""

    def __init__(self, name: str, popen: subprocess.Popen[str], log: Path) -> None:
        self.name, self.popen, self.log = name, popen, log

    def wait_for(self, condition: Callable[[], bool], what: str) -> None:
        """Waits for something that this program does. Fails at once if the program ends."""
        try:
            wait_for(lambda: self.popen.poll() is not None or condition(), what)
        except TimeoutError as error:
            raise RuntimeError(f"{self.name}: {error}\n{self.tail()}") from None
        if self.popen.poll() is not None and not condition():
            raise RuntimeError(f"{self.name} ended, instead of: {what}\n{self.tail()}")

    def wait_for_port(self, port: int) -> None:
        self.wait_for(lambda: is_open(port), f"port {port}")

    def stop(self, how: signal.Signals = signal.SIGTERM) -> int:
        """Sends a signal, waits for the program's end, and returns its exit code."""
        self.popen.send_signal(how)
        return self.popen.wait(PATIENCE_S)

    def tail(self) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-30:])


def wait_for(condition: Callable[[], T | None], what: str, patience_s: float = PATIENCE_S) -> T:
    """Returns the first true result of `condition`. Raises `TimeoutError` if there is none within `patience_s`."""
    ends = time.monotonic() + patience_s
    while not (result := condition()):
        if time.monotonic() > ends:
            raise TimeoutError(f"{patience_s} s were not enough for: {what}")
        time.sleep(0.02)
    return result


def is_open(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def free_port() -> int:
    """Returns a free port of the loopback address that the system does not give to outgoing connections."""
    lowest = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    while True:
        port = random.randrange(10_000, lowest if lowest > 11_000 else 32_768)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            if port not in _TAKEN:
                _TAKEN.add(port)
                return port
