#!/usr/bin/env -S PYTHONPATH=tests python3
"""Runs the commands of docs/operations/automation.md as printed, and checks their effects.

A comment before a code block names its step, and what to do with it:

    <!-- try STEP: run -->          runs the commands in Bash, with the variables and functions of earlier steps
    <!-- try STEP: file NAME -->    saves the block

Only the URLs of Quorid and of the CI platform are replaced. Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import base64
import csv
import hashlib
import json
import os
import re
import shutil
import socketserver
import subprocess
import textwrap
import threading
import tomllib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from oauth_site import PASSWORD, Response, Site, start_site
from workload_issuer import MAIN_BRANCH, WorkloadIssuer

from testkit import TOP, Browser, wait_for
from testkit.checks import expect

PAGE = TOP / "docs/operations/automation.md"
BLOCK = re.compile(
    r"^(?:<!-- try (?P<step>\w+): (?:run|file (?P<file>\S+)) -->\n)?\n"
    r"(?:```\w+\n(?P<fenced>(?s:.*?))^```|(?P<indented>(?: {4}.*\n)+))",
    re.MULTILINE,
)
SAML_METADATA = """\
<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://crm.example.org/saml">
  <SPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">
    <AssertionConsumerService index="0" Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST"
        Location="https://crm.example.org/saml/acs"/>
  </SPSSODescriptor>
</EntityDescriptor>
"""


def main() -> None:
    with start_site() as site:
        reader = Reader(site)
        cluster = site.cluster
        relay = Relay()
        cluster.run("email", "set", "--host", relay.address, "--from", "id@example.org", "--tls", "none")
        cluster.run("create", "ana", "Ana Lima", "--set", "mail=ana@example.org", "--password-stdin", typed=PASSWORD)
        cluster.run("group", "create", "staff", "--member", "ana")
        cluster.run("group", "create", "on-call")

        reader.follow("token")
        register_apps(reader)
        rotate_secret(reader)
        invite_user(reader, relay)
        revoke_sessions(reader)
        reset_mfa(reader, relay)
        offboard(reader)
        follow_changes(reader)
        apply_file(reader)
        import_and_export(reader)
        run_job(reader)
        import_groups(reader)
        migrate_realm(reader)
        # Last, because it deletes all other users.
        migrate_dump(reader)
        expect("every code block of the page was used", reader.unused_blocks(), [])


def register_apps(reader: Reader) -> None:
    reader.follow("app")
    expect("a user logs in to the new app", "id_token" in reader.log_in(), True)
    expect("its access report has that user", reader.follow("access"), [{"user": "ana", "via": [["staff"]]}])

    reader.follow("preset")
    [uri] = reader.get("/apps/git")["redirect_uris"]
    expect("the preset supplies the redirect URI", uri.startswith("https://git.example.org/user/oauth2/"), True)

    (reader.folder / "crm-metadata.xml").write_text(SAML_METADATA)
    reader.follow("saml")
    app = reader.get("/apps/crm")
    expect("the metadata supplies the entity ID", app["saml_entity"], "https://crm.example.org/saml")
    expect("and the ACS URL", app["redirect_uris"], ["https://crm.example.org/saml/acs"])


def rotate_secret(reader: Reader) -> None:
    def accepted(*secrets: str) -> list[bool]:
        responses = [
            reader.site.oauth("revoke", client_id="wiki", client_secret=secret, token="x") for secret in secrets
        ]
        return [response.status == 200 for response in responses]

    old = reader.wiki_secret()
    reader.follow("add_secret")
    new = reader.wiki_secret()
    expect("both secrets work during the rotation", accepted(old, new), [True, True])
    reader.follow("revoke_secret")
    expect("only the new one works afterward", accepted(old, new), [False, True])


def invite_user(reader: Reader, relay: Relay) -> None:
    [invitation] = reader.follow("invite")
    expect("the invitation is queued", invitation["queued"], True)
    wait_for(lambda: "ben@example.org" in relay.recipients, "the invitation email")

    reader.follow("member")
    members = [(member["name"], member["expire_time"]) for member in reader.get("/groups/on-call/members")["members"]]
    expect("the membership expires at the given time", members, [("ben", "2036-03-31T18:00:00Z")])


def revoke_sessions(reader: Reader) -> None:
    def accepted(*logins: dict[str, Any]) -> list[bool]:
        return [reader.site.request(login["access_token"], "GET", "/oauth2/userinfo").status == 200 for login in logins]

    cluster = reader.site.cluster
    cluster.run("token", "revoke", "--sessions", "ana")
    api_token = cluster.run("token", "create", "ana").strip()
    older = reader.log_in()
    newer = reader.log_in()
    listed = sorted((session["kind"], session["app"]) for session in reader.follow("sessions"))
    expect("both browsers and their app logins are listed", listed, [("app", "wiki")] * 2 + [("browser", None)] * 2)
    expect("both logins work", accepted(older, newer), [True, True])
    reader.follow("revoke_session")
    expect("revoking the newest session keeps the other", accepted(older, newer), [True, False])
    reader.follow("revoke_sessions")
    expect("revoking all sessions keeps none", (accepted(older), reader.follow("sessions")), ([False], []))
    expect("the user's API token still works", reader.site.request(api_token, "GET", "/api/v1/users/ana").status, 200)


def reset_mfa(reader: Reader, relay: Relay) -> None:
    browser = Browser(reader.site.cluster.authority)
    reader.site.log_in(browser, "ana", "wiki", reader.wiki_secret())
    reader.site.set_up_mfa(browser)
    [reset] = reader.follow("mfa")
    expect("the reset removes a method and sends an email", (reset["had_methods"], reset["email_sent"]), (True, True))
    expect("the email goes to the user", "ana@example.org" in relay.recipients, True)
    expect("the password alone logs in again", "id_token" in reader.log_in(), True)


def offboard(reader: Reader) -> None:
    endpoint = ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
    threading.Thread(target=endpoint.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{endpoint.server_port}/"
    reader.site.cluster.run("provisioning", "create", "git", "--webhook", url)
    login = reader.log_in()

    disabled, checklist = reader.follow("offboard")
    expect("the user is disabled", (disabled, checklist["has_left"]), (True, True))
    expect("their login is revoked", reader.site.request(login["access_token"], "GET", "/oauth2/userinfo").status, 401)
    confirmations = [(entry["app"], entry["status"]) for entry in checklist["confirmations"]]
    expect("the webhook has confirmed", confirmations, [("git", "confirmed")])
    expect(
        "the app without provisioning is a manual task",
        "wiki" in [task["app"] for task in checklist["manual_tasks"]],
        True,
    )
    expect("marking it as done closes that task", reader.follow("mark_done"), [checklist["open_tasks"] - 1])


def follow_changes(reader: Reader) -> None:
    def changes() -> list[tuple[str, str, str]]:
        return [(change["done"], change["kind"], change["display_name"]) for change in reader.follow("changes")]

    expect("the feed starts with the stored changes", ("created", "user", "ben") in changes(), True)
    reader.site.cluster.run("group", "create", "sales")
    expect("it continues with only the new ones", changes(), [("created", "group", "sales")])


def apply_file(reader: Reader) -> None:
    [plan] = reader.follow("plan")
    items = {(item["action"], item["kind"], item["name"]) for item in plan["items"]}
    expect("the dry run lists new objects", items, {("create", "group", "engineers"), ("create", "app", "builds")})
    gains = [(change["account"]["username"], change["resource"]["name"]) for change in plan["access"]["changes"]]
    expect("it shows who gains access", ("ben", "builds") in gains, True)
    expect("it creates nothing", reader.site.cluster.attempt("group", "show", "engineers").returncode, 3)

    reader.follow("apply")
    expect(
        "the real run gives that access", reader.get("/apps/builds/access")["entries"][0]["account"]["username"], "ben"
    )
    [secret] = [item["client_secret"] for item in reader.applied() if item["client_secret"]]
    response = reader.site.oauth("revoke", client_id="builds", client_secret=secret, token="x")
    expect("it returns a client secret that works", response.status, 200)


def import_and_export(reader: Reader) -> None:
    shutil.copy(TOP / "samples/hr/bamboohr.csv", reader.folder / "report.csv")
    [report] = reader.follow("import")
    expect("the HR file is imported", (report["users"]["created"], report["rejected_count"]), (3, 0))
    expect("its columns are mapped", reader.get("/users/zoe.lima@example.org")["full_name"], "Zoë Lima")
    [line] = reader.post("/imports", b'[{"username": "j", "password": "x", "hunter2": 1}]').body["rejected"]
    shown = [text in line["message"] for text in ("hunter2", "; map them (")]
    expect("a file with passwords is not quoted, but the advice is complete", shown, [False, True])

    reader.follow("export")
    apps = {app["name"] for app in tomllib.loads((reader.folder / "export.toml").read_text())["app"]}
    expect("the export has all apps", apps, {"scripts", "wiki", "git", "crm", "builds"})
    reader.site.cluster.run("apply", str(reader.folder / "export.toml"), "--check")
    with (reader.folder / "users.csv").open() as file:
        groups = {row["login_name"]: row["groups"] for row in csv.DictReader(file)}
    expect("the user export has permanent memberships", groups["ben"], "engineers")
    reader.site.cluster.run("import", str(reader.folder / "users.csv"), "--update", "--dry-run")


def run_job(reader: Reader) -> None:
    reader.follow("workload")
    expect("the job's app has no secret", reader.get("/apps/deploy/secrets")["secrets"], [])
    with (reader.folder / "quorid.toml").open("a") as file:
        file.write('\n[[group]]\nname = "releases"\n')
    other_branch = reader.run_job("job", "repo:acme/identity:ref:refs/heads/feature")
    expect("a job on another branch fails", other_branch.returncode, 22)
    expect("it changes nothing", reader.site.cluster.attempt("group", "show", "releases").returncode, 3)
    main_branch = reader.run_job("job", MAIN_BRANCH)
    expect("a job on the main branch succeeds", (main_branch.returncode, main_branch.stderr), (0, ""))
    [change] = reader.get("/groups/releases/changes")["changes"]
    expect("its change is recorded as that of the app", change["actor_username"], "deploy")


def import_groups(reader: Reader) -> None:
    for created in (1, 0):
        report = reader.post("/imports/groups", b"group_name,members\nguests,ben\n").body
        expect("a group is imported once", (report["groups"]["created"], report["members_added"]), (created, created))
    expect_rejected(reader, "/imports/groups", b"group_name,floor\nguests,3\n", "file")


def migrate_realm(reader: Reader) -> None:
    path = "/imports/keycloak"
    file = (TOP / "samples/keycloak.json").read_bytes()
    realm = json.loads(file)
    secret = realm["clients"][0]["secret"]
    cluster = reader.site.cluster

    cluster.run("service", "create", "hr")
    cluster.run("group", "create", "managers", "--set", "role=user_manager", "--member", "hr")
    manager = cluster.run("token", "create", "hr", "--scope", "write").strip()
    expect("a user manager cannot migrate", reader.site.request(manager, "POST", f"/api/v1{path}", file).status, 403)
    expect_rejected(reader, path, file[:-10], "file")
    expect_rejected(reader, f"{path}?realm=other", file, "realm")
    expect_rejected(reader, f"{path}?map=phone", file, "map")
    expect("a missing field is named", "'realm'" in reader.post(path, {"x": 1}).body["detail"], True)
    misplaced = reader.post(path, {**realm, "users": [{"credentials": secret}]})
    expect("an error quotes no secret", (misplaced.status, secret in str(misplaced.body)), (400, False))

    preview = reader.post(f"{path}?dry_run=true", file).body
    created = {item["name"] for item in preview["plan"]["items"] if item["action"] == "create"}
    expect("the dry run lists new objects", created, {"shop", "buyers", "kim", "lee"})
    items = {(item["action"], item["kind"], item["name"]): item["changes"] for item in preview["plan"]["items"]}
    expect("a client is an app", ("create", "app", "shop") in items, True)
    expect("a new group counts as created", (preview["groups"]["created"], preview["groups"]["updated"]), (1, 0))
    expect(
        "its members are listed", items["change", "group", "buyers"], [{"name": "members", "old": [], "new": ["kim"]}]
    )
    objects = {"service": "shop", "group": "buyers", "user": "kim"}
    statuses = [cluster.attempt(kind, "show", name).returncode for kind, name in objects.items()]
    expect("it creates nothing", statuses, [3, 3, 3])

    (reader.folder / "realm.json").write_bytes(file)
    [report] = reader.follow("migrate")
    expect("the realm is migrated", (report["users"]["created"], report["rejected"], report["left_out"]), (2, [], []))
    expect("the report has no secret", secret in str(report), False)
    tokens = reader.site.log_in(Browser(cluster.authority), "kim", "shop", secret)
    expect("the password and the client secret work", "id_token" in tokens, True)
    [report] = reader.follow("migrate")
    expect("a repeat changes nothing", (report["users"]["unchanged"], report["plan"]["items"]), (2, []))

    expect_rejected(reader, f"{path}?delete=true", {**realm, "users": []}, "file")
    report = reader.post(f"{path}?delete=true", {**realm, "users": realm["users"][:1]}).body
    expect("a leaver is deleted", (report["deleted"], cluster.attempt("user", "show", "lee").returncode), (1, 3))


def migrate_dump(reader: Reader) -> None:
    def dump(username: str, password: str = PASSWORD) -> bytes:
        digest = base64.b64encode(hashlib.sha1(password.encode() + b"salt").digest() + b"salt").decode()
        return (
            f"dn: uid={username},dc=example,dc=org\nobjectClass: inetOrgPerson\nuid: {username}\ncn: Max Roth\n"
            f"entryUUID: 6f1d2c3b-4a59-4e68-9b77-000000000003\nuserPassword: {{SSHA}}{digest}\n"
        ).encode()

    def accepts(password: str) -> bool:
        return reader.site.cluster.attempt("check-password", "mr", "--password-stdin", typed=password).returncode == 0

    path = "/imports?migrate=ldap"
    expect_rejected(reader, "/imports?delete=true", dump("max"), "delete")
    expect_rejected(reader, f"{path}&sync=hr", dump("max"), "migrate")
    expect_rejected(reader, path, b"username,full_name\nmax,Max\n", "file")
    expect_rejected(reader, path, dump("max").rstrip(), "file")
    expect_rejected(reader, f"{path}&delete=true", b"dn: dc=example,dc=org\nobjectClass: domain\n", "file")

    expect("a dump is migrated", reader.post(path, dump("max")).body["users"]["created"], 1)
    user_id = reader.get("/users/max")["id"]
    changed = dump("mr", "five other words of a user")
    reader.post(path, changed)
    expect("a renamed entry keeps its account", reader.get("/users/mr")["id"], user_id)
    expect("and its password", accepts(PASSWORD), True)
    reader.post(f"{path}&replace_passwords=true", changed)
    expect("unless passwords are replaced", accepts("five other words of a user"), True)

    others = len(reader.get("/users")["users"]) - 1
    for query, left in (("delete=true&dry_run=true", others + 1), ("delete=true", 1)):
        deleted = reader.post(f"{path}&{query}", changed).body["deleted"]
        expect(f"{query} reports all other users", (deleted, len(reader.get("/users")["users"])), (others, left))


def expect_rejected(reader: Reader, path: str, file: object, field: str) -> None:
    response = reader.post(path, file)
    expect(f"invalid input for {path} names its field", (response.status, response.body.get("field")), (400, field))


class Reader:
    """Follows the page in one terminal."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.folder = site.cluster.processes.folder
        self._issuer = WorkloadIssuer(site.cluster)
        self._blocks = list(BLOCK.finditer(PAGE.read_text()))
        self._followed: set[str] = set()
        (self.folder / "bin").mkdir()
        (self.folder / "bin/quorid").symlink_to(site.cluster.program)
        (self.folder / "terminal").touch()
        site.cluster.run("service", "create", "observer")
        site.cluster.run("group", "create", "observers", "--set", "role=operator", "--member", "observer")
        self._token = site.cluster.run("token", "create", "observer", "--scope", "write").strip()

    def follow(self, step: str) -> list[Any]:
        """Follows a step. Returns the JSON values that it prints, except for the step that runs `quorid`."""
        script = f". ./terminal; set -a\n{self._prepare(step)}\n{{ export -p; declare -f; }} >terminal"
        path = f"{self.folder / 'bin'}:{os.environ['PATH']}"
        done = self._bash(script, {**self.site.cluster.environment, "PATH": path})
        if done.returncode:
            raise RuntimeError(f"{script}\n{done.stdout}{done.stderr}")
        if step == "token":
            return []
        values = subprocess.run(["jq", "--slurp", "."], input=done.stdout, capture_output=True, text=True, check=True)
        return list(json.loads(values.stdout))

    def run_job(self, step: str, subject: str) -> subprocess.CompletedProcess[str]:
        """Runs a step as a CI job, which has neither the terminal's variables nor an admin certificate."""
        inherited = {name: self.site.cluster.environment[name] for name in ("PATH", "CURL_CA_BUNDLE")}
        return self._bash(self._prepare(step), inherited | self._issuer.job(subject))

    def unused_blocks(self) -> list[str]:
        return [block[0] for block in self._blocks if block["step"] not in self._followed]

    def get(self, path: str) -> Any:
        """Reads a resource with a token that is not the page's."""
        response = self.site.request(self._token, "GET", f"/api/v1{path}")
        assert response.status == 200, response
        return response.body

    def post(self, path: str, document: object) -> Response:
        return self.site.request(self._token, "POST", f"/api/v1{path}", document)

    def log_in(self) -> dict[str, Any]:
        """Logs Ana in to the wiki with a new browser."""
        return self.site.log_in(Browser(self.site.cluster.authority), "ana", "wiki", self.wiki_secret())

    def wiki_secret(self) -> str:
        return (self.folder / "wiki.secret").read_text().strip()

    def applied(self) -> list[dict[str, Any]]:
        return list(json.loads((self.folder / "applied.json").read_text())["items"])

    def _prepare(self, step: str) -> str:
        """Saves the files of a step, and returns its commands."""
        self._followed.add(step)
        commands = ""
        for block in self._blocks:
            if block["step"] != step:
                continue
            code = textwrap.dedent(block["fenced"] or block["indented"])
            code = code.replace("https://id.example.org", self.site.cluster.issuer)
            code = code.replace("https://token.actions.githubusercontent.com", self._issuer.url)
            if block["file"]:
                (self.folder / block["file"]).write_text(code)
            else:
                commands += code
        assert commands, f"{PAGE} has no commands for the step `{step}`"
        return commands

    def _bash(self, script: str, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
        command = ["bash", "-euo", "pipefail", "-c", script]
        return subprocess.run(
            command, cwd=self.folder, env=variables, input="", capture_output=True, text=True, check=False
        )


class Relay(socketserver.ThreadingTCPServer):
    """An SMTP server that keeps only the recipients of its emails."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Smtp)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.recipients: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Smtp(socketserver.StreamRequestHandler):
    server: Relay

    def handle(self) -> None:
        self.wfile.write(b"220 relay\r\n")
        for line in self.rfile:
            if line.startswith(b"RCPT"):
                self.server.recipients += re.findall("<(.*)>", line.decode())
            elif line.startswith(b"DATA"):
                self.wfile.write(b"354 continue\r\n")
                while self.rfile.readline() not in (b".\r\n", b""):
                    pass
            self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")


class Webhook(BaseHTTPRequestHandler):
    """Accepts every event."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


if __name__ == "__main__":
    main()
