"""Reverse proxies that ask Quorid who may open an application, or that stand in front of Quorid.

Their lines are those of `quorid app create` and of docs/operations/reverse-proxy.md. Only what every site of the proxy
needs is added: addresses, a certificate and folders.
"""

from __future__ import annotations

import re
import textwrap
from abc import abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import Any, ClassVar

from testkit.apps.app import App, read_json
from testkit.apps.site_stub import Site
from testkit.browser import Browser, BrowserError
from testkit.paths import TOP

PAGE = TOP / "docs/operations/reverse-proxy.md"


class Guard(App):
    """Program in front of an application that has no login, and shows the requests that it gets."""

    site: Site
    # Headers that describe the person, by the keys of `ANA`.
    headers: ClassVar[dict[str, str]]
    # Time for which a person stays in without Quorid's consent, as `quorid app create` promises.
    stays_in_s: ClassVar[int] = 0

    def begin(self) -> None:
        self.browser.open(f"{self.url}/page?a=b")

    def person(self) -> dict[str, Any]:
        request = read_json(self.browser.page)
        if not request["path"].endswith("/page?a=b"):
            raise RuntimeError(f"the login leads to another page: {request['path']}")
        known = {key: request.get(header, "") for key, header in self.headers.items()}
        return {**known, "groups": known["groups"].split(",")}


class ForwardAuth(Guard):
    preset: ClassVar[str]
    headers: ClassVar = {
        "login name": "Remote-User",
        "name": "Remote-Name",
        "mail": "Remote-Email",
        "groups": "Remote-Groups",
    }
    can_refresh = True
    # Path below which the application lives.
    path = ""

    def start(self) -> None:
        self.url, self.site = f"https://127.0.0.1:{self.port}{self.path}", Site()
        lines = self.register("--preset", self.preset)["settings"]
        self.protect(lines.replace("APPLICATION", self.site.address))

    def start_front(self, server: str) -> None:
        """Serves the issuer. `server` is the address of Quorid's port for proxies."""
        self.url = f"https://localhost:{self.port}"
        values = {f"10.0.0.{number}:7480": server for number in (1, 2, 3)}
        self.front({**values, "id.example.org": "localhost"})
        self.wait_for_status(f"{self.url}/readyz", lambda status: status == 200)

    @abstractmethod
    def protect(self, lines: str) -> None:
        """Starts the proxy with the printed lines."""

    @abstractmethod
    def front(self, values: dict[str, str]) -> None:
        """Starts the proxy with the documented lines, in which `values` replace the examples."""

    def wait_for_status(self, url: str, is_ready: Callable[[int], bool]) -> None:
        """Traefik listens before it has read its certificate and routes."""

        def answers() -> bool:
            try:
                return is_ready(Browser(self.cluster.authority).fetch(url).status)
            except BrowserError:
                return False

        assert self.process
        self.process.wait_for(answers, f"an answer of {url}")

    def write(self, name: str, text: str) -> Path:
        (self.folder / name).write_text(text)
        return self.folder / name

    def log_out(self) -> bool:
        self.log_out_of_quorid()
        return True

    def refresh(self) -> bool:
        # The proxy asks before each request.
        self.begin()
        return not self.browser.page.has_form("name", "password")


class Caddy(ForwardAuth):
    name = preset = "caddy"
    needs = ("caddy",)

    def protect(self, lines: str) -> None:
        options = "admin off\nauto_https disable_redirects\ndefault_bind 127.0.0.1\ndefault_sni 127.0.0.1"
        site = lines.replace("{\n", f"{{\ntls {self.cluster.certificate} {self.cluster.key}\n", 1)
        file = self.write("Caddyfile", f"{{\n{options}\n}}\n{site}\n")
        self.background([self.needs[0], "run", "--config", file])

    def front(self, values: dict[str, str]) -> None:
        self.protect(documented("Caddy, in the `Caddyfile`:", {**values, "id.example.org": f"localhost:{self.port}"}))


class DebianCaddy(Caddy):
    """Before 2.11, Caddy has other defaults for `Host` and for missing headers."""

    name = "caddy-debian"
    needs = ("/usr/bin/caddy",)


class Traefik(ForwardAuth):
    name = preset = "traefik"
    needs = ("traefik",)

    def protect(self, lines: str) -> None:
        middleware = re.findall(r"middlewares:\s+(\S+):", lines)[0]
        router = f"rule: PathPrefix(`{self.path}/`), middlewares: [{middleware}], service: site, tls: {{}}"
        service = f'loadBalancer: {{servers: [{{url: "http://{self.site.address}"}}]}}'
        self.run(f"{lines}\n  routers:\n    site: {{{router}}}\n  services:\n    site: {{{service}}}")
        self.wait_for_status(f"{self.url}/.quorid/callback", lambda status: status != 404)

    def front(self, values: dict[str, str]) -> None:
        flag = documented("Name those proxies in its static configuration:", {"10.0.0.6,": ""})
        self.run(documented("Traefik, in a file of dynamic configuration:", values), flag.strip())

    def run(self, routes: str, *flags: str) -> None:
        tls = f"tls:\n  certificates: [{{certFile: {self.cluster.certificate}, keyFile: {self.cluster.key}}}]"
        file = self.write("routes.yaml", f"{routes}\n{tls}\n")
        own = [f"--entryPoints.websecure.address=127.0.0.1:{self.port}", f"--providers.file.filename={file}"]
        self.background(["traefik", "--global.checkNewVersion=false", *own, *flags])


class Nginx(ForwardAuth):
    name = preset = "nginx"
    needs = ("nginx",)

    def protect(self, lines: str) -> None:
        tls = f"ssl_certificate {self.cluster.certificate}; ssl_certificate_key {self.cluster.key};"
        # Some sites allow underscores, and the lines must be safe there too.
        self.run(f"server {{\nlisten 127.0.0.1:{self.port} ssl; {tls} underscores_in_headers on;\n{lines}\n}}")

    def front(self, values: dict[str, str]) -> None:
        own = {
            "listen 443": f"listen 127.0.0.1:{self.port}",
            "/etc/ssl/id.example.org.pem": str(self.cluster.certificate),
            "/etc/ssl/id.example.org.key": str(self.cluster.key),
        }
        self.run(documented("nginx:", {**own, **values}))

    def run(self, servers: str) -> None:
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        folders = "".join(f"{kind}_temp_path {self.folder}/{kind};\n" for kind in kinds)
        main = f"daemon off; master_process off; pid {self.folder}/pid; error_log stderr; events {{}}"
        file = self.write("nginx.conf", f"{main}\nhttp {{\naccess_log off;\n{folders}{servers}\n}}\n")
        self.background(["nginx", "-e", "stderr", "-c", file])


def documented(below: str, values: dict[str, str]) -> str:
    """Returns the block of the page that follows the text `below`."""
    [block] = re.findall(rf"{re.escape(below)}\n\n((?:    .*\n)+)", PAGE.read_text())
    text: str = textwrap.dedent(block)
    for old, new in values.items():
        text = text.replace(old, new)
    return text
