"""Logins to each app, and the options of the page."""

from __future__ import annotations

import base64
import html
import json
import re
import subprocess
import time
from collections.abc import Callable

from apps import NAME, PASSWORD, App, PythonSaml, Site, expect_page

from testkit import AuthenticatorApp
from testkit.checks import expect


def test(site: Site, apps: list[App]) -> None:
    browsers = [site.browser() for _ in apps]
    for app, browser in zip(apps, browsers, strict=True):
        app.begin(browser)
        browser.submit(name="ana", password="wrong")
        expect_page(f"{app.name}: a stranger stays out", browser, 403, "Wrong username")
    with site.cluster.killed_leader():
        for app, browser in zip(apps, browsers, strict=True):
            browser.submit(name="ana", password=PASSWORD)
            person = app.finish(browser)
            found = person["sub"], person["name"], person["groups"]
            expect(f"{app.name}: ana gets in while the leader is killed", found, ([site.ana], [NAME], ["sales"]))
            kind = "random, as it has asked" if app.ASKS_TRANSIENT else "her id"
            expect(f"{app.name}: her NameID is {kind}", person["NameID"] != [site.ana], app.ASKS_TRANSIENT)
    eve, ana = site.browser("eve"), site.browser("ana")
    for app in apps:
        app.begin(eve)
        expect_page(f"{app.name}: a person outside the group stays out", eve, 403, "eve")
    disabled = site.run("disable", "ana")
    expect("disabling names the apps", [it.name for it in apps if it.name not in disabled], [])
    for app in apps:
        app.begin(ana)
        ana.submit(name="ana", password=PASSWORD)
        expect(f"{app.name}: a disabled person stays out", ana.page.has_form("SAMLResponse"), False)
    site.run("enable", "ana")


def test_options(site: Site, crm: PythonSaml) -> None:
    ana = site.browser("ana")

    def log_in() -> dict[str, list[str]]:
        crm.begin(ana)
        return crm.finish(ana)

    log_in()
    form = ana.page.form("SAMLResponse").fields
    expect("the relay state comes back", form["RelayState"], '/page?a=1&b="<2>"')
    verify_by_xmlsec1(site, base64.b64decode(form["SAMLResponse"]))
    expect("the preview has the name", site.ana in site.follow("quorid app preview"), True)

    tile = re.findall(r'href="(/saml/start[^"]*)"', ana.open(f"{site.cluster.issuer}/console").text)[0]
    ana.open(f"{site.cluster.issuer}{html.unescape(tile)}&RelayState=https://evil.example")
    crm.request_id = None
    expect("a login begins at the portal", crm.finish(ana)["NameID"], [site.ana])
    expect("and takes no relay state from a link", ana.page.has_form("RelayState"), False)

    site.follow("quorid app modify crm --saml-attribute")
    site.run("app", "modify", "crm", "--subject", "mail")
    site.run("group", "add", "sales", "ana", "--for", "1h")
    mail = ["ana@example.org"]
    expect("an app gets only its attributes", log_in(), {"NameID": mail, "mail": mail, "teams": ["team-sales"]})
    expect("its session ends with the membership", 3000 < crm.session_end - time.time() <= 3600, True)

    second_factor(site, crm)
    replace_key(site, crm, log_in)
    presets(site)
    console(site)


def second_factor(site: Site, crm: PythonSaml) -> None:
    site.run("create", "ida", "Ida", "--set", "mail=ida@example.org", "--password-stdin", typed=PASSWORD)
    site.run("group", "add", "sales", "ida")
    site.run("mfa", "require", "--app", "crm", "--yes")
    ida = site.browser("ida")
    crm.begin(ida)
    expect_page("an app that requires a second factor gets nobody without one", ida, 200, "multi-factor authentication")
    page = ida.open(f"{site.cluster.issuer}/console/factors/totp")
    app = AuthenticatorApp(re.findall(r'data-copy="Key">([^<]*)', page.text)[0])
    ida.submit(code=app.next_code())
    ida, mfa = site.browser(), "https://refeds.org/profile/mfa"
    crm.settings["security"] |= {"requestedAuthnContext": [mfa], "failOnAuthnContextMismatch": True}
    crm.begin(ida)
    ida.submit(name="ida", password=PASSWORD)
    ida.submit(code=app.next_code())
    expect("with one, the response has the requested context", crm.finish(ida)["NameID"], ["ida@example.org"])
    crm.settings["security"] |= {"requestedAuthnContext": True}
    site.run("mfa", "waive", "--app", "crm")


def verify_by_xmlsec1(site: Site, response: bytes) -> None:
    certificate, file = site.folder / "saml.crt", site.folder / "response.xml"
    certificate.write_text(site.read(f"{site.cluster.issuer}/saml/certificate"))
    for element, parent in [("protocol:Response", "/*"), ("assertion:Assertion", "/*/*[local-name()='Assertion']")]:
        command = ["xmlsec1", "--verify", "--trusted-pem", str(certificate), "--id-attr:ID"]
        command += [f"urn:oasis:names:tc:SAML:2.0:{element}", "--node-xpath", f"{parent}/*[local-name()='Signature']"]
        codes = []
        for text in (response, response.replace(b">sales<", b">admins<")):
            file.write_bytes(text)
            codes.append(subprocess.run([*command, str(file)], capture_output=True, check=False).returncode)
        expect(f"xmlsec1 verifies the {element}, but no changed one", codes, [0, 1])


def replace_key(site: Site, crm: PythonSaml, log_in: Callable[[], object]) -> None:
    def fails(action: Callable[[], object], error: type[Exception]) -> bool:
        try:
            action()
        except error:
            return True
        return False

    def certificates(url: str) -> list[str]:
        return re.findall(r"X509Certificate>([^<]+)</", site.read(url))

    site.follow("quorid sso saml-key add")
    old, new = (it["id"] for it in site.cluster.run_json("sso", "show")["saml_keys"])
    ids, metadata = {"NEW_ID": new, "OLD_ID": old}, f"{site.cluster.issuer}/saml/metadata"
    [present], [following] = (certificates(f"{metadata}?key={key}") for key in (old, new))
    expect("the app's metadata URL shows the next certificate", certificates(crm.metadata_url), [present, following])
    refreshed = site.read(crm.metadata_url)
    expect("a successor changes nothing for an app", fails(log_in, PermissionError), False)
    site.follow("quorid app modify crm --saml-key", ids)
    expect("a switched app needs the new certificate", fails(log_in, PermissionError), True)
    crm.trust(refreshed)
    expect("which its metadata had before the switch", fails(log_in, PermissionError), False)
    expect("now that has no other", certificates(crm.metadata_url), [following])
    expect("a key in use stays", fails(lambda: site.follow("quorid sso saml-key remove", ids), RuntimeError), True)
    for line in site.run("app", "list", "--output", "json").splitlines():
        site.run("app", "modify", json.loads(line)["name"], "--saml-key", new)
    site.follow("quorid sso saml-key remove", ids)
    expect(
        "the old one is gone", (site.read(metadata).count("<md:KeyDescriptor"), fails(log_in, Exception)), (1, False)
    )


def presets(site: Site) -> None:
    site.run("group", "create", "engineers", "--member", "ana")
    for tenant in ("999", "1111-1111-1111"):
        refused = site.attempt("app", "create", "aws", "--preset", "aws", "--tenant", tenant)
        expect(f"{tenant} is no account of AWS", (refused.returncode, "12-digit" in refused.stderr), (2, True))
    site.follow("quorid app create aws")
    sent = site.cluster.run_json("app", "preview", "aws", "ana")["assertion"]
    role = "arn:aws:iam::123456789012:role/ReadOnly,arn:aws:iam::123456789012:saml-provider/quorid"
    prefix = "https://aws.amazon.com/SAML/Attributes"
    expect(
        "AWS gets its role", sent, {"NameID": site.ana, f"{prefix}/Role": [role], f"{prefix}/RoleSessionName": ["ana"]}
    )
    aws = ("app", "modify", "aws", "--preset", "aws", "--tenant")
    expect("the same tenant again causes no warning", "replaces" in site.attempt(*aws, "123456789012").stderr, False)
    second_role = role.replace("123456789012", "210987654321")
    warned = re.findall(r"replaces the attribute (\S+);", site.attempt(*aws, "210987654321").stderr)
    former = f"{prefix}/Role={role.replace('ReadOnly', '{roles}')}"
    expect("a second tenant warns that it replaces the first", warned, [former])
    sent = site.cluster.run_json("app", "preview", "aws", "ana")["assertion"]
    expect("and does so", sent[f"{prefix}/Role"], [second_role])
    site.run(*aws, "210987654321", "--saml-attribute", former)
    sent = site.cluster.run_json("app", "preview", "aws", "ana")["assertion"]
    expect("the warning's advice keeps both", sorted(sent[f"{prefix}/Role"]), [role, second_role])
    for name, attribute in [("github", "emails"), ("sentry", "email")]:
        for verb, tenant in [("create", "mistyped"), ("modify", "example")]:
            added = site.cluster.run_json("app", verb, name, "--everybody", "--preset", name, "--tenant", tenant)
        expect("another tenant replaces the consumer", ["example" in it for it in added["redirect_uris"]], [True])
        sent = site.cluster.run_json("app", "preview", name, "ana")["assertion"]
        expect(f"{name} gets the address", sent[attribute], ["ana@example.org"])


def console(site: Site) -> None:
    site.run("group", "create", "operators", "--set", "role=operator", "--member", "eve")
    site.run("mfa", "waive", "--roles")
    eve = site.browser("eve")
    eve.open(f"{site.cluster.issuer}/console/apps/new?protocol=saml")
    metadata = (site.folder / "crm.xml").read_text(encoding="utf-16").replace("urn:example:crm", "urn:example:hr")
    fields = {"a-login_name": "hr", "password": PASSWORD, "groups": "sales"}
    eve.submit(metadata=metadata[:200], **fields)
    expect_page("the console refuses cut metadata", eve, 422, "not acceptable XML")
    eve.submit(metadata=metadata, **fields)
    expect_page("it adds an app, and shows its settings", eve, 200, "BEGIN CERTIFICATE")
    shown = site.cluster.run_json("app", "show", "hr")
    expect(
        "without a secret", (shown["saml_entity"], shown["groups"], shown["secrets"]), ("urn:example:hr", ["sales"], [])
    )
    before = site.read(f"{site.cluster.issuer}/saml/certificate")
    site.run("sso", "rekey", "--yes")
    after = site.read(f"{site.cluster.issuer}/saml/certificate")
    expect("new keys include that for SAML", after != before and "CERTIFICATE" in after, True)
