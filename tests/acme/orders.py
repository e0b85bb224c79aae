"""docs/operations/https.md, if nothing fails."""

from __future__ import annotations

import base64
import socket
import subprocess
import time
from pathlib import Path

import network
from acme_ca import AcmeCa, Forward, Response, new_eab_key, problem
from network import DOMAIN, URL, expiry, public_key
from servers import Cluster, Server, acme_options, connect, get

from testkit import wait_for
from testkit.checks import expect, report


def install() -> None:
    """One command leads to a login over HTTPS. Servers that join share the certificate, and answer challenges."""
    ca = AcmeCa()
    cluster = Cluster(*acme_options(ca), ldap=True)
    first = cluster.admin.certificate(ca.root)
    expect("init returns with a verified certificate, after one order", (bool(first), ca.count("order")), (True, 1))
    expect("init leaves no CA key on the host", list(cluster.admin.folder.rglob("ca.key")), [])
    cluster.add_user()
    cluster.grow(2, 3)
    expect("servers that join serve the same certificate", (cluster.certificate(ca), ca.count("order")), (first, 1))
    for server in cluster.servers:
        assert server.logs_in(ca.root)
        statuses = [get(connect(server.host, 443, ca.root, DOMAIN), path).status for path in ("/readyz", "/metrics")]
        expect(f"{server.name}: port 443 serves a login and /readyz, but no metrics", statuses, [200, 404])
        for path in ("/console?a=b", "/metrics"):
            response = get(socket.create_connection((server.host, 80)), path, host="other.example.org")
            found = (response.status in (301, 308), response.headers["Location"])
            expect(f"{server.name}: port 80 redirects {path} to the public URL", found, (True, URL + path))
        assert server.certificate(ca.root, port=636) == first
        logins = [server.binds(ca.root, DOMAIN), server.binds(server.ca_file, server.host)]
        expect(f"{server.name}: LDAPS has the public certificate with SNI, and its own without", logins, [True, True])
    check_grpc(cluster, ca)
    network.dns[DOMAIN] = cluster.follower().host
    cluster.admin.run("acme", "set", *ca.new_account())
    cluster.certificate(ca, other_than=first)
    expect("a follower answers the challenge", ca.challenges(), ["tls-alpn-01"])


def check_grpc(cluster: Cluster, ca: AcmeCa) -> None:
    """Port 443 serves the commands of authenticated clients only."""
    token = cluster.admin.run("token", "create", "ana").strip()
    bare = {"QUORID_SERVERS": f"{DOMAIN}:443", "QUORID_ANY_SERVER": "true", "QUORID_CA": str(ca.root)}
    # `cluster leader` needs no credentials on the client port.
    command = [str(cluster.admin.program), "cluster", "leader"]
    codes = [
        subprocess.run(command, env=bare | more, capture_output=True, check=False).returncode
        for more in ({"QUORID_TOKEN": token}, {"QUORID_TOKEN": "wrong"}, {})
    ]
    expect("gRPC on port 443 needs valid credentials", codes, [0, 4, 4])

    def run(token: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        command = [str(cluster.admin.program), *arguments]
        return subprocess.run(command, env=bare | {"QUORID_TOKEN": token}, capture_output=True, text=True, check=False)

    cluster.admin.run("service", "create", "setup")
    cluster.admin.run("group", "create", "port-admins", "--set", "role=operator", "--member", "setup")
    admin_token = cluster.admin.run("token", "create", "setup", "--scope", "write").strip()
    backup = run(admin_token, "backup", "--unencrypted", "-")
    found = (backup.returncode, backup.stdout, "client port" in backup.stderr)
    expect("port 443 serves no backup", found, (4, "", True))

    results = [run(value, "cluster", "leader") for value in (admin_token, token)]
    shown = [(result.returncode, cluster.leader().host in result.stdout) for result in results]
    expect("port 443 shows the servers' addresses only to admins", shown, [(0, True), (0, False)])


def terms() -> None:
    """Nothing happens without agreement to the terms. With it, the default ports listen on all addresses."""
    ca, server = AcmeCa(), Server(1)
    del server.variables["QUORID_ACME_HTTPS_LISTEN"], server.variables["QUORID_ACME_HTTP_LISTEN"]
    options = [option for option in acme_options(ca) if option != "--agree-tos"]
    server.fails("--agree-tos", "init", *server.place(), *options)
    expect("init installs nothing without agreement", (server.folder.exists(), ca.count("account")), (False, 0))
    Cluster(*acme_options(ca), first=server)
    expect("port 443 listens on all addresses", Server(9).certificate(ca.root) is not None, True)
    expect("so does port 80", get(socket.create_connection(("127.0.0.9", 80)), "/").headers["Location"], f"{URL}/")


def binding() -> None:
    """External account binding."""
    ca = AcmeCa(externalAccountBindingRequired=True, externalAccountMACKeys={"example": new_eab_key("right")})
    new_eab_key("wrong")
    cluster = Cluster(*acme_options(ca), "--acme-eab-id", "example", "--acme-eab-key-file", "wrong", ok=False)
    assert "external account binding" in (cluster.init.stdout + cluster.init.stderr).lower(), cluster.init
    cluster.shown("(?i)external account binding")
    expect("a wrong key is named as the cause, and orders nothing", ca.count("order"), 0)
    cluster.admin.run("acme", "set", "--eab-id", "example", "--eab-key-file", "right")
    expect("the right key gets a certificate", cluster.admin.certificate(ca.root) is not None, True)
    key = Path("right").read_text().strip()
    outputs = [cluster.logs(), cluster.admin.run("changes"), cluster.admin.run("acme", "show", "--output", "json")]
    outputs += [cluster.plain_backup().decode("latin-1"), (cluster.admin.data / "audit.log").read_text()]
    forms = (key, base64.urlsafe_b64decode(key + "=").decode("latin-1"))
    found = [form in text for text in outputs for form in forms]
    expect("the key is in no log, output or unencrypted backup", any(found), False)
    other = AcmeCa(port=14010)
    cluster.admin.run("acme", "set", "--agree-tos", *other.options())
    expect("another directory resets the binding", cluster.admin.certificate(other.root) is not None, True)
    second = Server(2)
    network.dns[DOMAIN] = second.host
    Cluster(*acme_options(ca), "--acme-eab-id", "example", "--acme-eab-key-file", "right", first=second)
    expect("init gets a certificate with the right key", second.certificate(ca.root) is not None, True)


def short_lived() -> None:
    """Certificates are renewed after half of a short lifetime, in real time."""
    lifetime_s = 60
    ca = AcmeCa(reuse=True, certificateValidityPeriod=lifetime_s)
    cluster = Cluster(*acme_options(ca))
    current = cluster.certificate(ca)

    def renewed() -> str | None:
        served = cluster.admin.certificate(ca.root)
        assert served, "the certificate has expired"
        return served if served != current else None

    for orders in (2, 3):
        end = expiry(current)
        current = wait_for(renewed, "a renewal")
        left_s = end - time.time()
        assert 0 < left_s <= lifetime_s / 2 + 1, left_s
        expect(f"a certificate for {lifetime_s} s is renewed with {left_s:.0f} s left", ca.count("order"), orders)
    expect("a valid authorization needs no new challenge", ca.count("challenge"), 1)


def existing() -> None:
    """ACME is turned on in a running cluster, follows a new domain and new keys, and is turned off."""
    ca = AcmeCa()
    cluster = Cluster("--url", URL, "--behind-proxy")
    cluster.grow(2, 3)
    admin = cluster.admin
    admin.fails("--agree-tos", "acme", "set", *ca.options())
    expect("acme set does nothing without agreement", (ca.count("account"), open_ports()), (0, 0))

    def reject_first_nonce(step: str, forward: Forward) -> Response:
        if step != "order" or ca.count("order") > 1:
            return forward()
        nonce = ca.call(ca.pebble_port, "HEAD", "/nonce-plz", b"", {}).headers["Replay-Nonce"]
        return problem(400, "badNonce", "stale nonce", {"Replay-Nonce": nonce})

    ca.fault = reject_first_nonce
    network.dns[DOMAIN] = cluster.follower().host
    admin.run("acme", "set", "--agree-tos", "--email", "admin@example.org", *ca.options())
    first = cluster.certificate(ca)
    expect("acme set opens both ports on each server, despite a rejected nonce", open_ports(), 6)

    admin.run("sso", "rekey", "--yes")
    second = cluster.certificate(ca, other_than=first)
    assert public_key(second) != public_key(first)
    expect("sso rekey leads to a new certificate, key and account key", ca.count("rollover"), 1)

    name = "login.example.org"
    network.dns[name] = cluster.follower().host
    admin.run("sso", "init", f"https://{name}", "--replace")
    third = cluster.certificate(ca, name=name)
    expect("a new domain gets a certificate, and the old one stops working", admin.certificate(ca.root), None)
    location = get(socket.create_connection((admin.host, 80)), "/").headers["Location"]
    expect("port 80 redirects to the new domain", location, f"https://{name}/")

    orders = ca.count("order")
    for server in cluster.servers:
        server.kill()
        server.start()
    expect("restarts keep the certificate", (cluster.certificate(ca, name=name), ca.count("order")), (third, orders))

    admin.run("acme", "off")
    wait_for(lambda: open_ports() == 0, "closed ports")
    admin.fails("acme set", "acme", "renew")
    report("acme off closes both ports on each server")


def open_ports() -> int:
    return len(network.shell("ss -Hltn 'sport = 80 or sport = 443'").splitlines())


SCENARIOS = [install, terms, binding, short_lived, existing]
