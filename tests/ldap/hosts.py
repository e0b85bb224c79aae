"""Linux hosts that know the directory's accounts: sssd and nslcd."""

import os
import shutil
import subprocess
import time

from testkit.ldap import page
from testkit import wait_for
from testkit.ldap.stage import said
from checks import check, logins
from testkit.ldap.cluster import KEY, PASSWORD, quorid


def sssd(cluster, ended):
    """getent, id, logins, keys, new passwords; and the leader is killed."""
    page.follow("sssd")
    cluster.lead("s1")
    ended.later(["sssd", "--interactive", "--logger=stderr"])
    wait_for(lambda: said("getent", "passwd", "ana"), "sssd knows ana", patience_s=30)
    knows_accounts(own_groups=True)
    lets_in()
    check("keys", said("sss_ssh_authorizedkeys", "ana"), KEY)
    changes_passwords()

    asks_another_server(cluster)
    comes_back(cluster)


def nslcd(cluster, ended):
    """The same but keys."""
    # Where sssd is installed, its module would ask first.
    subprocess.run(["pam-auth-update", "--disable", "sss", "pwquality"], check=True)
    page.follow("nslcd")
    os.makedirs("/run/nslcd", exist_ok=True)
    shutil.chown("/run/nslcd", "nslcd", "nslcd")
    cluster.lead("s1")
    ended.later(["nslcd", "--nofork"])
    wait_for(lambda: said("getent", "passwd", "ana"), "nslcd knows ana", patience_s=30)
    knows_accounts(own_groups=False)
    lets_in()
    changes_passwords()

    asks_another_server(cluster)


def asks_another_server(cluster):
    """The leader is killed, which was asked so far. Nobody has asked for dora yet."""
    cluster.kill("s1")
    began = time.monotonic()
    wait_for(lambda: "developers" in said("id", "dora"), "id of dora", patience_s=30)
    print(f"ok: the leader was killed, and another server says who dora is, after {time.monotonic() - began:.1f} s")
    cluster.start("s1")


def comes_back(cluster):
    """All servers are away for a while, which sssd notices."""
    for name in ("s1", "s2", "s3"):
        cluster.kill(name)
    check("without a server nobody new is known", said("id", "gina"), "")
    for name in ("s1", "s2", "s3"):
        cluster.start(name)
    began = time.monotonic()
    quorid("create", "finn", "Finn Dale", "--posix")
    wait_for(lambda: said("id", "finn"), "id of finn", patience_s=30)
    print(f"ok: all servers were away, and finn is known {time.monotonic() - began:.1f} s after they are back")


def knows_accounts(own_groups):
    """Accounts and groups are there, with all members. `own_groups`: whether the group of an account has a name."""
    name, _, number, group, real_name, home, shell = said("getent", "passwd", "ana").split(":")
    check("getent passwd", [name, real_name, home, shell], ["ana", "Ana Lima", "/home/ana", "/bin/bash"])
    check("the group of ana", group, number)
    check("getent passwd by number", said("getent", "passwd", number).split(":")[0], "ana")
    engineers = said("getent", "group", "engineers").split(":")
    check("getent group", sorted(engineers[3].split(",")), ["ana", "ben", "dora", "eve"])
    check("getent group by number", said("getent", "group", engineers[2]).split(":")[0], "engineers")
    own = "ana" if own_groups else number
    check("groups of ana", sorted(said("id", "-Gn", "ana").split()), [own, "engineers"])
    check("somebody who is not there", said("getent", "passwd", "nobody-of-this-name"), "")


def lets_in():
    """Who logs in by password, and who by a key."""
    logins(lambda *login: logs_in("sshd", *login))
    check("ana may log in by a key", pam("sshd", "ana", "acct_mgmt"), True)
    check("eve may not", pam("sshd", "eve", "acct_mgmt"), False)


def changes_passwords():
    new = "another horse battery"
    changed = pam("passwd", "ana", "chauthtok", f"{PASSWORD}\n{new}\n{new}\n", uid=int(said("id", "-u", "ana")))
    check("a new password", changed, True)
    check("it is good", logs_in("sshd", "ana", new), True)
    check("the old one is not", logs_in("sshd", "ana", PASSWORD), False)
    quorid("modify", "ana", "--new-password-stdin", input=PASSWORD)


def logs_in(service, name, password):
    return pam(service, name, "authenticate", f"{password}\n") and pam(service, name, "acct_mgmt")


def pam(service, name, operation, typed="", uid=0):
    """Whether PAM lets somebody do something, as a service that asks it."""
    command = ["pamtester", service, name, operation]
    ended = subprocess.run(command, input=typed, capture_output=True, text=True, user=uid)
    return ended.returncode == 0
