#!/usr/bin/env -S PYTHONPATH=tests python3
"""Syncs Samba AD and slapd with duplicates, swaps, namesakes, removed values and moves.

    sudo tests/ldap/untidy_sources.py           both servers
    sudo tests/ldap/untidy_sources.py slapd     one of them: samba or slapd
    tests/ldap/untidy_sources.py --can          only checks whether it can run here

The replica that lags is a second slapd. Everything runs in namespaces without a route out.
Windows itself is not tested.
"""

from __future__ import annotations

import json
import shutil
import tempfile
from pathlib import Path
from typing import Any

from live_sources import LossyReplica, Site
from migrations import run_against_each
from sources import BASE, Slapd, Source

from testkit import Cluster, Processes, wait_for
from testkit.checks import expect

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINdamAGCsQq31Uv+08lkBzoO4XLz2qYjJa8CGmj3B1Ea laptop"
# Neither schema has sshPublicKey.
MAPPING = ("--map", "street=ssh_public_key")
COMPARED = ("email", "ssh_public_key", "department", "disabled")


class Mover(LossyReplica):
    """A proxy that moves a user after the users have been read, and before the groups are."""

    def __init__(self, source: Source, user: str, group: str) -> None:
        super().__init__(source, "")
        self.pending: list[tuple[str, str]] = [(user, group)]

    def drops_answer_to(self, data: bytes) -> bool:
        if self.pending and b"groupOfNames" in data and b"pwdChangedTime" in data:
            user, group = self.pending.pop()
            self.source.move(user, "sales")
            # slapd updates the members in the background.
            wait_for(lambda: "ou=sales" in str(self.source.read(group, "member")).lower(), "the group has the new DN")
        return False


def sync(site: Site, *options: str) -> str:
    """Syncs, checks the preview and a second run, and returns the details."""

    def run(*more: str) -> list[str]:
        output = site.quorid("source", "sync", "corp", "--approve", "99", "--output", "json", *options, *more).stdout
        result = next(json.loads(line) for line in output.splitlines() if '"summary"' in line)
        return [*result["details"], result["summary"], result["error"] or ""]

    preview, done = run("--dry-run"), run()
    expect("the preview equals the run", preview, done)
    changes = site.cluster.run("changes", "--since", "0")
    run()
    expect("a second run changes nothing", site.cluster.run("changes", "--since", "0") == changes, True)
    return "\n".join(done)


def posix(source: Source, line: str) -> list[str]:
    return ["objectClass: extensibleObject", line] if isinstance(source, Slapd) else [line]


def add_group(source: Source, dn: str, account_name: str, member: str, *lines: str) -> None:
    is_slapd = isinstance(source, Slapd)
    kind = ["objectClass: groupOfNames"] if is_slapd else ["objectClass: group", f"sAMAccountName: {account_name}"]
    source.change(f"{dn},{BASE}", "add", *kind, *source.members((member,)), *lines)


def duplicates(site: Site) -> None:
    source = site.source
    for name in ("adm-ana", "ana"):
        source.hire(name, "mail: ana@corp.example")
    source.hire("ben", "mail: north@corp.example", f"street: {KEY}", f"{source.department}: Sales")
    source.hire("cy", "mail: south@corp.example", *posix(source, "uidNumber: 10000"))
    source.hire("dee", "mail: office@corp.example")
    source.add_group("payroll", "ben", "dee")
    add_group(source, "cn=unix,ou=staff", "unix", "cy", *posix(source, "gidNumber: 10000"))
    add_group(source, "cn=Unix Admins,ou=staff", "unix-admins", "cy", *posix(source, "gidNumber: 10005"))
    site.cluster.run("group", "create", "sellers", "--set", "member_rule=department=Sales")
    site.configure("add", "corp", source.url, "--paused", *MAPPING)

    said = sync(site)
    expect(
        "the warning names both users",
        "adm-ana: email `ana@corp.example` was left out: it belongs to `ana`" in said,
        True,
    )
    expect("no entry is rejected", "rejected entries: 0" in said, True)
    expect("a UID wins over a GID", site.values("cy", "posix_number"), [10000])
    expect("groups arrive without their numbers", site.groups("cy") >= {"unix", "Unix Admins"}, True)
    expect("the key arrives", site.values("ben", "ssh_public_key"), [KEY])


def changes(site: Site) -> None:
    source = site.source
    source.replace("ben", "mail", "south@corp.example")
    source.replace("cy", "mail", "north@corp.example")
    source.replace("ben", "street")
    source.delete("dee")
    source.hire("eli", "mail: office@corp.example")
    add_group(source, "cn=payroll,ou=sales", "payroll-sales", "eli")
    sync(site)
    addresses = [site.values(name, "email") for name in ("ben", "cy", "dee", "eli")]
    expected = [["south@corp.example"], ["north@corp.example"], [], ["office@corp.example"]]
    expect("addresses are swapped and passed on", addresses, expected)
    expect("the key is gone", site.values("ben", "ssh_public_key"), [])
    expect("a namesake takes over no group", ["payroll" in site.groups(name) for name in ("ben", "eli")], [True, False])
    if not isinstance(source, Slapd):
        expect("the namesake has its sAMAccountName", "payroll-sales" in site.groups("eli"), True)
        expect(
            "a replica is known by its host name",
            site.values("dee", "source_revocations")[0].split()[1],
            "dc1.corp.example",
        )

    source.replace("ben", "mail", "office@corp.example")
    source.replace("ben", source.department, "Support")
    expect("a conflict delays no loss", "remove ben from sellers" in sync(site), True)
    expect("and the loss is real", "sellers" in site.groups("ben"), False)


def move(site: Site) -> None:
    with Mover(site.source, "ben", "payroll") as proxy:
        site.configure("modify", "corp", "--url", proxy.url, "--skip-test")
        said = site.quorid("source", "sync", "corp").stdout
        expect("the user was moved during the read", proxy.pending, [])
        expect("and stays in the group", ("0 losing access" in said, "payroll" in site.groups("ben")), (True, True))
        proxy.shutdown()
    site.configure("modify", "corp", "--url", site.source.url)


def lagging_replica(site: Site, slapd: Slapd, processes: Processes) -> None:
    url, copy = "ldaps://127.0.0.1:2636", slapd.folder / "copy"
    shutil.copytree(slapd.folder / "data", copy)
    settings = (slapd.folder / "slapd.conf").read_text().replace(f"{slapd.folder}/data", str(copy))
    (slapd.folder / "copy.conf").write_text(settings)
    processes.start("copy", ["slapd", "-d", "0", "-f", slapd.folder / "copy.conf", "-h", url]).wait_for_port(2636)
    slapd.set_disabled("cy", True)
    sync(site)

    site.configure("modify", "corp", "--url", url, "--url", slapd.url)
    site.sync(code=1, says="cy did not regain access")
    expect("the leaver stays disabled", site.user("cy")["disabled"], True)
    slapd.set_disabled("cy", False)
    site.sync(code=7, says="enable cy")
    site.configure("modify", "corp", "--url", slapd.url)


def state(site: Site) -> dict[str, Any]:
    """The enabled users, except for the two whose claims to an address are equal."""
    names = sorted(name for name in site.users() if not site.user(name)["disabled"])
    compared = {name: [key for key in COMPARED if key != "email" or name not in ("ben", "eli")] for name in names}
    return {name: [site.groups(name), *(site.values(name, key) for key in compared[name])] for name in names}


def equals_first_sync(site: Site, processes: Processes) -> None:
    if isinstance(site.source, Slapd):
        # Without a sAMAccountName, a new cluster could prefer either of the two groups.
        site.source.change(f"cn=payroll,ou=sales,{BASE}", "delete")
    sync(site)
    with Cluster(site.cluster.program, processes, "--servers", "1", "--timing", "busy") as cluster:
        cluster.run("sso", "init", cluster.issuer)
        cluster.run("group", "create", "sellers", "--set", "member_rule=department=Sales")
        fresh = Site(site.source, cluster)
        fresh.configure("add", "corp", site.source.url, "--paused", *MAPPING)
        fresh.sync()
        expect("the result equals one sync into an empty cluster", state(site), state(fresh))


def scenario(source: Source, cluster: Cluster) -> None:
    cluster.run("sso", "init", cluster.issuer)
    site = Site(source, cluster)
    for step in (duplicates, changes, move):
        step(site)
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        if isinstance(source, Slapd):
            lagging_replica(site, source, processes)
        equals_first_sync(site, processes)


if __name__ == "__main__":
    run_against_each(scenario, servers=1, usage=__doc__)
