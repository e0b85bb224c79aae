"""The programs that the servers of `integrations-*` call: SCIM apps, webhooks, providers and a mail server."""

import base64
import contextlib
import email
import email.policy
import hmac
import json
import re
import socketserver
import ssl
import threading
from collections.abc import Callable
from email.message import Message
from functools import partial
from http.server import BaseHTTPRequestHandler
from typing import Any, Self
from urllib.parse import parse_qsl, urlsplit

from answers import Json
from client import Fields
from jose import decoded, key_set, signed
from stored_cluster import StoredCluster

# Nobody listens at the addresses in the archive: see `Peers.__enter__`.
STORED_WEB_PORT = 27967
STORED_MAIL_PORT = 27968

# What the changes in the archive concern.
CHANGED_ATTRIBUTES = ("userName", "title", "active")

Response = tuple[int, Json]


class Peers:
    """All of these programs, on free ports. Enter the context before the servers move or start."""

    STORED_HOST = "127.67.11.9"

    def __init__(self, cluster: StoredCluster, *down: str) -> None:
        self.cluster = cluster
        # Each user that a request has changed, by app and id, as it was before.
        self._written: dict[tuple[str, str], Json] = {}
        # Receivers that answer 503, and `mail` while mails are deferred.
        self.down = set(down)
        # The text of each email, by the local part of its recipient.
        self.emails: dict[str, list[str]] = {}
        # With TLS, the mail server also requires a login.
        self.mail_tls: ssl.SSLContext | None = None
        # Messages to the webhook `audit`, by revision.
        self.webhooks: dict[int, Json] = {}
        self._apps = cluster.kept["at the apps"]
        self._lock = threading.Lock()
        self._listeners: dict[int, Listener] = {}
        self._listen(STORED_WEB_PORT, partial(WebHandler, self))
        self._listen(STORED_MAIL_PORT, partial(MailHandler, self))

    def __enter__(self) -> Self:
        for port, listener in self._listeners.items():
            self.cluster.redirect(self.STORED_HOST, port, listener.server_address[1])
            threading.Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        # The servers end first, because another part may get these ports.
        self.cluster.stop()
        for listener in self._listeners.values():
            listener.shutdown()
            listener.server_close()

    def links(self) -> Fields:
        """The first password link that each recipient has received."""
        return {
            recipient: link[0]
            for recipient, texts in list(self.emails.items())
            if (link := re.search(r"/console/new-password/[\w-]+(\.[\w-]+)*", "\n".join(texts)))
        }

    def at_app(self, app: str) -> Json:
        """What a SCIM app has: its active users with their titles, the others, and the members of its groups."""
        with self._lock:
            users = self._apps[app]["Users"]
            return {
                "active": sorted(
                    [user["userName"], user.get("title", "")] for user in users.values() if user["active"]
                ),
                "inactive": sorted(user["userName"] for user in users.values() if not user["active"]),
                "groups": sorted(
                    [group["displayName"], sorted(users[one["value"]]["userName"] for one in group.get("members", []))]
                    for group in self._apps[app].get("Groups", {}).values()
                ),
            }

    def needless_changes(self) -> list[str]:
        """The users that have got a change, although they have the name, title and state that they had."""
        with self._lock:
            return [
                f"{before['userName']} at {app}"
                for (app, key), before in self._written.items()
                if all(before.get(name) == self._apps[app]["Users"][key].get(name) for name in CHANGED_ATTRIBUTES)
            ]

    def answer(self, method: str, target: str, headers: Message, body: bytes) -> tuple[int, bytes]:
        """Routes a request for /KIND/NAME/PATH."""
        text = body.decode()
        url = urlsplit(target)
        _, kind, name, *rest = url.path.split("/")
        path = "/".join(rest)
        response: Response
        with self._lock:
            if name in self.down:
                response = 503, {}
            elif kind == "hook":
                response = (410, {}) if name == "gone" else self._webhook(headers, text)
            elif kind == "provider":
                response = self._provider(name, path, headers, dict(parse_qsl(text)))
            elif headers["Authorization"] == f"Bearer {secret_of(name)}":
                response = self._scim(name, method, path, dict(parse_qsl(url.query)), json.loads(text or "{}"))
            else:
                response = 401, {}
            return response[0], json.dumps(response[1]).encode()

    def _listen(self, stored_port: int, handler: Callable[..., "Handler"]) -> None:
        self._listeners[stored_port] = Listener(("127.0.0.1", 0), handler)

    def _scim(self, app: str, method: str, path: str, query: Fields, body: Json) -> Response:
        """Searches find nothing, so a server that has lost the id of a copy makes a second one."""
        kind, _, key = path.partition("/")
        stored = self._apps[app].setdefault(kind, {})
        if method == "GET" and not key:
            found = [] if "filter" in query else list(stored.values())
            return 200, {"totalResults": len(found), "Resources": found[int(query.get("startIndex", 1)) - 1 :]}
        if body.get("userName") == "refused":
            return 400, {"detail": "This name is not allowed."}
        if method == "POST":
            key = f"{kind}-{len(stored) + 1}"
        elif key not in stored:
            return 404, {}
        if method in ("PUT", "PATCH") and kind == "Users":
            self._written.setdefault((app, key), dict(stored[key]))
        if method in ("POST", "PUT"):
            stored[key] = body | {"id": key}
        for operation in body.get("Operations", []):
            members = stored[key].get("members", [])
            if operation["op"] == "replace":
                stored[key][operation["path"]] = operation["value"]
            elif operation["op"] == "add":
                stored[key]["members"] = members + [new for new in operation["value"] if new not in members]
            else:
                stored[key]["members"] = [old for old in members if json.dumps(old["value"]) not in operation["path"]]
        return 201 if method == "POST" else 200, stored[key]

    def _webhook(self, headers: Message, text: str) -> Response:
        content = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.{text}".encode()

        def has_signed(secret: str) -> bool:
            signature = hmac.digest(base64.b64decode(secret.removeprefix("whsec_")), content, "sha256")
            return f"v1,{base64.b64encode(signature).decode()}" in headers.get("webhook-signature", "").split()

        message = json.loads(text)
        message["signed by"] = [has_signed(secret) for secret in self.cluster.kept["webhook secrets"]]
        self.webhooks.setdefault(message["revision"], message)
        return 200, {}

    def _provider(self, name: str, path: str, headers: Message, form: Fields) -> Response:
        """A code is the claims of its ID token."""
        issuer = f"http://{self.STORED_HOST}:{STORED_WEB_PORT}/provider/{name}"
        key = self.cluster.directory / "provider-RS256.pem"
        if path == "jwks":
            return 200, key_set(key)
        if path != "token":
            endpoints = {"authorization_endpoint": "authorize", "token_endpoint": "token", "jwks_uri": "jwks"}
            return 200, {"issuer": issuer} | {field: f"{issuer}/{end}" for field, end in endpoints.items()}
        if not has_client_secret(name, headers, form):
            return 401, {"error": "invalid_client"}
        now = int(self.cluster.now())
        claims = json.loads(decoded(form["code"])) | {"iss": issuer, "aud": "quorid", "iat": now, "exp": now + 300}
        return 200, {"token_type": "Bearer", "access_token": "unused", "id_token": signed(key, "RS256", claims)}


def has_client_secret(name: str, headers: Message, form: Fields) -> bool:
    basic = base64.b64decode(headers.get("Authorization", "").removeprefix("Basic ")).decode()
    return secret_of(name) in (form.get("client_secret"), basic.removeprefix("quorid:"))


def secret_of(name: str) -> str:
    """The only secret that an app or a provider accepts."""
    return f"the-secret-of-{name}-0123456789-0123456789"


class Listener(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 64


class Handler(socketserver.StreamRequestHandler):
    def __init__(self, peers: Peers, *arguments: Any) -> None:
        self.peers = peers
        # Servers are killed in the middle of requests.
        with contextlib.suppress(ConnectionError, ssl.SSLEOFError):
            super().__init__(*arguments)


class WebHandler(Handler, BaseHTTPRequestHandler):
    def answer(self) -> None:
        request = self.rfile.read(int(self.headers["Content-Length"] or 0))
        status, body = self.peers.answer(self.command, self.path, self.headers, request)
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("ETag", '"1"')
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = answer


class MailHandler(Handler):
    def setup(self) -> None:
        if self.peers.mail_tls:
            self.request = self.peers.mail_tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def handle(self) -> None:
        is_authorized = not self.peers.mail_tls
        recipient = ""
        self.say("220 ready")
        while line := self.rfile.readline().decode():
            command = line[:4].upper()
            if command == "EHLO":
                self.say("250-mail\r\n250 AUTH PLAIN")
            elif command == "AUTH":
                is_authorized = base64.b64decode(line.split()[2]).decode() == f"\0id\0{secret_of('mail')}"
                self.say("235 ok" if is_authorized else "535 5.7.8 wrong password")
            elif not is_authorized:
                self.say("530 5.7.0 log in first")
            elif command == "RCPT":
                recipient = re.findall("<(.*)@", line)[0]
                self.say("451 4.3.0 try again later" if "mail" in self.peers.down else "250 ok")
            elif command == "DATA":
                self.say("354 go on")
                lines = iter(lambda: self.rfile.readline() or b".\r\n", b".\r\n")
                body = email.message_from_bytes(b"".join(lines), policy=email.policy.default).get_body(("plain",))
                if body:
                    self.peers.emails.setdefault(recipient, []).append(body.get_content())
                self.say("250 ok")
            else:
                self.say("221 bye" if command == "QUIT" else "250 ok")

    def say(self, line: str) -> None:
        self.wfile.write(f"{line}\r\n".encode())
