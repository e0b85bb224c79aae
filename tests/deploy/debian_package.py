#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the Debian package (install, upgrade, go back, remove, purge) on a separate machine that is made of namespaces and runs systemd.

    sudo tests/deploy/debian_package.py FIRST.deb SECOND.deb ARCHIVE.tar.gz      SECOND.deb is the later version
    tests/deploy/debian_package.py --can                                         only checks whether the test can run here

The commands are those of docs/operations/packages.md. Meanwhile, three servers form a cluster as in
docs/operations/first-cluster.md: the package's server, and two more on the same machine with other ports. Nothing outside of
that machine is changed. The exit code is 1 if a check fails, and 77 if such a machine is not possible here.
"""

import re
import shutil
import subprocess
import sys
import textwrap
import time
from pathlib import Path

sys.dont_write_bytecode = True

TOP = Path(__file__).resolve().parents[2]
PAGE = TOP / "docs/operations/packages.md"

from testkit import machine  # noqa: E402

# Time limit in seconds for an election or a restart.
PATIENCE_S = 30


def holds(what, is_so):
    print(f"{'ok   ' if is_so else 'FAIL '} {what}", flush=True)
    if not is_so:
        sys.exit(1)


def soon(what, condition):
    end = time.monotonic() + PATIENCE_S
    while not (is_so := condition()) and time.monotonic() < end:
        time.sleep(0.1)
    holds(what, is_so)


def join(there, name, number):
    """Adds a server on the same machine to the cluster, by an invitation."""
    invite = there.begin(f"quorid cluster invite {name}")
    token = None
    while not token and (line := invite.stdout.readline()):
        token = re.search(r"quorid1-[\w-]+", line)
    holds(f"{name} is invited", token is not None)
    ports = f"--client-port 74{number}0 --peer-port 74{number}1"
    there.run(f"quorid join {token[0]} --host 10.0.0.{number} --dir /srv/{name} --data-dir /srv/{name}-data {ports}")
    holds(f"{name} joins", invite.wait(PATIENCE_S) == 0)


def leader(there):
    return re.search(r"\bs[123]\b", there.run("quorid cluster leader"))[0]


def server(there):
    """Returns the process id of the package's server, or `0` if it is not running."""
    return there.run("systemctl show --property MainPID --value quorid").strip()


def shown(begin):
    """Returns the command on the documentation page that begins with this text."""
    block, command = rf"(?P<block>(?:^ {{4}}{begin}.*\n)(?:^ {{4}}.*\n)*)", f"`(?P<command>{begin}[^`]*)`"
    found = re.search(f"{block}|{command}", PAGE.read_text(), re.M)
    return textwrap.dedent(found["block"] or found["command"]).strip()


def install(there, package, begin="apt install"):
    command = re.sub(r"quorid_\S+", package.name, shown(f"{begin} \\./"))
    there.put(package, f"/root/{package.name}")
    return there.run(f"{command} && rm {package.name}")


def change_version(there, package, begin="apt install"):
    """Installs a package of another version over the running server's, and checks that no account is lost."""
    process, version = server(there), there.run("dpkg-query --show quorid")
    accounts = there.run("quorid get users")
    install(there, package, begin)
    holds("the version is another one", there.run("dpkg-query --show quorid") != version)
    holds("the server was restarted", server(there) not in ("0", process))
    holds("it runs the package's program", program(there) == "/usr/bin/quorid")
    soon("all servers have the same directory", lambda: there.ends_well("quorid cluster verify"))
    holds(f"all accounts are there: {' '.join(accounts.split())}", there.run("quorid get users") == accounts)


def program(there):
    return there.run(f"readlink /proc/{server(there)}/exe").strip()


def by_hand(there):
    """Replaces the package's server by one that was installed by hand, with its own unit file."""
    there.run("""
        install -m 0755 /usr/bin/quorid /usr/local/bin/
        sed s:/usr/bin/:/usr/local/bin/: /usr/lib/systemd/system/quorid.service >/etc/systemd/system/quorid.service
        systemctl daemon-reload
        systemctl restart quorid
    """)
    holds("a server runs that was installed by hand", program(there) == "/usr/local/bin/quorid")


def modes(there, *paths):
    return there.run(f"stat --format '%A %U:%G %n' {' '.join(paths)}").splitlines()


def attempt(there, first, second, archive):
    # Answer the questions of apt with yes.
    there.run("echo 'APT::Get::Assume-Yes true;' >/etc/apt/apt.conf.d/yes")
    print("# install")
    install(there, first)
    holds(
        "nothing is started or enabled",
        server(there) == "0" and not there.ends_well("systemctl is-enabled quorid || test -e /etc/quorid/quorid.toml"),
    )
    expected = ["drwxr-x--- root:quorid /etc/quorid", "drwx------ quorid:quorid /var/lib/quorid"]
    holds("the directories are there, for the server only", modes(there, "/etc/quorid", "/var/lib/quorid") == expected)
    holds("the manual is found", "quorid-cluster-status" in there.run("man --where quorid-cluster-status"))

    print("# the first cluster")
    there.run("quorid init s1 --host 10.0.0.1")
    holds(
        "quorid init starts the package's unit",
        there.run("systemctl show --property FragmentPath --value quorid").endswith(
            "/lib/systemd/system/quorid.service\n"
        )
        and there.ends_well("systemctl is-enabled quorid"),
    )
    holds("the server runs as quorid", there.run(f"ps -o user= {server(there)}").strip() == "quorid")
    join(there, "s2", 2)
    join(there, "s3", 3)
    there.run("quorid create ana 'Ana Lima'")
    holds("s1 leads", leader(there) == "s1")

    print("# upgrade")
    change_version(there, second)
    holds("leadership was handed over", leader(there) != "s1")
    there.run("quorid create ben 'Ben Okri'")

    print("# go back")
    change_version(there, first, "apt install --allow-downgrades")
    there.run("quorid create eva 'Eva Novak'")

    print("# upgrade again")
    change_version(there, second)

    print("# from a server that was installed by hand")
    by_hand(there)
    there.run(shown("rm /etc/systemd"))
    holds("it is the package's now", program(there) == "/usr/bin/quorid")

    print("# remove")
    there.run(shown("apt remove"))
    holds("program and server are gone", server(there) == "0" and not there.ends_well("test -e /usr/bin/quorid"))
    holds(
        "configuration and data stay",
        there.ends_well("test -e /etc/quorid/quorid.toml -a -e /var/lib/quorid/identity.json"),
    )

    print("# install again")
    install(there, second)
    holds(
        "the unit is enabled still, and not started",
        server(there) == "0" and there.ends_well("systemctl is-enabled quorid"),
    )
    ldap = '[ldap]\\nlisten = ["0.0.0.0:636"]\\nbase = "dc=example,dc=org"\\n'
    there.run(f"printf '{ldap}' >>/etc/quorid/quorid.toml; systemctl start quorid")
    soon("the server is a member still", lambda: there.ends_well("quorid cluster verify"))
    holds("it listens for LDAP, though the port is root's", there.ends_well("ss -ltn | grep -q ':636 '"))

    print("# purge")
    said = there.run(shown("apt purge"))
    holds("it says that the data is kept", shown("quorid: ") in said)
    there.run("pkill quorid; rm -r /srv/s? /srv/s?-data /srv/*.log /root/.config/quorid /root/.cache/quorid || true")
    print("# the archive")
    there.put(archive, f"/root/{archive.name}")
    there.run(shown("tar xf"))
    holds("its program passes the demonstration", "checks passed" in there.run("/usr/local/bin/quorid demo --tour"))
    there.run("rm -r /root/quorid-* /usr/local/bin/quorid")

    # Find all files with `quorid` in their names that were written since the machine started.
    left = there.run("cd /mnt; find . -name '*quorid*' ! -type c").split()
    kept = ["/var/backups/quorid", "/var/lib/quorid", "/var/log/quorid"]
    backups = [path for path in left if path.startswith("./var/backups/quorid/") and path.endswith(".backup")]
    log_archive = [path for path in left if path.startswith("./var/backups/quorid/log/")]
    others = set(left) - {*backups, *log_archive}
    holds(f"nothing else stays: {' '.join(others)}", others == {f".{path}" for path in kept})
    holds("the purge listed each directory that it kept", all(f"quorid: {path} is kept" in said for path in kept))
    holds("the backups are kept", bool(backups))
    holds("the log archive is kept", bool(log_archive))
    holds("the data is whole", there.ends_well("test -e /var/lib/quorid/identity.json"))


def main():
    asked = sys.argv[1:]
    if asked != ["--can"] and (len(asked) != 3 or asked[0].startswith("-")):
        sys.exit(__doc__)
    missing = [tool for tool in ("dpkg-deb", "man") if not shutil.which(tool)]
    why = f"missing: {', '.join(missing)}; try: apt-get install dpkg man-db" if missing else machine.objection()
    if why:
        print(f"error: {why}", file=sys.stderr)
        sys.exit(77)
    if asked == ["--can"]:
        return
    began = time.monotonic()
    with machine.Machine() as there:
        try:
            attempt(there, *map(Path, asked))
        except (RuntimeError, subprocess.SubprocessError) as error:
            print(there.run("journalctl --no-pager --unit quorid --lines 20"), file=sys.stderr)
            holds(str(error), False)
    print(f"the packages hold, {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    main()
