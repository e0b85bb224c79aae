"""What `quorid app create` takes from metadata and options, and what an export keeps of it."""

from __future__ import annotations

import re
from pathlib import Path

from apps import NAME, Identity, Pysaml2, PythonSaml, Site, validate

from testkit import Browser
from testkit.checks import expect

MAIL = "urn:oid:0.9.2342.19200300.100.1.3"
DISPLAY_NAME = "urn:oid:2.16.840.1.113730.3.1.241"
UID = "urn:oid:0.9.2342.19200300.100.1.1"
EPPN = "urn:oid:1.3.6.1.4.1.5923.1.1.1.6"
SUBJECT_ID = "urn:oasis:names:tc:SAML:attribute:subject-id"
BADGE = "urn:example:badge"
RELAY_STATE = "https://lab.example.org/start?a=1&b=2"
# AD FS lists its claim types beside the service provider.
ROLE = """<md:RoleDescriptor xmlns:auth="http://docs.oasis-open.org/wsfed/authorization/200706"
    protocolSupportEnumeration="http://docs.oasis-open.org/wsfed/federation/200706">{claims}
</md:RoleDescriptor>"""
CLAIM = """
  <auth:ClaimType Uri="http://schemas.example.org/claims/{number}" Optional="true">
    <auth:DisplayName>Claim {number}</auth:DisplayName>
    <auth:Description>The claim {number} of the user</auth:Description>
  </auth:ClaimType>"""


class Lab(PythonSaml):
    """An app whose metadata asks for attributes."""

    def __init__(self, site: Site) -> None:
        required = [{"name": name, "isRequired": True} for name in (MAIL, DISPLAY_NAME, EPPN, BADGE)]
        service = {"serviceName": "Lab", "requestedAttributes": [*required, {"name": UID}]}
        super().__init__(site, "lab", attributeConsumingService=service)

    def add(self, metadata: Path) -> str:
        added = self.site.attempt("app", self.verb, self.name, "--metadata", str(metadata), "--group", "sales")
        if added.returncode:
            raise RuntimeError(added.stderr)
        self.warnings = added.stderr
        return added.stdout

    def log_in(self, browser: Browser) -> Identity:
        """Returns the attributes whose names are URNs."""
        self.begin(browser)
        return {name: values for name, values in self.finish(browser).items() if name.startswith("urn:")}


def test(site: Site, erp: Pysaml2) -> None:
    lab, ana = Lab(site), site.browser("ana")
    attributes(site, lab, ana)
    relay_state(site, lab, ana)
    export(site, lab, erp, ana)
    large_metadata(site, lab)


def attributes(site: Site, lab: Lab, ana: Browser) -> None:
    warned = sorted(re.findall(r"the app (requires|requests) the attribute ([^ ,]+)", lab.warnings))
    missing = [("requests", UID), ("requires", BADGE), ("requires", EPPN)]
    expect("each attribute that the app will not get has a warning", warned, missing)
    sent = {MAIL: ["ana@example.org"], DISPLAY_NAME: [NAME]}
    expect("it gets the other required ones", lab.log_in(ana), sent)

    site.run("app", "modify", "lab", "--saml-scope", "example.org")
    sent |= {EPPN: ["ana@example.org"], SUBJECT_ID: [f"{site.ana}@example.org"]}
    expect("with a scope, it gets the scoped ones too", lab.log_in(ana), sent)
    for url, scopes in [(lab.metadata_url, ["example.org"]), (f"{site.cluster.issuer}/saml/metadata", [])]:
        found = validate(site.read(url).encode(), "metadata").iter("{urn:mace:shibboleth:metadata:1.0}Scope")
        expect(f"valid metadata has the scopes {scopes}", [scope.text for scope in found], scopes)


def relay_state(site: Site, lab: Lab, ana: Browser) -> None:
    site.run("app", "modify", "lab", "--saml-relay-state", RELAY_STATE)
    ana.open(f"{site.cluster.issuer}/saml/start?app=lab&RelayState=https://evil.example")
    lab.request_id = None
    found = lab.finish(ana)["NameID"], ana.page.form("RelayState").fields["RelayState"]
    expect("a login that begins at Quorid has the stored relay state", found, ([site.ana], RELAY_STATE))
    lab.begin(ana)
    expect("one that begins at the app has its own", ana.page.form().fields["RelayState"], '/page?a=1&b="<2>"')


def export(site: Site, lab: Lab, erp: Pysaml2, ana: Browser) -> None:
    file, sent = str(site.folder / "quorid.toml"), lab.log_in(ana)
    site.run("export", "--format", "toml", "--out", file)
    checked = site.attempt("apply", file, "--check")
    expect("an export does not differ from the directory", checked.returncode and checked.stdout + checked.stderr, 0)
    site.run("app", "modify", "lab", "--saml-strict=false")
    expect("until an app changes", site.attempt("apply", file, "--check").returncode, 1)

    # A file that lacks a setting would pass the check too.
    for app in (lab, erp):
        site.run("app", "delete", app.name)
        site.run("purge", app.name, "--yes")
    site.run("apply", file)
    expect("the file makes an app with the same attributes", lab.log_in(ana), sent)
    ana.open(f"{site.cluster.issuer}/saml/start?app=lab")
    expect("the same relay state", ana.page.form("RelayState").fields["RelayState"], RELAY_STATE)
    erp.begin(ana, assertion_consumer_service_index="5")
    expect("and the same indexes", ana.page.form("SAMLResponse").action, f"{erp.url}/second")


def large_metadata(site: Site, lab: Lab) -> None:
    file = site.folder / "adfs.xml"

    def write(kib: int) -> None:
        claims = "".join(CLAIM.format(number=f"{number:08}") for number in range(kib * 1024 // len(CLAIM)))
        metadata = lab.metadata.replace("urn:example:lab", "http://fs.example.org/adfs/services/trust")
        file.write_text(metadata.replace("<md:SPSSODescriptor", f"{ROLE.format(claims=claims)}<md:SPSSODescriptor"))

    write(1024)
    refused = site.attempt("app", "create", "fs", "--everybody", "--metadata", str(file))
    expect("huge metadata is refused with the limit", (refused.returncode, "1024 KiB" in refused.stderr), (2, True))
    write(80)
    added = site.cluster.run_json("app", "create", "fs", "--everybody", "--metadata", str(file))
    found = file.stat().st_size > 80 * 1024, added["redirect_uris"]
    expect("indented metadata as large as that of AD FS is read", found, (True, [f"{lab.url}/acs"]))
