"""A CI platform on loopback that issues workload tokens in the same way as GitHub Actions."""

from __future__ import annotations

import base64
import json
import secrets
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from testkit import Cluster

MAIN_BRANCH = "repo:acme/identity:ref:refs/heads/main"


class WorkloadIssuer(ThreadingHTTPServer):
    """Serves discovery, keys and the tokens of jobs, with a certificate that the cluster trusts."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"https://127.0.0.1:{self.server_port}"
        # The `sub` of each job, by the token with which the job authenticates.
        self.jobs: dict[str, str] = {}
        self._key = str(cluster.processes.folder / "workload-issuer.key")
        _openssl("genrsa", "-out", self._key, "2048")
        modulus = bytes.fromhex(_openssl("rsa", "-in", self._key, "-noout", "-modulus").decode().partition("=")[2])
        self.jwk = {"kty": "RSA", "kid": "1", "use": "sig", "alg": "RS256", "e": "AQAB", "n": _base64(modulus)}
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(cluster.certificate, cluster.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def job(self, subject: str) -> dict[str, str]:
        """Returns the environment variables of a new job."""
        token = secrets.token_hex()
        self.jobs[token] = subject
        return {"ACTIONS_ID_TOKEN_REQUEST_URL": f"{self.url}/token?version=2", "ACTIONS_ID_TOKEN_REQUEST_TOKEN": token}

    def token(self, subject: str, audience: str) -> str:
        now = int(time.time())
        header = {"alg": "RS256", "kid": self.jwk["kid"], "typ": "JWT"}
        claims = {"iss": self.url, "sub": subject, "aud": audience, "iat": now, "exp": now + 300}
        parts = (header, {**claims, "jti": secrets.token_hex()})
        signed = ".".join(_base64(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{_base64(_openssl('dgst', '-sha256', '-sign', self._key, data=signed.encode()))}"


class _Handler(BaseHTTPRequestHandler):
    server: WorkloadIssuer

    def do_GET(self) -> None:
        issuer = self.server
        url = urlsplit(self.path)
        subject = issuer.jobs.get(self.headers.get("Authorization", "").removeprefix("Bearer "))
        if url.path == "/.well-known/openid-configuration":
            # Like that of GitHub Actions, it has no endpoints for logins.
            self._send({"issuer": issuer.url, "jwks_uri": f"{issuer.url}/keys"})
        elif url.path == "/keys":
            self._send({"keys": [issuer.jwk]})
        elif url.path == "/token" and subject:
            self._send({"value": issuer.token(subject, parse_qs(url.query)["audience"][0])})
        else:
            self.send_error(404)

    def _send(self, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def _openssl(*arguments: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def _base64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
