#!/usr/bin/env -S PYTHONPATH=tests python3
"""Runs `quorid migrate ldap` repeatedly against Samba AD and slapd, while their users change.

    sudo tests/ldap/migrations.py           both servers
    sudo tests/ldap/migrations.py slapd     one of them: samba or slapd
    tests/ldap/migrations.py --can          only checks whether it can run here

Everything runs in namespaces without a route out. Windows itself is not tested.
"""

from __future__ import annotations

import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from sources import BASE, Samba, Slapd, Source

from testkit import Cluster, Processes, find_program
from testkit.checks import expect
from testkit.ldap import stage

PROGRAMS = ["samba", "samba-tool", "slapd", "ldapmodify", "openssl"]
USER_PASSWORD = "lantern over quiet water"


class Migration:
    """A source, and the cluster that it is migrated to."""

    def __init__(self, source: Source, cluster: Cluster) -> None:
        self.source, self.cluster = source, cluster

    def quorid(self, *arguments: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.cluster.program, *arguments],
            env=self.cluster.environment,
            input=typed,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def run(self, *options: str, code: int = 0, says: str = "", url: str = "", bind: bool = True) -> None:
        """Migrates, and checks the exit code and a part of the output."""
        source = self.source
        login = ["--bind", source.admin, "--bind-password-file", str(source.password_file)] if bind else []
        done = self.quorid("migrate", "ldap", url or source.url, "--ldap-ca", str(source.ca), *login, *options)
        if done.returncode != code or says not in done.stdout:
            raise AssertionError(f"{options}: expected {code} and {says!r}, but got {done.returncode}:\n{done.stdout}")

    def user(self, name: str) -> dict[str, Any]:
        return self.cluster.run_json("lookup", name)

    def values(self, name: str, attribute: str) -> list[Any]:
        value = self.user(name)["attributes"].get(attribute, [])
        return value if isinstance(value, list) else [value]

    def groups(self, name: str) -> set[str]:
        return set(self.user(name)["groups"])

    def users(self) -> set[str]:
        return set(self.cluster.run("get", "users").split())

    def can_log_in(self, name: str) -> bool:
        return self.quorid("check-password", name, "--password-stdin", typed=USER_PASSWORD).returncode == 0

    def set_password(self, name: str) -> None:
        self.cluster.run("modify", name, "--new-password-stdin", typed=USER_PASSWORD)


def lifecycle(migration: Migration) -> None:
    source = migration.source
    source.hire("ana", "mail: ana@corp.example", f"{source.department}: Sales")
    source.hire("ben", f"{source.department}: Support")
    source.hire("jsmith", "mail: jsmith@corp.example")
    source.add_group("inner", "ana")
    source.add_group("outer", "inner", "ben")
    migration.run()
    expect("a hire joins nested groups", migration.groups("ana") >= {"inner", "outer"}, True)
    migration.run(says=" 0 updated")
    ana = migration.user("ana")["id"]
    for name in ("ana", "jsmith"):
        migration.set_password(name)

    source.rename("ana", "alima")
    migration.run("--delete", "--dry-run")
    migration.run("--delete")
    expect("a rename keeps the account", (migration.user("alima")["id"], migration.can_log_in("alima")), (ana, True))

    source.move("alima", "sales")
    source.replace("alima", source.department)
    migration.run("--delete")
    expect(
        "a move keeps the account", (migration.user("alima")["id"], "inner" in migration.groups("alima")), (ana, True)
    )
    expect("a cleared department is removed", migration.values("alima", "department"), [])

    for disabled in (True, False):
        source.set_disabled("alima", disabled)
        migration.run()
        expect(f"disabled={disabled} at the source decides the login", migration.can_log_in("alima"), not disabled)
    migration.cluster.run("modify", "alima", "--set", "disabled=true")
    migration.run()
    expect("a user whom an admin has disabled stays disabled", migration.can_log_in("alima"), False)

    leaver = migration.user("jsmith")["id"]
    expect("the leaver can log in before he leaves", migration.can_log_in("jsmith"), True)
    source.delete("jsmith")
    source.hire("jsmith", "mail: jsmith@corp.example")
    source.add_group("payroll", "jsmith")
    migration.run(code=7, says="has a different id")
    expect("the leaver is locked out", migration.can_log_in("jsmith"), False)
    expect("the leaver does not get his successor's groups", "payroll" in migration.groups("jsmith"), False)
    migration.run("--delete", code=7, says="1 deleted")
    migration.cluster.run("purge", "jsmith", "--yes")
    migration.run()
    expect("once the name is free, the successor gets a new account", migration.user("jsmith")["id"] != leaver, True)
    expect("she is in her group", "payroll" in migration.groups("jsmith"), True)
    expect("the leaver's password does not open it", migration.can_log_in("jsmith"), False)


def active_directory(migration: Migration, samba: Samba) -> None:
    samba.hire("cy", r"homeDirectory: \\files\cy", "homeDrive: H:", "unixHomeDirectory: /home/cy")
    samba.add("Vendor", "cn", "objectClass: contact", "mail: vendor@example.org")
    samba.add("PC1", "cn", "objectClass: computer", "sAMAccountName: PC1$")
    samba.add_group("Outside Staff", "cy", "Vendor", "PC1")
    samba.replace("cy", "primaryGroupID", samba.rid("Outside Staff"))
    migration.run("--delete")
    expect("only real users are copied", migration.users(), {"administrator", "alima", "ben", "cy", "jsmith"})
    expect("the home directory is the Unix one", migration.values("cy", "home"), ["/home/cy"])
    expect("Domain Users has its members", "Domain Users" in migration.groups("ben"), True)
    expect("another primary group has its member", "Outside Staff" in migration.groups("cy"), True)

    for date, expected in (("159000000000000000", 1), ("0", 0)):
        samba.replace("cy", "accountExpires", date)
        migration.run()
        expect(f"accountExpires={date} is followed", len(migration.values("cy", "expires")), expected)

    nested = f"(memberOf:1.2.840.113556.1.4.1941:={samba.dns['outer']})"
    migration.run("--delete", "--user-filter", nested)
    expect("a filter selects the nested members of a group", migration.users(), {"alima", "ben"})

    migration.run("--without-tls", url="ldap://127.0.0.1", code=2, says="leave out --without-tls")
    migration.run(url="ldaps://localhost", code=5, says="use a host name from the certificate")
    samba.use_own_certificate()
    migration.run(code=5, says="has no subjectAltName")


def incomplete_results(migration: Migration, slapd: Slapd) -> None:
    migration.cluster.run("create", "local", "Only in Quorid")
    before = migration.users()
    migration.run("--delete", bind=False, code=2, says="does not return all of its entries")
    migration.run("--delete", "--user-filter", "(uid=nobody)", code=2, says="returned no users")

    referral = ["objectClass: referral", "objectClass: extensibleObject", f"ref: ldap://127.0.0.1:1/ou=emea,{BASE}"]
    slapd.change(f"ou=emea,{BASE}", "add", *referral)
    migration.run(says="whose entries are not read")
    migration.run("--delete", code=2, says="--ignore-referrals")
    migration.run("--delete", "--base", f"ou=emea,{BASE}", code=2, says="referrals are not followed")

    slapd.process.popen.send_signal(signal.SIGSTOP)
    migration.run("--delete", "--ignore-referrals", code=5, says="did not respond within")
    slapd.process.popen.send_signal(signal.SIGCONT)
    expect("a size limit, an empty result, a referral and a stalled server delete nobody", migration.users(), before)

    migration.run("--delete", "--ignore-referrals")
    expect("a complete result does", migration.users(), before - {"local"})


def rebuilt_server(migration: Migration) -> None:
    names = sorted(migration.users())
    ids = [migration.user(name)["id"] for name in names]
    for name in names:
        migration.source.delete(name)
        migration.source.hire(name)
    migration.run("--delete", "--ignore-referrals", code=2, says="--source")
    migration.run("--delete", "--ignore-referrals", "--source", "rebuilt")
    expect("a rebuilt server keeps all accounts", [migration.user(name)["id"] for name in names], ids)


def scenario(source: Source, cluster: Cluster) -> None:
    migration = Migration(source, cluster)
    lifecycle(migration)
    if isinstance(source, Samba):
        active_directory(migration, source)
    elif isinstance(source, Slapd):
        incomplete_results(migration, source)
        rebuilt_server(migration)


def run_against_each(steps: Callable[[Source, Cluster], None], servers: int, usage: str | None) -> None:
    """Runs the steps with each LDAP server that the command line names, and a new cluster."""
    asked = sys.argv[1:] or ["samba", "slapd"]
    if not set(asked) <= {"samba", "slapd", "--can"}:
        sys.exit(usage)
    missing = [program for program in PROGRAMS if not shutil.which(program)]
    if why := f"not installed: {', '.join(missing)}" if missing else stage.objection():
        print(f"error: {why}", file=sys.stderr)
        sys.exit(77)
    if "--can" in asked:
        return
    program = find_program()
    stage.enter()
    for name in asked:
        print(f"--- {name}", flush=True)
        folder = stage.MEMORY / name
        folder.mkdir()
        with (
            stage.Files(),
            Processes(folder) as processes,
            Cluster(program, processes, "--servers", str(servers), "--timing", "busy") as cluster,
        ):
            source = Samba(folder, processes) if name == "samba" else Slapd(folder, processes)
            steps(source, cluster)


if __name__ == "__main__":
    run_against_each(scenario, servers=1, usage=__doc__)
