"""Servers that log people in with accounts of the directory, and a web server in front of SCIM."""

import imaplib
import json
import subprocess
from pathlib import Path

from testkit.ldap import page
from testkit import wait_for
from testkit.ldap.stage import said
from checks import check, listens, logins
from testkit.ldap.cluster import HOME, PASSWORD, quorid


def apache(cluster, ended):
    page.follow("apache")
    ended.later(["apache2ctl", "-D", "FOREGROUND"])

    def status(name, password):
        login = ["--user", f"{name}:{password}"] if name else []
        command = ["curl", "--silent", "--output", "/dev/null", "--write-out", "%{http_code}", *login]
        return said(*command, "http://127.0.0.1/private/")

    wait_for(lambda: status(None, None) == "401", "Apache answers", patience_s=30)
    # There is no such page, as only those learn who are let in.
    logins(lambda name, password: status(name, password) == "404")


def dovecot(cluster, ended):
    page.follow("dovecot")
    ended.later(["dovecot", "-F"])

    def logs_in(name, password):
        with imaplib.IMAP4("127.0.0.1") as mailbox:
            try:
                mailbox.login(name, password)
            except imaplib.IMAP4.error:
                return False
            check("the mailbox is there", mailbox.select()[0], "OK")
            return True

    wait_for(lambda: listens(143) and said("doveadm", "user", "ana"), "Dovecot answers", patience_s=30)
    logins(logs_in, group_only=False)
    check("a mail address is good too", logs_in("ana@example.org", PASSWORD), True)


def postgresql(cluster, ended):
    page.follow("postgresql")
    subprocess.run(["pg_ctlcluster", "15", "main", "start"], check=True)
    for name in ("ana", "ben", "cleo", "eve"):
        subprocess.run(["runuser", "-u", "postgres", "--", "createuser", name], check=True, cwd="/")

    def logs_in(name, password):
        command = ["psql", "-h", "127.0.0.1", "-U", name, "-d", "postgres", "-Atc", "select current_user"]
        return said(*command, PGPASSWORD=password) == name

    logins(logs_in)
    subprocess.run(["pg_ctlcluster", "15", "main", "stop", "--mode", "immediate"], check=True)


def freeradius(cluster, ended):
    page.follow("freeradius")
    ended.later(["freeradius", "-f", "-l", "stdout"])

    def answer(name, password):
        return said("radtest", name, password, "127.0.0.1", "0", "testing123")

    wait_for(lambda: "Access-Reject" in answer("nobody", "wrong"), "FreeRADIUS answers", patience_s=30)
    logins(lambda name, password: "Access-Accept" in answer(name, password))


def nginx(cluster, ended):
    """An identity provider creates a person and disables her, with both kinds of login."""
    page.follow("nginx")
    site = Path("/etc/nginx/sites-enabled/default")
    site.unlink(missing_ok=True)
    site.write_text("server { listen 127.0.0.1:8080; include snippets/quorid.conf; }\n")
    ended.later(["nginx", "-g", "daemon off;"])
    wait_for(lambda: listens(8080), "nginx answers", patience_s=30)
    token = (HOME / "provisioning.token").read_text().strip()

    def ask(method, path, body, *login):
        """The status and the body of the answer."""
        command = ["curl", "--silent", "--write-out", "\n%{http_code}", "--request", method, *login]
        command += ["--header", "Content-Type: application/scim+json", "--data", json.dumps(body)]
        answer, _, status = said(*command, f"http://127.0.0.1:8080/scim/v2/{path}").rpartition("\n")
        return int(status), json.loads(answer) if status.startswith("2") else {}

    person = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": "hana", "displayName": "Hana Sato"}
    status, created = ask("POST", "Users", person, "--header", f"Authorization: Bearer {token}")
    check("a person is created", status, 201)
    disable = {
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
        "Operations": [{"op": "replace", "path": "active", "value": False}],
    }
    status, _ = ask("PATCH", f"Users/{created['id']}", disable, "--user", f"provisioning:{token}")
    check("the person is disabled", (status, "hana" in quorid("get", "users", "--where", "disabled=true")), (200, True))
    status, _ = ask("POST", "Users", person)
    check("without a login nothing is created", status, 401)
