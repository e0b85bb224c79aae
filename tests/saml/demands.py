"""The parts of a request that Quorid meets, or refuses with the cause."""

from __future__ import annotations

from apps import PASSWORD, Pysaml2, PythonSaml, Site, expect_page, expect_status, is_refused
from onelogin.saml2.constants import OneLogin_Saml2_Constants as Names
from onelogin.saml2.idp_metadata_parser import OneLogin_Saml2_IdPMetadataParser

from testkit import Browser
from testkit.checks import expect

SMARTCARD = "urn:oasis:names:tc:SAML:2.0:ac:classes:SmartcardPKI"
# Like those of Salesforce.
LONG_ID = "_2CAAAA".ljust(296, "x")


def test(site: Site, erp: Pysaml2) -> None:
    shop, ana, eve = PythonSaml(site, "shop"), site.browser("ana"), site.browser("eve")
    passive(site, shop, ana, eve)
    name_format(site, shop, ana)
    context(shop, ana)
    subject(site, shop, ana)
    consumer_index(site, erp, ana)
    not_strict(site, shop, ana)

    stranger = site.browser()
    erp.begin(stranger, message_id=LONG_ID)
    stranger.submit(name="ana", password=PASSWORD)
    found = list(erp.requests), erp.finish(stranger)["NameID"]
    expect("a request with an ID of 296 characters is answered", found, ([LONG_ID], [site.ana]))


def passive(site: Site, shop: PythonSaml, ana: Browser, eve: Browser) -> None:
    for who, browser in [("without a session", site.browser()), ("of a person outside the group", eve)]:
        shop.begin(browser, is_passive=True)
        expect_status(f"a passive request {who} gets NoPassive", browser, "NoPassive")
        form = browser.page.form("SAMLResponse")
        found = browser.page.status, form.action, form.fields["RelayState"], is_refused(shop, browser)
        expect("which returns to the app as a visitor", found, (200, f"{shop.url}/acs", '/page?a=1&b="<2>"', True))
    shop.begin(ana, is_passive=True)
    expect("with a member's session, it gets the person", shop.finish(ana)["NameID"], [site.ana])


def name_format(site: Site, shop: PythonSaml, ana: Browser) -> None:
    def ask(name_format: str) -> None:
        shop.settings["sp"]["NameIDFormat"] = name_format
        shop.begin(ana)

    def log_in(name_format: str) -> tuple[str, str]:
        ask(name_format)
        return shop.finish(ana)["NameID"][0], shop.name_format

    expect("the format of the subject is met", log_in(Names.NAMEID_PERSISTENT), (site.ana, Names.NAMEID_PERSISTENT))
    names, formats = zip(*(log_in(Names.NAMEID_TRANSIENT) for _ in range(2)), strict=True)
    expect("a transient NameID is new each time", (len({*names, site.ana}), {*formats}), (3, {Names.NAMEID_TRANSIENT}))
    ask(Names.NAMEID_EMAIL_ADDRESS)
    expect_unmet("another format", shop, ana, "InvalidNameIDPolicy", Names.NAMEID_EMAIL_ADDRESS)

    site.run("app", "modify", "shop", "--subject", "mail")
    mail = "ana@example.org", Names.NAMEID_EMAIL_ADDRESS
    expect("with another subject, that format is met", log_in(Names.NAMEID_EMAIL_ADDRESS), mail)
    # The library's `merge_settings` makes this the format of its requests.
    advertised = OneLogin_Saml2_IdPMetadataParser.parse(site.read(shop.metadata_url))["sp"]["NameIDFormat"]
    expect("an app that takes the format from its metadata URL asks for that one", advertised, mail[1])
    expect("an explicit subject overrides a transient request", log_in(Names.NAMEID_TRANSIENT), mail)
    site.run("app", "modify", "shop", "--subject", "id")
    expect("even if it is the ID", log_in(Names.NAMEID_TRANSIENT), (site.ana, Names.NAMEID_PERSISTENT))
    shop.settings["sp"]["NameIDFormat"] = Names.NAMEID_UNSPECIFIED


def context(shop: PythonSaml, ana: Browser) -> None:
    shop.settings["security"]["requestedAuthnContext"] = [SMARTCARD]
    shop.begin(ana)
    expect_unmet("an unknown context", shop, ana, "NoAuthnContext", SMARTCARD)
    shop.settings["security"]["requestedAuthnContext"] = [SMARTCARD, Names.AC_PASSWORD]
    shop.begin(ana)
    shop.finish(ana)
    expect("beside a known one, the response has that", shop.contexts, [Names.AC_PASSWORD])
    shop.settings["security"]["requestedAuthnContext"] = True


def subject(site: Site, shop: PythonSaml, ana: Browser) -> None:
    for kind, name in [("NameID", site.ana), ("mail address", "ana@example.org")]:
        shop.begin(ana, name_id_value_req=name)
        expect(f"the person whom a request names by {kind} gets in", shop.finish(ana)["NameID"], [site.ana])
    eve = str(site.cluster.run_json("lookup", "eve")["id"])
    shop.begin(ana, name_id_value_req=eve, is_passive=True)
    expect_status("a passive request for another person gets NoPassive", ana, "NoPassive")
    shop.begin(ana, name_id_value_req=eve)
    expect_page("an ordinary one gets the login page", ana, 200, 'name="password"')
    ana.submit(name="ana", password=PASSWORD)
    expect_page("where the wrong person stays out", ana, 403, "does not match the user")


def consumer_index(site: Site, erp: Pysaml2, ana: Browser) -> None:
    def consumer(index: str) -> str:
        erp.begin(ana, assertion_consumer_service_index=index)
        return str(ana.page.form("SAMLResponse").action)

    found = consumer("5"), erp.finish(ana)["NameID"]
    expect("an index chooses its consumer", found, (f"{erp.url}/second", [site.ana]))
    erp.begin(ana, assertion_consumer_service_index="2")
    expect_page("an unknown index is refused", ana, 400, "index 2")
    site.run("app", "modify", "erp", "--saml-strict=false")
    expect("an app that is not strict gets its first consumer", {consumer("2"), consumer("5")}, {f"{erp.url}/acs"})
    site.run("app", "modify", "erp", "--saml-strict")


def not_strict(site: Site, shop: PythonSaml, ana: Browser) -> None:
    site.run("app", "modify", "shop", "--saml-strict=false")
    shop.settings["security"]["requestedAuthnContext"] = [SMARTCARD]
    for ignored in (Names.NAMEID_EMAIL_ADDRESS, Names.NAMEID_TRANSIENT):
        shop.settings["sp"]["NameIDFormat"] = ignored
        shop.begin(ana, name_id_value_req="somebody else")
        expect(
            f"an app that is not strict ignores subject, context and the format {ignored.split(':')[-1]}",
            (shop.finish(ana)["NameID"], shop.name_format, shop.contexts),
            ([site.ana], Names.NAMEID_PERSISTENT, [Names.AC_PASSWORD_PROTECTED]),
        )
    stranger = site.browser()
    shop.begin(stranger, is_passive=True)
    expect_status("it gets NoPassive too", stranger, "NoPassive")


def expect_unmet(what: str, app: PythonSaml, browser: Browser, status: str, cause: str) -> None:
    """Expects a page with the cause, and with a button that tells the app."""
    expect(f"{what} gets a page with the cause", (browser.page.status, cause in browser.page.text), (400, True))
    expect_status(f"its button sends {status}", browser, status)
    found = browser.page.form("SAMLResponse").action, is_refused(app, browser)
    expect("which logs nobody in to the app", found, (f"{app.url}/acs", True))
