"""Vault, a store for secrets, whose command line logs in by a browser."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

from testkit import free_port
from testkit.apps.app import App

ROOT_TOKEN = "root"
LOGIN_URL = re.compile(r"^\s*(https://\S+/oauth2/authorize\S+)", re.MULTILINE)

# Gives a policy to the members of a group.
GROUP = """
accessor=$(vault read -field=accessor sys/auth/oidc)
group=$(vault write -field=id identity/group name=engineers type=external policies=engineers)
vault write identity/group-alias name=engineers mount_accessor="$accessor" canonical_id="$group"
"""


class Vault(App):
    name = "vault"
    needs = ("vault",)

    def start(self) -> None:
        self.environment |= {"VAULT_ADDR": self.url}
        address = f"-dev-listen-address=127.0.0.1:{self.port}"
        self.background(["vault", "server", "-dev", "-dev-no-store-token", f"-dev-root-token-id={ROOT_TOKEN}", address])
        self.operator = {**self.environment, "VAULT_TOKEN": ROOT_TOKEN}
        self.shell(self.register()["settings"], self.operator)
        self.shell(GROUP, self.operator)

    def begin(self) -> None:
        # The command listens at a port, to which the browser returns.
        self.callback_port = free_port()
        command: list[str | Path] = ["vault", "login", "-method=oidc", "-no-store", "-format=json"]
        command += ["skip_browser=true", "listenaddress=127.0.0.1", f"port={self.callback_port}"]
        self.login = self.cluster.processes.start(f"vault-login-{self.callback_port}", command, self.environment)
        self.login.wait_for(lambda: bool(LOGIN_URL.search(self.login.log.read_text())), "the address to open")
        found = LOGIN_URL.search(self.login.log.read_text())
        assert found
        self.browser.open(found[1])

    def callback(self) -> str:
        return f"http://localhost:{self.callback_port}"

    def person(self) -> dict[str, Any]:
        if self.login.popen.wait(30):
            raise RuntimeError(f"vault login failed: {self.login.tail()}")
        # Below other lines, the output is JSON.
        output = self.login.log.read_text()
        login = json.loads(output[output.index("\n{") :])["auth"]
        entity = self.shell(f"vault read -format=json identity/entity/id/{login['entity_id']}", self.operator)
        return {"id": json.loads(entity)["data"]["aliases"][0]["name"], "groups": login["identity_policies"]}
