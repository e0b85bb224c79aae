"""Service providers, each configured by Quorid's metadata alone."""

from __future__ import annotations

import base64
import html
import json
import subprocess
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from onelogin.saml2.auth import OneLogin_Saml2_Auth
from onelogin.saml2.idp_metadata_parser import OneLogin_Saml2_IdPMetadataParser
from onelogin.saml2.settings import OneLogin_Saml2_Settings
from onelogin.saml2.xml_utils import OneLogin_Saml2_XML
from saml2 import BINDING_HTTP_POST
from saml2.client import Saml2Client
from saml2.config import SPConfig
from saml2.metadata import entity_descriptor

from testkit import Browser, Cluster, free_port
from testkit.checks import expect

PAGE = Path(__file__).resolve().parents[2] / "docs/operations/saml.md"
PASSWORD = "four words for a test"
NAME = 'Ana <b>&amp; "Lima" ]]> Ærø'
# The NameID and the attributes that an app has accepted.
Identity = dict[str, list[str]]


class Site:
    """A cluster with ana, who is in the group sales, and eve, who is not."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.run, self.folder = cluster, cluster.run, cluster.processes.folder
        self.run("sso", "init", cluster.issuer)
        for name in ("ana", "eve"):
            self.run("create", name, NAME, "--set", f"mail={name}@example.org", "--password-stdin", typed=PASSWORD)
        self.run("group", "create", "sales", "--member", "ana")
        self.ana = str(cluster.run_json("lookup", "ana")["id"])

    def follow(self, begin: str, values: dict[str, str] | None = None) -> str:
        return str(self.cluster.follow_page(begin, values or {}, PAGE))

    def attempt(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs a command whose exit code or warnings matter."""
        command = [str(self.cluster.program), *arguments]
        return subprocess.run(command, env=self.cluster.environment, capture_output=True, text=True, check=False)

    def browser(self, person: str = "") -> Browser:
        """A new browser, in which this person is logged in."""
        browser = Browser(self.cluster.authority)
        if person:
            browser.open(f"{self.cluster.issuer}/console/login")
            browser.submit(name=person, password=PASSWORD)
        return browser

    def read(self, url: str) -> str:
        return str(self.browser().open(url).text)


class App(ABC):
    # Whether its requests ask for a transient NameID, unless it is configured otherwise.
    ASKS_TRANSIENT = False

    def __init__(self, site: Site, name: str) -> None:
        self.site, self.name = site, name
        self.url = f"https://{name}.example.org"

    @property
    def verb(self) -> str:
        """Several tests of a site may register an app of the same name."""
        return "modify" if self.site.attempt("app", "show", self.name).returncode == 0 else "create"

    def register(self, metadata: str) -> str:
        """Adds the app, and returns Quorid's metadata at the URL that the command prints."""
        file = self.site.folder / f"{self.name}.xml"
        # As an editor on Windows saves it.
        file.write_text(metadata, encoding="utf-16")
        lines = self.add(file).splitlines()
        [self.metadata_url] = [line.split()[-1] for line in lines if line.startswith("metadata URL")]
        return self.site.read(self.metadata_url)

    def add(self, metadata: Path) -> str:
        """Runs the page's command, and returns its output."""
        values = {"create crm": f"{self.verb} {self.name}", "crm.xml": str(metadata)}
        return self.site.follow("quorid app create crm --metadata", values)

    @abstractmethod
    def begin(self, browser: Browser) -> None:
        """Opens the app, which sends the browser to Quorid."""

    @abstractmethod
    def finish(self, browser: Browser) -> Identity:
        """Gives the app the form that the browser shows. Fails if the app refuses it."""


class PythonSaml(App):
    """python3-saml in strict mode, which also validates the schema."""

    def __init__(self, site: Site, name: str, **provider: object) -> None:
        super().__init__(site, name)
        self.request_id: str | None = None
        self.settings: dict[str, Any] = {
            "strict": True,
            "sp": {"entityId": f"urn:example:{name}", "assertionConsumerService": {"url": f"{self.url}/acs"}},
            "security": {"wantMessagesSigned": True, "wantAssertionsSigned": True, "rejectDeprecatedAlgorithm": True},
        }
        self.settings["sp"] |= provider
        metadata = OneLogin_Saml2_Settings(self.settings, sp_validation_only=True).get_sp_metadata()
        # With a certificate, the library returns bytes.
        self.metadata: str = metadata if isinstance(metadata, str) else metadata.decode()
        self.trust(self.register(self.metadata))

    def trust(self, metadata: str) -> None:
        self.settings["idp"] = OneLogin_Saml2_IdPMetadataParser.parse(metadata)["idp"]

    def library(self, fields: dict[str, str]) -> Any:
        request = {"https": "on", "http_host": urlsplit(self.url).netloc, "script_name": "/acs", "post_data": fields}
        return OneLogin_Saml2_Auth(request, self.settings)

    def begin(self, browser: Browser, **options: bool | str) -> None:
        library = self.library({})
        url = library.login(return_to='/page?a=1&b="<2>"', **options)
        self.request_id = library.get_last_request_id()
        browser.open(url)

    def finish(self, browser: Browser) -> Identity:
        form = browser.page.form("SAMLResponse")
        library = self.library(form.fields)
        library.process_response(request_id=self.request_id)
        if not library.is_authenticated() or form.action != f"{self.url}/acs":
            raise PermissionError(library.get_last_error_reason())
        self.session_end = library.get_session_expiration()
        self.name_format = library.get_nameid_format()
        self.contexts = library.get_last_authn_contexts()
        return {"NameID": [library.get_nameid()], **library.get_attributes()}


class Pysaml2(App):
    """pysaml2, which sends its request by POST, and verifies signatures by the program xmlsec1."""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__(site, name)
        consumers = [(f"{self.url}/acs", BINDING_HTTP_POST, 1), (f"{self.url}/second", BINDING_HTTP_POST, 5)]
        service = {
            "endpoints": {"assertion_consumer_service": consumers},
            "want_assertions_signed": True,
            "want_response_signed": True,
        }
        settings = {"entityid": self.url, "service": {"sp": service}, "allow_unknown_attributes": True}
        metadata = self.register(str(entity_descriptor(SPConfig().load(settings))))
        self.library = Saml2Client(SPConfig().load({**settings, "metadata": {"inline": [metadata]}}))
        self.requests: dict[str, str] = {}

    def begin(self, browser: Browser, **options: str) -> None:
        request_id, answer = self.library.prepare_for_authenticate(binding=BINDING_HTTP_POST, **options)
        self.requests = {request_id: "/"}
        browser.show(self.url, answer["data"])
        browser.submit("SAMLRequest")

    def finish(self, browser: Browser) -> Identity:
        text = browser.page.form("SAMLResponse").fields["SAMLResponse"]
        response = self.library.parse_authn_request_response(text, BINDING_HTTP_POST, self.requests)
        return {"NameID": [response.name_id.text], **response.ava}


class Mellon(App):
    """Apache with mod_auth_mellon, which signs its requests."""

    ASKS_TRANSIENT = True
    MODULE = Path("/usr/lib/apache2/modules/mod_auth_mellon.so")
    CONFIG = """\
ServerRoot /usr/lib/apache2
ServerName 127.0.0.1:{port}
Listen 127.0.0.1:{port}
PidFile {folder}/pid
DefaultRuntimeDir {folder}
Mutex file:{folder}
ErrorLog /dev/stderr
DocumentRoot {folder}
User www-data
Group www-data
{modules}
MellonLockFile {folder}/lock
<Location />
    Options +Includes
    SetOutputFilter INCLUDES
    MellonEnable auth
    MellonEndpointPath /mellon
    MellonSPPrivateKeyFile {folder}/key
    MellonSPCertFile {folder}/certificate
    MellonIdPMetadataFile {folder}/quorid.xml
    AuthType Mellon
    Require valid-user
</Location>
"""
    MODULES = ("mpm_event", "authn_core", "authz_core", "authz_user", "include", "auth_mellon")

    def __init__(self, site: Site, name: str) -> None:
        super().__init__(site, name)
        folder, port = site.folder / name, free_port()
        self.url = f"http://127.0.0.1:{port}"
        folder.mkdir(mode=0o755)
        pair = ["-keyout", f"{folder}/key", "-out", f"{folder}/certificate"]
        command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=app", *pair]
        subprocess.run(command, check=True, capture_output=True)
        (folder / "quorid.xml").write_text(site.read(f"{site.cluster.issuer}/saml/metadata"))
        names = ("NAME_ID", "sub", "name", "groups")
        (folder / "person").write_text("\n".join(f'<!--#echo encoding="none" var="MELLON_{it}" -->' for it in names))
        modules = "\n".join(f"LoadModule {it}_module modules/mod_{it}.so" for it in self.MODULES)
        (folder / "apache.conf").write_text(self.CONFIG.format(port=port, folder=folder, modules=modules))
        apache = ["apache2", "-D", "FOREGROUND", "-f", f"{folder}/apache.conf"]
        site.cluster.processes.start(name, apache).wait_for_port(port)
        self.register(site.read(f"{self.url}/mellon/metadata"))

    def begin(self, browser: Browser) -> None:
        browser.open(f"{self.url}/person")

    def finish(self, browser: Browser) -> Identity:
        # A real site has HTTPS, and MellonCookieSameSite None.
        browser.show(self.url, browser.page.text)
        page = browser.submit("SAMLResponse")
        if page.status != 200:
            raise PermissionError(str(page))
        # Mellon passes values on as XML text.
        values = map(html.unescape, page.text.split("\n"))
        return {name: [value] for name, value in zip(("NameID", "sub", "name", "groups"), values, strict=True)}


class SimpleSamlPhp(App):
    """SimpleSAMLphp in the web server of PHP."""

    ASKS_TRANSIENT = True
    HOME = Path("/usr/share/simplesamlphp")
    CONFIG = """<?php $config = [
    'baseurlpath' => '{url}/', 'secretsalt' => 'salt of a test', 'timezone' => 'UTC', 'logging.handler' => 'stderr',
    'tempdir' => '{folder}', 'session.phpsession.savepath' => '{folder}', 'session.cookie.secure' => false,
    'metadata.sources' => [['type' => 'xml', 'file' => '{folder}/quorid.xml']],
];"""
    SOURCES = "<?php $config = ['quorid' => ['saml:SP', 'idp' => '{issuer}/saml/metadata']];"
    ROUTER = """<?php
[$_SERVER['SCRIPT_NAME'], $_SERVER['PATH_INFO']] = ['/module.php', substr(strtok($_SERVER['REQUEST_URI'], '?'), 11)];
if ($_SERVER['REQUEST_URI'] != '/person') return require '{home}/www/module.php';
require '{home}/www/_include.php';
$login = new SimpleSAML\\Auth\\Simple('quorid');
$login->requireAuth(['ReturnTo' => '{url}/person']);
echo json_encode(['NameID' => [$login->getAuthData('saml:sp:NameID')->getValue()]] + $login->getAttributes());"""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__(site, name)
        folder, port, issuer = site.folder / name, free_port(), site.cluster.issuer
        self.url = f"http://127.0.0.1:{port}"
        folder.mkdir()
        (folder / "quorid.xml").write_text(site.read(f"{issuer}/saml/metadata"))
        for file, text in [("config", self.CONFIG), ("authsources", self.SOURCES), ("router", self.ROUTER)]:
            (folder / f"{file}.php").write_text(text.format(url=self.url, folder=folder, issuer=issuer, home=self.HOME))
        php = ["env", f"SIMPLESAMLPHP_CONFIG_DIR={folder}", "php", "-S", f"127.0.0.1:{port}", f"{folder}/router.php"]
        site.cluster.processes.start(name, php).wait_for_port(port)
        self.register(site.read(f"{self.url}/module.php/saml/sp/metadata.php/quorid"))

    def begin(self, browser: Browser) -> None:
        browser.open(f"{self.url}/person")

    def finish(self, browser: Browser) -> Identity:
        # A real site has HTTPS, and cookies with SameSite=None.
        browser.show(self.url, browser.page.text)
        identity: Identity = json.loads(browser.submit("SAMLResponse").text)
        return identity


def expect_page(what: str, browser: Browser, status: int, text: str) -> None:
    """Expects a page with this text, and without a response for an app."""
    page = browser.page
    fits = page.status == status and text in page.text and "SAMLResponse" not in page.text
    expect(what, "" if fits else str(page), "")


def expect_status(what: str, browser: Browser, status: str) -> None:
    """Expects a form with a valid response that has this second-level status, no assertion and no signature."""
    response = validate(base64.b64decode(browser.page.form("SAMLResponse").fields["SAMLResponse"]), "protocol")
    codes = OneLogin_Saml2_XML.query(response, "samlp:Status/samlp:StatusCode/samlp:StatusCode/@Value")
    forbidden = OneLogin_Saml2_XML.query(response, "//saml:Assertion | //ds:Signature")
    expect(what, (codes, forbidden), ([f"urn:oasis:names:tc:SAML:2.0:status:{status}"], []))


def validate(xml: bytes, schema: str) -> Any:
    """Returns the root element. Fails unless the document fits this schema of OASIS, which python3-saml includes."""
    root = OneLogin_Saml2_XML.validate_xml(xml, f"saml-schema-{schema}-2.0.xsd", debug=True)
    if isinstance(root, str):
        raise AssertionError(f"{root} (see above): {xml.decode()}")
    return root


def is_refused(app: App, browser: Browser) -> bool:
    try:
        app.finish(browser)
    except PermissionError:
        return True
    return False
