"""Single logout with real apps, and the requests that must end no session."""

from __future__ import annotations

import base64
import subprocess
from typing import Any
from urllib.parse import parse_qsl, urlencode, urlsplit

from apps import App, Mellon, PythonSaml, Site, validate
from onelogin.saml2.auth import OneLogin_Saml2_Auth
from onelogin.saml2.utils import OneLogin_Saml2_Utils

from testkit import Browser
from testkit.browser import Navigation
from testkit.checks import expect

POST = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"


def key_pair(site: Site, name: str) -> dict[str, str]:
    key, certificate = site.folder / f"{name}.key", site.folder / f"{name}.crt"
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=app"]
    subprocess.run([*command, "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return {"x509cert": certificate.read_text(), "privateKey": key.read_text()}


class Signing(PythonSaml):
    """python3-saml with a logout endpoint. It signs its requests, and needs signed ones."""

    def __init__(self, site: Site, name: str, **endpoint: str) -> None:
        endpoint["url"] = f"https://{name}.example.org/slo"
        super().__init__(site, name, singleLogoutService=endpoint, **key_pair(site, name))
        self.settings["security"] |= {"logoutRequestSigned": True, "logoutResponseSigned": True}
        self.session: dict[str, str] = {}

    def log_in(self, browser: Browser) -> None:
        self.begin(browser)
        library = self.library(browser.page.form("SAMLResponse").fields)
        library.process_response(self.request_id)
        self.session = {"name_id": library.get_nameid(), "session_index": library.get_session_index()}

    def logout_url(self, **changes: str) -> str:
        library = self.library({})
        url: str = library.logout(return_to="/bye?a=1&b=2", **self.session | changes)
        self.request_id = library.get_last_request_id()
        return url

    def receive(self, browser: Browser, url: str) -> Any:
        """Follows a URL until Quorid sends the browser here. Returns the library, which has accepted the message."""
        arrival = browser.follow_until(self.url, Navigation(url))
        assert arrival, f"the browser stays at {browser.page}"
        fields = dict(parse_qsl(urlsplit(arrival.url).query))
        message = fields.get("SAMLResponse") or fields["SAMLRequest"]
        validate(OneLogin_Saml2_Utils.decode_base64_and_inflate(message), "protocol")
        request = {"https": "on", "http_host": urlsplit(self.url).netloc, "script_name": "/slo", "get_data": fields}
        library = OneLogin_Saml2_Auth(request, self.settings)
        library.answer = library.process_slo(request_id=self.request_id)
        library.fields = fields
        assert not library.get_errors(), library.get_last_error_reason()
        return library


def has_session(site: Site, browser: Browser) -> bool:
    return "/login" not in browser.open(f"{site.cluster.issuer}/console/account").url


def test(site: Site) -> None:
    mail, chat = Signing(site, "mail"), Signing(site, "chat")
    test_requests_that_end_nothing(site, mail, chat)

    ana, elsewhere = site.browser("ana"), site.browser("ana")
    chat.log_in(ana)
    mail.log_in(ana)
    url = mail.logout_url()
    told = chat.receive(ana, url)
    expect("another app is told of its session", chat.session["session_index"] in told.get_last_request_xml(), True)
    answered = mail.receive(ana, told.answer)
    expect(
        "the first app gets its answer", (answered.fields["RelayState"], is_partial(answered)), ("/bye?a=1&b=2", False)
    )
    expect("only that session has ended", (has_session(site, ana), has_session(site, elsewhere)), (False, True))

    ana = site.browser("ana")
    mail.log_in(ana)
    expect("a replay only asks", (ana.open(url).has_form("seal"), has_session(site, ana)), (True, True))
    ana.open(f"{site.cluster.issuer}/oauth2/logout")
    arrival = ana.follow_until(mail.url, ana.filled("seal"))
    expect("a logout by OpenID Connect tells SAML apps", bool(arrival and "SAMLRequest=" in arrival.url), True)

    ana = site.browser("ana")
    mail.log_in(ana)
    ana.open(f"{site.cluster.issuer}/console/account")
    seal = {"seal": ana.page.form("seal").fields["seal"]}
    logout = Navigation(f"{site.cluster.issuer}/console/logout", "POST", urlencode(seal), ana.page, is_form=True)
    arrival = ana.follow_until(mail.url, logout)
    expect("a logout in the console tells them too", bool(arrival and "SAMLRequest=" in arrival.url), True)

    test_signed_requests(site)
    test_partial_logouts(site, mail, chat)
    test_post_binding(site)
    if Mellon.MODULE.exists():
        mellon = Mellon(site, "portal")
        test_program(site, mellon, f"{mellon.url}/mellon/logout?ReturnTo=/mellon/metadata", mail)


def test_requests_that_end_nothing(site: Site, mail: Signing, chat: Signing) -> None:
    ana = site.browser("ana")
    mail.log_in(ana)
    chat.log_in(ana)
    url = mail.logout_url()
    own_keys = {name: mail.settings["sp"][name] for name in ("x509cert", "privateKey")}
    mail.settings["sp"] |= key_pair(site, "forger")
    forged = mail.logout_url()
    mail.settings["sp"] |= own_keys
    for what, request, status in [
        ("another key", forged, 400),
        ("a changed RelayState", url.replace("RelayState=", "RelayState=x"), 400),
        ("a second RelayState", f"{url}&RelayState=x", 400),
        ("no signature", url.split("&Signature=")[0], 200),
        ("the session of another app", mail.logout_url(session_index=chat.session["session_index"]), 200),
    ]:
        expect(
            f"a request with {what} ends no session", (ana.open(request).status, has_session(site, ana)), (status, True)
        )
    unsigned = url.split("&Signature=")[0]
    answer = site.browser().follow_until(mail.url, Navigation(unsigned))
    assert answer, "the app gets no response"
    response = OneLogin_Saml2_Utils.decode_base64_and_inflate(
        dict(parse_qsl(urlsplit(answer.url).query))["SAMLResponse"]
    )
    codes = [code.get("Value").split(":")[-1] for code in validate(response, "protocol").iterfind(".//{*}StatusCode")]
    expect("the app learns that the session goes on", codes, ["Requester", "RequestDenied"])
    ana.open(f"{unsigned}&seal=guess")
    expect("nor does it in another browser, or with a guessed confirmation", has_session(site, ana), True)
    ana.open(unsigned)
    ana.follow_until(chat.url, ana.filled("seal"))
    expect("the user can confirm it", has_session(site, ana), False)


def test_signed_requests(site: Site) -> None:
    """Each request comes without the session's cookie, so only its signature can end the session."""
    app = Signing(site, "desk")
    endpoint = app.settings["idp"]["singleLogoutService"]
    for algorithm, path in [("sha512", "/saml/slo"), ("sha384", "/saml/slo"), ("sha256", "/saml/sso")]:
        app.settings["security"]["signatureAlgorithm"] = f"http://www.w3.org/2001/04/xmldsig-more#rsa-{algorithm}"
        endpoint["url"] = site.cluster.issuer + path
        ana = site.browser("ana")
        app.log_in(ana)
        url = app.logout_url()
        elsewhere = url.replace(path, "/saml/sso" if path == "/saml/slo" else "/saml/slo", 1)
        rejected = site.browser().open(elsewhere).status
        expect("a request for another URL is rejected", (rejected, has_session(site, ana)), (400, True))
        app.receive(site.browser(), url)
        expect(f"a request with RSA-{algorithm.upper()} at {path} ends the session", has_session(site, ana), False)


def is_partial(library: Any) -> bool:
    return "status:PartialLogout" in library.get_last_response_xml()


def test_partial_logouts(site: Site, mail: Signing, chat: Signing) -> None:
    endpoint = f"{site.cluster.issuer}/saml/slo"
    for is_in_own_browser in (True, False):
        ana = site.browser("ana")
        chat.log_in(ana)
        mail.log_in(ana)
        if is_in_own_browser:
            chat.receive(ana, mail.logout_url())
            expect("a link to the endpoint resumes no logout", "/oauth2/logout" in ana.open(endpoint).url, True)
            answered = mail.receive(ana, f"{endpoint}?SAMLResponse=failure")
        else:
            answered = mail.receive(site.browser(), mail.logout_url())
        what = "an app's failure" if is_in_own_browser else "another browser, which learns of no other app,"
        expect(f"{what} makes the logout partial", (is_partial(answered), has_session(site, ana)), (True, False))


def test_post_binding(site: Site) -> None:
    app = Signing(site, "shop", binding=POST)
    ana = site.browser("ana")
    app.log_in(ana)
    deflated = dict(parse_qsl(urlsplit(app.logout_url()).query))["SAMLRequest"]
    request = base64.b64encode(OneLogin_Saml2_Utils.decode_base64_and_inflate(deflated)).decode()
    ana.show(app.url, "")
    body = urlencode({"SAMLRequest": request})
    ana.follow(Navigation(f"{site.cluster.issuer}/saml/slo", "POST", body, ana.page, is_form=True))
    form = ana.submit("seal").form("SAMLResponse")
    response = base64.b64decode(form.fields["SAMLResponse"])
    root = validate(response, "protocol")
    is_signed = OneLogin_Saml2_Utils.validate_sign(response, app.settings["idp"]["x509cert"], xpath="/*/ds:Signature")
    answer = (form.action, root.get("InResponseTo"), is_signed, has_session(site, ana))
    expect(
        "a posted request is confirmed and answered by POST", answer, (f"{app.url}/slo", app.request_id, True, False)
    )


def test_program(site: Site, app: App, logout_url: str, other: Signing) -> None:
    """Logs out at a running app, and at another one."""

    def has_app_session(browser: Browser) -> bool:
        app.begin(browser)
        return browser.page.url.startswith(app.url)

    for begins in (True, False):
        ana = site.browser("ana")
        app.begin(ana)
        app.finish(ana)
        expect(f"{app.name} has a session", has_app_session(ana), True)
        if begins:
            page = ana.open(logout_url)
            expect("its logout returns to it", (page.status, page.url.startswith(app.url)), (200, True))
        else:
            other.log_in(ana)
            other.receive(ana, other.logout_url())
        what = f"a logout at {app.name if begins else other.name} ends both sessions"
        expect(what, (has_app_session(ana), has_session(site, ana)), (False, False))
