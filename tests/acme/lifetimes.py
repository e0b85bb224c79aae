"""docs/operations/certificates.md, with a wall clock that advances by years."""

from __future__ import annotations

import re
import shutil
import time
from collections import Counter
from datetime import datetime
from pathlib import Path

import network
from acme_ca import AcmeCa
from network import DAY, DOMAIN, HOUR, URL, expiry, public_key
from servers import CONTACT, MAIL, Cluster, Server, acme_options

from testkit import Browser, wait_for
from testkit.checks import expect, report


def five_years() -> None:
    """Nobody runs a command for five years."""
    ca = AcmeCa(shifted=True)
    cluster = Cluster(*acme_options(ca), ldap=True)
    cluster.add_user()
    cluster.grow(2, 3)
    original_ca = Path(shutil.copy(cluster.admin.ca_file, "original-ca.crt"))
    current = cluster.certificate(ca)
    served: dict[str, set[str]] = {server.name: set() for server in cluster.servers}
    steps = 30
    for _ in range(steps):
        # Longer than two thirds of the public certificate's lifetime, and shorter than all of it.
        network.advance(61 * DAY)
        current = cluster.certificate(ca, other_than=current)
        for server in cluster.servers:
            served[server.name].add(renewed(server))
    expect(f"{steps * 61} days took one order per renewal", ca.count("order"), 1 + steps)
    expect("each server has used three certificates", [len(found) for found in served.values()], [3, 3, 3])
    for restarted in cluster.servers:
        restarted.kill()
        restarted.start()
        for server in cluster.servers:
            server.wait_until_ready()
        logins = [(server.logs_in(ca.root), server.binds(original_ca, server.host)) for server in cluster.servers]
        expect(f"after a restart of {restarted.name}, all serve HTTPS and LDAPS logins", logins, [(True, True)] * 3)
    assert not cluster.admin.binds(original_ca, cluster.admin.host, "a wrong password")
    cluster.admin.fails("admin recover", "cluster", "status")
    cluster.admin.recover_admin(cluster.key)
    cluster.admin.run("cluster", "verify")
    expect("admin recover replaces the expired admin certificate", cluster.doctor("certificates")["status"], "ok")


def renewed(server: Server) -> str:
    """Waits until the server has a certificate that is not due for renewal, and returns it."""

    def current() -> str | None:
        certificate = server.own_certificate()
        return certificate if certificate and expiry(certificate) > time.time() + 90 * DAY else None

    return wait_for(current, f"a current certificate of {server.name}")


def switched_off() -> None:
    """Servers that were off past their certificate's expiry just start."""
    cluster = Cluster("--url", URL, "--behind-proxy", ldap=True)
    cluster.grow(2, 3)
    late = cluster.servers[2]
    first = renewed(late)
    renewals = late.data / "renewals.pem"
    wait_for(lambda: renewals.exists() and renewals.read_text(), "the new server's copy of its renewals")
    late.kill()
    network.advance_to(expiry(first) - 60 * DAY)
    for server in cluster.servers[:2]:
        renewed(server)
    cluster.add_user()
    network.advance_to(expiry(first) + 100 * DAY)
    late.start()
    assert public_key(renewed(late)) == public_key(first)
    expect("one server returns with its key, and catches up", late.binds(late.ca_file, late.host), True)
    for server in cluster.servers:
        server.kill()
    network.advance_to(expiry(late.ca_file.read_text()) - 10 * DAY)
    for server in cluster.servers:
        server.launch()
    for server in cluster.servers:
        server.wait_until_ready()
    logins = [server.binds(server.ca_file, server.host) for server in cluster.servers]
    expect("all servers return ten days before the CA expires", logins, [True] * 3)


def warnings() -> None:
    """Admins get one email for each threshold, also if the leader changes."""
    ca = AcmeCa(shifted=True)
    network.dns[DOMAIN] = "127.0.0.9"
    old = Cluster(*acme_options(ca), *MAIL, first=Server(9))
    crm = ("--everybody", "--saml-entity", "urn:crm", "--redirect-uri", "https://crm.example.org/")
    saml = old.admin.run("app", "create", "crm", *crm)
    saml_end = expiry(Browser(ca.root).open(saml.split("certificate URL")[1].split()[0]).text)
    backup = old.backup()
    old.admin.kill()
    # A SAML certificate outlives the CA of its cluster, unless that is replaced.
    network.advance(400 * DAY)
    network.dns[DOMAIN] = "127.0.0.1"
    cluster = Cluster("--from-backup", backup, "--identity", old.key, "--new-ca")
    admin = cluster.admin
    cluster.grow(2, 3)
    cluster.certificate(ca)
    expect("--new-ca replaces the CA", admin.certificate(old.admin.ca_file, admin.host, admin.client_port), None)
    for name in ("olga", "ben"):
        admin.run("user", "create", name, "--set", f"mail={name}@example.org")
    admin.run("group", "add", "operators", "olga")
    # The expiries, by a word that names the item in an email.
    ends = {"SAML": saml_end, "CA": expiry(admin.ca_file.read_text())}
    ends["admin"] = expiry((admin.admin / "admin.crt").read_text())
    for app, days in (("wiki", 200), ("forge", 202)):
        callback = f"https://{app}.example.org/login"
        first = admin.run_json("app", "create", app, "--everybody", "--redirect-uri", callback)["client_secret"]
        admin.run("app", "secret", app, "--revoke", first.split("_")[1])
        secret = admin.run_json("app", "secret", app, "--expires", f"{days}d")
        ends[app] = datetime.fromisoformat(secret["expire_time"]).timestamp()

    expected: Counter[str] = Counter()
    for moment, thing in sorted((end - days * DAY, thing) for thing, end in ends.items() for days in (30, 7, 1)):
        network.advance_to(moment + HOUR)
        expected[thing] += 1
        for recipient in ("olga@example.org", CONTACT):
            expect_warnings(recipient, ends, expected)
        report(f"{thing}: warning {expected[thing]} has arrived, and none was repeated")
        if (thing, expected[thing]) == ("forge", 1):
            admin.run("cluster", "transfer")
    expect("other users get none", {mail.recipient for mail in network.inbox}, {"olga@example.org", CONTACT})


def expect_warnings(recipient: str, ends: dict[str, float], expected: Counter[str]) -> None:
    def received() -> Counter[str]:
        text = "".join(mail.text for mail in network.inbox if mail.recipient == recipient)
        items = re.findall("^Problem: .*", text, re.MULTILINE)
        return Counter(thing for item in items for thing in ends if thing in item.split())

    wait_for(lambda: received() >= expected, f"emails to {recipient}: {dict(expected)}")
    # A failover may repeat the latest warning.
    assert {*(received() - expected)} <= {"forge"}, network.inbox


SCENARIOS = [five_years, switched_off, warnings]
