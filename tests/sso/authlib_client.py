"""Authlib, a Python library, in a small web application with Flask."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

from testkit.apps.app import App, read_json


class Authlib(App):
    name = "authlib"
    needs = ()
    asks_consent = True
    can_refresh = True

    def start(self) -> None:
        settings = self.register("--redirect-uri", f"{self.url}/callback", "--consent")
        self.register_logout(f"{self.url}/")
        self.environment |= {
            "REQUESTS_CA_BUNDLE": str(self.cluster.authority),
            "QUORID_CLIENT_ID": settings["client_id"],
            "QUORID_CLIENT_SECRET": settings["client_secret"],
        }
        site = Path(__file__).with_name("authlib_site.py")
        self.background([sys.executable, "-B", site, str(self.port), settings["discovery_url"]])

    def begin(self) -> None:
        self.browser.open(f"{self.url}/login")

    def person(self) -> dict[str, Any]:
        user = read_json(self.browser.page)
        return {
            "login name": user["preferred_username"],
            "name": user["name"],
            "mail": user["email"],
            "groups": user["groups"],
        }

    def log_out(self) -> bool:
        self.browser.open(f"{self.url}/logout")
        return True

    def refresh(self) -> bool:
        return self.browser.fetch(f"{self.url}/renew").status == 200
