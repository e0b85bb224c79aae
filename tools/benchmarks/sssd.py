#!/usr/bin/env -S PYTHONPATH=tests python3
"""How long sssd takes for many accounts, and for somebody who is in thousands of groups: Quorid beside OpenLDAP.

    sudo tools/benchmarks/sssd.py [--rounds N] [--accounts N] [--levels N]

Both have the same entries: accounts, and 2,801 groups in five levels, each of which has seven groups below it. ana is in
686 groups of the lowest level, and so in 801 with those above them. sssd follows the page docs/integrations/sssd.md for Quorid, which works out groups
of groups by itself. For OpenLDAP it has `ldap_schema = rfc2307bis`, which asks for the groups above each group. Both
are asked in turns by an sssd that knows nothing yet. Needs root, the release build ($QUORID is the program), sssd and slapd.
"""

import argparse
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
os.environ.setdefault("QUORID", str(ROOT / "target/release/quorid"))

from accounts import account, login_name, to_ldif  # noqa: E402
from testkit.ldap import page, stage  # noqa: E402
from testkit import wait_for  # noqa: E402
from testkit.ldap.stage import said  # noqa: E402
from testkit.ldap.cluster import HOME, PASSWORD, LdapCluster, quorid  # noqa: E402

BASE = "dc=example,dc=org"
OPENLDAP = "ldap://127.0.0.1:3389"
BELOW_EACH = 7
SSSD = Path("/etc/sssd/sssd.conf")
KNOWN = Path("/var/lib/sss/db")
# sssd lists all accounts, and begins at the same time after each start, not up to half a minute later. It says when it has read
# them, and does not end itself because it works on them for longer than half a minute.
LISTED = (
    "debug_level = 0x0400\nenumerate = true\nldap_enumeration_refresh_offset = 0\ntimeout = 600\n\n"
    "[nss]\nenum_cache_timeout = 600\ntimeout = 600\n"
)
HAS_READ = "Task [Enumeration [id] of example.org]: finished successfully"
LOG = HOME / "sssd.log"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="how often each server is asked (5)")
    parser.add_argument("--accounts", type=int, default=10_000, help="how many there are (10,000)")
    parser.add_argument("--levels", type=int, default=5, help="levels of groups (5)")
    options = parser.parse_args()
    if why := stage.objection():
        sys.exit(f"error: {why}")
    stage.enter()
    with stage.Files(), LdapCluster() as cluster:
        shutil.copy(HOME / "certs/ca.crt", "/etc/ssl/quorid-ca.crt")
        entries = HOME / "entries.ldif"
        entries.write_text("\n".join(people(options.accounts)) + "\n" + "\n".join(groups(options)) + "\n")
        print(quorid("import", entries).strip())
        cluster.lead("s1")
        page.follow("sssd")
        ours = SSSD.read_text()
        slapd = openldap(entries)
        try:
            compare({"Quorid": ours, "OpenLDAP": for_openldap(ours)}, options)
        finally:
            slapd.terminate()
            slapd.wait()


def people(count):
    """ana, and others."""
    for number in range(count):
        name = login_name(number) if number else "ana"
        yield to_ldif(account(number) | {"login_name": name}, f"ou=people,{BASE}") + f"""\
objectClass: posixAccount
uidNumber: {20_000 + number}
gidNumber: {20_000 + number}
homeDirectory: /home/{name}
loginShell: /bin/bash
"""


def groups(options):
    """From the lowest level up, so that every member is there before its group."""
    number = 200_000
    for level in reversed(range(options.levels)):
        for place in range(BELOW_EACH**level):
            # Two of the seven groups below the highest one have ana in all that is below them.
            name = "ana" if place * BELOW_EACH < 2 * BELOW_EACH**level else login_name(place % (options.accounts - 1) + 1)
            members = [f"uid={name},ou=people,{BASE}"]
            if level + 1 < options.levels:
                below = range(place * BELOW_EACH, (place + 1) * BELOW_EACH)
                members = [f"cn=group-{level + 1}-{it},ou=groups,{BASE}" for it in below]
            number += 1
            yield f"""\
dn: cn=group-{level}-{place},ou=groups,{BASE}
objectClass: groupOfNames
objectClass: posixGroup
cn: group-{level}-{place}
gidNumber: {number}
""" + "".join(f"member: {member}\n" for member in members)


def openldap(entries):
    """OpenLDAP with these entries."""
    folder = HOME / "openldap"
    (folder / "data").mkdir(parents=True)
    includes = (f"include /etc/ldap/schema/{it}.schema" for it in ("core", "cosine", "inetorgperson", "nis"))
    (folder / "slapd.conf").write_text("\n".join([
        "modulepath /usr/lib/ldap", "moduleload back_mdb", *includes, "sizelimit unlimited",
        "database mdb", f"suffix {BASE}", f"directory {folder}/data", "maxsize 4294967296",
        f"rootdn cn=root,{BASE}", f'rootpw "{PASSWORD}"',
        "index objectClass,uid,cn,mail,departmentNumber,uidNumber,gidNumber,member,memberUid eq", "",
    ]))
    above = "".join(
        f"dn: {dn}{BASE}\nobjectClass: {kind}\n{name}\n\n"
        for dn, kind, name in (
            ("", "domain", "dc: example"),
            ("ou=people,", "organizationalUnit", "ou: people"),
            ("ou=groups,", "organizationalUnit", "ou: groups"),
        )
    )
    # Without checks: here a group is of two structural classes.
    command = ["slapadd", "-q", "-s", "-f", folder / "slapd.conf"]
    subprocess.run(command, input=above + entries.read_text(), text=True, check=True, capture_output=True)
    return subprocess.Popen(["slapd", "-f", folder / "slapd.conf", "-h", OPENLDAP, "-d", "0"])


def for_openldap(settings):
    for name, value in {
        "ldap_uri": OPENLDAP,
        "ldap_default_bind_dn": f"cn=root,{BASE}",
        "ldap_default_authtok": PASSWORD,
    }.items():
        settings = re.sub(rf"^{name} = .*$", f"{name} = {value}", settings, flags=re.M)
    return settings + "ldap_schema = rfc2307bis\nldap_group_nesting_level = 5\n"


def compare(systems, options):
    """Asks each in turns, and prints the medians."""
    seconds = {(system, what): [] for system in systems for what in ("id", "read", "all")}
    for turn in range(options.rounds):
        for system in sorted(systems, reverse=turn % 2 == 1):
            with sssd(systems[system]):
                began = time.monotonic()
                seen = len(said("id", "-G", "ana").split())
                seconds[system, "id"].append(time.monotonic() - began)
            print(f"{system}: {seen} groups of ana in {seconds[system, 'id'][-1]:.2f} s", flush=True)
            with sssd(systems[system] + LISTED):
                began = time.monotonic()
                wait_for(lambda: HAS_READ in LOG.read_text(errors="replace"), "all accounts in sssd", patience_s=600)
                seconds[system, "read"].append(time.monotonic() - began)
                print(f"{system}: all accounts read after {seconds[system, 'read'][-1]:.1f} s", flush=True)
                wait_for(lambda: listed() >= options.accounts, "all accounts", patience_s=600)
                seconds[system, "all"].append(time.monotonic() - began)
            print(f"{system}: all accounts listed after {seconds[system, 'all'][-1]:.1f} s", flush=True)
    columns = f"`id` of somebody in {seen} groups", "until sssd has read all accounts", "until `getent passwd` lists them"
    print("\n| |", " | ".join(f"{it} (s)" for it in columns), "|\n| --- | --- | --- | --- |")
    for system in systems:
        cells = (f"{statistics.median(seconds[system, what]):.2f}" for what in ("id", "read", "all"))
        print(f"| {system} | {' | '.join(cells)} |")


def listed():
    return said("getent", "passwd").count(":/home/")


class sssd:
    """sssd with these settings, which knows nothing yet."""

    def __init__(self, settings):
        self.settings = settings

    def __enter__(self):
        for known in KNOWN.iterdir():
            known.unlink()
        SSSD.write_text(self.settings)
        with LOG.open("w") as log:
            self.process = subprocess.Popen(["sssd", "--interactive", "--logger=stderr"], stdout=log, stderr=log)
        # Asks the server for one account.
        wait_for(lambda: said("getent", "passwd", login_name(1)), "sssd knows an account", patience_s=30)

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()


if __name__ == "__main__":
    main()
