"""Receivers inside the test: one for webhooks, and a proxy that makes a SCIM server misbehave."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from scim_client import Json, Scim
from standardwebhooks import Webhook, WebhookVerificationError


class Request(BaseHTTPRequestHandler):
    server: Receiver
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    body = b""

    def serve(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
        fault = self.server.fault
        if not (fault and fault(self)):
            self.server.accept(self)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = serve

    def handle(self) -> None:
        # Quorid closes the connections of bad receivers, and killed leaders reset theirs.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def answer(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> bool:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
        return True

    def log_message(self, *_: object) -> None:
        pass


# Answers a request in the receiver's place, or returns False.
Fault = Callable[[Request], bool]


class Receiver(ThreadingHTTPServer):
    def __init__(self, fault: Fault | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.fault, self.url = fault, f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def accept(self, request: Request) -> None:
        raise NotImplementedError


class Proxy(Receiver):
    def __init__(self, scim: Scim, fault: Fault | None = None) -> None:
        self.scim = scim
        super().__init__(fault)

    def accept(self, request: Request) -> None:
        request.answer(*self.scim.send(request.command, request.path, request.body or None))


class Hook(Receiver):
    """Keeps the webhooks that the library `standardwebhooks` has verified."""

    def __init__(self) -> None:
        self.secret = ""
        self.messages: list[Json] = []
        self.unverified = 0
        super().__init__()

    def accept(self, request: Request) -> None:
        try:
            self.messages.append(Webhook(self.secret).verify(request.body, dict(request.headers)))
        except WebhookVerificationError:
            self.unverified += 1
            request.answer(401)
        else:
            request.answer(200)

    def chain(self) -> list[Json]:
        """The messages without repetitions. Fails if one does not follow its predecessor."""
        chain: list[Json] = []
        for message in self.messages:
            if chain and message["revision"] <= chain[-1]["revision"]:
                continue
            if chain and message["previous"] != chain[-1]["revision"]:
                raise AssertionError(f"{message} does not follow {chain[-1]}")
            chain.append(message)
        return chain
