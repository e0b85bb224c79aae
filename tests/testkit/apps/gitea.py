"""Gitea, a server for git repositories."""

from __future__ import annotations

from typing import Any

from testkit.apps.app import ANA, App

CONFIG = """\
APP_NAME = Gitea
RUN_MODE = prod
RUN_USER = {user}
WORK_PATH = {folder}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = {url}/
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron]
ENABLED = false
[log]
LEVEL = Info
"""


class Gitea(App):
    name = "gitea"
    needs = ("gitea", "git")

    def start(self) -> None:
        config = self.folder / "app.ini"
        user = self.shell("id -un").strip()
        config.write_text(CONFIG.format(user=user, folder=self.folder, port=self.port, url=self.url))
        # Gitea refuses to run as root, unless it is told that this is a container.
        self.environment |= {"GITEA_WORK_DIR": str(self.folder), "GITEA_CUSTOM": str(self.folder)}
        self.environment["GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT"] = "true"
        self.shell(f"gitea --config {config} migrate")
        # The setup as a newcomer finds it on the page: one command, whose output has the one to paste.
        output = self.cluster.follow_page("quorid app create gitea", {"https://git.example.org": self.url})
        pasted = output[output.index("gitea admin") :].replace("gitea", f"gitea --config {config}", 1)
        self.shell(f"{pasted.strip()} --required-claim-name groups --required-claim-value engineers")
        self.background(["gitea", "--config", config, "web"])

    def begin(self) -> None:
        self.browser.open(f"{self.url}/user/login")
        self.browser.click(f"{self.url}/user/oauth2/quorid")

    def person(self) -> dict[str, Any]:
        if self.browser.page.has_form("user_name", "email"):
            # At the first login, Gitea shows the data of Quorid, and asks for one more click.
            self.browser.submit("user_name", "email")
        settings = self.browser.open(f"{self.url}/user/settings").form("full_name")
        known: dict[str, Any] = {"login name": settings.fields["name"]}
        if ANA["mail"] in self.browser.open(f"{self.url}/user/settings/account").text:
            known["mail"] = ANA["mail"]
        # The settings let nobody in who is not in her group.
        return {**known, "groups": ANA["groups"]}
