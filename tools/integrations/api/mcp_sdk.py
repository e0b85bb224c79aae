"""The `mcp` SDK: as the page's MCP server, and as clients that find Quorid through that server."""

from __future__ import annotations

import asyncio
import contextlib
import json
import ssl
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import mcp
from guide import Guide
from mcp.client.auth.extensions.client_credentials import SignedJWTParameters
from mcp.client.oauth import BrowserAuth, ClientCredentialsAuth, OAuthError

from clients import PASSWORD, Client, Key, account_id, add_person, call, refusal_link
from testkit import Browser
from testkit.checks import expect


def test(guide: Guide) -> None:
    guide.start("mcp", guide.mcp_port)
    url = f"http://127.0.0.1:{guide.mcp_port}/mcp"
    with published_document(guide) as fetched:
        guide.follow("agents")
        test_persons(guide, url)
    expect("only `quorid app add` has fetched a metadata document", fetched, ["/client.json"])
    test_machines(guide, url)


def test_persons(guide: Guide, url: str) -> None:
    ana = account_id(guide.cluster, "ana")
    add_person(guide.cluster, "visitor")

    def log_in(person: Person, document: str | None = None, redirect_uri: str | None = None) -> str:
        options = {"redirect_uri": redirect_uri, "client_metadata_url": document, "open_url": person.open}
        return whoami(url, BrowserAuth("Assistant", **options))

    for way, document, client_id in [
        ("a metadata document", guide.document_url, guide.document_url),
        ("registration", None, "agents"),
    ]:
        person = Person(guide, "ana")
        expect(f"an MCP client calls a tool for a person, by {way}", log_in(person, document), f"{ana} by {client_id}")
        shown = [it for it in ("127.0.0.1", "notes:read") if it in person.consent]
        expect("she was asked, with the redirect host and the scope", shown, ["127.0.0.1", "notes:read"])
        expect("a person outside the groups is refused", log_in(Person(guide, "visitor"), document), "access_denied")

    unknown = guide.document_url.replace("client.json", "unknown.json")
    expect("a document that no operator accepted is refused", log_in(Person(guide, "ana"), unknown), "status 400")
    elsewhere = log_in(Person(guide, "ana"), redirect_uri="http://127.0.0.1:0/{issuer_hash}/elsewhere")
    expect("another redirect URI cannot register", elsewhere, "invalid_redirect_uri")


def test_machines(guide: Guide, url: str) -> None:
    cluster = guide.cluster

    def ask(machine: Client) -> str:
        credential: dict[str, Any] = {"client_secret": machine.credential}
        if isinstance(key := machine.credential, Key):
            signer = SignedJWTParameters(
                issuer=machine.name, subject=machine.name, signing_key=key.private, signing_algorithm=key.algorithm
            )
            credential = {"assertion_provider": signer.create_assertion_provider()}
        options = {"issuer": cluster.issuer, "client_id": machine.name, "scopes": ["notes:read"], **credential}
        return whoami(url, ClientCredentialsAuth(url, **options))

    for name, way, key in [("indexer", "a client secret", None), ("crawler", "private_key_jwt", Key.generate("ES256"))]:
        machine = Client.add(cluster, name, "--calls", "notes", group="staff", key=key)
        expect(f"an MCP client calls a tool by {way}", ask(machine), f"{account_id(cluster, name)} by {name}")

    reports = Client(cluster, "reports", guide.secret("reports"))
    expect("a machine of another API gets no token", ask(reports), "invalid_target")
    expect("its own token does not open the MCP server", call(url, reports.token(), "POST").status_code, 401)
    scribe = Client.add(cluster, "scribe", "--calls", "notes", group="accounting")
    expect("a machine of another group gets no token", ask(scribe), "invalid_scope")
    expect("its token with another scope does not open the server", call(url, scribe.token(), "POST").status_code, 403)


def whoami(url: str, auth: Any) -> str:
    """Calls the server's tool. Returns its answer, or the reason why the client got no token."""

    async def ask() -> str:
        async with mcp.Client(url, auth=auth) as client:
            return str((await client.call_tool("whoami")).content[0].text)

    try:
        return asyncio.run(ask())
    except OAuthError as error:
        return str(error.error_code or error)


class Person:
    """Person at a browser, who logs in and gives consent."""

    def __init__(self, guide: Guide, name: str) -> None:
        self.name, self.browser = name, Browser(guide.cluster.authority)
        # The page that asked for consent.
        self.consent = ""

    async def open(self, url: str) -> None:
        await asyncio.to_thread(self._log_in, url)

    def _log_in(self, url: str) -> None:
        browser = self.browser
        if browser.open(url).has_form("name", "password"):
            browser.submit(name=self.name, password=PASSWORD)
        if browser.page.has_form("answer"):
            self.consent = str(browser.page).partition("): ")[2]
            browser.submit("answer")
        if link := refusal_link(browser.page):
            browser.click(link)
        if not browser.page.url.startswith("http://127.0.0.1"):
            # Otherwise the SDK would wait for the browser for minutes.
            raise OAuthError(f"status {browser.page.status}")


@contextlib.contextmanager
def published_document(guide: Guide) -> Iterator[list[str]]:
    """Serves a client's metadata document. Yields the paths that are requested."""
    fetched: list[str] = []
    document = {
        "client_id": guide.document_url,
        "client_name": "Assistant",
        "redirect_uris": ["http://127.0.0.1/cimd/callback"],
        "grant_types": ["authorization_code", "refresh_token"],
        "token_endpoint_auth_method": "none",
    }

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            fetched.append(self.path)
            body = json.dumps(document).encode()
            self.send_response_only(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(guide.cluster.certificate, guide.cluster.key)
    with HTTPServer(("127.0.0.1", guide.document_port), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield fetched
        finally:
            server.shutdown()
