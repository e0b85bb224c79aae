#!/usr/bin/env -S PYTHONPATH=tests python3
"""Logs in users of Samba AD and slapd: with expired passwords, with Windows names, and with a step-up.

    sudo tests/ldap/source_logins.py           both servers
    sudo tests/ldap/source_logins.py slapd     one of them: samba or slapd
    tests/ldap/source_logins.py --can          only checks whether it can run here

Everything runs in namespaces without a route out. Windows itself is not tested.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from urllib.parse import urlencode

from live_sources import FIRST, SECOND, Site, submit
from migrations import USER_PASSWORD, run_against_each
from sources import BASE, Samba, Source

from testkit import Cluster, wait_for
from testkit.authenticator_app import AuthenticatorApp
from testkit.browser import Browser, Navigation
from testkit.checks import expect
from testkit.oidc_client import REDIRECT_URI, found

EXPIRED = "has expired or must be changed"
WRONG = "Wrong username or password"
LOCKOUT_FAILURES = 3
# In units of 100 ns since 1601.
YEAR_2020 = 132_223_104_000_000_000


def audit_log(site: Site) -> Path:
    return site.cluster.directory / "audit.log"


def logs_in(site: Site, name: str, password: str) -> bool:
    return "/login" not in site.log_in(name, password).page.url


def bind(site: Site, name: str, password: str) -> str:
    """What `ldapwhoami` prints for a bind at Quorid."""
    address = site.cluster.ldap_addresses[0].split("://")[-1]
    command = ["ldapwhoami", "-x", "-H", f"ldaps://{address}", "-D", name, "-w", password]
    environment = {**os.environ, "LDAPTLS_CACERT": str(site.cluster.authority)}
    return subprocess.run(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout


def add_policy(site: Site, name: str, *lines: str) -> None:
    """Gives a user of slapd a password policy of their own."""
    source = site.source
    dn = f"cn={name},{BASE}"
    source.change(dn, "add", "objectClass: device", "objectClass: pwdPolicy", "pwdAttribute: userPassword", *lines)
    source.replace(name, "pwdPolicySubentry", dn)


def demand_change(site: Site, name: str) -> None:
    if isinstance(site.source, Samba):
        site.source.replace(name, "pwdLastSet", "0")
    else:
        add_policy(site, name, "pwdMustChange: TRUE", "pwdLockout: TRUE")
        site.source.replace(name, "pwdReset", "TRUE")


def expire(site: Site, name: str) -> None:
    source = site.source
    if isinstance(source, Samba):
        # The shortest maximum age is a day, and LDAP cannot backdate a password. Its database file can.
        database = source.folder / f"dc/private/sam.ldb.d/{BASE.upper()}.ldb"
        ldif = f"dn: {source.dns[name]}\nchangetype: modify\nreplace: pwdLastSet\npwdLastSet: {YEAR_2020}\n"
        script = "import samba, sys; samba.Ldb(sys.argv[1], options=['modules:']).modify_ldif(sys.stdin.read())"
        source.run("/usr/bin/python3", "-c", script, str(database), typed=ldif)
    else:
        add_policy(site, name, "pwdMaxAge: 1")
    wait_for(lambda: not site.accepts(name, FIRST), "the password has expired")


def set_up(site: Site) -> None:
    cluster = site.cluster
    cluster.run("sso", "init", cluster.issuer)
    cluster.run("cluster", "settings", "--set", f"lockout_failures={LOCKOUT_FAILURES}")
    config = cluster.directory / "s1.toml"
    config.write_text(f'audit_log = "{audit_log(site)}"\n{config.read_text()}')
    cluster.restart()
    for name in ("newhire", "stale", "locked", "reader", "ana"):
        site.hire(name)
    site.configure("add", "corp", site.source.url, "--paused")
    site.sync()


def wait_for_failure(site: Site, name: str, reason: str) -> None:
    wait_for(lambda: reason in site.quorid("logins", name).stdout, "the login history has the reason")


def expired_passwords(site: Site) -> None:
    demand_change(site, "newhire")
    expire(site, "stale")
    for name in ("newhire", "stale"):
        pages = [site.log_in(name, FIRST).page.text for _ in range(LOCKOUT_FAILURES + 1)]
        expect(f"{name} is told to change the password, and never locked", all(EXPIRED in page for page in pages), True)
        site.expect_output("check-password", name, "--password-stdin", typed=FIRST, code=4, says=EXPIRED)
        answer = bind(site, f"uid={name},dc=example,dc=org", FIRST)
        expect("an LDAP client is told too", ("(49)" in answer, EXPIRED in answer), (True, True))
        expect("a wrong password reveals nothing", WRONG in site.log_in(name, SECOND).page.text, True)
        wait_for_failure(site, name, "password expired or must be changed")
    expect("the log has the reason", EXPIRED in site.cluster.restarted[0].log.read_text(), True)
    wait_for(lambda: "password expired or must be changed" in audit_log(site).read_text(), "the audit log has it")

    site.source.set_password("newhire", SECOND)
    if not isinstance(site.source, Samba):
        site.source.replace("newhire", "pwdReset")
    expect("the new password works at once", logs_in(site, "newhire", SECOND), True)

    demand_change(site, "locked")
    site.source.set_disabled("locked", True)
    expect("a user whom the source bars gets no reason", WRONG in site.log_in("locked", FIRST).page.text, True)


def expired_bind_password(site: Site) -> None:
    login = ["--bind", site.source.dns["reader"], "--bind-password-stdin", "--skip-test"]
    site.expect_output("source", "modify", "corp", *login, typed=FIRST)
    demand_change(site, "reader")
    site.expect_output("source", "test", "corp", code=1, says=f"its password {EXPIRED}")
    site.sync(code=1, says=f"its password {EXPIRED}")
    expect("users are not told that theirs has expired", EXPIRED in site.log_in("ana", FIRST).page.text, False)
    site.configure("modify", "corp")


def windows_names(site: Site) -> None:
    source, upn = site.source, "ben.okri@corp.example"
    source.hire("bokri", f"userPrincipalName: {upn}", "mail: ben@example.org")
    source.set_password("bokri", FIRST)
    source.hire("cleo", "userPrincipalName: ben@example.org")
    source.set_password("cleo", SECOND)
    site.sync()
    for name in (upn, "Ben.Okri@CORP.example", r"CORP\bokri", r"corp\BOKRI"):
        expect(f"{name} logs in", logs_in(site, name, FIRST), True)
        expect(f"{name} binds", "uid=bokri," in bind(site, name, FIRST), True)
        expect(f"{name} passes check-password", site.accepts(name, FIRST), True)
    site.expect_output("lookup", "bokri", "--user", r"CORP\bokri", "--user-password-file", password_file(site))
    for name in (r"OTHER\bokri", "bokri@other.example", "CORP\\"):
        expect(f"{name} is denied", WRONG in site.log_in(name, FIRST).page.text, True)
    expect("an email address wins over another user's UPN", logs_in(site, "ben@example.org", FIRST), True)
    expect("whose entry gets no password", source.wrong_passwords("cleo"), 0)

    source.change(source.dns["bokri"], "modify", "delete: userPrincipalName", f"userPrincipalName: {upn}")
    site.sync()
    expect("a removed UPN is denied", logs_in(site, upn, FIRST), False)
    source.replace("cleo", "userPrincipalName", upn)
    site.sync()
    expect("a moved UPN follows", [logs_in(site, upn, password) for password in (FIRST, SECOND)], [False, True])


def password_file(site: Site) -> str:
    path = site.source.folder / "first"
    path.write_text(FIRST)
    return str(path)


def step_up(site: Site) -> None:
    cluster = site.cluster
    app = cluster.run_json("app", "create", "bank", "--everybody", "--redirect-uri", REDIRECT_URI)
    query = {"client_id": app["client_id"], "redirect_uri": REDIRECT_URI, "response_type": "code", "scope": "openid"}
    query |= {"acr_values": "mfa", "code_challenge": "c" * 43, "code_challenge_method": "S256"}

    def steps_up(browser: Browser) -> bool:
        request = Navigation(f"{cluster.issuer}/oauth2/authorize?{urlencode(query)}")
        back = browser.follow_until(REDIRECT_URI, request)
        return back is not None and "code=" in back.url

    ana = site.log_in("ana", FIRST)
    page = ana.open(f"{cluster.issuer}/console/factors/totp").text
    phone = AuthenticatorApp(found(r"((?:[A-Z2-7]{4} ){7}[A-Z2-7]{4})", page))
    own = ["--user", "ana", "--user-password-file", password_file(site)]
    site.expect_output("password-link", "ana", *own, code=1, says="change it there")
    ana.submit(code=phone.next_code())
    expect("a method that the password has added gives no step-up", steps_up(ana), False)
    expect("the page names the link", "Ask your admin for an MFA confirmation link" in ana.page.text, True)

    site.expect_output("password-link", "ana", says="only confirms the user's MFA methods")
    cluster.run("create", "desk", "Help Desk")
    site.set_password("desk")
    cluster.run("group", "create", "desk", "--set", "role=help_desk", "--member", "desk")
    cluster.run("mfa", "waive", "--roles")
    desk = site.log_in("desk", USER_PASSWORD)
    page = desk.open(f"{cluster.issuer}/console/accounts/{site.user('ana')['id']}").text
    desk.open(cluster.issuer + found(r'href="([^"]*)"[^>]*>MFA confirmation link', page))
    expect("the help desk cannot set a password", desk.page.has_form("new-password"), False)
    path = found(r"https://[^/]+(/console/[\w/-]+/[\w-]{30,})", submit(desk))

    ana.open(cluster.issuer + path)
    ana.submit("code")
    expect("the link alone confirms nothing", steps_up(ana), False)
    ana.open(f"{cluster.issuer}/console/login?again")
    ana.submit(name="ana", password=FIRST)
    ana.submit(code=phone.next_code())
    expect("the link and the method give a step-up", steps_up(ana), True)
    expect("the link works once", ana.open(cluster.issuer + path).status, 410)


def scenario(source: Source, cluster: Cluster) -> None:
    site = Site(source, cluster)
    set_up(site)
    expired_passwords(site)
    expired_bind_password(site)
    if isinstance(source, Samba):
        windows_names(site)
    step_up(site)


if __name__ == "__main__":
    run_against_each(scenario, servers=1, usage=__doc__)
