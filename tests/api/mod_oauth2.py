"""Apache with mod_oauth2, which asks Quorid about each token by introspection."""

from __future__ import annotations

import shutil
from pathlib import Path

from guide import Guide

from clients import REDIRECT_URI, Client, Person, add_person, call, revoke_secret
from testkit import free_port
from testkit.checks import expect

MODULE = Path("/usr/lib/apache2/modules/mod_oauth2.so")
CONFIG = """\
ServerRoot /usr/lib/apache2
ServerName 127.0.0.1
Listen 127.0.0.1:{port}
PidFile {folder}/pid
DefaultRuntimeDir {folder}
Mutex file:{folder}
ErrorLog /dev/stderr
DocumentRoot {folder}/site
User www-data
Group www-data
LoadModule mpm_event_module modules/mod_mpm_event.so
LoadModule authn_core_module modules/mod_authn_core.so
LoadModule authz_core_module modules/mod_authz_core.so
LoadModule oauth2_module modules/mod_oauth2.so

{settings}
"""


def is_installed() -> bool:
    return bool(shutil.which("apache2")) and MODULE.is_file()


def test(guide: Guide) -> None:
    cluster, url = guide.cluster, start(guide)

    def status(token: str) -> int:
        return int(call(url, token).status_code)

    def log_in(app: Client, person: str, scope: str) -> str:
        return str(app.log_in(Person(cluster, person), scope)["access_token"])

    portal = Client(cluster, "portal", guide.secret("portal"))
    machine = Client.add(cluster, "nightly", "--calls", "billing", group="staff")
    for person in ("disabled", "leaver"):
        add_person(cluster, person, "staff")
    add_person(cluster, "writer", "accounting")
    tokens = {person: log_in(portal, person, "openid billing:read") for person in ("disabled", "leaver")}
    tokens["machine"] = machine.token()
    expect("two persons and a machine pass Apache", [call(url, it).text for it in tokens.values()], ["invoices"] * 3)
    expect("no token does not", status(""), 401)
    expect("a person with another scope does not", status(log_in(portal, "writer", "billing:write")), 401)
    blog = Client.add(cluster, "blog", "--redirect-uri", REDIRECT_URI)
    expect("a token of another app does not", status(log_in(blog, "ana", "openid billing:read")), 401)

    # Quorid tells the API about tokens that it has got itself, so only Apache's check of the audience refuses this one.
    Client.add(cluster, "ledger", "--api", "https://ledger.example.org", "--scope", "billing:read=staff")
    cluster.run("modify", "billing", "--add", "calls_api=ledger")
    cluster.run("group", "add", "staff", "billing")
    expect("a token for another API does not", status(Client(cluster, "billing", guide.secret("billing")).token()), 401)

    cluster.run("modify", "disabled", "--set", "disabled=true")
    expect("only the disabled person is refused at once", [status(it) for it in tokens.values()], [401, 200, 200])
    cluster.run("group", "remove", "staff", "leaver")
    expect("so is the one who has left the group", [status(it) for it in tokens.values()], [401, 401, 200])
    revoke_secret(cluster, machine.name, str(machine.credential))
    expect("so is the token of a revoked client secret", status(tokens["machine"]), 401)


def start(guide: Guide) -> str:
    """Starts Apache with the page's lines, and returns the address that they protect."""
    guide.follow("apache")
    # mod_oauth2 has no setting for an authority, and the trial must not add one to the system.
    settings = (guide.folder / "billing.conf").read_text().replace("&expiry", "&introspect.ssl_verify=false&expiry")
    port, folder = free_port(), guide.folder / "apache"
    (folder / "site").mkdir(parents=True)
    (folder / "site/invoices").write_text("invoices")
    (folder / "apache.conf").write_text(CONFIG.format(port=port, folder=folder, settings=settings))
    command: list[str | Path] = ["apache2", "-D", "FOREGROUND", "-f", folder / "apache.conf"]
    guide.cluster.processes.start("apache", command).wait_for_port(port)
    return f"http://127.0.0.1:{port}/invoices"
