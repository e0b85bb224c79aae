"""A small web application that logs people in by single sign-on, for the tests of the login page."""

import base64
import http.server
import json
import secrets
import ssl
import threading
import urllib.error
import urllib.parse
import urllib.request


class RelyingParty:
    """Web application at a port of its own. Its pages are:

    /login        sends the browser to the login; parameters are passed on
    /callback     redeems the code, and greets the person
    /logout       ends the login everywhere
    """

    def __init__(self, issuer: str, server: str) -> None:
        """The application finds the server of the issuer at the address `server`, without DNS."""
        self.issuer = issuer
        self.server = server
        self.client_id = ""
        self.client_secret = ""
        self.id_token = ""
        self.state = ""
        application = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                path, _, query = self.path.partition("?")
                self.respond(path, dict(urllib.parse.parse_qsl(query)))

            def do_POST(self) -> None:
                form = self.rfile.read(int(self.headers["content-length"])).decode()
                self.respond(self.path, dict(urllib.parse.parse_qsl(form)))

            def respond(self, path: str, given: dict[str, str]) -> None:
                location, text = application.answer(path, given)
                self.send_response(302 if location else 200)
                if location:
                    self.send_header("location", location)
                self.send_header("content-type", "text/html; charset=utf-8")
                self.end_headers()
                self.wfile.write(f"<!doctype html><title>Wiki</title><h1>{text}</h1>".encode())

            def log_message(self, *_: object) -> None:
                pass

        self.http = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.address = f"http://127.0.0.1:{self.http.server_port}"
        threading.Thread(target=self.http.serve_forever, daemon=True).start()

    def answer(self, path: str, given: dict[str, str]) -> tuple[str, str]:
        """Returns the address to which the browser is sent, or the text of a page."""
        if path == "/login":
            self.state = secrets.token_hex(8)
            query = {
                "response_type": "code",
                "client_id": self.client_id,
                "redirect_uri": f"{self.address}/callback",
                "scope": "openid profile email",
                "state": self.state,
                **given,
            }
            return f"{self.issuer}/oauth2/authorize?{urllib.parse.urlencode(query)}", ""
        if path == "/logout":
            query = {"id_token_hint": self.id_token, "client_id": self.client_id}
            return f"{self.issuer}/oauth2/logout?{urllib.parse.urlencode(query)}", ""
        if path != "/callback":
            return "", "Wiki"
        if given.get("state") != self.state or given.get("iss") != self.issuer:
            return "", "This is not the answer to my request"
        if "error" in given:
            return "", f"Not logged in: {given['error']}"
        return "", f"Hello {self.redeem(given['code'])}"

    def redeem(self, code: str) -> str:
        """Exchanges a code for tokens, and returns the login name of the person."""
        form = {"grant_type": "authorization_code", "code": code, "redirect_uri": f"{self.address}/callback"}
        login = base64.b64encode(f"{self.client_id}:{self.client_secret}".encode()).decode()
        request = urllib.request.Request(
            f"{self.server}/oauth2/token",
            urllib.parse.urlencode(form).encode(),
            {"authorization": f"Basic {login}"},
        )
        # The certificate authority of the demo is new for each run.
        unverified = ssl._create_unverified_context()
        try:
            with urllib.request.urlopen(request, context=unverified) as answer:
                tokens = json.load(answer)
        except urllib.error.HTTPError as error:
            return f"nobody: {error.read().decode()}"
        self.id_token = tokens["id_token"]
        claims = self.id_token.split(".")[1]
        decoded = json.loads(base64.urlsafe_b64decode(claims + "=" * (-len(claims) % 4)))
        return str(decoded["preferred_username"])
