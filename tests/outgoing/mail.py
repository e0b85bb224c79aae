"""Mails invitations through Dovecot's submission service, with a login by XOAUTH2.

The token endpoint is Quorid's own, behind the proxy, and Dovecot checks tokens by introspection. Dovecot delivers
nothing itself, so a relay in this script takes its mails.
"""

from __future__ import annotations

import contextlib
import socketserver
import threading
from pathlib import Path

from proxy import Tinyproxy, restart

from testkit import Cluster, Process, free_port, wait_for
from testkit.checks import expect


class Relay(socketserver.ThreadingTCPServer):
    """Keeps the mails that it gets, and refuses recipients that begin with `gone`."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Conversation)
        self.mails: list[bytes] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Conversation(socketserver.StreamRequestHandler):
    server: Relay

    def handle(self) -> None:
        # Dovecot resets the connection when its own client is killed.
        with contextlib.suppress(ConnectionError):
            self._answer()

    def _answer(self) -> None:
        self.wfile.write(b"220 relay\r\n")
        for line in self.rfile:
            reply = b"250 well"
            if line.startswith(b"RCPT TO:<gone"):
                reply = b"550 5.1.1 no such mailbox"
            elif line.startswith(b"QUIT"):
                reply = b"221 bye"
            elif line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                self.server.mails.append(self._text())
            self.wfile.write(reply + b"\r\n")

    def _text(self) -> bytes:
        text = b""
        for line in self.rfile:
            if line == b".\r\n":
                break
            text += line
        return text


def start_dovecot(cluster: Cluster, port: int, relay: Relay, secret: str) -> Process:
    # Dovecot's own users must reach their files.
    cluster.processes.folder.chmod(0o711)
    folder = cluster.processes.folder / "dovecot"
    folder.mkdir()
    authority = folder / "ca.crt"
    authority.write_bytes(cluster.authority.read_bytes())
    (folder / "oauth2.conf").write_text(f"""
introspection_url = {cluster.issuer}/oauth2/introspect
introspection_mode = post
client_id = dovecot
client_secret = {secret}
tls_ca_cert_file = {authority}
username_attribute = client_id
active_attribute = active
active_value = true
scope = smtp
""")
    (folder / "dovecot.conf").write_text(f"""
base_dir = {folder}/run
state_dir = {folder}/state
log_path = {cluster.processes.folder}/dovecot.log
protocols = submission
listen = 127.0.0.1
hostname = localhost
ssl = required
ssl_cert = <{cluster.certificate}
ssl_key = <{cluster.key}
auth_mechanisms = xoauth2
auth_failure_delay = 0
auth_verbose = yes
mail_location = maildir:{folder}/mail
submission_relay_host = 127.0.0.1
submission_relay_port = {relay.server_address[1]}
passdb {{
  driver = oauth2
  args = {folder}/oauth2.conf
}}
userdb {{
  driver = static
  args = uid=nobody gid=nogroup allow_all_users=yes
}}
service submission-login {{
  inet_listener submission {{
    port = {port}
  }}
}}
""")
    (folder / "mail").mkdir()
    (folder / "mail").chmod(0o777)
    process = cluster.processes.start("dovecot", ["/usr/sbin/dovecot", "-F", "-c", folder / "dovecot.conf"])
    process.wait_for_port(port)
    return process


def configure(cluster: Cluster, port: int, secret_file: Path) -> None:
    with (cluster.directory / "s1.toml").open("a") as config:
        config.write(f"""
[mail]
server = "localhost:{port}"
from = "id@example.org"
authorities = "{cluster.authority}"
user = "mailer"
token_address = "{cluster.issuer}/oauth2/token"
client_id = "mailer"
client_secret_file = "{secret_file}"
scope = "smtp"
""")


def test(cluster: Cluster, proxy: Tinyproxy) -> None:
    cluster.run("group", "create", "senders")
    api = cluster.run_json("app", "create", "dovecot", "--api", "smtp://localhost", "--scope", "smtp=senders")
    client = cluster.run_json("app", "create", "mailer", "--calls", "dovecot")
    cluster.run("group", "add", "senders", "mailer")
    secret_file = cluster.processes.folder / "mail.secret"
    secret_file.write_text(f"{client['client_secret']}\n")
    relay = Relay()
    port = free_port()
    dovecot = start_dovecot(cluster, port, relay, api["client_secret"])
    configure(cluster, port, secret_file)
    restart(cluster, proxy.variables())

    def invite(name: str) -> None:
        """Invites a person, and waits until the first attempt is over."""
        cluster.run("create", name, name.title(), "--set", f"mail={name}@example.org")
        cluster.run("invitation", "send", name, "--no-wait")
        wait_for(lambda: name not in listed("waiting"), f"an attempt for {name}")

    def listed(state: str) -> str:
        return cluster.run("invitation", "list", "--state", state)

    for name in ("ana", "gone", "ben"):
        invite(name)
    expect("nothing is deferred", "@" in listed("deferred"), False)
    expect("Dovecot passes on two invitations", [b"https://" in mail for mail in relay.mails], [True, True])
    expect("the refused recipient has failed", "no such mailbox" in listed("failed"), True)
    logins = [line for line in dovecot.log.read_text().splitlines() if "Login: user=<mailer>" in line]
    expect("after one login, by XOAUTH2", ["method=XOAUTH2" in line and "TLS" in line for line in logins], [True])
    expect("with one token, fetched through the proxy", proxy.tunnels(cluster.balancer.port), 1)

    # Dovecot refuses a token that belongs to another user.
    restart(cluster, {**proxy.variables(), "QUORID_MAIL_USER": "stranger"})
    invite("cleo")
    expect("a refused token defers the mail", "(login): permanent error (535)" in listed("deferred"), True)
    restart(cluster, proxy.variables())
    wait_for(lambda: "cleo" in listed("sent"), "the deferred mail")
    expect("which arrives once that is mended", len(relay.mails), 3)
    expect("no log has the client secret", client["client_secret"] in cluster.restarted[-1].log.read_text(), False)
