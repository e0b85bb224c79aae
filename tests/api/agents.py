"""Agents with client ID metadata documents in the forms of ChatGPT, Claude and VS Code. Authlib plays their part.

None of these programs runs here. The documents have the fields that issues at GitHub quote, with other hosts:

    ChatGPT       django-oauth/django-oauth-toolkit#1845; Artexis10/exomem#380 shows the token endpoint as `aud`
    Claude        sebadob/rauthy#1644
    Claude Code   anthropics/claude-code#37767, which also shows a request with a port that the document lacks
    VS Code       stacklok/toolhive#6290

The requests are assumptions. As MCP demands, they have PKCE and `resource`, and they ask only for the API's scope.
ChatGPT's assertions are assumed to have a `kid`, and to expire within an hour. No record shows a rotation of its keys,
or an agent with `jwks` in its document.
"""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any
from urllib.parse import urlsplit

from authlib.oauth2.rfc7523 import PrivateKeyJWT
from hosting import Documents, serve
from journal import ADDRESS, NAME, SCOPE, Journal

from clients import Client, Key, Person, expect_cause, only_at, refusal
from testkit.checks import expect

Document = dict[str, Any]
GRANTS = ["authorization_code", "refresh_token"]
# `Agents.add_signing` adds the keys.
CHATGPT: Document = {
    "client_name": "ChatGPT",
    "client_uri": "https://chatgpt.example.org/",
    "logo_uri": "https://static.example.org/logo.png",
    "redirect_uris": ["https://chatgpt.example.org/connector_platform_oauth_redirect"],
    "grant_types": GRANTS,
    "response_types": ["code"],
    "token_endpoint_auth_method": "private_key_jwt",
    "token_endpoint_auth_methods_supported": ["none", "private_key_jwt"],
    "token_endpoint_auth_signing_alg": "RS256",
}
CLAUDE: Document = {
    "client_name": "Claude",
    "client_uri": "https://claude.example.org",
    "redirect_uris": ["https://claude.example.org/api/mcp/auth_callback"],
    "grant_types": [*GRANTS, "urn:ietf:params:oauth:grant-type:jwt-bearer"],
    "response_types": ["code"],
    "token_endpoint_auth_method": "none",
}
CLAUDE_CODE: Document = {
    **CLAUDE,
    "client_name": "Claude Code",
    "redirect_uris": ["http://localhost/callback", "http://127.0.0.1/callback"],
    "grant_types": GRANTS,
}
VS_CODE: Document = {
    "client_name": "Visual Studio Code",
    "client_uri": "https://vscode.example.org/product",
    "application_type": "native",
    "redirect_uris": ["http://127.0.0.1:33418/", "https://vscode.example.org/redirect"],
    "grant_types": [*GRANTS, "urn:ietf:params:oauth:grant-type:device_code"],
    "response_types": ["code"],
    "token_endpoint_auth_method": "none",
}
MIB = 1 << 20


def test(journal: Journal) -> None:
    documents = Documents()
    with serve(journal.cluster, documents.answer) as origin:
        agents = Agents(journal, documents, origin)
        test_public(agents)
        test_chatgpt(agents)
        # A server fetches a client's keys again at most once a minute, so each of these has its own client.
        test_rotation(agents)
        test_vanished_keys(agents)
        test_huge_keys(agents)
        test_foreign_host(agents)
        test_listed_keys(agents)


def test_public(agents: Agents) -> None:
    check_login(agents, agents.add("claude", CLAUDE), "Claude")
    # The browser stops before a redirect URI, so nothing needs to listen at these ports.
    claude_code = replace(agents.add("claude-code", CLAUDE_CODE), redirect_uri="http://localhost:58135/callback")
    check_login(agents, claude_code, "Claude Code")
    vs_code = agents.add("vscode", VS_CODE)
    for redirect_uri in VS_CODE["redirect_uris"]:
        check_login(agents, replace(vs_code, redirect_uri=redirect_uri), "Visual Studio Code")


def test_chatgpt(agents: Agents) -> None:
    agents.publish_keys("chatgpt", agents.key)
    chatgpt = agents.add_signing("chatgpt")
    check_login(agents, chatgpt, "ChatGPT")
    stranger = replace(chatgpt, credential=agents.next_key)
    expect(
        "a foreign key with the published kid is refused", refusal(lambda: agents.log_in(stranger)), "invalid_client"
    )
    unsigned = replace(chatgpt, credential=None)
    expect("its client id without an assertion is refused", refusal(lambda: agents.log_in(unsigned)), "invalid_client")


def check_login(agents: Agents, agent: Client, title: str) -> None:
    journal = agents.journal
    host = urlsplit(agent.redirect_uri).hostname or ""
    tokens = agents.log_in(agent)
    refreshed = agent.refresh(tokens, resource=ADDRESS)
    claims = [journal.verify(answer["access_token"]) for answer in (tokens, refreshed)]
    callers = [(token["sub"], token["client_id"], token["scope"]) for token in claims]
    expect(
        f"an agent like {title} logs in at {host}, and refreshes", callers, [(journal.member_id, agent.name, SCOPE)] * 2
    )
    unshown = [word for word in (title, host, SCOPE) if word not in journal.member.consent]
    expect("she was asked, with its name, the redirect host and the scope", unshown, [])
    expect(
        "a person outside the group is refused",
        refusal(lambda: agents.log_in(agent, journal.outsider)),
        "access_denied",
    )
    elsewhere = replace(agent, redirect_uri=f"{agent.redirect_uri}elsewhere")
    expect("a redirect URI that its document lacks is refused", refusal(lambda: agents.log_in(elsewhere)), "status 400")


def test_rotation(agents: Agents) -> None:
    old, new = agents.cached_keys("rotating")
    agents.publish_keys("rotating", agents.next_key)
    expect("every server follows a rotation", agents.refusals(new), {None})
    expect("the former key is then refused", agents.refusals(old), {"invalid_client"})


def test_vanished_keys(agents: Agents) -> None:
    old, new = agents.cached_keys("vanishing")
    del agents.documents.by_path[keys_path("vanishing")]
    for server in agents.cluster.ports:
        with only_at(agents.cluster, server):
            expect_cause(f"{server} names the cause if a key set has vanished", new, "invalid_client", "404")
    expect("the keys that it had are then refused", agents.refusals(old), {"invalid_client"})


def test_huge_keys(agents: Agents) -> None:
    agents.documents.by_path[keys_path("huge")] = {"keys": [agents.key.jwk()], "padding": "x" * MIB}
    agent = agents.add_signing("huge")
    log_in = partial(agents.log_in, agent)
    expect_cause("a key set over 1 MiB is refused, with the limit", log_in, "invalid_client", f"{MIB} bytes")


def test_foreign_host(agents: Agents) -> None:
    agents.publish_keys("foreign", agents.key)
    # The same server by another name, so that a request would be noticed.
    jwks_uri = agents.origin.replace("localhost", "127.0.0.1") + keys_path("foreign")
    add = partial(agents.add_signing, "foreign", {"jwks_uri": jwks_uri})
    expect_cause("a jwks_uri at another host is refused", add, "jwks_uri", "the same host")
    expect("nobody has fetched it", keys_path("foreign") in agents.documents.fetched, False)


def test_listed_keys(agents: Agents) -> None:
    agent = agents.add_signing("listing", {"jwks": key_set(agents.key, agents.next_key)})
    tokens = agents.log_in(agent)
    old, new = (partial(signing(agent, key).refresh, tokens) for key in (agents.key, agents.next_key))
    expect("both keys of a document's jwks work", [refusal(old), refusal(new)], [None, None])

    cluster = agents.cluster
    modify = ["app", "modify", "listing", "--document", agent.name]
    clear = "modify listing --clear client_key --clear client_keys_address"
    for change, keys in ("emptied", key_set()), ("changed", key_set(agents.next_key)):
        agents.documents.by_path[urlsplit(agent.name).path]["jwks"] = keys
        # `Cluster.run` does not return warnings.
        done = subprocess.run([cluster.program, *modify], env=cluster.environment, capture_output=True, check=True)
        expect(f"`app modify` says how to follow a document's {change} keys", clear in done.stderr.decode(), True)
    cluster.run(*clear.split())
    cluster.run(*modify)
    expect("a key that has left the document is then refused", agents.refusals(old), {"invalid_client"})
    expect("the other key still works", agents.refusals(new), {None})


class Agents:
    """Publishes the documents and keys of agents, and registers them."""

    def __init__(self, journal: Journal, documents: Documents, origin: str) -> None:
        self.journal = journal
        self.cluster = journal.cluster
        self.documents = documents
        self.origin = origin
        self.key = Key.generate("RS256")
        self.next_key = Key.generate("RS256")

    def add(self, name: str, document: Document, *options: str) -> Client:
        """Publishes a document, and has an operator accept it. The client uses its first redirect URI."""
        path = f"/{name}/client.json"
        url = self.origin + path
        self.documents.by_path[path] = {"client_id": url, **document}
        self.cluster.run("app", "create", name, "--everybody", "--document", url, "--calls", NAME, *options)
        return Client(self.cluster, url, None, document["redirect_uris"][0])

    def add_signing(self, name: str, keys: Document | None = None) -> Client:
        """Adds an agent like ChatGPT, which signs with `key`. By default, its document has a `jwks_uri`."""
        keys = keys or {"jwks_uri": self.origin + keys_path(name)}
        return signing(self.add(name, CHATGPT | keys, "--endpoint-audience"), self.key)

    def publish_keys(self, name: str, *keys: Key) -> None:
        self.documents.by_path[keys_path(name)] = key_set(*keys)

    def log_in(self, agent: Client, person: Person | None = None) -> dict[str, Any]:
        return agent.log_in(person or self.journal.member, SCOPE, resource=ADDRESS)

    def cached_keys(self, name: str) -> tuple[Callable[[], object], Callable[[], object]]:
        """Adds an agent whose `key` every server has fetched. Returns its refreshes with `key` and with `next_key`."""
        self.publish_keys(name, self.key)
        agent = self.add_signing(name)
        tokens = self.log_in(agent)
        old, new = (partial(signing(agent, key).refresh, tokens) for key in (self.key, self.next_key))
        outcome = (self.refusals(old), self.documents.fetched.count(keys_path(name)))
        expect("each server has fetched an agent's keys once", outcome, ({None}, len(self.cluster.ports)))
        return old, new

    def refusals(self, ask: Callable[[], object]) -> set[str | None]:
        """Asks each server, and returns the error codes. None stands for a token."""
        errors = set()
        for server in self.cluster.ports:
            with only_at(self.cluster, server):
                errors.add(refusal(ask))
        return errors


def signing(agent: Client, key: Key) -> Client:
    """Returns the agent with a key. Its assertions have the token endpoint as `aud`."""
    return replace(agent, credential=key, method=PrivateKeyJWT(headers={"kid": key.id}))


def key_set(*keys: Key) -> Document:
    return {"keys": [key.jwk() for key in keys]}


def keys_path(name: str) -> str:
    return f"/{name}/jwks.json"
