"""One server with single sign-on, and the requests that OAuth clients and scripts send to its public URL."""

from __future__ import annotations

import contextlib
import http.client
import json
import re
import signal
import ssl
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit

from testkit import AuthenticatorApp, Browser, Cluster, Processes, find_program
from testkit.browser import Navigation

PASSWORD = "four words of a user"
TIMEOUT_S = 60


@dataclass(frozen=True)
class Response:
    status: int
    # None if the body is empty.
    body: Any


class Site:
    """The cluster as its clients see it."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._tls = ssl.create_default_context(cafile=cluster.authority)

    def request(self, token: str, method: str, path: str, document: object = None) -> Response:
        """Sends JSON with a bearer token. A document of bytes is sent as a file."""
        headers = {"Authorization": f"Bearer {token}"}
        if document is None:
            return self._send(method, path, None, headers)
        if isinstance(document, bytes):
            return self._send(method, path, document, {**headers, "Content-Type": "application/octet-stream"})
        return self._send(method, path, json.dumps(document), {**headers, "Content-Type": "application/json"})

    def oauth(self, endpoint: str, **form: str) -> Response:
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        return self._send("POST", f"/oauth2/{endpoint}", urlencode(form), headers)

    def log_in(self, browser: Browser, user: str, app: str, secret: str, scope: str = "openid") -> dict[str, Any]:
        """Logs a user in to an app with the redirect URI `https://APP.example.org/callback`, and returns its tokens.

        The browser stops before that URI.
        """
        client = {"client_id": app, "redirect_uri": f"https://{app}.example.org/callback"}
        query = urlencode({**client, "response_type": "code", "scope": scope})
        back = browser.follow_until(
            client["redirect_uri"], Navigation(f"{self.cluster.issuer}/oauth2/authorize?{query}")
        )
        back = back or browser.follow_until(client["redirect_uri"], browser.filled(name=user, password=PASSWORD))
        assert back, browser.page
        answer = parse_qs(urlsplit(back.url).query)
        assert "code" in answer, answer
        tokens = self.oauth(
            "token", grant_type="authorization_code", code=answer["code"][0], client_secret=secret, **client
        )
        assert tokens.status == 200, tokens
        return dict(tokens.body)

    def set_up_mfa(self, browser: Browser) -> None:
        """Adds an authenticator app for the user who is logged in."""
        page = browser.open(f"{self.cluster.issuer}/console/factors/totp")
        [key] = re.findall(r'data-copy="Key">([^<]*)', page.text)
        browser.submit(code=AuthenticatorApp(key).next_code())

    def _send(self, method: str, path: str, body: str | bytes | None, headers: dict[str, str]) -> Response:
        host = urlsplit(self.cluster.issuer).netloc
        with contextlib.closing(http.client.HTTPSConnection(host, timeout=TIMEOUT_S, context=self._tls)) as connection:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return Response(response.status, json.loads(response.read() or "null"))


@contextlib.contextmanager
def start_site() -> Iterator[Site]:
    # Stop the server also if this process is asked to stop.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--servers", "1", "--timing", "busy") as cluster,
    ):
        cluster.environment |= {"CURL_CA_BUNDLE": str(cluster.authority), "no_proxy": "127.0.0.1,localhost"}
        cluster.run("sso", "init", cluster.issuer)
        yield Site(cluster)
