#!/usr/bin/env -S PYTHONPATH=tests python3
"""People log in on a Linux machine by sssd, while the leader is killed: logins.py FILE

The servers and sssd run on a machine of their own (tests/testkit/ldap): nothing else is changed, and all of it ends
with this program. Figures go to the file, JSON. Needs root and sssd; `logins.py --can` says whether it can run here: exit
code 77 if not.
"""

import json
import shutil
import sys
from pathlib import Path

sys.dont_write_bytecode = True

from testkit.ldap import stage  # noqa: E402

why = stage.objection() if shutil.which("sssd") else "sssd is not installed; try: apt-get install sssd-ldap libnss-sss libpam-sss"
if why:
    print(f"error: {why}", file=sys.stderr)
    sys.exit(77)
if "--can" in sys.argv:
    sys.exit()
stage.enter()

import show  # noqa: E402 (where the servers are is known only here)
from testkit.ldap import page  # noqa: E402
from testkit import Processes, wait_for  # noqa: E402
from testkit.ldap.stage import said  # noqa: E402
from testkit.ldap.cluster import HOME, LdapCluster  # noqa: E402

LOGINS, BEFORE = 12, 4
# Who asks for a login: nobody, whom no machine trusts.
NOBODY = 65534


def main():
    with LdapCluster() as cluster, stage.Files(), Processes(HOME) as processes:
        shutil.copy(HOME / "certs/ca.crt", "/etc/ssl/quorid-ca.crt")
        show.title("Users, groups, and a Linux host")
        show.run('quorid user create ana "Ana Lima" --posix --password')
        show.run('quorid user create ben "Ben Okri" --posix')
        show.run("quorid group create engineers --posix")
        show.run("quorid group add engineers ana ben")
        with show.nothing():
            page.follow("sssd")
        cluster.lead("s1")
        processes.start("sssd", ["sssd", "--interactive", "--logger=stderr"])
        wait_for(lambda: said("getent", "passwd", "ana"), "sssd knows ana", patience_s=30)
        show.run("id ana")
        show.run("su ana -c id", uid=NOBODY)
        figures = log_in_again_and_again(cluster)
        # Nobody has asked for him before.
        show.run("id ben")
    Path(sys.argv[1]).write_text(json.dumps(figures), encoding="utf-8")


def log_in_again_and_again(cluster):
    """Times of logins around the leader's death."""
    show.title("Repeated logins, while the leader is killed")
    times, refused = [], 0
    for number in range(1, LOGINS + 1):
        if number == BEFORE + 1:
            cluster.kill("s1")
            show.text("s1, the leader, is killed with SIGKILL")
        code, took = show.run("su ana -c id", uid=NOBODY, expected=None, quiet=True)
        times.append(round(1000 * took))
        refused += code != 0
        show.text(f"login {number:2}: {'succeeded' if code == 0 else 'failed'} after {times[-1]} ms")
    return {"logins": LOGINS, "refused": refused, "longest_ms": max(times)}


if __name__ == "__main__":
    main()
