"""oauth2-proxy, which protects web sites that have no login."""

from __future__ import annotations

from typing import ClassVar
from urllib.parse import quote

from testkit.apps.forward_auth import Guard
from testkit.apps.site_stub import Site


class Oauth2Proxy(Guard):
    name = "oauth2-proxy"
    needs = ("oauth2-proxy", "openssl")
    headers: ClassVar = {
        "login name": "X-Forwarded-Preferred-Username",
        "mail": "X-Forwarded-Email",
        "groups": "X-Forwarded-Groups",
    }
    stays_in_s = 60

    def start(self) -> None:
        self.site = Site()
        settings = self.register()["settings"]
        issuer = self.cluster.issuer.removeprefix("https://")
        own = f"--http-address=127.0.0.1:{self.port} --upstream=http://{self.site.address} --cookie-secure=false"
        script = f"exec {settings} {own} --whitelist-domain={issuer}"
        self.background(["sh", "-euc", script])

    def begin(self) -> None:
        super().begin()
        if self.browser.page.has_form("rd"):
            self.browser.submit("rd")

    def log_out(self) -> bool:
        target = quote(f"{self.cluster.issuer}/oauth2/logout?client_id={self.name}")
        self.browser.open(f"{self.url}/oauth2/sign_out?rd={target}")
        # Without an ID token, Quorid asks first.
        self.browser.submit("seal")
        return True
