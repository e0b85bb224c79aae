"""The directory, the callers and the mock servers that permissions.py tests with."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import json
import socketserver
import ssl
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import urlencode

from testkit import Browser, Cluster, wait_for

PASSWORD = "four-words-without-spaces"
# The public key of RFC 8037.
PROVIDER_KEY = {"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}
# Usernames of the callers that have a role, with their roles.
ROLES = {
    "reader": "reader",
    "auditor": "auditor",
    "helpdesk": "help_desk",
    "manager": "user_manager",
    "admin": "operator",
}


@dataclass(frozen=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


class Caller:
    """A keep-alive connection that sends the same credentials with every request."""

    def __init__(self, cluster: Cluster, headers: dict[str, str], certificate: bool = False) -> None:
        tls = ssl.create_default_context(cafile=cluster.authority)
        if certificate:
            tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
        self.connection = http.client.HTTPSConnection("localhost", cluster.ports["s1"], timeout=60, context=tls)
        self.headers = headers

    def send(self, method: str, path: str, body: str | bytes | None = None, content_type: str = "") -> Response:
        headers = self.headers | ({"Content-Type": content_type} if content_type else {})
        content = body.encode() if isinstance(body, str) else body
        try:
            self.connection.request(method, path, content, headers)
            response = self.connection.getresponse()
        except (ConnectionError, ssl.SSLEOFError):
            # The server may close the connection after it has denied a request without reading its body.
            self.connection.close()
            self.connection.request(method, path, content, headers)
            response = self.connection.getresponse()
        return Response(response.status, response.headers, response.read().decode())

    def call(self, request: str, body: object = None) -> Response:
        """Sends a request such as `GET /users`. A body of bytes is a file, and any other is JSON."""
        method, path = request.split(" ")
        if body is None:
            return self.send(method, f"/api/v1{path}")
        if isinstance(body, bytes):
            return self.send(method, f"/api/v1{path}", body, "application/octet-stream")
        return self.send(method, f"/api/v1{path}", json.dumps(body), "application/json")

    def must(self, request: str, body: object = None) -> Any:
        """Like `call`, but returns the JSON, and raises `RuntimeError` if the request fails."""
        response = self.call(request, body)
        if response.status >= 300:
            raise RuntimeError(f"{request}: {response.status} {response.text}")
        return response.json() if response.text else None


class Mock(socketserver.ThreadingTCPServer):
    """A server on loopback that records what would have an effect: emails, and HTTP requests other than GET."""

    daemon_threads = True

    def __init__(self, handler: type[socketserver.BaseRequestHandler]) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.received: list[str] = []
        self.connections = 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def verify_request(self, *_: object) -> bool:
        self.connections += 1
        return True

    def wait_for(self, text: str) -> None:
        wait_for(lambda: any(text in message for message in self.received), f"a message with {text}")


class _Web(BaseHTTPRequestHandler):
    """An identity provider, an empty SCIM target and a webhook."""

    server: Mock

    def do_GET(self) -> None:
        url = f"http://{self.server.address}"
        if self.path.endswith("openid-configuration"):
            endpoints = {name: f"{url}/{name}" for name in ("authorization_endpoint", "token_endpoint", "jwks_uri")}
            self._answer({"issuer": url, **endpoints})
        elif self.path == "/jwks_uri":
            self._answer({"keys": [PROVIDER_KEY]})
        else:
            self._answer({"totalResults": 0, "Resources": []})

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.received.append(f"{self.command} {self.path} {body.decode(errors='replace')}")
        self._answer({"id": "1"})

    do_PUT = do_PATCH = do_DELETE = do_POST

    def _answer(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class _Smtp(socketserver.StreamRequestHandler):
    server: Mock

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            self.wfile.write(b"220 mock\r\n")
            recipient = ""
            for line in self.rfile:
                if line.startswith(b"RCPT"):
                    recipient = line.decode().strip()
                elif line.startswith(b"DATA"):
                    self.wfile.write(b"354 go on\r\n")
                    text = b"".join(itertools.takewhile(lambda part: part != b".\r\n", self.rfile))
                    # Notifications about the new admins arrive at any time.
                    if b"because you are an admin" not in text.replace(b"=\r\n", b""):
                        self.server.received.append(recipient)
                self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")


class Fixture:
    """A directory with an object for every route.

    ana, ben, ivy and otto are ordinary users, and olga is an admin. None of them is a caller.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.web = Mock(_Web)
        self.smtp = Mock(_Smtp)
        # Closes every connection. It stands in for an LDAP server, an ACME CA and a server that joins.
        self.mute = Mock(socketserver.BaseRequestHandler)
        self.url = f"http://{self.web.address}"
        self.admin = Caller(cluster, {}, certificate=True)
        self._create_site()
        self._create_users()
        self._create_apps()
        self.callers = self._create_callers()
        self.ids = self._create_objects_with_ids()

    def contacts(self) -> int:
        """Counts emails and connections to the LDAP mock. Unlike the web mock, these get none in the background."""
        return len(self.smtp.received) + self.mute.connections

    def _create_site(self) -> None:
        must = self.admin.must
        must("PUT /sso/issuer", {"issuer": self.cluster.issuer})
        # An admin can then log in to the console with a password.
        must("PATCH /settings", {"roles_need_second_factor": 0})
        must("PATCH /email", {"server": self.smtp.address, "from": "id@example.org", "tls": "none"})
        must("POST /providers", {"name": "upstream", "issuer": self.url, "client_id": "id", "client_secret": PASSWORD})
        ldap = {
            "urls": [f"ldap://{self.mute.address}"],
            "without_tls": True,
            "bind_dn": "cn=sync",
            "bind_password": PASSWORD,
        }
        must("POST /sources", {"name": "corp", "paused": True, "skip_test": True, **ldap})

    def _create_users(self) -> None:
        must = self.admin.must
        for name in ("ana", "ben", "ivy", "otto", "olga", "gone", "maiden", "user", *ROLES):
            password = {"password": PASSWORD} if name in ("ana", "admin") else {}
            must("POST /users", {"username": name, "full_name": name, "email": f"{name}@example.org", **password})
        for name, role in ROLES.items():
            must("POST /groups", {"name": f"{name}s", "attributes": {"role": role}, "members": [name]})
        must("POST /groups/admins/members", {"members": ["olga"]})
        must("POST /groups", {"name": "staff", "members": ["ana", "otto"]})
        for name in ("payroll", "travel"):
            must("POST /groups", {"name": name, "attributes": {"takes_requests": True}})
        for name in ("empty", "former"):
            must("POST /groups", {"name": name})
        must("POST /service-accounts", {"name": "robot"})
        must("POST /users/ivy/invitation")
        must("POST /users/ana/credentials/import", {"links": [{"provider": "upstream", "subject": "1"}]})
        must("PATCH /users/maiden", {"username": "married"})
        must("DELETE /users/gone")
        must("DELETE /groups/former")

    def _create_apps(self) -> None:
        must = self.admin.must
        must("POST /apps", {"name": "wiki", "redirect_uris": [f"{self.url}/callback"], "groups": ["staff"]})
        must("POST /apps", {"name": "chat", "redirect_uris": [f"{self.url}/callback"], "groups": ["empty"]})
        access = {"scopes": {"bill": ["admins"]}, "groups": ["admins"]}
        must("POST /apps", {"name": "billing", "api": f"{self.url}/billing", **access})
        must("POST /apps", {"name": "deploy", "calls": ["quorid:admin", "billing"]})
        scim = {"app": "chat", "protocol": "scim", "url": f"{self.url}/scim", "secret": PASSWORD}
        must("POST /provisioning-targets", scim)
        must("PATCH /users/otto", {"disabled": True})

    def _create_callers(self) -> dict[str, Caller]:
        must = self.admin.must
        must("POST /service-accounts", {"name": "retired"})
        must("POST /groups/admins/members", {"member_services": ["deploy", "retired"]})
        secret = must("POST /apps/deploy/secrets")["secret"]

        def bearer(token: str) -> Caller:
            return Caller(self.cluster, {"Authorization": f"Bearer {token}"})

        def api_token(account: str, scope: str = "write") -> str:
            return str(must(f"POST {account}/tokens", {"scope": scope})["token"])

        def access_token(**parameters: str) -> str:
            form = {"grant_type": "client_credentials", "client_id": "deploy", "client_secret": secret, **parameters}
            client = Caller(self.cluster, {})
            response = client.send("POST", "/oauth2/token", urlencode(form), "application/x-www-form-urlencoded")
            return str(response.json()["access_token"])

        admin_token = api_token("/users/admin")
        callers = {
            "stranger": Caller(self.cluster, {}),
            # It has the ID of an admin's token.
            "wrong token": bearer(admin_token[:-20] + admin_token[-20:][::-1]),
            # Unlike a user, a service account keeps its tokens while it is disabled.
            "disabled admin": bearer(api_token("/service-accounts/retired")),
            "console cookie": Caller(self.cluster, {"Cookie": self._log_in("admin")}),
            "token for another API": bearer(access_token(resource=f"{self.url}/billing")),
            "certificate with Origin": Caller(self.cluster, {"Origin": self.cluster.issuer}, certificate=True),
            **{name: bearer(api_token(f"/users/{name}")) for name in ("user", *ROLES)},
            "admin, read scope": bearer(api_token("/users/admin", "read")),
            "admin:read": bearer(access_token(scope="admin:read")),
            "admin:write": bearer(access_token(scope="admin:write")),
            "certificate": self.admin,
        }
        callers["disabled admin"].must("GET /servers")
        must("PATCH /service-accounts/retired", {"disabled": True})
        for name in ("user", *ROLES):
            callers[name].must("POST /groups/payroll/membership-requests", {"reason": "audit"})
        return callers

    def _log_in(self, username: str) -> str:
        """Logs in to the console, and returns the cookies."""
        browser = Browser(self.cluster.authority)
        browser.open(f"{self.cluster.issuer}/console")
        browser.submit(name=username, password=PASSWORD)
        if not self.admin.must(f"GET /users/{username}/sessions")["sessions"]:
            raise RuntimeError(f"{username} could not log in: {browser.page}")
        return "; ".join(f"{name}={cookie.value}" for (_, _, name), cookie in browser.cookies.items())

    def _create_objects_with_ids(self) -> dict[str, str]:
        must = self.admin.must
        self._log_in("ana")
        token = must("POST /users/ben/tokens", {"scope": "write"})["token"]
        ben = Caller(self.cluster, {"Authorization": f"Bearer {token}"})
        ben.must("POST /groups/payroll/membership-requests", {"reason": "audit"})
        must("POST /sso/saml-keys", {"count": 2})
        ids = {
            "token": must("POST /users/ana/tokens")["id"],
            "secret": must("POST /apps/wiki/secrets")["id"],
            "session": must("GET /users/ana/sessions")["sessions"][0]["id"],
            "saml_key": must("GET /sso")["saml_keys"][-1]["id"],
        }
        webhook = {"app": "hook", "protocol": "webhook", "url": f"{self.url}/hook", "header": f"X-Key: {PASSWORD}"}
        must("POST /provisioning-targets", webhook)
        change = self.admin.call("PATCH /users/ben", {"full_name": "Ben Before"})
        self.web.wait_for("Ben Before")
        # The first read asks the SCIM target, and stores its answer.
        must("GET /users/otto/offboarding?wait=30s")
        self.smtp.wait_for("ivy@")
        wait_for(lambda: must("GET /provisioning-targets/chat/scim")["state"] == "current", "the first comparison")
        revision = change.headers["quorid-revision"]
        return ids | {"revision": revision, "time": must("GET /users/ben")["update_time"]}
