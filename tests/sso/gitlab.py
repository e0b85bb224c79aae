"""The login of GitLab."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Any

from testkit.apps.app import App, read_json


class Gitlab(App):
    name = "gitlab"
    needs = ("ruby",)

    @classmethod
    def missing(cls) -> list[str]:
        # The folder of the library has its version in its name.
        check = ["ruby", "-e", "require 'omniauth_openid_connect'"]
        has_library = shutil.which("ruby") and subprocess.run(check, capture_output=True, check=False).returncode == 0
        return [] if has_library else ["ruby-omniauth-openid-connect"]

    def start(self) -> None:
        settings = self.folder / "gitlab.rb"
        settings.write_text(self.register()["settings"])
        site = Path(__file__).with_name("gitlab_site.rb")
        self.background(["ruby", site, str(self.port), settings, self.cluster.authority])

    def begin(self) -> None:
        self.browser.open(f"{self.url}/users/sign_in")
        self.browser.submit()

    def person(self) -> dict[str, Any]:
        user = read_json(self.browser.page)
        data = user["info"]
        return {"id": user["uid"], "login name": data["nickname"], "name": data["name"], "mail": data["email"]}
