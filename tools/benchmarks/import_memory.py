#!/usr/bin/env -S PYTHONPATH=tests python3
"""Peak memory of `quorid import` and `quorid migrate ldap` for directories of several sizes.

    import_memory.py PROGRAM [--accounts 10000 100000 500000]

The accounts have mail addresses, POSIX numbers, a password hash and a random description. They come from a CSV file, an
LDIF file and OpenLDAP (Debian's package slapd). For each size, three servers run as `quorid demo` starts them. The
first import creates the accounts, and the others find them unchanged.
"""

from __future__ import annotations

import argparse
import base64
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from accounts import account

from testkit import Cluster, Processes, free_port

SLAPD_CONF = """\
include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
sizelimit unlimited
database mdb
suffix dc=example,dc=org
directory {folder}
maxsize 8589934592
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--accounts", type=int, nargs="+", default=[10_000, 100_000, 500_000], help="the sizes")
    arguments = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin"
    if not shutil.which("slapd"):
        sys.exit("error: slapd is not installed; try: apt-get install slapd")
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print("| accounts | CSV, MiB | LDIF, MiB | migrate, MiB |\n| --- | --- | --- | --- |")
    for accounts in arguments.accounts:
        with (
            tempfile.TemporaryDirectory() as name,
            Processes(Path(name)) as processes,
            Cluster(arguments.program.resolve(), processes) as cluster,
        ):
            csv, ldif = write_files(Path(name), accounts)
            url = start_openldap(processes, ldif)
            commands = [["import", str(csv)], ["import", str(ldif)], ["migrate", "ldap", url, "--without-tls"]]
            peaks = [str(peak_memory_mib(cluster, command)) for command in commands]
            print(f"| {accounts:,} | {' | '.join(peaks)} |", flush=True)


def write_files(folder: Path, accounts: int) -> tuple[Path, Path]:
    """Writes the same accounts as CSV and as LDIF."""
    paths = folder / "accounts.csv", folder / "accounts.ldif"
    with paths[0].open("w") as csv, paths[1].open("w") as ldif:
        csv.write("login_name,real_name,family_name,mail,posix_number,home,description,password_hash\n")
        ldif.write("dn: dc=example,dc=org\nobjectClass: domain\ndc: example\n\n")
        for number in range(100_000, 100_000 + accounts):
            person, description = account(number), random.randbytes(100).hex()
            name, mail = person["login_name"], person["mail"]
            password_hash = "{SSHA}" + base64.b64encode(random.randbytes(24)).decode()
            csv.write(f"{name},Person,Person,{mail},{number},/srv/{name},{description},{password_hash}\n")
            ldif.write(
                f"dn: uid={name},dc=example,dc=org\nobjectClass: inetOrgPerson\nobjectClass: posixAccount\n"
                f"uid: {name}\ncn: Person\nsn: Person\nmail: {mail}\n"
                f"uidNumber: {number}\ngidNumber: {number}\nhomeDirectory: /srv/{name}\n"
                f"description: {description}\nuserPassword: {password_hash}\n\n"
            )
    return paths


def start_openldap(processes: Processes, ldif: Path) -> str:
    """Starts an LDAP server with the entries of the file, and returns its URL."""
    config, port = processes.folder / "slapd.conf", free_port()
    config.write_text(SLAPD_CONF.format(folder=processes.folder))
    subprocess.run(["slapadd", "-q", "-f", config, "-l", ldif], check=True)
    url = f"ldap://127.0.0.1:{port}"
    processes.start("slapd", ["slapd", "-f", config, "-h", url, "-d", "0"]).wait_for_port(port)
    return url


def peak_memory_mib(cluster: Cluster, arguments: list[str]) -> int:
    process = subprocess.Popen([cluster.program, *arguments], env=cluster.environment, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        sys.exit(f"error: quorid {' '.join(arguments)} has failed")
    return usage.ru_maxrss // 1024


if __name__ == "__main__":
    main()
