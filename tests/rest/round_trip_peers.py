"""Mocks on loopback of the servers that Quorid tests before it stores their settings. They accept any credentials."""

from __future__ import annotations

import contextlib
import json
import socketserver
import ssl
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import ClassVar
from urllib.parse import parse_qs, urlsplit

from populated import JWKS

BUCKET_HOST = "backups.s3.test"
DISCOVERY = "/.well-known/openid-configuration"
LDAP_ENTRY = {
    b"namingContexts": b"dc=corp",
    b"objectClass": b"inetOrgPerson",
    b"entryUUID": b"0198a1b2-0000-7000-8000-000000000001",
    b"uid": b"zoe",
    b"cn": b"Zoe",
}
ROLE_CREDENTIALS = b"""<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>key</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token</SessionToken>
<Expiration>2099-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"""


@dataclass(frozen=True)
class Peers:
    # URL of an OpenID provider, a token endpoint, an S3 server and AWS STS.
    web: str
    smtp_port: int
    # Port of an LDAP server without TLS.
    ldap_port: int
    ldaps_port: int
    # Self-signed certificate of the mocks, as PEM.
    certificate: str
    # Variables that make a server trust the mocks, and send them all HTTP requests that are for other hosts.
    environment: dict[str, str]


@contextlib.contextmanager
def start(folder: Path) -> Iterator[Peers]:
    certificate, key = folder / "peers.crt", folder / "peers.key"
    request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peers"
    request += " -addext subjectAltName=IP:127.0.0.1,DNS:localhost -addext basicConstraints=CA:FALSE"
    subprocess.run(["openssl", *request.split(), "-out", certificate, "-keyout", key], capture_output=True, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    token_file = folder / "web-identity-token"
    token_file.write_text("token")
    with contextlib.ExitStack() as stack:

        def serve(handler: type[socketserver.BaseRequestHandler]) -> int:
            server = stack.enter_context(_Server(handler, tls))
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
            return server.server_address[1]

        web = f"http://127.0.0.1:{serve(_Web)}"
        environment = {
            "QUORID_OUTGOING_PROXY": web,
            "QUORID_OUTGOING_PROXY_ALL": "true",
            "QUORID_OUTGOING_PROXY_EXCEPTIONS": "127.0.0.1,localhost",
            "SSL_CERT_FILE": str(certificate),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ENDPOINT_URL_STS": f"{web}/sts",
            "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/backups",
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(token_file),
        }
        yield Peers(web, serve(_Smtp), serve(_Ldap), serve(_Ldaps), certificate.read_text(), environment)


class _Server(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, handler: type[socketserver.BaseRequestHandler], tls: ssl.SSLContext) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.tls = tls


class _Web(BaseHTTPRequestHandler):
    objects: ClassVar[dict[str, bytes]] = {}

    def do_CONNECT(self) -> None:
        """Acts as the proxy, so that a bucket's hostname needs no DNS. The tunnel ends at this handler."""
        is_bucket = self.path == f"{BUCKET_HOST}:80"
        self._send(200 if is_bucket else 502)
        self.close_connection = not is_bucket

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        query = parse_qs(url.query)
        if url.path.endswith(DISCOVERY):
            issuer = f"http://{self.headers['Host']}{url.path.removesuffix(DISCOVERY)}"
            paths = {"authorization_endpoint": "authorize", "token_endpoint": "token", "jwks_uri": "keys"}
            endpoints = {key: f"{issuer}/{path}" for key, path in paths.items()}
            self._send(200, json.dumps({"issuer": issuer} | endpoints).encode())
        elif url.path.endswith("/keys"):
            self._send(200, JWKS.encode())
        elif "list-type" in query:
            bucket = url.path.rstrip("/") + "/"
            entries = [
                f"<Contents><Key>{path.removeprefix(bucket)}</Key><Size>{len(content)}</Size></Contents>"
                for path, content in sorted(self.objects.items())
                if path.startswith(bucket + query.get("prefix", [""])[0])
            ]
            listing = f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(entries)}</ListBucketResult>"
            self._send(200, listing.encode())
        elif url.path in self.objects:
            self._send(200, self.objects[url.path])
        else:
            self._send(404)

    def do_POST(self) -> None:
        self._body()
        if self.path.startswith("/sts"):
            self._send(200, ROLE_CREDENTIALS)
        else:
            self._send(200, b'{"access_token": "token", "token_type": "Bearer", "expires_in": 3600}')

    def do_PUT(self) -> None:
        self.objects[urlsplit(self.path).path] = self._body()
        self._send(200)

    def do_DELETE(self) -> None:
        self.objects.pop(urlsplit(self.path).path, None)
        self._send(204)

    def _body(self) -> bytes:
        return self.rfile.read(int(self.headers.get("Content-Length", "0")))

    def _send(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json" if body.startswith(b"{") else "application/xml")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class _Session(socketserver.StreamRequestHandler):
    server: _Server

    def start_tls(self) -> None:
        self.request = self.server.tls.wrap_socket(self.request, server_side=True)
        self.setup()


class _Smtp(_Session):
    def handle(self) -> None:
        replies = {
            b"EHLO": b"250-mock\r\n250-STARTTLS\r\n250 AUTH PLAIN XOAUTH2",
            b"STAR": b"220 ready",
            b"AUTH": b"235 ok",
            b"QUIT": b"221 bye",
        }
        with contextlib.suppress(OSError):
            self.wfile.write(b"220 mock\r\n")
            while line := self.rfile.readline():
                self.wfile.write(replies.get(line[:4], b"250 ok") + b"\r\n")
                if line.startswith(b"STARTTLS"):
                    self.start_tls()


class _Ldap(_Session):
    """Answers every search with one entry, which is both the root DSE and a user (RFC 4511)."""

    def handle(self) -> None:
        success = _ber(0x0A, b"\0") + _ber(4) + _ber(4)
        values = [_ber(0x30, _ber(4, name), _ber(0x31, _ber(4, value))) for name, value in LDAP_ENTRY.items()]
        entry = _ber(0x64, _ber(4, b"uid=zoe,dc=corp"), _ber(0x30, *values))
        # Responses to a bind and to a search, by the tag of the request.
        replies = {0x60: [_ber(0x61, success)], 0x63: [entry, _ber(0x65, success)]}
        with contextlib.suppress(OSError):
            while head := self.rfile.read(2):
                length = head[1] if head[1] < 0x80 else int.from_bytes(self.rfile.read(head[1] - 0x80))
                message = self.rfile.read(length)
                message_id = message[: 2 + message[1]]
                for reply in replies.get(message[len(message_id)], []):
                    self.wfile.write(_ber(0x30, message_id, reply))


class _Ldaps(_Ldap):
    def handle(self) -> None:
        self.start_tls()
        super().handle()


def _ber(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    return bytes([tag, 0x82]) + len(content).to_bytes(2) + content
