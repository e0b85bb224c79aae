#!/usr/bin/env -S PYTHONPATH=tests python3
"""Runs the configurations in the pages of docs/integrations, unchanged, with the programs that they are for.

    sudo tests/ldap/ldap_clients.py                  all programs
    sudo tests/ldap/ldap_clients.py sssd apache      these programs
    tests/ldap/ldap_clients.py --list                lists the programs, and what is not installed for them
    tests/ldap/ldap_clients.py --can                 only checks whether any program can be tested here

Three servers of the program $QUORID run in namespaces of their own: the machine's files, processes and network stay as
they are. Comments in the pages, invisible to readers, say what happens to the next code block:

    <!-- try sssd: file /etc/sssd/sssd.conf 600 -->     written to this file, with this mode
    <!-- try sssd: run -->                              run as commands
    <!-- try filters: filter -->                        searched for: it must find exactly the people who may log in

The first run downloads Gitea and Vault from conda-forge by micromamba (testkit/programs.txt). Programs that are not
installed are listed and skipped. The exit code is 1 if one fails, and 77 if none can be tested.
"""

import importlib
import os
import shutil
import subprocess
import sys
import time

from testkit import programs
from testkit.ldap import stage
from testkit.ldap.cluster import HOME, WITH_LDAP3, LdapCluster
from testkit.paths import QUORID

PACKAGES = "/usr/lib/python3/dist-packages"
# Program: the module with its test, a function of the same name, and what has to be installed.
TRIALS = {
    "sssd": ("hosts", ["sssd", "sss_ssh_authorizedkeys", "pamtester"]),
    "nslcd": ("hosts", ["nslcd", "pamtester"]),
    "apache": ("services", ["apache2ctl", "curl"]),
    "dovecot": ("services", ["dovecot"]),
    "postgresql": ("services", ["/etc/postgresql/15/main"]),
    "freeradius": ("services", ["freeradius", "radtest"]),
    "python": ("libraries", [f"{PACKAGES}/ldap", f"{PACKAGES}/ldap3"]),
    "java": ("libraries", ["java", "keytool"]),
    "rust": ("libraries", [str(WITH_LDAP3)]),
    "nginx": ("services", ["nginx", "curl"]),
    "gitea": ("applications", ["gitea", "git"]),
    "vault": ("applications", ["vault"]),
    "filters": ("filters", ["slapd", f"{PACKAGES}/ldap"]),
    "modifications": ("modifications", ["slapd", f"{PACKAGES}/ldap", f"{PACKAGES}/ldap3", "java", "keytool"]),
}


class Ended:
    """Processes that are ended when the context is left."""

    def __enter__(self):
        self.processes = []
        return self

    def later(self, command, **more):
        self.processes.append(subprocess.Popen(command, **more))
        return self.processes[-1]

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.terminate()
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


def missing(name):
    return [program for program in TRIALS[name][1] if not (shutil.which(program) or os.path.isdir(program))]


def attempt(name, cluster):
    """Tests a program, and returns what is wrong, or None."""
    began = time.monotonic()
    print(f"\n--- {name}", flush=True)
    try:
        with stage.Files(), Ended() as ended:
            shutil.copy(HOME / "certs/ca.crt", "/etc/ssl/quorid-ca.crt")
            module = importlib.import_module(TRIALS[name][0])
            getattr(module, name)(cluster, ended)
    except Exception as error:
        # LDAP libraries raise their own types.
        return f"{type(error).__name__}: {error}"
    print(f"{name}: works, {time.monotonic() - began:.0f} s", flush=True)
    return None


def main():
    asked = sys.argv[1:]
    if not stage.objection() and "QUORID_TRIAL" not in os.environ:
        programs.install()
    if asked == ["--list"]:
        for name in TRIALS:
            lacks = missing(name)
            print(f"{name:12}{'missing: ' + ', '.join(lacks) if lacks else 'can be tried'}")
        return
    if any(it.startswith("-") and it != "--can" for it in asked):
        sys.exit(__doc__)
    if unknown := [it for it in asked if it not in TRIALS and it != "--can"]:
        sys.exit(f"error: there is no {unknown[0]}; try: {sys.argv[0]} --list")
    names = [it for it in asked if it != "--can"] or list(TRIALS)
    there = [name for name in names if not missing(name)]
    why = stage.objection() if there else "none of the programs is installed; try: --list"
    if why:
        print(f"error: {why}", file=sys.stderr)
        sys.exit(77)
    if "--can" in asked:
        return
    if not QUORID.exists():
        sys.exit(f"error: there is no {QUORID}; try: make build")
    stage.enter()
    with LdapCluster() as cluster:
        cluster.fill()
        errors = {name: attempt(name, cluster) for name in there}
    print()
    for name in names:
        if name not in errors:
            print(f"skipped: {name}: not installed: {', '.join(missing(name))}")
    # Last, so that the end of the output shows them.
    if failed := [f"failed: {name}: {error}" for name, error in errors.items() if error]:
        sys.exit("\n".join(failed))
    print(f"{len(errors)} programs work with the configuration in the pages")


if __name__ == "__main__":
    main()
