#!/usr/bin/env -S PYTHONPATH=tests python3
"""Keeps Samba AD and slapd as live sources of three servers, and logs their users in.

    sudo tests/ldap/live_sources.py           both servers
    sudo tests/ldap/live_sources.py slapd     one of them: samba or slapd
    tests/ldap/live_sources.py --can          only checks whether it can run here

Everything runs in namespaces without a route out. Windows itself is not tested.
"""

from __future__ import annotations

import contextlib
import select
import signal
import socket
import socketserver
import ssl
import subprocess
import threading
from urllib.parse import urlencode, urlsplit

from migrations import USER_PASSWORD, Migration, run_against_each
from sources import BASE, PASSWORD, Slapd, Source

from testkit import Cluster, wait_for
from testkit.browser import Browser, Navigation
from testkit.checks import expect

FIRST, SECOND = "First-secret-1", "Second-secret-2"
# Nothing listens here.
DEAD_REPLICA = "ldaps://127.0.0.1:1"


class Site(Migration):
    """A live source named `corp`, and its cluster."""

    def expect_output(self, *arguments: str, code: int = 0, says: str = "", typed: str = "") -> None:
        done = self.quorid(*arguments, typed=typed)
        if done.returncode != code or says not in done.stdout:
            raise AssertionError(f"{arguments}: expected {code} and {says!r}, got {done.returncode}:\n{done.stdout}")

    def configure(self, *arguments: str, code: int = 0, says: str = "", password: str = PASSWORD) -> None:
        source = self.source
        login = ["--bind", source.admin, "--bind-password-stdin", "--ldap-ca", str(source.ca)]
        self.expect_output("source", *arguments, *login, code=code, says=says, typed=password)

    def sync(self, *options: str, code: int = 0, says: str = "") -> None:
        self.expect_output("source", "sync", "corp", *options, code=code, says=says)

    def accepts(self, name: str, password: str) -> bool:
        return self.quorid("check-password", name, "--password-stdin", typed=password).returncode == 0

    def hire(self, name: str, password: str = FIRST) -> None:
        self.source.hire(name)
        self.source.set_password(name, password)

    def log_in(self, name: str, password: str) -> Browser:
        browser = Browser(self.cluster.authority)
        browser.open(f"{self.cluster.issuer}/console/login")
        browser.submit(name=name, password=password)
        return browser


class LossyReplica(socketserver.ThreadingTCPServer):
    """A proxy for a source. It passes on a request that has the password, and drops the answer."""

    daemon_threads = True

    def __init__(self, source: Source, password: str) -> None:
        super().__init__(("127.0.0.1", 0), _LossyConnection)
        self.source, self.password = source, password.encode()
        self.url = f"ldaps://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def drops_answer_to(self, data: bytes) -> bool:
        return self.password in data


class _LossyConnection(socketserver.BaseRequestHandler):
    server: LossyReplica

    def handle(self) -> None:
        source = self.server.source
        accepting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        accepting.load_cert_chain(source.certificate, source.key)
        connection = socket.create_connection(("127.0.0.1", urlsplit(source.url).port or 636))
        connecting = ssl.create_default_context(cafile=source.ca)
        with (
            accepting.wrap_socket(self.request, server_side=True) as client,
            connecting.wrap_socket(connection, server_hostname="127.0.0.1") as upstream,
            contextlib.suppress(OSError),
        ):
            is_dropping = False
            while True:
                for ready in select.select([client, upstream], [], [])[0]:
                    data = ready.recv(65536)
                    if not data or (ready is upstream and is_dropping):
                        return
                    is_dropping |= self.server.drops_answer_to(data)
                    (upstream if ready is client else client).sendall(data)


def set_up(site: Site) -> None:
    source = site.source
    for name in ("ana", "ben", "jsmith", "root-admin"):
        site.hire(name)
    source.add_group("inner", "ana")
    source.add_group("outer", "inner", "ben")
    source.add_group("admins", "ben")
    for name in ("ben", "root-admin"):
        site.cluster.run("create", name, "Local User")
        site.set_password(name)
    site.cluster.run("group", "create", "admins", "--set", "role=operator", "--member", "root-admin")
    site.cluster.run("mfa", "waive", "--roles")

    site.configure("add", "corp", source.url, password="wrong", code=1, says="password is wrong")
    site.configure("add", "corp", source.url, DEAD_REPLICA, code=1, says=DEAD_REPLICA)
    site.configure("add", "corp", source.url, "--map", "employeeID=nope", code=1, says="`nope`")
    site.configure("add", "corp", source.url, "--paused", says="with users under")
    site.sync("--dry-run", code=7, says="create ana")
    expect("a preview changes nothing", "ana" in site.users(), False)
    site.sync(code=7, says="sync once with the adopt option")
    expect("a hire joins nested groups", site.groups("ana") >= {"inner", "outer"}, True)
    expect("the source's password opens the account", site.accepts("ana", FIRST), True)
    expect("a local account is not taken over", (site.can_log_in("ben"), site.accepts("ben", FIRST)), (True, False))
    site.sync("--adopt", code=7, says="adopt ben")
    expect("adoption replaces the password", (site.can_log_in("ben"), site.accepts("ben", FIRST)), (False, True))
    expect("a local admin is never adopted", site.accepts("root-admin", FIRST), False)
    expect("a namesake of an admin group gives no role", "admins" in site.groups("ben"), False)
    source.delete("admins")
    source.delete("root-admin")
    site.sync(says="0 created, 0 updated")
    expect("a second run changes nothing", site.cluster.run_json("source", "sync", "corp")["details"], [])


def second_source(site: Site) -> None:
    site.configure("add", "other", site.source.url, "--paused")
    site.expect_output("source", "sync", "other", "--adopt", code=7, says="`ana` belongs to the source corp")
    expect("a second source takes over no user", site.values("ana", "password_source")[0].split(":")[0], "corp")
    site.expect_output("source", "remove", "other")


def passwords(site: Site) -> None:
    site.source.set_password("ben", SECOND)
    for name, password in [("ana", SECOND), ("ana", ""), ("*", FIRST), ("ana)(uid=*", FIRST), ("ana", PASSWORD)]:
        expect(f"{name!r} with {password!r} stays out", site.accepts(name, password), False)
    site.source.set_password("ana", SECOND)
    expect("a new password works at once", (site.accepts("ana", SECOND), site.accepts("ana", FIRST)), (True, False))
    site.expect_output("modify", "ana", "--new-password-stdin", typed=USER_PASSWORD, code=1, says="change it there")


def console(site: Site) -> None:
    home = f"{site.cluster.issuer}/console"
    admin = site.log_in("root-admin", USER_PASSWORD)
    form = {"urls": site.source.url, "ca": site.source.ca.read_text(), "password": USER_PASSWORD, "dry-run": ""}
    for secret, says in [("wrong", "password is wrong"), (PASSWORD, "The connection works")]:
        admin.open(f"{home}/sources/corp/edit")
        page = submit(admin, **form, bind_password=secret)
        expect(f"the connection test says {says!r}", says in page, True)

    site.hire("cleo")
    for button, exists in [({"dry-run": ""}, False), ({}, True)]:
        admin.open(f"{home}/sources/corp/sync")
        submit(admin, **button)
        wait_for(lambda: "is running" not in admin.open(f"{home}/sources/corp").text, "the run has ended")
        expect("the page lists the change", "create cleo" in admin.page.text, True)
        expect(f"after {button or 'a sync'}, the user exists", "cleo" in site.users(), exists)
    page = admin.open(f"{home}/accounts/{site.user('cleo')['id']}").text
    expect("the user's page says who has the password", "managed by the organization" in page, True)

    cleo = site.log_in("cleo", FIRST)
    expect("the user cannot change it here", "Change it there" in cleo.open(f"{home}/password").text, True)
    expect("nor see the source", cleo.open(f"{home}/sources/corp").status, 403)
    expect("another's password opens no session", "/login" in site.log_in("cleo", SECOND).open(home).url, True)


def submit(browser: Browser, **values: str) -> str:
    """Sends the page's last form with these values, which can name a button."""
    form = browser.page.forms[-1]
    form.fields.update(values)
    return browser.follow(Navigation(form.action, "POST", urlencode(form.fields), browser.page, is_form=True)).text


def lifecycle(site: Site) -> None:
    source = site.source
    ana = site.user("ana")["id"]
    source.rename("ana", "alima")
    source.move("alima", "sales")
    expect("a moved entry is found before the next sync", site.accepts("ana", SECOND), True)
    site.sync()
    expect("a rename keeps the account", (site.user("alima")["id"], site.accepts("alima", SECOND)), (ana, True))

    source.set_disabled("alima", True)
    expect("the source refuses a disabled user before the next sync", site.accepts("alima", SECOND), False)
    site.sync(says="disable alima")
    site.cluster.run("disable", "alima")
    source.set_disabled("alima", False)
    site.sync(says="stays disabled")
    expect("an admin's hold survives the sync", site.accepts("alima", SECOND), False)
    site.cluster.run("enable", "alima")
    expect("until the admin lifts it", site.accepts("alima", SECOND), True)

    source.change(source.dns["outer"], "modify", "delete: member", *source.members(("inner",)))
    source.change(source.dns["outer"], "modify", "delete: member", *source.members(("ben",)))
    site.sync(says="remove ben from outer")
    expect("groups follow", {"outer"} & (site.groups("alima") | site.groups("ben")), set())

    source.delete("jsmith")
    site.hire("jsmith", SECOND)
    opens = [site.accepts("jsmith", password) for password in (FIRST, SECOND)]
    expect("no password opens the account of a deleted entry", opens, [False, False])
    site.sync(code=7, says="has a different id")
    expect("the leaver is disabled", site.values("jsmith", "holds"), ["ldap:corp"])
    site.cluster.run("modify", "jsmith", "jsmith.old")
    site.cluster.run("free-name", "jsmith")
    site.sync(says="create jsmith")
    opens = [site.accepts("jsmith", password) for password in (FIRST, SECOND)]
    expect("the successor has a new account", opens, [False, True])


def failover(site: Site) -> None:
    names = [f"hire{number}" for number in range(150)]
    for name in names:
        site.source.hire(name)
    leader = site.cluster.leader()
    command = [str(site.cluster.program), "source", "sync", "corp"]
    with subprocess.Popen(command, env=site.cluster.environment, stdout=subprocess.DEVNULL) as waiting:
        wait_for(lambda: site.quorid("lookup", names[0]).returncode == 0, "the sync has begun")
        with site.cluster.killed_leader(leader):
            expect("the kill came during the sync", waiting.poll(), None)
            expect("the next leader finishes it", waiting.wait(timeout=180), 0)
    expect("every hire exists once", site.users() >= set(names), True)

    for name in names[:40]:
        site.source.delete(name)
    site.sync(code=1, says="--approve 40")
    expect("a mass deletion waits for approval", site.user(names[0])["disabled"], False)
    site.sync("--approve", "40")
    expect("and is then applied", site.user(names[0])["disabled"], True)


def outages(site: Site) -> None:
    site.configure("modify", "corp", "--url", DEAD_REPLICA, "--url", site.source.url, "--skip-test")
    expect("the second replica answers", site.accepts("alima", SECOND), True)
    site.expect_output("source", "modify", "corp", "--user-filter", "(cn=nobody)", "--skip-test")
    site.sync(code=1, says="no valid users")
    expect("a user outside the filter stays out", site.accepts("alima", SECOND), False)
    site.expect_output("source", "modify", "corp", "--user-filter", "", "--store-passwords", "--skip-test")
    expect("an empty result has disabled nobody", site.accepts("alima", SECOND), True)

    site.source.process.popen.send_signal(signal.SIGSTOP)
    site.expect_output("check-password", "alima", "--password-stdin", typed=SECOND, code=5, says="cannot be reached")
    site.sync(code=1, says="did not respond")
    expect("a local admin logs in during an outage", site.can_log_in("root-admin"), True)
    site.source.process.popen.send_signal(signal.SIGCONT)

    site.source.set_disabled("ben", True)
    site.expect_output("source", "modify", "corp", "--resume", "--every", "1m", "--skip-test")
    wait_for(lambda: site.values("ben", "holds") == ["ldap:corp"], "the schedule disables a user", patience_s=120)


def guessing(site: Site) -> None:
    before = site.source.wrong_passwords("jsmith")
    for _ in range(30):
        site.accepts("jsmith", "the same guess")
    binds = site.source.wrong_passwords("jsmith") - before
    expect(f"of 30 guesses, few reach the source ({binds})", 0 < binds <= 10, True)


def lost_answers(site: Site) -> None:
    with LossyReplica(site.source, "the same guess") as replica:
        site.configure("modify", "corp", "--url", replica.url, "--url", site.source.url)
        expect("the proxy passes other passwords", site.accepts("cleo", FIRST), True)
        before = site.source.wrong_passwords("cleo")
        site.expect_output("check-password", "cleo", "--password-stdin", typed="the same guess", code=5)
        expect("a guess is not repeated at the next replica", site.source.wrong_passwords("cleo") - before, 1)
        for _ in range(30):
            site.accepts("cleo", "the same guess")
        binds = site.source.wrong_passwords("cleo") - before
        expect(f"of 31 unanswered guesses, few reach the source ({binds})", binds <= 10, True)
        replica.shutdown()
    site.configure("modify", "corp", "--url", site.source.url)


def referral(site: Site, slapd: Slapd) -> None:
    slapd.delete("hire149")
    lines = ["objectClass: referral", "objectClass: extensibleObject", f"ref: ldap://127.0.0.1:1/ou=emea,{BASE}"]
    slapd.change(f"ou=emea,{BASE}", "add", *lines)
    site.sync(code=1, says="an LDAP referral points to")
    expect("a user who may be behind a referral is not disabled", site.user("hire149")["disabled"], False)


def retirement(site: Site) -> None:
    unstored = site.cluster.run_json("source", "show", "corp", "--without-password")["usernames"]
    expect("the source lists who has no stored password", ["alima" in unstored, "hire100" in unstored], [False, True])
    site.expect_output("source", "remove", "corp", says=f"need a password reset: {len(unstored)} (")
    expect("a stored password works once the source is gone", site.accepts("alima", SECOND), True)
    expect("a user who never logged in with the option has none", site.accepts("hire100", FIRST), False)
    expect("a disabled user stays disabled", site.accepts("ben", SECOND), False)
    site.set_password("hire100")
    expect("passwords can be set again", site.can_log_in("hire100"), True)


def scenario(source: Source, cluster: Cluster) -> None:
    cluster.run("sso", "init", cluster.issuer)
    site = Site(source, cluster)
    steps = (set_up, second_source, passwords, console, lifecycle, failover, outages, guessing, lost_answers)
    for step in steps:
        step(site)
    if isinstance(source, Slapd):
        referral(site, source)
    retirement(site)


if __name__ == "__main__":
    run_against_each(scenario, servers=3, usage=__doc__)
