"""Orders that fail name the cause, keep the old certificate, and back off. Private keys stay private."""

from __future__ import annotations

import base64
import re
import socket
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import network
from acme_ca import AcmeCa, Forward, Response, problem
from network import DAY, DOMAIN, HOUR, MINUTE, URL, expiry
from servers import CONTACT, MAIL, Argument, Cluster, acme_options

from testkit import wait_for
from testkit.checks import expect, report

BACKOFF_S = [10, 2 * MINUTE, 10 * MINUTE, 30 * MINUTE, HOUR, 3 * HOUR, 3 * HOUR]


def expect_retry(ca: AcmeCa, failed_at: float, delay_s: int, step: str) -> None:
    """Skips all but the last seconds of a delay, in which the leader must not yet retry."""
    network.advance(max(0, failed_at + delay_s - 8 - time.time()))
    retry = wait_for(
        lambda: next((request for request in ca.requests if request.step == step and request.time > failed_at), None),
        f"a retry after {delay_s} s",
    )
    waited_s = retry.time - failed_at
    # The delay may count from the start of the failed attempt.
    assert waited_s > delay_s - 3, f"a retry after {waited_s:.0f} s instead of {delay_s} s"
    report(f"the retry that is due after {delay_s} s comes after {waited_s:.0f} s")


def expect_cause(cluster: Cluster, what: str, cause: str) -> None:
    cluster.shown(cause)
    wait_for(lambda: re.search(cause, cluster.logs()), f"`{cause}` in the log")
    checks = cluster.admin.attempt("doctor").stdout
    assert re.search(cause, checks), f"expected `{cause}` in:\n{checks}"
    report(f"{what}: acme show, doctor and the log give the cause")


class _OtherSite(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(404)
        self.end_headers()


def unreachable() -> None:
    """The CA cannot validate the name."""
    ca = AcmeCa()
    network.serve(ThreadingHTTPServer(("127.0.0.9", 80), _OtherSite))
    network.dns[DOMAIN] = "127.0.0.9"
    cluster = Cluster(*acme_options(ca), ok=False)
    admin = cluster.admin
    output = cluster.init.stdout + cluster.init.stderr
    assert re.search("(?s)(?=.*DNS)(?=.*acme renew)", output), output
    assert cluster.key.read_text().startswith("AGE-SECRET-KEY-")
    expect_cause(cluster, "DNS points elsewhere", "404")
    network.dns[DOMAIN] = admin.host
    admin.run("acme", "renew")
    first = cluster.certificate(ca)
    report("acme renew completes the installation")

    cluster.grow(2, 3)
    network.dns[DOMAIN] = cluster.follower().host
    current = first
    for port, working in ((443, "http-01"), (80, "tls-alpn-01")):
        network.block(port)
        admin.run("acme", "set", *ca.new_account())
        network.block()
        current = cluster.certificate(ca, other_than=current)
        assert ca.count("order") <= 2
        expect(f"port {port} is blocked: a follower answers {working}", ca.challenges()[-1], working)

    network.block(80, 443)
    admin.fails("port is open", "acme", "set", *ca.new_account())
    expect_cause(cluster, "both ports are blocked", "(?i)connection refused")
    expect("both types were tried, once each", sorted(ca.challenges()), ["http-01", "tls-alpn-01"])
    network.block()
    expect("the old certificate stays in use", cluster.certificate(ca), current)


def rate_limit() -> None:
    """Retry-After is obeyed, also by the next leader."""
    ca = AcmeCa(shifted=True)
    cluster = Cluster(*acme_options(ca))
    cluster.grow(2, 3)
    first = cluster.certificate(ca)
    limit = problem(429, "rateLimited", "too many certificates already issued", {"Retry-After": str(20 * HOUR)})
    ca.fault = lambda step, forward: limit if step == "order" else forward()
    network.advance(61 * DAY)
    expect_cause(cluster, "a rate limit", "too many certificates")
    limited_at = ca.requests[-1].time
    ca.fault = None
    leader = cluster.leader()
    leader.kill()
    leader.start()
    expect("the old certificate stays in use", cluster.certificate(ca), first)
    expect_retry(ca, limited_at, 20 * HOUR, "order")
    cluster.certificate(ca, other_than=first)
    expect("the next order succeeds", ca.count("order"), 3)


def outage() -> None:
    """The CA is down for days."""
    ca = AcmeCa(shifted=True)
    cluster = Cluster(*acme_options(ca), *MAIL)
    first = cluster.certificate(ca)

    def maintenance(step: str, forward: Forward) -> Response:
        return problem(503, "serverInternal", f"maintenance {ca.count('order')}") if step == "order" else forward()

    ca.fault = maintenance
    network.advance(61 * DAY)
    for orders, delay_s in enumerate(BACKOFF_S, start=2):
        cluster.shown(f"maintenance {orders}")
        expect_retry(
            ca, [request.time for request in ca.requests if request.step == "order"][orders - 1], delay_s, "order"
        )
    cluster.shown(f"maintenance {len(BACKOFF_S) + 2}")
    expect_cause(cluster, "the CA reports an error", "maintenance")

    ca.fault = lambda _step, _forward: None
    network.advance_to(expiry(first) - 6 * DAY)
    expect_cause(cluster, "the CA closes connections", "(?i)localhost.*(closed|connect)|(closed|connect).*localhost")
    wait_for(lambda: [mail for mail in network.inbox if mail.recipient == CONTACT and DOMAIN in mail.text], "an email")
    expect("the contact is warned, and the old certificate stays in use", cluster.certificate(ca), first)
    expect("doctor warns", cluster.doctor("certificates")["status"] in ("warning", "failed"), True)

    ca.fault = None
    network.advance(7 * DAY)
    cluster.certificate(ca, other_than=first)
    report("when the CA is back, the expired certificate is replaced without help")


def settings() -> None:
    """Wrong settings and an occupied port are named as the cause."""
    ca, other = AcmeCa(), AcmeCa(port=14010)
    cluster = Cluster("--url", URL, "--behind-proxy")
    admin = cluster.admin
    with socket.socket() as https, socket.socket() as http:
        https.bind((admin.host, 443))
        http.bind((admin.host, 80))
        admin.fails("(?s)443.*in use", "acme", "set", "--agree-tos", *ca.options())
    admin.run("acme", "renew")
    first = cluster.certificate(ca)
    report("occupied ports are named, and opened once they are free")
    Path("empty").touch()
    Path("notes.txt").write_text("hello")
    cases: list[tuple[str, str, list[Argument]]] = [
        ("a directory without TLS", "https", ["--directory", "http://localhost:14000/dir"]),
        ("a root file without a certificate", "certificate", ["--root", "notes.txt"]),
        ("an empty root file", "empty", ["--root", "empty"]),
        ("another root", "--root", ["--directory", other.url, "--root", ca.private_root]),
        (
            "a URL that is no directory",
            "not valid ACME",
            ["--directory", other.url + "x", "--root", other.private_root],
        ),
        ("an unknown profile", "profile", [*other.options(), "--profile", "shortlived"]),
    ]
    for what, cause, options in cases:
        admin.fails(cause, "acme", "set", "--agree-tos", *options)
        expect(f"{what} is named, and the old certificate stays in use", cluster.certificate(ca), first)


def private_keys() -> None:
    """Neither the ACME keys nor the CA key appear in plain text."""
    ca = AcmeCa()
    cluster = Cluster(*acme_options(ca))
    cluster.grow(2)
    admin = cluster.admin
    first = cluster.certificate(ca)
    admin.run("acme", "renew")
    second = cluster.certificate(ca, other_than=first)
    places = {"backup": cluster.plain_backup(), "changes": admin.run("changes", "--output", "json").encode()}
    places["acme show"] = admin.run("acme", "show", "--output", "json").encode()
    files: list[Path] = []
    for server in cluster.servers:
        files += [server.log, server.data / "audit.log", server.data / "state.redb", *server.data.glob("log/*")]
    places |= {str(file): file.read_bytes() for file in files}
    # The search is not blind: it finds the certificate, and the CA key in its file.
    der = base64.b64decode("".join(second.splitlines()[1:-1]))
    assert der in places["backup"] or second.splitlines()[2].encode() in places["backup"]
    admin.recover_admin(cluster.key, "--save-ca-key")
    ca_key = (admin.admin / "ca.key").read_bytes()
    assert all(has_key(form) for form in (ca_key, base64.b64decode(b"".join(ca_key.splitlines()[1:-1]))))
    expect(f"none of {len(places)} places has a private key", [name for name in places if has_key(places[name])], [])
    backup_key = cluster.key.read_bytes().strip()
    expect("nor the backup key", [name for name in places if backup_key in places[name]], [])


def has_key(content: bytes) -> bool:
    """Looks for PEM, and for the start of a P-256 or RSA key in PKCS #8 or SEC 1: raw, in Base64 and in hex."""
    starts = ["020100301306072a8648ce3d0201", "020100300d06092a864886f70d010101", "0201010420"]
    forms = [b"PRIVATE KEY", b"AgEAMBMGByqGSM49", b"ADANBgkqhkiG9w0BAQEFAASC", b"MHcCAQEEI"]
    forms += [form for start in starts for form in (bytes.fromhex(start), start.encode())]
    return any(form in content for form in forms)


SCENARIOS = [unreachable, rate_limit, outage, settings, private_keys]
