"""Web server that answers every request with 200, and with the request as JSON."""

from __future__ import annotations

import json
import ssl
import threading
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Site(ThreadingHTTPServer):
    """Runs until the test ends. `certificate` has its key beside it, and `headers` are added to each answer."""

    def __init__(self, certificate: Path | None = None, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _Echo)
        self.address = f"127.0.0.1:{self.server_port}"
        self.headers = headers or {}
        # Number of requests so far.
        self.requests = 0
        if certificate:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certificate, certificate.with_suffix(".key"))
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Echo(BaseHTTPRequestHandler):
    server: Site

    def do_GET(self) -> None:
        self.server.requests += 1
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        headers = {name: ",".join(self.headers.get_all(name, [])) for name in self.headers}
        answer = json.dumps({**headers, "path": self.path, "body": body}).encode()
        self.send_response(200)
        for name, value in {**self.server.headers, "Content-Length": str(len(answer))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(answer)

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        """Logs nothing."""
