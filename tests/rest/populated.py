"""One server with an object of each kind, and a client for its JSON API.

The objects name no server that Quorid would contact, other than a closed port that this module reserves.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import signal
import socket
import ssl
import sys
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from testkit import Cluster, Processes, find_program

Json = dict[str, Any]

PREFIX = "/api/v1"
PASSWORD = "correct-horse-battery-staple"
# The P-256 key of RFC 7517, appendix A.1.
JWKS = json.dumps(
    {
        "keys": [
            {
                "kty": "EC",
                "crv": "P-256",
                "kid": "1",
                "x": "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4",
                "y": "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM",
            }
        ]
    }
)
SAML_METADATA = """<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://crm.test/saml">
  <SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
    <NameIDFormat>urn:oasis:names:tc:SAML:1.1:nameid-format:emailAddress</NameIDFormat>
    <AssertionConsumerService index="0" Location="https://crm.test/acs"
        Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"/>
    <AssertionConsumerService index="3" Location="https://crm.test/other" isDefault="true"
        Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"/>
  </SPSSODescriptor>
</EntityDescriptor>"""
DOCUMENT_URL = "https://assistant.test/client.json"
DOCUMENT = json.dumps(
    {
        "client_id": DOCUMENT_URL,
        "client_name": "Assistant",
        "redirect_uris": ["https://assistant.test/callback", "http://127.0.0.1/callback"],
        "token_endpoint_auth_method": "none",
    }
)
LOGO = base64.b64encode(b'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1 1"/>').decode()

APPS: list[Json] = [
    {"name": "billing", "api": "https://billing.test", "scopes": {"billing:read": ["staff"], "billing:ping": []}},
    {"name": "reports", "calls": ["billing", "quorid:admin"], "keys": [JWKS], "access_token_lifetime": "5m"},
    {"name": "deploy", "calls": ["billing"], "workloads": ["k8s:system:serviceaccount:shop:deploy"]},
    {
        "name": "wiki",
        "display_name": "Wiki",
        "url": "https://wiki.test",
        "redirect_uris": ["https://wiki.test/callback"],
        "logout_uris": ["https://wiki.test/bye"],
        "groups": ["staff"],
        "calls": ["billing"],
        "pkce": True,
        "id_token_lifetime": "90m",
        "refresh_token_lifetime": "8h",
        "roles": {"editor": ["engineers"]},
        "claims": {"dept": "department"},
        "mapped_claims": ["realm_access.roles={roles}"],
        "group_filter": ["eng*"],
        "subject": "mail",
        "client_ids": ["WikiClient"],
        "attributes": {"needs_second_factor": True},
    },
    {"name": "desktop", "redirect_uris": ["http://127.0.0.1"], "registration": True, "everybody": True},
    {"name": "gitea", "url": "https://git.test", "groups": ["engineers"]},
    {"name": "intranet", "preset": "caddy", "url": "https://intranet.test", "everybody": True},
    {
        "name": "aws",
        "preset": "aws",
        "tenant": "123456789012",
        "groups": ["staff"],
        "roles": {"ReadOnly": ["engineers"]},
    },
    {"name": "crm", "metadata": SAML_METADATA, "groups": ["staff"], "saml_attributes": ["mail={email}"]},
    {"name": "assistant", "document": DOCUMENT_URL, "document_content": DOCUMENT, "everybody": True},
]


@dataclass(frozen=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Json:
        value: Json = json.loads(self.body)
        return value


class Api:
    """Client that keeps its connection open."""

    def __init__(self, origin: str, authority: Path, token: str, headers: Mapping[str, str] | None = None) -> None:
        self.origin = origin
        self.token = token
        self.headers = {"Authorization": f"Bearer {token}", **(headers or {})}
        url = urlsplit(origin)
        self.connection = http.client.HTTPConnection(url.netloc, timeout=60)
        if url.scheme == "https":
            context = ssl.create_default_context(cafile=authority)
            self.connection = http.client.HTTPSConnection(url.netloc, timeout=60, context=context)

    def send(self, method: str, path: str, body: object = None, headers: Mapping[str, str] | None = None) -> Response:
        """Sends `body` as JSON, unless it is bytes."""
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        content_type = {} if content is None else {"Content-Type": "application/json"}
        self.connection.request(method, PREFIX + path, content, {**self.headers, **content_type, **(headers or {})})
        response = self.connection.getresponse()
        result = Response(response.status, response.headers, response.read())
        # The server may close a connection whose request it has not read.
        if content and result.status >= 400:
            self.connection.close()
        return result

    def call(self, method: str, path: str, body: object = None) -> Json:
        """Returns the body of a response that must be a success."""
        response = self.send(method, path, body)
        assert response.status < 300, f"{method} {path}: {response.status} {response.body.decode()}"
        return response.json() if response.body else {}

    def get(self, path: str) -> Json:
        return self.call("GET", path)


@dataclass(frozen=True)
class Site:
    cluster: Cluster
    api: Api
    folder: Path
    # Address at which nothing accepts connections.
    closed: str


@contextlib.contextmanager
def start(settings: Mapping[str, str]) -> Iterator[Site]:
    """Starts and populates a server. `settings` are its environment variables."""
    with start_empty(settings) as site:
        _populate(site.api, site.closed)
        yield site


@contextlib.contextmanager
def start_empty(settings: Mapping[str, str]) -> Iterator[Site]:
    """Starts a server that has only single sign-on, and the admin `pipeline` in the group `admins`."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        socket.socket() as reserved,
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--servers", "1", "--timing", "busy") as cluster,
    ):
        reserved.bind(("127.0.0.1", 0))
        # The demo's servers ignore the environment.
        cluster.server_environment = {**os.environ, "QUORID_OUTGOING_PROXY": "none", **settings}
        cluster.restart()
        (port,) = cluster.ports.values()
        origin = f"https://localhost:{port}"
        cluster.run("sso", "init", origin)
        cluster.run("service", "create", "pipeline")
        cluster.run("group", "create", "admins", "--set", "role=operator", "--member", "pipeline")
        token = cluster.run_json("token", "create", "pipeline", "--scope", "write")["token"]
        api = Api(origin, cluster.authority, token)
        closed = f"127.0.0.1:{reserved.getsockname()[1]}"
        try:
            yield Site(cluster, api, Path(folder), closed)
        finally:
            log = cluster.restarted[-1].log.read_text(errors="replace")
            panics = [line for line in log.splitlines() if "panicked" in line]
            assert not panics, panics


def _populate(api: Api, closed: str) -> None:
    for name in ("ana", "bo", "cy", "dee", "eli"):
        attributes = {"department": "Sales", "title": "Lead"}
        user = {"username": name, "full_name": name.title(), "email": f"{name}@corp.test", "attributes": attributes}
        api.call("POST", "/users", user)
    api.call("PATCH", "/users/ana", {"password": PASSWORD, "assign_posix_number": True})
    api.call("PATCH", "/users/bo", {"disabled": True, "attributes": {"mail": ["bo@corp.test", "b@corp.test"]}})
    api.call("POST", "/service-accounts", {"name": "backup", "attributes": {"description": "Nightly"}})
    api.call("POST", "/groups", {"name": "engineers", "members": ["ana", "cy"], "attributes": {"description": "R&D"}})
    api.call("POST", "/groups", {"name": "staff", "members": ["bo", "dee"], "member_groups": ["engineers"]})
    api.call("POST", "/groups/staff/members", {"members": ["eli"], "duration": "30d"})
    api.call("POST", "/groups", {"name": "sales"})
    api.call("PUT", "/groups/sales/rule", {"rule": "department=Sales"})
    # With its keys given, a provider is not contacted.
    api.call("POST", "/providers", {"name": "k8s", "display_name": "K8s", "issuer": f"https://{closed}", "keys": JWKS})
    for app in APPS:
        api.call("POST", "/apps", app)

    target = {"app": "wiki", "url": f"https://{closed}/in", "paused": True}
    api.call("POST", "/provisioning-targets", target | {"protocol": "scim", "secret": PASSWORD, "lacks": ["patch"]})
    api.call("POST", "/provisioning-targets", target | {"protocol": "webhook", "header": "X-Key: 1"})
    api.call("POST", "/sources", {"name": "hr", "every": "12h"})
    ldap = {"urls": [f"ldaps://{closed}"], "bind_dn": "cn=reader", "bind_password": PASSWORD, "base": "dc=corp"}
    api.call("POST", "/sources", {"name": "corp", "paused": True, "skip_test": True} | ldap)
    email = {"server": closed, "from": "id@corp.test", "user": "id", "secret": PASSWORD, "invitations_per_minute": 60}
    api.call("PATCH", "/email", email | {"skip_test": True})
    api.call("PATCH", "/sso/appearance", {"name": "Corp", "accent": "#005a9c", "logo": LOGO, "help_contact": "Ask Ana"})
