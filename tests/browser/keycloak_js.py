#!/usr/bin/env -S PYTHONPATH=tests python3
"""Runs keycloak-js in Chromium against a migrated realm, with Quorid's URL as its only change.

    KEYCLOAK_JS=FILE keycloak_js.py         runs the tests; FILE is lib/keycloak.js of the package keycloak-js
    KEYCLOAK_JS=FILE keycloak_js.py --can   only checks whether they can run: exit code 77 if not

The tests run $QUORID, or target/debug/quorid. They need what console.py needs.
"""

from __future__ import annotations

import json
import os
import re
import ssl
import subprocess
import tempfile
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import console

from testkit import Cluster, Processes, environment
from testkit.checks import expect
from testkit.chromium import launch_chromium

PAGE = """<!doctype html><script type="module">
import Keycloak from "/keycloak.js";
window.keycloak = new Keycloak({url: "%s", realm: "office", clientId: "shop"});
keycloak.init({onLoad: "check-sso", silentCheckSsoRedirectUri: `${location.origin}/silent.html`})
    .then(ok => document.title = ok ? "in" : "out", error => document.title = `failed: ${error}`);
</script>"""
SILENT = "<!doctype html><script>parent.postMessage(location.href, location.origin)</script>"


def serve(cluster: Cluster, library: Path) -> int:
    """Starts a single-page app, which has its page at every path. Returns its port."""
    files = {"/keycloak.js": ("text/javascript", library.read_text()), "/silent.html": ("text/html", SILENT)}
    for module in re.findall(r"^import .* from '\./(.*)'", library.read_text(), re.MULTILINE):
        files[f"/{module}"] = ("text/javascript", (library.parent / module).read_text())

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            kind, text = files.get(self.path, ("text/html", PAGE % cluster.issuer))
            self.send_response(200)
            self.send_header("Content-Type", kind)
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_: object) -> None:
            pass

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cluster.certificate, cluster.key)
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


def migrate(cluster: Cluster, origins: list[str]) -> None:
    """Migrates the realm, and runs the printed command for deep links."""
    shop = {
        "clientId": "shop",
        "publicClient": True,
        "redirectUris": [f"{origin}/*" for origin in origins],
        "webOrigins": ["+"],
    }
    password = {"type": "password", "value": console.PASSWORD}
    ana = {"id": "6f1d2c3b-4a59-4e68-9b77-000000000001", "username": "ana", "enabled": True, "credentials": [password]}
    file = cluster.processes.folder / "realm.json"
    roles = {"realm": [{"name": "buyer"}]}
    file.write_text(
        json.dumps({"realm": "office", "roles": roles, "clients": [shop], "users": [ana | {"realmRoles": ["buyer"]}]})
    )
    cluster.run("sso", "init", cluster.issuer)
    command = [cluster.program, "migrate", "keycloak", file]
    report = subprocess.run(command, env=cluster.environment, capture_output=True, text=True, check=False)
    cluster.run(*(report.stdout + report.stderr).split("if it uses PKCE: quorid ")[1].splitlines()[0].split())


def state(page: Any) -> str:
    page.wait_for_function("/^(in|out|failed.*)$/.test(document.title)")
    return str(page.title())


def test(chromium: Any, origin: str, *, is_same_site: bool) -> None:
    context = chromium.new_context()
    page = context.new_page()
    deep_link = f"{origin}/orders/17?tab=lines#/details"
    page.goto(deep_link)
    expect(f"{origin}: a visitor is not logged in", state(page), "out")
    page.evaluate("void keycloak.login()")
    page.locator("input[name=name]").fill("ana")
    page.locator("input[name=password]").fill(console.PASSWORD)
    page.keyboard.press("Enter")
    expect("a login returns to the deep link", (state(page), page.url), ("in", deep_link))
    expect("the token has the realm's role", page.evaluate("keycloak.hasRealmRole('buyer')"), True)
    expect("the tokens are refreshed", page.evaluate("keycloak.updateToken(-1)"), True)
    expect("the profile loads", page.evaluate("keycloak.loadUserProfile()")["username"], "ana")

    tab = context.new_page()
    loads: list[str] = []
    tab.on(
        "request",
        lambda request: (
            loads.append(request.url) if request.frame == tab.main_frame and request.is_navigation_request() else None
        ),
    )
    tab.goto(f"{origin}/cart")
    expect(
        "another tab is logged in, within a site without a redirect",
        (state(tab), len(loads) == 1),
        ("in", is_same_site),
    )

    page.evaluate("document.title = ''; void keycloak.logout()")
    expect("a logout returns to the page", (state(page), page.url), ("out", deep_link))
    if is_same_site:
        tab.wait_for_function("!keycloak.authenticated")
    else:
        expect(
            "the other tab cannot refresh", tab.evaluate("keycloak.updateToken(-1).catch(() => 'refused')"), "refused"
        )
    context.close()


def main() -> None:
    library = Path(os.environ.get("KEYCLOAK_JS", ""))
    if not library.is_file():
        environment.fail("KEYCLOAK_JS names no file", "set it to lib/keycloak.js of the package keycloak-js", code=77)
    program, _ = console.prepare(__doc__)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        launch_chromium("--ignore-certificate-errors") as chromium,
        Cluster(program, processes, "--servers", "1") as cluster,
    ):
        port = serve(cluster, library)
        same_site, cross_site = f"https://localhost:{port}", f"https://127.0.0.1:{port}"
        migrate(cluster, [same_site, cross_site])
        test(chromium, same_site, is_same_site=True)
        test(chromium, cross_site, is_same_site=False)


if __name__ == "__main__":
    main()
