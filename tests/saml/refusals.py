"""Requests that get no response, and responses that no other app accepts."""

from __future__ import annotations

import base64
import zlib
from urllib.parse import urlencode

from apps import PASSWORD, PythonSaml, Site, expect_page, is_refused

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

LONG_SUBJECT = f"<Subject><NameID>{'a' * 1025}</NameID></Subject>"


def test(site: Site, crm: PythonSaml) -> None:
    ana, issuer = site.browser("ana"), site.cluster.issuer

    def send(xml: str, relay_state: str = "") -> None:
        request = base64.b64encode(zlib.compress(xml.encode(), wbits=-15))
        ana.open(f"{issuer}/saml/sso?{urlencode({'SAMLRequest': request, 'RelayState': relay_state})}")

    send(REQUEST)
    expect("the request that is varied below is good", ana.page.has_form("SAMLResponse"), True)
    for what, xml, status, text in [
        ("another consumer", REQUEST.replace("crm.example.org", "evil.example"), 400, "not registered"),
        ("a longer consumer", REQUEST.replace("/acs", "/acs/../x"), 400, "not registered"),
        ("an unknown app", REQUEST.replace(":crm", ":&lt;b>"), 400, "--metadata"),
        ("a DTD", f"<!DOCTYPE a [<!ENTITY b 'c'>]>{REQUEST}", 400, "DTD"),
        ("deep nesting", "<a>" * 10_000, 400, "32 levels"),
        ("many attributes", "<a " + " ".join(f"b{n}=''" for n in range(129)) + "/>", 400, "128 attributes"),
        ("a long ID", REQUEST.replace('"_1"', f'"{"_" * 1025}"'), 400, "1024 bytes in its ID"),
        ("a long Subject", REQUEST.replace("</Issuer>", f"</Issuer>{LONG_SUBJECT}"), 400, "1024 bytes in its Subject"),
        ("a compression bomb", " " * 4_000_000, 400, "32 KiB"),
        ("a second factor that she lacks", REQUEST.replace("</Issuer>", f"</Issuer>{MFA}"), 403, "MFA"),
    ]:
        send(xml)
        expect_page(f"refused: {what}", ana, status, text)
    send(REQUEST, "a" * 4096)
    expect("the longest relay state comes back", ana.page.form("RelayState").fields["RelayState"], "a" * 4096)
    send(REQUEST, "a" * 4097)
    expect_page("refused: a longer one", ana, 400, "4096 bytes")

    query = {"client_id": "crm", "response_type": "code", "scope": "openid"}
    ana.open(f"{issuer}/oauth2/authorize?{urlencode(query)}")
    expect_page("a SAML app gets no code", ana, 400, "client id")
    site.run("app", "create", "wiki", "--everybody", "--redirect-uri", "https://wiki.example.org/callback")
    ana.open(f"{issuer}/saml/start?app=wiki")
    expect_page("nor another app an assertion", ana, 400, "")
    site.run("app", "delete", "wiki")

    for options in (["--saml-attribute", "m={mail}"], ["--public"], ["--preset", "grafana", "--url", crm.url]):
        expect(f"a SAML app refuses {options[0]}", site.attempt("app", "modify", "crm", *options).returncode, 2)

    crm.begin(ana, force_authn=True)
    expect_page("ForceAuthn ignores the session", ana, 200, 'name="password"')
    ana.submit(name="ana", password=PASSWORD)
    crm.finish(ana)
    crm.begin(site.browser())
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
