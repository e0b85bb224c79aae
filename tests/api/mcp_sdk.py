"""The `mcp` SDK: as the page's MCP server, and as clients that find Quorid through that server."""

from __future__ import annotations

import asyncio
from typing import Any

import mcp
from guide import Guide
from hosting import Documents, serve
from mcp.client.auth.extensions.client_credentials import SignedJWTParameters
from mcp.client.oauth import BrowserAuth, ClientCredentialsAuth, OAuthError

from clients import Client, Key, Person, account_id, add_person, call
from testkit.checks import expect


def test(guide: Guide) -> None:
    guide.start("mcp", guide.mcp_port)
    url = f"http://127.0.0.1:{guide.mcp_port}/mcp"
    documents = Documents()
    documents.by_path["/client.json"] = {
        "client_id": guide.document_url,
        "client_name": "Assistant",
        "redirect_uris": ["http://127.0.0.1/cimd/callback"],
        "grant_types": ["authorization_code", "refresh_token"],
        "token_endpoint_auth_method": "none",
    }
    with serve(guide.cluster, documents.answer, guide.document_port):
        guide.follow("agents")
        test_persons(guide, url)
    expect("only `quorid app create` has fetched a metadata document", documents.fetched, ["/client.json"])
    test_machines(guide, url)


def test_persons(guide: Guide, url: str) -> None:
    cluster = guide.cluster
    ana = account_id(cluster, "ana")
    add_person(cluster, "visitor")

    def log_in(person: Person, document: str | None = None, redirect_uri: str | None = None) -> str:
        async def open_url(address: str) -> None:
            await asyncio.to_thread(return_to_client, person, address)

        options = {"redirect_uri": redirect_uri, "client_metadata_url": document, "open_url": open_url}
        return whoami(url, BrowserAuth("Assistant", **options))

    for way, document, client_id in [
        ("a metadata document", guide.document_url, guide.document_url),
        ("registration", None, "agents"),
    ]:
        person = Person(cluster, "ana")
        expect(f"an MCP client calls a tool for a person, by {way}", log_in(person, document), f"{ana} by {client_id}")
        shown = [it for it in ("127.0.0.1", "notes:read") if it in person.consent]
        expect("she was asked, with the redirect host and the scope", shown, ["127.0.0.1", "notes:read"])
        expect("a person outside the groups is refused", log_in(Person(cluster, "visitor"), document), "access_denied")

    unknown = guide.document_url.replace("client.json", "unknown.json")
    expect("a document that no operator accepted is refused", log_in(Person(cluster, "ana"), unknown), "status 400")
    elsewhere = log_in(Person(cluster, "ana"), redirect_uri="http://127.0.0.1:0/{issuer_hash}/elsewhere")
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


def return_to_client(person: Person, url: str) -> None:
    """Opens the client's request, and follows it to the client's own port."""
    browser = person.browser
    if link := person.authorize(url, redirect_uri=""):
        browser.click(link)
    if not browser.page.url.startswith("http://127.0.0.1"):
        # Otherwise the SDK would wait for the browser for minutes.
        raise OAuthError(f"status {browser.page.status}")
