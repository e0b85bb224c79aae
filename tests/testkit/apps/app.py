"""What the tests of all programs have in common."""

from __future__ import annotations

import json
import shutil
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

from testkit.browser import Browser, Page
from testkit.cluster import Cluster
from testkit.processes import Process, free_port

# The person who logs in, as the programs should know her. A program knows some of this.
PASSWORD = "four words of ana"
ANA: dict[str, Any] = {
    "login name": "ana",
    "name": "Ana Lima",
    "mail": "ana@example.org",
    "groups": ["engineers"],
}


class App(ABC):
    """Program that logs people in through Quorid, with the settings that `quorid app create` prints."""

    # Name of the program, and of its preset in `quorid app create`.
    name: str
    # Commands and files that must be installed.
    needs: ClassVar[tuple[str, ...]]
    # Whether Quorid asks people before the program gets their data.
    asks_consent: ClassVar[bool] = False
    # Whether the test can have the program ask Quorid again, by `refresh`.
    can_refresh: ClassVar[bool] = False
    # Whether Quorid tells the program when a session ends (back-channel logout).
    gets_notices: ClassVar[bool] = False

    def __init__(self, cluster: Cluster, folder: Path, name: str = "") -> None:
        self.name = name or self.name
        self.cluster = cluster
        self.folder = folder / self.name
        self.folder.mkdir(mode=0o755)
        # Browser of the person who uses the program.
        self.browser = Browser(cluster.authority)
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.process: Process | None = None
        # Programs must trust the cluster's authority, and must not use a proxy for addresses of this machine.
        self.environment = {
            **cluster.environment,
            "SSL_CERT_FILE": str(cluster.authority),
            "HOME": str(self.folder),
            "NO_PROXY": "127.0.0.1,localhost",
        }

    @classmethod
    def missing(cls) -> list[str]:
        """Returns what is not installed of the commands and files that the program needs."""
        return [it for it in cls.needs if not (shutil.which(it) or Path(it).is_file())]

    @classmethod  # noqa: B027
    def build(cls) -> None:
        """Compiles the program, if it is not an installed one."""

    def register(self, *options: str) -> dict[str, Any]:
        """Registers the program, and returns the settings to paste into it."""
        return self.cluster.run_json("app", "create", self.name, "--url", self.url, "--group", "engineers", *options)

    def register_logout(self, address: str) -> None:
        """Allows the program to send people to this address after a logout."""
        self.cluster.run("modify", self.name, "--add", f"logout_uri={address}")

    def background(self, command: list[str | Path]) -> Process:
        """Starts the program, and waits until it listens."""
        self.process = self.cluster.processes.start(self.name, command, self.environment)
        self.process.wait_for_port(self.port)
        return self.process

    def shell(self, script: str, environment: Mapping[str, str] | None = None) -> str:
        """Runs commands that somebody would paste into a terminal, and returns their output."""
        done = subprocess.run(
            ["sh", "-euc", script],
            env=environment or self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise RuntimeError(f"{self.name}: {script}\n{done.stdout}{done.stderr}")
        return done.stdout

    @abstractmethod
    def start(self) -> None:
        """Registers the program, and starts it."""

    @abstractmethod
    def begin(self) -> None:
        """Opens the program in the browser, and asks for a login."""

    def callback(self) -> str:
        """Beginning of the address at which the program gets the code."""
        return self.url

    @abstractmethod
    def person(self) -> dict[str, Any]:
        """Returns what the program knows of the person who has just logged in, with the keys of `ANA`."""

    def log_out(self) -> bool:
        """Logs out of the program and of Quorid. Returns False if the program cannot do that."""
        return False

    def log_out_of_quorid(self) -> None:
        """Logs out at Quorid's own page, which asks first."""
        self.browser.open(f"{self.cluster.issuer}/oauth2/logout")
        self.browser.submit("seal")

    def refresh(self) -> bool:
        """Has the program ask Quorid again about a person who has logged in. Returns whether it gets an answer."""
        raise NotImplementedError


def read_json(page: Page) -> Any:
    if page.status != 200:
        raise RuntimeError(str(page))
    return json.loads(page.text)
