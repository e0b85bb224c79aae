"""An HTTPS server for what others host: metadata documents, key sets and APIs."""

from __future__ import annotations

import contextlib
import json
import ssl
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

from testkit import Cluster

Request = BaseHTTPRequestHandler
# Status, and the body as a value for JSON.
Answer = tuple[int, object]


@contextlib.contextmanager
def serve(cluster: Cluster, answer: Callable[[Request], Answer], port: int = 0) -> Iterator[str]:
    """Answers GET requests, with a certificate of the cluster's authority. Yields the origin."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, value = answer(self)
            body = json.dumps(value).encode()
            self.send_response_only(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            # Quorid closes the connection if an answer is too long.
            with contextlib.suppress(OSError):
                self.end_headers()
                self.wfile.write(body)

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cluster.certificate, cluster.key)
    with HTTPServer(("127.0.0.1", port), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"https://localhost:{server.server_port}"
        finally:
            server.shutdown()


class Documents:
    """JSON documents that a trial can replace while they are served."""

    def __init__(self) -> None:
        self.by_path: dict[str, dict[str, Any]] = {}
        # Paths that were requested, in their order.
        self.fetched: list[str] = []

    def answer(self, request: Request) -> Answer:
        self.fetched.append(request.path)
        return (200, self.by_path[request.path]) if request.path in self.by_path else (404, {})
