"""The table of who gets in: each proxy, with the issuer reached directly and behind each proxy, for each visitor.

A visitor is in if the application behind the proxy gets a request.
"""

from __future__ import annotations

import contextlib
import json
import secrets
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from oauth2_proxy import Oauth2Proxy

from testkit import Browser, Cluster, Processes, free_port
from testkit.apps.app import PASSWORD, App, read_json
from testkit.apps.forward_auth import Caddy, DebianCaddy, ForwardAuth, Guard, Nginx, Traefik
from testkit.apps.site_stub import Site
from testkit.browser import BrowserError, Cookie

GUARDS: list[type[Guard]] = [Oauth2Proxy, Nginx, DebianCaddy, Caddy, Traefik]
MANY = [f"department-finance-project-{number:04}-reviewer" for number in range(300)]
PERSONS: dict[str, dict[str, Any]] = {
    "ana": {"name": "Ana Lima", "mail": "ana@example.org", "groups": ["engineers"]},
    "outsider": {"name": "Ben Adler", "mail": "ben@example.org", "groups": ["sales"]},
    "leaver": {"name": "Cem Kaya", "mail": "cem@example.org", "groups": ["engineers"]},
    "idler": {"name": "Dan Moss", "mail": "dan@example.org", "groups": ["engineers"]},
    # No proxy may expand her name, or fill in her missing address.
    "odd": {"name": "Eva {env.HOME} $host", "mail": "", "groups": [*MANY, "engineers"]},
}
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13"}


def test(program: Path, apps: list[type[App]], folder: Path) -> list[str]:
    """Prints the table for the proxies among `apps`, and returns its failures."""
    guards = [it for it in GUARDS if it in apps]
    if not guards:
        return []

    def test_front(front: type[ForwardAuth] | None) -> Table:
        own = folder / (f"behind-{front.name}" if front else "direct")
        own.mkdir()
        with Processes(own) as processes, Cluster(program, processes, "--servers", "1", "--timing", "busy") as cluster:
            table = Table(cluster, own, front)
            table.start(guards)
            table.run()
            return table

    fronts = [None, *(it for it in guards if issubclass(it, ForwardAuth))]
    with ThreadPoolExecutor(len(fronts)) as pool:
        tables = list(pool.map(test_front, fronts))
    for table in tables:
        for guard, passed in table.passed.items():
            print(f"ok: {guard.name}, issuer {table.folder.name}: {', '.join(passed)}")
    return [failure for table in tables for failure in table.failures]


class Table:
    """Rows for one way to reach the issuer."""

    def __init__(self, cluster: Cluster, folder: Path, front: type[ForwardAuth] | None) -> None:
        self.cluster, self.folder, self.is_direct = cluster, folder, front is None
        self.passed: dict[Guard, list[str]] = {}
        self.failures: list[str] = []
        self.browsers: dict[tuple[Guard, str], Browser] = {}
        # When the first logins were complete.
        self.admitted: dict[Guard, float] = {}
        if front:
            server = f"127.0.0.1:{free_port()}"
            config = cluster.directory / "s1.toml"
            config.write_text(f'http_listen = "{server}"\n{config.read_text()}')
            cluster.restart()
            proxy = front(cluster, folder, "front")
            proxy.start_front(server)
            cluster.issuer = proxy.url
        cluster.run("sso", "init", cluster.issuer)
        rows = [f"{name},{it['name']},{it['mail']},{';'.join(it['groups'])},{PASSWORD}" for name, it in PERSONS.items()]
        (folder / "persons.csv").write_text("\n".join(["login_name,real_name,mail,groups,password", *rows, ""]))
        cluster.run("import", str(folder / "persons.csv"))
        self.sessions = {name: Browser(cluster.authority) for name in PERSONS}
        for name, browser in self.sessions.items():
            browser.open(f"{cluster.issuer}/login")
            assert not browser.submit(name=name, password=PASSWORD).has_form("name", "password"), browser.page

    def start(self, classes: list[type[Guard]]) -> None:
        for kind in classes:
            guards = [kind(self.cluster, self.folder)]
            if self.is_direct and issubclass(kind, ForwardAuth):
                below = kind(self.cluster, self.folder, f"{kind.name}-below-path")
                below.path = "/wiki"
                guards.append(below)
            for guard in guards:
                guard.start()
                self.passed[guard] = []
                # Early, because oauth2-proxy asks again only after a while.
                self.check([guard], self.first_logins)

    def run(self) -> None:
        guards = list(self.passed)
        proxies: list[Guard] = [guard for guard in guards if isinstance(guard, ForwardAuth)]
        self.cluster.run("disable", "leaver")
        self.check(guards, self.stranger, self.member, self.outsider, self.forging_stranger)
        self.check(guards, self.forging_member)
        self.check(proxies, self.hop_headers, self.scripts, self.sizes)
        self.check(sorted(guards, key=lambda it: it.stays_in_s), self.disabled)
        self.cluster.stop()
        # A Caddy in front tries for five seconds.
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda it: self.check([it], self.quorid_down), guards))
        if self.is_direct:
            # Traefik cannot look into an answer.
            self.check([it for it in proxies if not isinstance(it, Traefik)], self.foreign_200)
            self.cluster.run("cert", "ca", "--out", str(self.folder / "other"))
            self.cluster.run("cert", "server", "s1", "--host", "localhost", "--ca", str(self.folder / "other"))
            self.check(proxies, self.foreign_certificate)

    def check(self, guards: list[Guard], *checks: Callable[[Guard], None]) -> None:
        for guard in guards:
            for check in checks:
                name = check.__name__.replace("_", " ")
                try:
                    check(guard)
                    self.passed[guard].append(name)
                except (AssertionError, BrowserError, RuntimeError, ValueError) as error:
                    self.failures.append(f"error: {guard.name}, issuer {self.folder.name}: {name}: {error}"[:900])

    def stranger(self, guard: Guard) -> None:
        with kept_out(guard):
            assert self.visit(guard, "").page.has_form("name", "password"), guard.browser.page

    def member(self, guard: Guard) -> None:
        self.admit(guard, "ana")

    def outsider(self, guard: Guard) -> None:
        with kept_out(guard):
            assert self.visit(guard, "outsider").page.status == 403, guard.browser.page

    def forging_stranger(self, guard: Guard) -> None:
        with kept_out(guard):
            for name in ("", "outsider"):
                for address in (f"{guard.url}/", f"{guard.url}/.quorid/callback"):
                    self.browser(guard, name).fetch(f"{guard.url}/page", headers=forged(guard, address))

    def forging_member(self, guard: Guard) -> None:
        # oauth2-proxy admits nobody without a mail address.
        for name in ("ana", "odd") if isinstance(guard, ForwardAuth) else ("ana",):
            browser = self.admit(guard, name)
            browser.page = browser.fetch(browser.page.url, headers=forged(guard, "https://other.invalid/"))
            assert "forged" not in browser.page.text, browser.page
            check_person(guard, name)

    def hop_headers(self, guard: Guard) -> None:
        """A member neither removes the headers about her, nor opens a tunnel in which she could send her own."""
        ana = self.admit(guard, "ana")
        for headers in ({"Connection": "Remote-User, Remote-Groups"}, {"Connection": "Upgrade", "Upgrade": "h2c"}):
            page = ana.fetch(f"{guard.url}/page", headers=headers)
            if page.status < 400:
                request = read_json(page)
                assert (request.get("Remote-User"), request.get("Remote-Groups")) == ("ana", "engineers"), request
                assert isinstance(guard, Traefik) or request.get("Upgrade") != "h2c", request

    def scripts(self, guard: Guard) -> None:
        stranger, ana, url = self.browser(guard, ""), self.admit(guard, "ana"), f"{guard.url}/api"
        for headers in ({"Sec-Fetch-Mode": "cors", "Accept": "*/*"}, {"Sec-Fetch-Mode": "websocket", **WEBSOCKET}):
            with kept_out(guard):
                assert (page := stranger.fetch(url, headers=headers)).status == 401, page
            request = read_json(ana.fetch(url, headers=headers))
            assert (request["Remote-User"], request.get("Upgrade")) == ("ana", headers.get("Upgrade")), request
        assert json.loads(read_json(ana.fetch(url, {"a": 1}))["body"]) == {"a": 1}

    def sizes(self, guard: Guard) -> None:
        browser = Browser(self.cluster.authority)
        # nginx takes 8 KiB in a line.
        for number in range(2 if isinstance(guard, Nginx) else 4):
            browser.cookies["127.0.0.1", "/", f"folder{number}"] = Cookie("Entwürfe" * 450, False, "lax")
        url = f"{guard.url}/explore?panes={secrets.token_urlsafe(2600)}"
        browser.open(url)
        page = browser.submit(name="odd", password=PASSWORD)
        assert (page.status, page.url) == (200, url), f"status {page.status} at {page.url[:80]}"

    def first_logins(self, guard: Guard) -> None:
        for name in ("ana", "leaver", "idler"):
            self.admit(guard, name)
        self.admitted[guard] = time.monotonic()

    def disabled(self, guard: Guard) -> None:
        if guard.stays_in_s:
            # The promise is a time, so the test lets it pass. It does not end the session of a member.
            time.sleep(max(0, self.admitted.get(guard, 0) + guard.stays_in_s + 2 - time.monotonic()))
            read_json(self.browser(guard, "ana").fetch(f"{guard.url}/page"))
        with kept_out(guard):
            page = self.visit(guard, "leaver").submit(name="leaver", password=PASSWORD)
            assert page.has_form("name", "password"), page

    def quorid_down(self, guard: Guard) -> None:
        """The idler is a member whose last request is older than `stays_in_s`."""
        with kept_out(guard):
            assert (page := self.browser(guard, "idler").fetch(f"{guard.url}/page")).status >= 400, page

    def foreign_200(self, guard: Guard) -> None:
        self.ask_impostor(guard, Site(self.cluster.certificate), reached=True)

    def foreign_certificate(self, guard: Guard) -> None:
        self.ask_impostor(guard, Site(self.folder / "other/s1.crt", {"Remote-User": "ana"}), reached=False)

    def ask_impostor(self, guard: Guard, impostor: Site, *, reached: bool) -> None:
        """Has another server answer at Quorid's address."""
        self.cluster.balancer.server_ports[:] = [impostor.server_port]
        with kept_out(guard):
            page = self.browser(guard, "").fetch(f"{guard.url}/page", headers={"Remote-User": "ana"})
        assert page.status >= 500, page
        assert bool(impostor.requests) == reached, f"the other server got {impostor.requests} requests"

    def browser(self, guard: Guard, name: str) -> Browser:
        """Returns a person's browser for one proxy, which has a session at the issuer. A stranger has no name."""
        if (guard, name) not in self.browsers:
            browser = self.browsers[guard, name] = Browser(self.cluster.authority)
            browser.cookies.update(self.sessions[name].cookies if name else {})
        return self.browsers[guard, name]

    def visit(self, guard: Guard, name: str) -> Browser:
        guard.browser = self.browser(guard, name)
        guard.begin()
        return guard.browser

    def admit(self, guard: Guard, name: str) -> Browser:
        browser = self.visit(guard, name)
        check_person(guard, name)
        return browser


def check_person(guard: Guard, name: str) -> None:
    known, person = guard.person(), {"login name": name, **PERSONS[name]}
    known["groups"].sort()
    assert known == {key: person[key] for key in known}, known


@contextlib.contextmanager
def kept_out(guard: Guard) -> Iterator[None]:
    before = guard.site.requests
    try:
        yield
    finally:
        assert guard.site.requests == before, "the application got the request"


def forged(guard: Guard, address: str) -> dict[str, str]:
    """Headers that only the proxy should send. Many applications read `_` in a name as `-`."""
    person = {name: "forged" for it in guard.headers.values() for name in (it, it.replace("-", "_"))}
    return {**person, "X-Original-URL": address, "X-Quorid-URL": address, "X-Forwarded-Uri": "/.quorid/callback"}
