"""A user's browser, and the apps and the proxy that it visits."""

import hashlib
import html
import http.client
import json
import re
from collections.abc import Sequence
from typing import Self
from urllib.parse import SplitResult, parse_qsl, urlencode, urljoin, urlsplit

from answers import Json
from authenticators import HOST, ISSUER, Passkey
from jose import decoded, encoded, is_signed
from stored_cluster import Failed, StoredCluster

from testkit import Browser, totp
from testkit.browser import Cookie, Navigation, Page
from testkit.processes import PATIENCE_S

PASSWORD = "quiet harbour 41"
REDIRECTS = {
    "gitea": "https://git.example.org/user/oauth2/quorid/callback",
    "kubelogin": "http://localhost:8000",
    "notes": "https://notes.example.org/callback",
    "payroll": "https://payroll.example.org/callback",
}
SCOPES = "openid profile email phone groups"
VERIFIER = "a-code-verifier-of-at-least-forty-three-characters"
# Claims whose values differ by run.
RUN_CLAIMS = ("iat", "exp", "nbf", "jti", "at_hash")


Fields = dict[str, str]


class Client(Browser):
    """A browser with its cookies, and the apps that it opens. Every request goes to one server."""

    def __init__(self, cluster: StoredCluster, server: str = "", cookies: Fields | None = None) -> None:
        """By default, it asks the server that was killed, if that runs."""
        super().__init__(cluster.authority)
        self.cluster = cluster
        self.server = server or ("s3" if "s3" in cluster.running else "s1")
        self.tls = cluster.trust()
        # The default language of some archives is French.
        self.headers |= {"Host": HOST, "Accept-Language": "en"}
        for name, value in (cookies or {}).items():
            self.cookies[HOST, "/", name] = Cookie(value, is_secure=True, same_site="lax")

    def connect(self, url: SplitResult) -> http.client.HTTPConnection:
        if url.hostname != HOST:
            raise Failed(f"the browser leaves the issuer for {url.geturl()}")
        port = self.cluster.port(self.server)
        return http.client.HTTPSConnection("127.0.0.1", port, timeout=PATIENCE_S, context=self.tls)

    def get(self, path: str, headers: Fields | None = None) -> Page:
        """The answer for a path of the issuer, which may be a redirect."""
        return self.send(Navigation(urljoin(ISSUER, path)), headers)

    def visit(self, path: str) -> Page:
        """Opens a path of the issuer, and follows redirects."""
        return self.open(urljoin(ISSUER, path))

    def post(self, path: str, form: Fields, headers: Fields | None = None) -> Page:
        """Sends a form as an app does, without the user's cookies."""
        return Client(self.cluster, self.server).send(Navigation(ISSUER + path, "POST", urlencode(form)), headers)

    def who(self) -> str | None:
        found = re.search(r'<form class="who".*?<bdi>([^<]*)', self.get("/console/sessions").text, re.S)
        return found[1] if found else None

    def log_in(self, name: str, code: str = "") -> Self:
        self.visit("/console/login")
        self.submit(name=name, password=PASSWORD)
        if code:
            self.submit(code=code)
        return self

    def logged_in(self, name: str, code: str = "") -> Self:
        if not self.log_in(name, code).who():
            raise Failed(f"{name} is not logged in")
        return self

    def log_in_by_passkey(self, passkey: Passkey, count: int, after: str = "") -> Self:
        """With `after`, the passkey follows the password of that user."""
        page = self.log_in(after).page if after else self.visit("/console/login")
        options = json.loads(html.unescape(re.findall(r'data-options="([^"]*)"', page.text)[0]))
        self.submit(passkey=passkey.assertion(options, count))
        return self

    def set_password(self, link: str, **fields: str) -> Self:
        """Does nothing if the link is no longer valid. `fields` are additional fields of the form."""
        if self.visit(link).has_form("new-password"):
            self.submit(**{"new-password": PASSWORD, "again": PASSWORD}, **fields)
        return self

    def add_totp(self) -> Json:
        seed = copyable(self.visit("/console/factors/totp")).replace(" ", "")
        page = self.submit(code=totp(seed, self.cluster.now()))
        return {"seed": seed, "recovery": copyable(page).split("\n")}

    def authorize(self, query: Fields, redirect_uri: str) -> Fields:
        """The parameters with which the browser returns to the app."""
        back = self.follow_until(redirect_uri, Navigation(f"{ISSUER}/oauth2/authorize?{urlencode(query)}"))
        consent = f"{ISSUER}/oauth2/consent"
        if not back and (forms := [form for form in self.page.forms if form.action == consent]):
            body = urlencode(forms[0].fields)
            back = self.follow_until(redirect_uri, Navigation(consent, "POST", body, self.page, is_form=True))
        if not back:
            raise Failed("the browser stays at the issuer")
        return dict(parse_qsl(urlsplit(back.url).query))

    def as_app(self, app: str, endpoint: str, secret: str = "", **form: str) -> Page:
        return self.post(f"/oauth2/{endpoint}", form | self.credentials(app, secret))

    def credentials(self, app: str, secret: str = "") -> Fields:
        secret = self.cluster.kept["secrets"][secret or app]
        return {"client_id": app} | ({"client_secret": secret} if secret else {})

    def redirect_uri(self, app: str) -> str:
        return REDIRECTS[app]

    def open_app(self, app: str, scope: str, *, pushed: bool = False) -> Json:
        challenge = encoded(hashlib.sha256(VERIFIER.encode()).digest())
        query = {"client_id": app, "redirect_uri": self.redirect_uri(app), "response_type": "code", "scope": scope}
        query |= {"nonce": "n", "code_challenge": challenge, "code_challenge_method": "S256"}
        if pushed:
            query = {"client_id": app, "request_uri": self.as_app(app, "par", **query).json()["request_uri"]}
        answer = self.authorize(query, self.redirect_uri(app))
        if "code" not in answer:
            raise Failed(answer["error"])
        form = {"code": answer["code"], "redirect_uri": self.redirect_uri(app), "code_verifier": VERIFIER}
        return self.as_app(app, "token", grant_type="authorization_code", **form).json()

    def claims_at(self, app: str) -> Json:
        """The ID token of a new login, or that there is none."""
        try:
            tokens = self.open_app(app, SCOPES)
        except Failed:
            return None
        return self.claims(tokens["id_token"], without=(*RUN_CLAIMS, "auth_time", "sid", "kid"))

    def user_info(self, token: str) -> Json:
        return self.get("/oauth2/userinfo", headers={"Authorization": f"Bearer {token}"}).json()

    def introspect(self, app: str, token: str) -> Json:
        return self.as_app(app, "introspect", token=token).json()

    def refresh(self, app: str, token: str, secret: str = "") -> Page:
        return self.as_app(app, "token", secret, grant_type="refresh_token", refresh_token=token)

    def refreshed(self, app: str, grant: str) -> Json:
        """The ID token that a kept refresh token gets, or the error."""
        tokens = self.refresh(app, self.cluster.kept[grant]["refresh_token"]).json()
        return tokens.get("error") or {"scope": tokens["scope"]} | self.claims(tokens["id_token"], RUN_CLAIMS)

    def claims(self, token: str, without: Sequence[str] = ()) -> Json:
        """Header and claims of a token, and whether a published key has signed it."""
        head, body, signature = token.split(".")
        found = json.loads(decoded(head)) | json.loads(decoded(body))
        keys = [it for it in self.get("/oauth2/jwks").json()["keys"] if it["kid"] == found["kid"]]
        found["verified"] = any(is_signed(key, f"{head}.{body}".encode(), decoded(signature)) for key in keys)
        found["lifetime"] = found["exp"] - found["iat"]
        return {name: it for name, it in found.items() if name not in without}

    def ask_as_proxy(self) -> Json:
        """What the proxy of the app `wiki` learns about the user."""
        page = self.get("/forward-auth?app=wiki", {"X-Original-URL": "https://wiki.example.org/page"})
        remote = {name: page.headers[f"Remote-{name}"] for name in ("User", "Name", "Email", "Groups")}
        return {"status": page.status} | remote


def copyable(page: Page) -> str:
    """The first value for copying. Its label depends on the account's language."""
    return html.unescape(str(re.findall(r'data-copy="[^"]*">([^<]*)', page.text)[0]))
