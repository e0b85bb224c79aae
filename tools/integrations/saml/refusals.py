"""Requests that get no response, and responses that no other app accepts."""

from __future__ import annotations

import base64
import subprocess
import zlib
from urllib.parse import urlencode

from apps import PASSWORD, PythonSaml, Site, expect_page

from testkit import Browser
from testkit.checks import expect

REQUEST = (
    '<p:AuthnRequest xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" xmlns="urn:oasis:names:tc:SAML:2.0:assertion" '
    'ID="_1" Version="2.0" AssertionConsumerServiceURL="https://crm.example.org/acs">'
    "<Issuer>urn:example:crm</Issuer></p:AuthnRequest>"
)
MFA = (
    "<p:RequestedAuthnContext><AuthnContextClassRef>https://refeds.org/profile/mfa</AuthnContextClassRef>"
    "</p:RequestedAuthnContext>"
)


def test(site: Site, crm: PythonSaml) -> None:
    ana, issuer = site.browser("ana"), site.cluster.issuer

    def send(xml: str) -> None:
        request = base64.b64encode(zlib.compress(xml.encode(), wbits=-15))
        ana.open(f"{issuer}/saml/sso?{urlencode({'SAMLRequest': request})}")

    send(REQUEST)
    expect("the request that is varied below is good", ana.page.has_form("SAMLResponse"), True)
    for what, xml, status, text in [
        ("another consumer", REQUEST.replace("crm.example.org", "evil.example"), 400, "not registered"),
        ("a longer consumer", REQUEST.replace("/acs", "/acs/../x"), 400, "not registered"),
        ("an unknown app", REQUEST.replace(":crm", ":&lt;b>"), 400, "--metadata"),
        ("a DTD", f"<!DOCTYPE a [<!ENTITY b 'c'>]>{REQUEST}", 400, "DTD"),
        ("deep nesting", "<a>" * 10_000, 400, "too many"),
        ("a compression bomb", " " * 4_000_000, 400, "32 KiB"),
        ("a second factor that she lacks", REQUEST.replace("</Issuer>", f"</Issuer>{MFA}"), 403, "second factor"),
    ]:
        send(xml)
        expect_page(f"refused: {what}", ana, status, text)

    query = {"client_id": "crm", "response_type": "code", "scope": "openid"}
    ana.open(f"{issuer}/oauth2/authorize?{urlencode(query)}")
    expect_page("a SAML app gets no code", ana, 400, "client id")
    site.run("app", "add", "wiki", "--redirect-uri", "https://wiki.example.org/callback")
    ana.open(f"{issuer}/saml/start?app=wiki")
    expect_page("nor another app an assertion", ana, 400, "")
    site.run("app", "remove", "wiki")

    for options in (["--saml-attribute", "m={mail}"], ["--public"], ["--preset", "grafana", "--url", crm.url]):
        command = [str(site.cluster.program), "app", "add", "crm", *options]
        done = subprocess.run(command, env=site.cluster.environment, capture_output=True, check=False)
        expect(f"a SAML app refuses {options[0]}", done.returncode, 2)

    stranger = site.browser()
    crm.begin(stranger, is_passive=True)
    expect_page("a passive request shows no login page", stranger, 403, "must log in")
    crm.begin(ana, force_authn=True)
    expect_page("ForceAuthn ignores the session", ana, 200, 'name="password"')
    ana.submit(name="ana", password=PASSWORD)
    crm.finish(ana)
    crm.begin(stranger)
    expect("a response does not answer another request", is_refused(crm, ana), True)
    ana.open(f"{issuer}/saml/start?app=erp")
    ana.page.form("SAMLResponse").action = f"{crm.url}/acs"
    crm.request_id = None
    expect("nor log in to another app", is_refused(crm, ana), True)

    site.run("modify", "ana", "--set", "given_name=Ana\uffff")
    crm.begin(ana)
    expect_page("a character that XML forbids is named", ana, 403, "U+FFFF")
    site.run("modify", "ana", "--clear", "given_name")
    site.run("disable", "crm")
    crm.begin(ana)
    expect_page("a disabled app gets nobody", ana, 400, "enabled app")
    site.run("enable", "crm")


def is_refused(app: PythonSaml, browser: Browser) -> bool:
    try:
        app.finish(browser)
    except PermissionError:
        return True
    return False
