"""The API server of Kubernetes. A tool like kubelogin logs people in, and sends their ID tokens."""

from __future__ import annotations

import hashlib
import json
import secrets
import ssl
import subprocess
import threading
from base64 import urlsafe_b64encode
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit
from urllib.request import Request, urlopen

from testkit.apps.app import App
from testkit.processes import Processes, free_port


class Kubernetes(App):
    name = "kubernetes"
    needs = ("kube-apiserver", "etcd", "openssl")

    def start(self) -> None:
        flags = self.register("--preset", "kubelogin")["settings"].split("\n\n")[0]
        own = prepare_server(self.cluster.processes, self.folder, self.port, "https://kubernetes")
        server = self.background(["sh", "-euc", f"exec {flags} --oidc-ca-file={self.cluster.authority} {own}"])
        server.wait_for(self.is_ready, "the rights of people")

    def is_ready(self) -> bool:
        try:
            return send(Request(f"https://127.0.0.1:{self.port}/readyz"), self.folder / "apiserver.crt") == "ok"
        except OSError:
            return False

    def begin(self) -> None:
        # The browser returns to a port at which the tool listens.
        self.listener = HTTPServer(("127.0.0.1", 0), _LoginIsOver)
        threading.Thread(target=self.listener.serve_forever, args=(0.05,), daemon=True).start()
        self.verifier = secrets.token_urlsafe(48)
        digest = hashlib.sha256(self.verifier.encode()).digest()
        request = {
            "client_id": self.name,
            "response_type": "code",
            "scope": "openid profile groups",
            "redirect_uri": self.callback(),
            "code_challenge": urlsafe_b64encode(digest).rstrip(b"=").decode(),
            "code_challenge_method": "S256",
        }
        self.browser.open(f"{self.cluster.issuer}/oauth2/authorize?{urlencode(request)}")

    def callback(self) -> str:
        return f"http://localhost:{self.listener.server_port}"

    def person(self) -> dict[str, Any]:
        self.listener.shutdown()
        self.listener.server_close()
        request = {
            "client_id": self.name,
            "grant_type": "authorization_code",
            "redirect_uri": self.callback(),
            "code": parse_qs(urlsplit(self.browser.page.url).query)["code"][0],
            "code_verifier": self.verifier,
        }
        form = urlencode(request).encode()
        answer = send(Request(f"{self.cluster.issuer}/oauth2/token", form), self.cluster.authority)
        login = {"Authorization": f"Bearer {json.loads(answer)['id_token']}", "Content-Type": "application/json"}
        address = f"https://127.0.0.1:{self.port}/apis/authentication.k8s.io/v1/selfsubjectreviews"
        answer = send(Request(address, b"{}", login), self.folder / "apiserver.crt")
        user = json.loads(answer)["status"]["userInfo"]
        # Kubernetes adds the issuer to the names, and a group of its own.
        own = [it.removeprefix("quorid:") for it in user["groups"] if it.startswith("quorid:")]
        return {"id": user["username"].removeprefix(f"{self.cluster.issuer}#"), "groups": own}


def prepare_server(processes: Processes, folder: Path, port: int, issuer: str) -> str:
    """Starts etcd, and returns the flags of an API server whose service accounts have this issuer."""
    etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    processes.start(
        "etcd",
        [
            "etcd",
            f"--data-dir={folder}/etcd",
            f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
            "--unsafe-no-fsync",
        ],
    )
    key = folder / "key.pem"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    return f"""--etcd-servers={etcd} \\
        --bind-address=127.0.0.1 --secure-port={port} --cert-dir={folder} --authorization-mode=RBAC \\
        --service-account-issuer={issuer} --service-account-key-file={key} \\
        --service-account-signing-key-file={key} --service-cluster-ip-range=10.0.0.0/24"""


def send(request: Request, authority: Path) -> str:
    with urlopen(request, timeout=30, context=ssl.create_default_context(cafile=authority)) as answer:
        text: str = answer.read().decode()
        return text


class _LoginIsOver(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"You can close this window.")

    def log_message(self, *_: object) -> None:
        """Logs nothing."""
