"""Shibboleth SP with Debian's configuration. Only names, keys, the identity provider and passive logins are set."""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from urllib.parse import urlencode
from xml.etree import ElementTree

import logouts
from apps import PASSWORD, App, Identity, Site, expect_page, expect_status
from registrations import EPPN, SUBJECT_ID

from testkit import Browser, Processes, free_port
from testkit.checks import expect

SHIPPED = Path("/etc/shibboleth")
MODULE = Path("/usr/lib/apache2/modules/mod_shib.so")
NAMESPACE = "urn:mace:shibboleth:3.0:native:sp:config"
APACHE = """\
ServerRoot /usr/lib/apache2
ServerName {url}
Listen 127.0.0.1:{port}
PidFile {folder}/apache.pid
DefaultRuntimeDir {folder}
Mutex file:{folder}
ErrorLog /dev/stderr
DocumentRoot {folder}/pages
User www-data
Group www-data
{modules}
LoadModule mod_shib {module}
ShibConfig {folder}/shibboleth2.xml
SSLEngine on
SSLCertificateFile {certificate}
SSLCertificateKeyFile {key}
<LocationMatch ^/(public|private)$>
    Options +Includes
    SetOutputFilter INCLUDES
    AuthType shibboleth
    Require shibboleth
</LocationMatch>
<Location /private>
    ShibRequestSetting requireSession 1
    Require shib-session
</Location>
"""
MODULES = ("mpm_event", "authn_core", "authz_core", "include", "ssl")
# The variables of Apache that each page shows.
VARIABLES = ("eppn", "subject-id", "persistent-id", "REMOTE_USER")
# The flags of a listening socket in /proc/net/unix.
LISTENING = "00010000"


def missing_package() -> str | None:
    if not shutil.which("apache2"):
        return "apache2"
    return None if MODULE.exists() and shutil.which("shibd") else "libapache2-mod-shib"


def test(site: Site) -> None:
    wiki = Shibboleth(site, "wiki", has_scope=True)
    ana = site.browser()
    wiki.begin(ana)
    ana.submit(name="ana", password=PASSWORD)
    scoped = {"eppn": ["ana@example.org"], "subject-id": [f"{site.ana}@example.org"]}
    person = {**scoped, "persistent-id": [wiki.persistent_id(site.ana)], "REMOTE_USER": ["ana@example.org"]}
    expect("with a scope, a login gives eppn and subject-id", wiki.finish(ana), person)

    eve = site.browser("eve")
    wiki.begin(eve)
    expect_page("a person outside the group stays out", eve, 403, "eve")

    for who, browser in [("an anonymous visitor", site.browser()), ("a person outside the group", eve)]:
        wiki.begin_passively(browser)
        expect_status(f"a passive login of {who} gets NoPassive", browser, "NoPassive")
        expect("and returns to the page", (wiki.finish(browser), browser.page.url), ({}, f"{wiki.url}/public"))
    ana = site.browser("ana")
    wiki.begin_passively(ana)
    expect("that of a member logs her in", (wiki.finish(ana), ana.page.url), (person, f"{wiki.url}/public"))

    logouts.test_program(site, wiki, f"{wiki.url}/Shibboleth.sso/Logout", logouts.Signing(site, "mail"))

    blog = Shibboleth(site, "blog", has_scope=False)
    blog.begin(ana)
    person = {name: [blog.persistent_id(site.ana)] for name in ("persistent-id", "REMOTE_USER")}
    expect("without a scope, a login gives neither", blog.finish(ana), person)
    for attribute in (f"{EPPN}={{preferred_username}}@example.org", f"{SUBJECT_ID}={{sub}}@example.org"):
        site.run("app", "modify", "blog", "--saml-attribute", attribute)
    sent = site.cluster.run_json("app", "preview", "blog", "ana")["assertion"]
    expect("an operator can send them", [sent[EPPN], sent[SUBJECT_ID]], list(scoped.values()))
    ana = site.browser("ana")
    blog.begin(ana)
    expect("but Shibboleth drops them", blog.finish(ana), person)


class Shibboleth(App):
    """Apache with mod_shib, and its daemon. Its page /private needs a login, and /public does not."""

    def __init__(self, site: Site, name: str, *, has_scope: bool) -> None:
        super().__init__(site, name)
        self.has_scope, self.folder, self.port = has_scope, site.folder / name, free_port()
        self.url = f"https://127.0.0.1:{self.port}"
        self.write_apache()
        logouts.key_pair(site, name)
        # Each side needs the metadata of the other, so Shibboleth first runs without that of Quorid.
        with Processes(site.folder) as processes:
            self.start(processes, None)
            metadata = site.browser().open(f"{self.url}/Shibboleth.sso/Metadata")
        expect(f"{name} serves its metadata", metadata.status, 200)
        trusted = self.folder / "quorid.xml"
        trusted.write_text(self.register(metadata.text))
        self.start(site.cluster.processes, trusted)

    def add(self, metadata: Path) -> str:
        if not self.has_scope:
            return super().add(metadata)
        values = {"create wiki": f"{self.verb} {self.name}", "wiki.xml": str(metadata)}
        return self.site.follow("quorid app create wiki --metadata", values)

    def begin(self, browser: Browser) -> None:
        browser.open(f"{self.url}/private")

    def begin_passively(self, browser: Browser) -> None:
        query = urlencode({"isPassive": "true", "target": f"{self.url}/public"})
        browser.open(f"{self.url}/Shibboleth.sso/Login?{query}")

    def finish(self, browser: Browser) -> Identity:
        page = browser.submit("SAMLResponse")
        if page.status != 200 or not page.url.startswith(self.url):
            raise PermissionError(str(page))
        values = zip(VARIABLES, page.text.split("\n"), strict=True)
        return {name: [value] for name, value in values if value not in ("", "(none)")}

    def persistent_id(self, name_id: str) -> str:
        return f"{self.site.cluster.issuer}/saml/metadata!{self.url}/shibboleth!{name_id}"

    def start(self, processes: Processes, trusted: Path | None) -> None:
        config, listener = self.folder / "shibboleth2.xml", self.folder / "shibd.sock"
        self.write_config(config, listener, trusted)
        environment = {**os.environ, "SHIBSP_LOGGING": str(SHIPPED / "console.logger")}

        def listens() -> bool:
            # A connection that closes at once can crash shibd, so ask the kernel instead.
            sockets = (line.split() for line in Path("/proc/net/unix").read_text().splitlines())
            return any(fields[3] == LISTENING and fields[-1] == str(listener) for fields in sockets)

        shibd: list[str | Path] = ["shibd", "-F", "-f", "-c", config, "-p", self.folder / "shibd.pid"]
        processes.start(f"{self.name}-shibd", shibd, environment).wait_for(listens, "its socket")
        apache: list[str | Path] = ["apache2", "-D", "FOREGROUND", "-f", self.folder / "apache.conf"]
        processes.start(self.name, apache, environment).wait_for_port(self.port)

    def write_apache(self) -> None:
        (self.folder / "pages").mkdir(parents=True)
        text = "\n".join(f'<!--#echo encoding="none" var="{name}" -->' for name in VARIABLES)
        for page in ("public", "private"):
            (self.folder / "pages" / page).write_text(text)
        config = APACHE.format(
            url=self.url,
            port=self.port,
            folder=self.folder,
            modules="\n".join(f"LoadModule {name}_module modules/mod_{name}.so" for name in MODULES),
            module=MODULE,
            certificate=self.site.cluster.certificate,
            key=self.site.cluster.key,
        )
        (self.folder / "apache.conf").write_text(config)

    def write_config(self, file: Path, listener: Path, trusted: Path | None) -> None:
        """Adapts the shipped shibboleth2.xml. Its relative paths still lead to the shipped attribute map and policy."""
        config = ElementTree.parse(SHIPPED / "shibboleth2.xml")
        [application] = config.findall("{*}ApplicationDefaults")
        application.set("entityID", f"{self.url}/shibboleth")
        [sso] = application.findall("{*}Sessions/{*}SSO")
        # Without `ignoreNoPassive`, Shibboleth shows the status NoPassive of any provider as an error.
        sso.attrib = {"entityID": f"{self.site.cluster.issuer}/saml/metadata", "ignoreNoPassive": "true"}
        for resolver in application.findall("{*}CredentialResolver"):
            resolver.attrib |= {"key": f"{self.folder}.key", "certificate": f"{self.folder}.crt"}
        root = config.getroot()
        unix = ElementTree.Element(f"{{{NAMESPACE}}}UnixListener", address=str(listener))
        root.insert(list(root).index(application), unix)
        if trusted:
            provider = {"type": "XML", "validate": "true", "path": str(trusted)}
            ElementTree.SubElement(application, f"{{{NAMESPACE}}}MetadataProvider", provider)
        config.write(file)
