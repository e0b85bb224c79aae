"""The cluster that delivers, and the commands with which an operator watches it."""

from __future__ import annotations

import json
import secrets
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from scim_client import Json, Scim

from testkit import Cluster, free_port, wait_for
from testkit.checks import expect


class Sender:
    """A cluster with single sign-on, and one scim2-server that has a tenant for each app."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.run, self.folder = cluster, cluster.run, cluster.processes.folder
        self.token, self._port = secrets.token_urlsafe(), free_port()
        self.token_file = self.folder / "token"
        self.token_file.write_text(f"{self.token}\n")
        server = Path(sys.executable).with_name("scim2-server")
        options = ["--port", str(self._port), f"--bearer-token={self.token}", "--dynamic-tenants"]
        process = cluster.processes.start("scim2-server", [server, *options])
        self.run("sso", "init", cluster.issuer)
        self.directory = provisioned(cluster)
        process.wait_for_port(self._port)

    def tenant(self, app: str) -> Scim:
        return Scim(f"http://127.0.0.1:{self._port}/{app}/v2", self.token)

    def add_app(self, app: str, group: str) -> None:
        self.run("app", "create", app, "--redirect-uri", f"https://{app}.example.org/callback", "--group", group)

    def add_scim(self, app: str, url: str, *options: str) -> None:
        self.run("provisioning", "create", app, "--scim", url, "--secret-file", str(self.token_file), *options)

    def add_people(self, group: str, *names: str) -> None:
        """Creates persons, and a group of them."""
        ids = [self.directory.create("User", userName=name, displayName=name.title()) for name in names]
        self.directory.create("Group", displayName=group, members=[{"value": it} for it in ids])

    def status(self, app: str) -> Json:
        status: Json = self.cluster.run_json("provisioning", "show", app)
        return status

    def wait_until(self, app: str, condition: Callable[[Json], object], what: str) -> Json:
        """Waits for a condition of a receiver's status, and returns that."""
        status: Json = {}

        def holds() -> bool:
            status.update(self.status(app))
            return bool(condition(status))

        try:
            wait_for(holds, what)
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {status}") from None
        return status

    def settle(self, app: str) -> None:
        """Waits until a receiver has all changes so far."""
        self.wait_until(app, lambda it: it["state"] == "current" and it["lag"] is None, f"{app} is current")

    def attempt(self, *arguments: str) -> tuple[int, str]:
        """Runs a command that may fail. Returns its exit code, and all of its output."""
        command: list[str | Path] = [self.cluster.program, *arguments]
        done = subprocess.run(command, env=self.cluster.environment, text=True, capture_output=True, check=False)
        return done.returncode, done.stdout + done.stderr

    def changes(self, since: int) -> list[Json]:
        output = self.run("changes", "--since", str(since), "--output", "json")
        return [json.loads(line) for line in output.splitlines()]


def provisioned(cluster: Cluster) -> Scim:
    """Gives a cluster a service that manages its people by SCIM."""
    cluster.run("create", "provisioner", "--service")
    cluster.run("group", "create", "provisioners", "--set", "role=user_manager")
    cluster.run("group", "add", "provisioners", "provisioner")
    token = cluster.run("token", "create", "provisioner", "--scope", "write").strip()
    return Scim(f"{cluster.issuer}/scim/v2", token, cluster.authority)


def expect_in(what: str, text: str, *parts: str) -> None:
    expect(what, [text for part in parts if part not in text], [])
