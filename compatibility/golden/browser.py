"""A browser without scripts, and the apps and the proxy that it visits."""

import contextlib
import hashlib
import html
import http.client
import json
import re
from collections.abc import Sequence
from typing import Self
from urllib.parse import parse_qsl, urlencode, urlsplit

from answers import Json
from authenticators import HOST, ISSUER, Passkey
from cluster import TIMEOUT_S, Cluster, Failed
from jose import decoded, encoded, is_signed

from testkit import totp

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


class Page:
    """An answer by HTTP."""

    def __init__(self, response: http.client.HTTPResponse) -> None:
        self.status, self.headers, self.text = response.status, response.headers, response.read().decode()

    def json(self) -> Json:
        return json.loads(self.text)

    def next(self) -> str:
        """Where a browser goes on, by a redirect or by itself. Empty if it stays."""
        refresh = re.search(r'http-equiv="refresh" content="0; url=([^"]*)', self.text)
        return self.headers["Location"] or (html.unescape(refresh[1]) if refresh else "")

    def form(self, action: str) -> tuple[Fields, Json]:
        """The hidden fields of a form, and its options for passkeys."""
        found = re.search(rf'<form [^>]*action="{action}".*?</form>', self.text, re.S)
        if not found:
            raise Failed(f"no form for {action} on a page with status {self.status}")
        fields = re.findall(r'type="hidden" name="([^"]*)" value="([^"]*)"', found[0])
        options = re.search(r'data-options="([^"]*)"', found[0])
        return {name: html.unescape(it) for name, it in fields}, options and json.loads(html.unescape(options[1]))

    def shown(self) -> str:
        """The first value for copying. Its label depends on the account's language."""
        return html.unescape(str(re.findall(r'data-copy="[^"]*">([^<]*)', self.text)[0]))

    def remote(self) -> Json:
        return {"status": self.status} | {
            it: self.headers[f"Remote-{it}"] for it in ("User", "Name", "Email", "Groups")
        }


class Browser:
    """A browser with its cookies, and the apps that it opens."""

    def __init__(self, cluster: Cluster, server: str = "", cookies: Fields | None = None) -> None:
        """By default, it asks the server that was killed, if that runs."""
        self.cluster, self.cookies = cluster, dict(cookies or {})
        self.address = cluster.address(server or ("s3" if "s3" in cluster.running else "s1"))

    def request(
        self, path: str, form: Fields | None = None, headers: Fields | None = None, cookies: Fields | None = None
    ) -> Page:
        cookies = self.cookies if cookies is None else cookies
        headers = {"Host": HOST, "Sec-Fetch-Site": "same-origin", **(headers or {})}
        if cookies:
            headers["Cookie"] = "; ".join(f"{name}={it}" for name, it in cookies.items())
        if form is not None:
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        connection = http.client.HTTPSConnection(*self.address, context=self.cluster.trust(), timeout=TIMEOUT_S)
        with contextlib.closing(connection):
            connection.request("GET" if form is None else "POST", path, urlencode(form) if form else None, headers)
            page = Page(connection.getresponse())
        for cookie in page.headers.get_all("Set-Cookie", []):
            name, _, cookies[name] = cookie.split(";")[0].partition("=")
        return page

    def follow(self, path: str) -> Page:
        """The last page at the issuer."""
        page = self.request(path.removeprefix(ISSUER))
        return self.follow(page.next()) if page.next().startswith(("/", ISSUER)) else page

    def submit(self, page: Page, action: str, **fields: str) -> Page:
        return self.request(action, page.form(action)[0] | fields)

    def who(self) -> str | None:
        found = re.search(r'<form class="who".*?<bdi>([^<]*)', self.request("/console/sessions").text, re.S)
        return found[1] if found else None

    def with_password(self, name: str) -> Page:
        return self.submit(self.request("/console/login"), "/console/login", name=name, password=PASSWORD)

    def log_in(self, name: str, code: str = "", **fields: str) -> Self:
        page = self.with_password(name)
        if code:
            self.submit(page, "/console/login", code=code, **fields)
        return self

    def logged_in(self, name: str, code: str = "", **fields: str) -> Self:
        if not self.log_in(name, code, **fields).who():
            raise Failed(f"{name} is not logged in")
        return self

    def log_in_by_passkey(self, passkey: Passkey, count: int, after: str = "") -> Self:
        page = self.with_password(after) if after else self.request("/console/login")
        self.submit(page, "/console/login", passkey=passkey.assertion(page.form("/console/login")[1], count))
        return self

    def add_totp(self) -> Json:
        page = self.request("/console/factors/totp")
        seed = page.shown().replace(" ", "")
        page = self.submit(page, "/console/factors/totp", code=totp(seed, self.cluster.now()))
        return {"seed": seed, "recovery": page.shown().split("\n")}

    def authorize(self, path: str) -> str:
        """The query with which the browser returns to the app."""
        page = self.follow(path)
        if 'action="/oauth2/consent"' in page.text:
            page = self.submit(page, "/oauth2/consent")
        if not page.next():
            raise Failed("the browser stays at the issuer")
        return urlsplit(page.next()).query

    def as_app(self, app: str, endpoint: str, secret: str = "", **form: str) -> Page:
        return self.request(f"/oauth2/{endpoint}", form | self.credentials(app, secret), cookies={})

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
        answer = dict(parse_qsl(self.authorize(f"/oauth2/authorize?{urlencode(query)}")))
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
        return self.request("/oauth2/userinfo", headers={"Authorization": f"Bearer {token}"}).json()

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
        keys = [it for it in self.request("/oauth2/jwks").json()["keys"] if it["kid"] == found["kid"]]
        found["verified"] = any(is_signed(key, f"{head}.{body}".encode(), decoded(signature)) for key in keys)
        found["lifetime"] = found["exp"] - found["iat"]
        return {name: it for name, it in found.items() if name not in without}

    def ask_as_proxy(self, path: str, cookies: Fields) -> Page:
        return self.request(
            "/forward-auth?app=wiki", headers={"X-Original-URL": f"https://wiki.example.org{path}"}, cookies=cookies
        )
