"""openidconnect, a Rust library, in a small web application: the program in the folder `rust`."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any

from testkit import environment
from testkit.apps.app import App, read_json

MANIFEST = Path(__file__).with_name("rust") / "Cargo.toml"
TARGET = environment.target() / "with-openidconnect"
ID_TOKEN_HOURS = 8


class Openidconnect(App):
    name = "openidconnect"
    needs = ("cargo",)
    can_refresh = True

    @classmethod
    def build(cls) -> None:
        subprocess.run(["cargo", "build", "--locked", "--manifest-path", MANIFEST, "--target-dir", TARGET], check=True)

    def start(self) -> None:
        tokens = ("--signing-algorithm", "ES256", "--id-token-lifetime", f"{ID_TOKEN_HOURS}h")
        settings = self.register("--redirect-uri", f"{self.url}/callback", *tokens)
        self.environment |= {
            "QUORID_CLIENT_ID": settings["client_id"],
            "QUORID_CLIENT_SECRET": settings["client_secret"],
        }
        self.background([TARGET / "debug/with-openidconnect", str(self.port), self.cluster.issuer])

    def begin(self) -> None:
        self.browser.open(f"{self.url}/login")

    def person(self) -> dict[str, Any]:
        claims = read_json(self.browser.page)
        if claims["exp"] - claims["iat"] != ID_TOKEN_HOURS * 3600:
            raise RuntimeError(f"the ID token has another lifetime than {ID_TOKEN_HOURS} hours: {claims}")
        return {"id": claims["sub"], "login name": claims["preferred_username"], "mail": claims["email"]}

    def refresh(self) -> bool:
        answer = self.browser.fetch(f"{self.url}/renew")
        if (answer.status, answer.text) == (401, "invalid_grant"):
            return False
        return bool(read_json(answer))
