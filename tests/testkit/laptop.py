"""The command line of an admin who has no certificate and no configuration."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from pathlib import Path

from .cluster import Cluster
from .processes import PATIENCE_S, Process


class Laptop:
    """A new home directory, on a host whose system trusts the cluster's CA."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.home = Path(tempfile.mkdtemp(dir=cluster.processes.folder))
        self.login_file = self.home / ".config/quorid/client.login"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.home), "SSL_CERT_FILE": str(cluster.authority)}
        self._logins = 0

    def attempt(self, *arguments: str, typed: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs a command with additional environment variables. It may fail."""
        command = [str(self.cluster.program), *arguments]
        environment = self.environment | variables
        return subprocess.run(command, env=environment, input=typed, text=True, capture_output=True, check=False)

    def run(self, *arguments: str, typed: str = "", **variables: str) -> str:
        result = self.attempt(*arguments, typed=typed, **variables)
        assert result.returncode == 0, result
        return result.stdout

    def begin_login(self, *options: str, browser: str = "true") -> tuple[Process, str]:
        """Starts `quorid login`. Returns it, and the URL to open or the code to enter.

        `browser` is the program that opens URLs. `true` leaves that to the test, and `false` fails.
        """
        self._logins += 1
        command = [str(self.cluster.program), "login", self.cluster.issuer, *options]
        environment = self.environment | {"BROWSER": browser}
        login = self.cluster.processes.start(f"login-{self.home.name}-{self._logins}", command, environment)
        prompt = re.compile(r"go to (\S+)\n" if browser == "true" else r"enter the code (\S+)\n")
        login.wait_for(lambda: bool(prompt.search(login.log.read_text())), "the prompt")
        return login, prompt.findall(login.log.read_text())[0]


def exit_code(login: Process) -> int:
    """Waits for the end of a login."""
    return login.popen.wait(PATIENCE_S)
