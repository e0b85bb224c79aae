"""The services that the servers of `recovery-*` call. They add an LDAP source and an ACME CA."""

import base64
import json
import ssl
import uuid
from functools import partial
from http.server import BaseHTTPRequestHandler
from typing import BinaryIO, cast

from answers import Json
from authenticators import HOST, openssl
from client import Fields
from jose import decoded, is_signed
from ldap_source import LdapSource
from peers import Handler, Peers, Response
from stored_cluster import StoredCluster

STORED_LDAP_PORT = 27969
STORED_ACME_PORT = 27970


class RecoveryPeers(Peers):
    STORED_HOST = "127.67.13.9"

    def __init__(self, cluster: StoredCluster) -> None:
        super().__init__(cluster)
        self.source = LdapSource(cluster.kept["at the source"])
        self.ca = AcmeCa(cluster)
        self._listen(STORED_LDAP_PORT, partial(LdapHandler, self))
        self._listen(STORED_ACME_PORT, partial(AcmeHandler, self))

    def deactivate(self, app: str, user_id: str) -> None:
        """Deactivates an account as the app's own admin would."""
        with self._lock:
            self._apps[app]["Users"][user_id]["active"] = False

    def _scim(self, app: str, method: str, path: str, query: Fields, body: Json) -> Response:
        """Searches find users by any value, except the hidden ones. A taken name is a conflict."""
        users = self._apps[app]["Users"].values()
        if method == "POST" and any(user["userName"] == body["userName"] for user in users):
            return 409, {"scimType": "uniqueness"}
        if (method, path) != ("GET", "Users"):
            return super()._scim(app, method, path, query, body)
        value = repr(query["filter"].split('"')[-2]) if "filter" in query else ""
        found = [user for user in users if value in repr(user) and not user.get("hidden")]
        return 200, {"totalResults": len(found), "Resources": found[int(query.get("startIndex", 1)) - 1 :]}


class AcmeCa:
    """Sets no challenges, but accepts an order only with the key of an account."""

    URL = f"https://{RecoveryPeers.STORED_HOST}:{STORED_ACME_PORT}"

    def __init__(self, cluster: StoredCluster) -> None:
        self.account_keys: list[Fields] = cluster.kept["at the CA"]
        self._files = cluster.directory / "public"
        self._certificate = ""
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self._files / "acme.crt", self._files / "acme.key")

    def answer(self, path: str, message: Json) -> tuple[int, str, Json]:
        """The status, the location and the body of the response."""
        if not message:
            return 200, path, {name: f"{self.URL}/{name}" for name in ("newNonce", "newAccount", "newOrder")}
        header, request = (json.loads(decoded(message[part]) or "{}") for part in ("protected", "payload"))
        if path == "newAccount":
            self.account_keys.append(header["jwk"])
            return 201, f"account/{len(self.account_keys)}", {"status": "valid"}
        key = self.account_keys[int(header["kid"].split("/")[-1]) - 1]
        if not is_signed(key, f"{message['protected']}.{message['payload']}".encode(), decoded(message["signature"])):
            return 403, path, {"type": "urn:ietf:params:acme:error:unauthorized", "status": 403}
        if path == "certificate":
            return 200, path, self._certificate
        if path == "newOrder":
            self._certificate = ""
        elif path == "finalize":
            self._certificate = self._issue(decoded(request["csr"]))
        order = {
            "identifiers": [{"type": "dns", "value": HOST}],
            "authorizations": [],
            "finalize": f"{self.URL}/finalize",
            "status": "ready",
        }
        if self._certificate:
            order |= {"status": "valid", "certificate": f"{self.URL}/certificate"}
        return 201 if path == "newOrder" else 200, "order", order

    def _issue(self, request: bytes) -> str:
        file = self._files / "order.csr"
        pem = base64.encodebytes(request).decode()
        file.write_text(f"-----BEGIN CERTIFICATE REQUEST-----\n{pem}-----END CERTIFICATE REQUEST-----\n")
        ca = ("-CA", self._files / "ca.crt", "-CAkey", self._files / "ca.key")
        return openssl("x509", "-req", "-in", file, "-copy_extensions", "copy", *ca, "-days", "36500").decode()


class LdapHandler(Handler):
    peers: RecoveryPeers

    def handle(self) -> None:
        for response in self.peers.source.responses(cast(BinaryIO, self.rfile)):
            self.wfile.write(response)


class AcmeHandler(Handler, BaseHTTPRequestHandler):
    peers: RecoveryPeers

    def setup(self) -> None:
        self.request = self.peers.ca.tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def answer(self) -> None:
        request = self.rfile.read(int(self.headers["Content-Length"] or 0))
        status, location, content = self.peers.ca.answer(self.path[1:], json.loads(request or "{}"))
        body = (content if isinstance(content, str) else json.dumps(content)).encode()
        self.send_response_only(status)
        self.send_header("Replay-Nonce", uuid.uuid4().hex)
        self.send_header("Location", f"{AcmeCa.URL}/{location}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_POST = answer
