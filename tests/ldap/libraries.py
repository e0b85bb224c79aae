"""The example programs, in Python, Java and Rust."""

import runpy
import subprocess

from testkit.ldap import page
from checks import check, logins
from testkit.ldap.cluster import HOME, PASSWORD, WITH_LDAP3

EXAMPLES = page.PAGES / "examples"
JAVA_TRUST = ["-Djavax.net.ssl.trustStore=/etc/ssl/quorid.p12", "-Djavax.net.ssl.trustStorePassword=changeit"]


def python(cluster, ended):
    for name in ("with_python_ldap", "with_ldap3"):
        print(f"{name}:")
        log_in = runpy.run_path(str(EXAMPLES / f"{name}.py"))["log_in"]
        check("groups", log_in("ben", PASSWORD), ["developers", "engineers"])
        logins(lambda *login: log_in(*login) is not None, group_only=False)
        check("an empty password is refused", log_in("ana", ""), None)


def java(cluster, ended):
    page.follow("java")
    asked = [("ben", PASSWORD), ("cleo", PASSWORD), ("ben", "wrong horse battery"), ("eve", PASSWORD)]
    typed = "".join(f"{name}\n{password}\n" for name, password in asked)
    # All at once, since a virtual machine takes its time to start.
    groups = output(["java", *JAVA_TRUST, EXAMPLES / "LogIn.java"], typed).splitlines()
    expected = ["[developers, engineers]", "[]", "null", "null"]
    check("groups of ben and cleo; nothing for who is refused", groups, expected)


def rust(cluster, ended):
    def log_in(name, password):
        return output([WITH_LDAP3, "log-in", name, password], "")

    check("groups", log_in("ben", PASSWORD), "developers engineers")
    logins(lambda *login: log_in(*login) != "refused", group_only=False)
    check("an empty password is refused", log_in("ana", ""), "refused")
    certs = HOME / "certs"
    files = [certs / "ca.crt", certs / "admin.crt", certs / "admin.key"]
    print(output([WITH_LDAP3, "operations", *files, PASSWORD], ""))


def output(command, typed):
    """What a program prints that has to succeed."""
    ended = subprocess.run(command, input=typed, capture_output=True, text=True, cwd=HOME)
    if ended.returncode != 0:
        raise AssertionError(f"{command[0]}: {ended.stderr}")
    return ended.stdout.strip()
