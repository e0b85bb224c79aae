"""A web browser without a screen and without JavaScript.

It follows redirects and `<meta http-equiv="refresh">`, fills forms, and keeps cookies. Like Chrome, it applies
`SameSite` to cookies, and the `form-action` of a page to its forms and to the redirects after them.
"""

from __future__ import annotations

import http.client
import json
import re
import ssl
from dataclasses import dataclass, field
from html.parser import HTMLParser
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, urlencode, urljoin, urlsplit

# Maximum number of addresses that one link or form may lead through.
STEPS_MAX = 20
TIMEOUT_S = 30
REFRESH = re.compile(r"\s*\d+\s*;\s*url\s*=\s*['\"]?([^'\"]+)", re.IGNORECASE)


class BrowserError(Exception):
    """A person with a real browser could not continue here."""


@dataclass
class Form:
    """Form of a page, with the values that it has at first."""

    action: str
    method: str
    fields: dict[str, str] = field(default_factory=dict)


@dataclass
class Page:
    """Response that the browser shows."""

    url: str
    status: int
    headers: http.client.HTTPMessage
    text: str
    forms: list[Form] = field(default_factory=list)
    refresh: str | None = None

    def json(self) -> Any:
        return json.loads(self.text)

    def form(self, *fields: str) -> Form:
        """Returns the first form with these fields."""
        for form in self.forms:
            if form.fields.keys() >= set(fields):
                return form
        raise BrowserError(f"no form with {', '.join(fields) or 'any field'} in {self}")

    def has_form(self, *fields: str) -> bool:
        return any(form.fields.keys() >= set(fields) for form in self.forms)

    def __str__(self) -> str:
        body = re.sub(r"<(style|script).*?</\1>|<[^>]*>", " ", self.text, flags=re.DOTALL)
        return f"{self.url} (status {self.status}): {' '.join(body.split())[:600]}"


class _PageReader(HTMLParser):
    def __init__(self, page: Page) -> None:
        super().__init__()
        self.page = page
        self.form: Form | None = None

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        has = {name: value or "" for name, value in attrs}
        if tag == "form":
            action = urljoin(self.page.url, has.get("action", ""))
            self.form = Form(action, has.get("method", "get").upper())
            self.page.forms.append(self.form)
        elif tag in ("input", "button", "select", "textarea") and self.form and "name" in has:
            # A person must click a button or a box to send its value.
            if (tag != "button" and has.get("type") not in ("submit", "checkbox", "radio")) or "checked" in has:
                self.form.fields[has["name"]] = has.get("value", "")
        elif has.get("http-equiv", "").lower() == "refresh" and (target := REFRESH.match(has.get("content", ""))):
            self.page.refresh = urljoin(self.page.url, target[1])

    def handle_endtag(self, tag: str) -> None:
        if tag == "form":
            self.form = None


@dataclass(frozen=True)
class Cookie:
    value: str
    is_secure: bool
    same_site: str


@dataclass(frozen=True)
class Navigation:
    """Next request of the browser."""

    url: str
    method: str = "GET"
    body: str = ""
    # Page with the link or form that began this. None: a person typed the address.
    source: Page | None = None
    is_form: bool = False
    content_type: str = "application/x-www-form-urlencoded"


class Browser:
    """Browser with its own cookies. It trusts the certificates of one authority."""

    def __init__(self, authority: Path) -> None:
        self.tls = ssl.create_default_context(cafile=authority)
        # By host, path and name. A browser does not separate the cookies of different ports.
        self.cookies: dict[tuple[str, str, str], Cookie] = {}
        # Sent with every request.
        self.headers = {
            "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
            "User-Agent": "Mozilla/5.0 (X11; Linux x86_64) Test/1.0",
        }
        self.page = Page("about:blank", 200, http.client.HTTPMessage(), "")

    def open(self, url: str) -> Page:
        """Opens an address that a person types."""
        return self.follow(Navigation(url))

    def show(self, url: str, text: str) -> None:
        """Shows a page that a library has made, as if a server at this address had sent it."""
        self.page = Page(url, 200, http.client.HTTPMessage(), text)
        _PageReader(self.page).feed(text)

    def click(self, url: str) -> Page:
        """Follows a link or button of the page."""
        return self.follow(Navigation(url, source=self.page))

    def submit(self, *fields: str, **values: str) -> Page:
        """Fills and sends the form of the page that has these fields."""
        return self.follow(self.filled(*fields, **values))

    def filled(self, *fields: str, **values: str) -> Navigation:
        """Fills the form of the page that has these fields, and returns the request that sends it."""
        form = self.page.form(*fields, *values)
        body = urlencode({**form.fields, **values})
        if form.method == "GET":
            return Navigation(f"{form.action.split('?')[0]}?{body}", source=self.page, is_form=True)
        return Navigation(form.action, form.method, body, self.page, is_form=True)

    def fetch(self, url: str, document: dict[str, Any] | None = None, headers: dict[str, str] | None = None) -> Page:
        """Reads an address, or sends JSON to it, as a script of the page would. The browser still shows the page."""
        if document is None:
            return self.send(Navigation(url, source=self.page), headers)
        body = json.dumps(document)
        return self.send(Navigation(url, "POST", body, self.page, content_type="application/json"), headers)

    def follow(self, start: Navigation) -> Page:
        """Sends a request, and follows its answers to the page at which the browser stops."""
        stopped = self.follow_until("", start)
        assert stopped is None
        return self.page

    def follow_until(self, stop: str, start: Navigation) -> Navigation | None:
        """Like `follow`, but returns the first request to an address that begins with `stop`, instead of sending it."""
        step = start
        for _ in range(STEPS_MAX):
            if stop and step.url.startswith(stop):
                return step
            page = self.send(step)
            location = page.headers.get("Location")
            if page.status in (301, 302, 303, 307, 308) and location:
                url = urljoin(step.url, location)
                keeps = page.status in (307, 308) or step.method == "GET"
                method, body = (step.method, step.body) if keeps else ("GET", "")
                step = Navigation(url, method, body, step.source, step.is_form)
            elif page.refresh:
                step = Navigation(page.refresh, source=page)
            else:
                self.page = page
                return None
        raise BrowserError(f"{start.url} leads through more than {STEPS_MAX} addresses, the last one is {step.url}")

    def send(self, step: Navigation, more_headers: dict[str, str] | None = None) -> Page:
        """Sends one request, and follows no redirect. The browser still shows its page."""
        if step.is_form and step.source:
            _check_form_action(step.source, step.url)
        url = urlsplit(step.url)
        host = url.hostname or ""
        is_tls = url.scheme == "https"
        connection = self.connect(url)
        headers = {**self.headers, **_origin_headers(step), **(more_headers or {})}
        if cookies := self._cookies_for(step):
            headers["Cookie"] = cookies
        if step.method != "GET":
            headers["Content-Type"] = step.content_type
        target = (url.path or "/") + (f"?{url.query}" if url.query else "")
        try:
            connection.request(step.method, target, step.body or None, headers)
            response = connection.getresponse()
            try:
                content = response.read()
            except http.client.IncompleteRead as error:
                # Browsers show what they have got. Vault's command line ends while it still sends its page.
                content = error.partial
        except (OSError, http.client.HTTPException) as error:
            raise BrowserError(f"{step.method} {step.url}: {type(error).__name__}: {error}") from error
        finally:
            connection.close()
        for line in response.headers.get_all("Set-Cookie", []):
            self._store(host, is_tls, line)
        text = content.decode(errors="replace")
        page = Page(step.url, response.status, response.headers, text)
        if "html" in response.headers.get("Content-Type", ""):
            _PageReader(page).feed(text)
        return page

    def connect(self, url: SplitResult) -> http.client.HTTPConnection:
        """Returns a connection for a URL. A subclass can override this in place of DNS."""
        if url.scheme == "https":
            return http.client.HTTPSConnection(url.hostname or "", url.port, timeout=TIMEOUT_S, context=self.tls)
        return http.client.HTTPConnection(url.hostname or "", url.port, timeout=TIMEOUT_S)

    def _store(self, host: str, is_tls: bool, line: str) -> None:
        pair, *rest = [part.strip() for part in line.split(";")]
        name, _, value = pair.partition("=")
        attributes = {key.lower(): text for key, _, text in (part.partition("=") for part in rest)}
        path, is_secure = attributes.get("path", "/"), "secure" in attributes
        if is_secure and not is_tls:
            return
        if name.startswith("__Host-") and (not is_secure or path != "/" or "domain" in attributes):
            raise BrowserError(f"browsers refuse this cookie: {line}")
        same_site = attributes.get("samesite", "lax").lower()
        key = (host, path, name)
        is_over = attributes.get("max-age", "1").startswith(("0", "-")) or "1970" in attributes.get("expires", "")
        if is_over or not value:
            self.cookies.pop(key, None)
        else:
            self.cookies[key] = Cookie(value, is_secure, same_site)

    def _cookies_for(self, step: Navigation) -> str:
        url = urlsplit(step.url)
        is_own_site = step.source is None or _site(step.source.url) == _site(step.url)
        sent = []
        for (host, path, name), cookie in self.cookies.items():
            fits = host == url.hostname and (url.path or "/").startswith(path)
            allowed = {"strict": is_own_site, "none": True}.get(cookie.same_site, is_own_site or step.method == "GET")
            if fits and allowed and (url.scheme == "https" or not cookie.is_secure):
                sent.append(f"{name}={cookie.value}")
        return "; ".join(sent)


def _site(url: str) -> tuple[str, str | None]:
    """Scheme and host. These tests use no names with a common parent domain."""
    return urlsplit(url).scheme, urlsplit(url).hostname


def _origin(url: str) -> str:
    return f"{urlsplit(url).scheme}://{urlsplit(url).netloc}"


def _origin_headers(step: Navigation) -> dict[str, str]:
    """Headers that tell a server which site began a request (Fetch Metadata, and Fetch for `Origin`)."""
    if step.source is None:
        return {"Sec-Fetch-Site": "none", "Sec-Fetch-Mode": "navigate"}
    if _origin(step.source.url) == _origin(step.url):
        relation = "same-origin"
    else:
        relation = "same-site" if _site(step.source.url) == _site(step.url) else "cross-site"
    headers = {"Sec-Fetch-Site": relation, "Sec-Fetch-Mode": "navigate"}
    if step.method != "GET":
        hides = step.source.headers.get("Referrer-Policy") == "no-referrer"
        headers["Origin"] = "null" if hides else _origin(step.source.url)
    return headers


def _check_form_action(page: Page, url: str) -> None:
    """Refuses an address to which the page must not send a form (Content Security Policy 3, `form-action`)."""
    for policy in page.headers.get_all("Content-Security-Policy", []):
        for rule in policy.split(";"):
            name, *sources = rule.split() or [""]
            if name != "form-action" or "*" in sources:
                continue
            allowed = {_origin(page.url) if source == "'self'" else source for source in sources}
            if _origin(url) not in allowed and f"{urlsplit(url).scheme}:" not in allowed:
                raise BrowserError(f"the policy of {page.url} forbids a form that leads to {url}: {rule.strip()}")
