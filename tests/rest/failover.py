#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests that a JSON request with an idempotency key applies once, also if servers are killed.

    failover.py                       runs all trials
    failover.py retries               repeats each kind of write, and reuses its key
    failover.py writes --kills 10     kills so many leaders during a stream of writes
    failover.py imports --users 5000  kills the leader, then the importing server, during a sync of so many users

Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import argparse
import base64
import http.client
import itertools
import json
import secrets
import signal
import ssl
import sys
import tempfile
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from testkit import Cluster, Processes, find_program, wait_for
from testkit.checks import expect, report

TRIALS = ["retries", "writes", "imports"]
# Beginning of every password, by which a copy of one is found.
PASSWORD_PREFIX = "Vq7-xylem-"
REUSED = (422, "REQUEST_REUSED")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", metavar="TRIAL", help="trials to run (all)")
    parser.add_argument("--kills", type=int, default=1, help="number of leaders to kill during writes (1)")
    parser.add_argument("--users", type=int, default=600, help="number of users in an imported file (600)")
    arguments = parser.parse_args()
    if unknown := [trial for trial in arguments.trials if trial not in TRIALS]:
        parser.error(f"unknown trial: {unknown[0]}")
    trials = arguments.trials or TRIALS
    # End the servers also if this process is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy") as cluster,
    ):
        cluster.run("sso", "init", cluster.issuer)
        cluster.run("group", "create", "automation", "--set", "role=operator")
        api = Api(cluster, "pipeline")
        if "retries" in trials:
            test_retries(api)
            test_late_retries(api)
            test_secrets(api)
            test_two_callers(api, Api(cluster, "other-pipeline"))
            test_forwarding(api)
        if "writes" in trials:
            test_writes(api, arguments.kills)
        if "imports" in trials:
            test_import(api, "hr", arguments.users, kills_leader=True)
            test_import(api, "payroll", arguments.users, kills_leader=False)
        check_no_password(cluster.directory, Path(folder))


@dataclass
class Request:
    method: str
    path: str
    # Bytes are sent as a CSV file, and anything else as JSON.
    body: dict[str, Any] | bytes | None = None

    def __str__(self) -> str:
        return f"{self.method} {self.path}"


@dataclass
class Response:
    status: int
    body: Any

    @property
    def error(self) -> tuple[int, str | None]:
        return self.status, (self.body or {}).get("reason")


class Api:
    """A service account, by default with the Admin role. Its requests go to all servers in turn."""

    def __init__(self, cluster: Cluster, account: str, group: str = "automation", scope: str = "write") -> None:
        cluster.run("service", "create", account)
        cluster.run("group", "add", group, account)
        self.cluster = cluster
        self.token = cluster.run("token", "create", account, "--scope", scope).strip()
        self.tls = ssl.create_default_context(cafile=cluster.authority)
        self.turns = itertools.cycle(cluster.ports)
        # Number of attempts that got no response, or a 503.
        self.unanswered = 0

    def attempt(self, request: Request, key: str | None = None, server: str | None = None) -> Response | None:
        """Sends a request once. Returns `None` if the connection fails."""
        headers = {"Authorization": f"Bearer {self.token}"}
        if key:
            headers["Idempotency-Key"] = key
        if isinstance(request.body, dict):
            body: bytes | None = json.dumps(request.body).encode()
            headers["Content-Type"] = "application/json"
        elif body := request.body:
            headers["Content-Type"] = "text/csv"
        port = self.cluster.ports[server or next(self.turns)]
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=self.tls, timeout=600)
        try:
            connection.request(request.method, f"/api/v1{request.path}", body, headers)
            response = connection.getresponse()
            text = response.read().decode()
        except ssl.SSLCertVerificationError:
            raise
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()
        assert PASSWORD_PREFIX not in text, f"the response to {request} has a password"
        return Response(response.status, json.loads(text) if text else None)

    def send(self, request: Request, key: str | None = None) -> Response:
        """Repeats a request until a server answers it."""

        def answered() -> Response | None:
            response = self.attempt(request, key)
            if response and response.status != 503:
                return response
            self.unanswered += 1
            return None

        return wait_for(answered, f"a response to {request}")

    def call(self, request: Request, key: str | None = None) -> Any:
        """Like `send`, for a request that must succeed. Returns the body."""
        response = self.send(request, key)
        assert response.status < 300, f"{request}: {response}"
        return response.body

    def get(self, path: str) -> Any:
        return self.call(Request("GET", path))

    def items(self, path: str, field: str) -> list[Any]:
        """Returns the items on all pages of a list."""
        page = self.get(path)
        items = list(page[field])
        while page["next_cursor"]:
            page = self.get(f"{path}?cursor={page['next_cursor']}")
            items += page[field]
        return items

    def members(self, group: str) -> set[str]:
        return {member["name"] for member in self.items(f"/groups/{group}/members", "members")}

    def last_change(self) -> Any:
        return self.get("/changes?limit=1")["changes"][0]


def post(path: str, **body: Any) -> Request:
    return Request("POST", path, body)


def patch(path: str, **body: Any) -> Request:
    return Request("PATCH", path, body)


def delete(path: str) -> Request:
    return Request("DELETE", path)


def new_password() -> str:
    return PASSWORD_PREFIX + secrets.token_hex(8)


def new_user(name: str, **fields: Any) -> Request:
    return post("/users", username=name, full_name=name.title(), **fields)


def new_app(name: str, **fields: Any) -> Request:
    return post("/apps", name=name, redirect_uris=[f"https://{name}.example.org/callback"], **fields)


def test_retries(api: Api) -> None:
    """Each row is a write, and a different request that reuses its key."""
    for request in (new_user("ben"), post("/groups", name="guests"), new_app("chat", everybody=True)):
        api.call(request)
    seed, other_seed = (base64.b64encode(secrets.token_bytes(20)).decode() for _ in range(2))
    attribute = {"of": ["account"], "syntax": "text"}
    rule = "/groups/sales/rule"
    rows = [
        (new_user("ana", password=new_password()), new_user("ana", password=new_password())),
        (new_user("cem"), new_user("dora")),
        (patch("/users/ana", full_name="Ana Lima"), patch("/users/ana", full_name="Ana Melo")),
        (patch("/users/ana", password=new_password()), patch("/users/ana", password=new_password())),
        (patch("/users/cem", username="can"), patch("/users/ben", username="can")),
        (patch("/users/can", disabled=True), patch("/users/can", disabled=False)),
        (post("/service-accounts", name="robot"), post("/service-accounts", name="android")),
        (patch("/service-accounts/robot", disabled=True), delete("/service-accounts/robot")),
        (delete("/service-accounts/robot"), delete("/users/ben")),
        (post("/groups", name="staff", members=["ben"]), post("/groups", name="staff", members=["ana"])),
        (post("/groups", name="sale"), post("/groups", name="marketing")),
        (patch("/groups/sale", name="sales"), patch("/groups/guests", name="sales")),
        (post("/groups/staff/members", members=["ana"]), post("/groups/staff/members", members=["can"])),
        (
            post("/groups/guests/members", members=["ana"], duration="3600s"),
            post("/groups/guests/members", members=["ana"], duration="7200s"),
        ),
        (delete("/groups/staff/members/ana"), delete("/groups/staff/members/ben")),
        (Request("PUT", rule, {"rule": "department=Sales"}), Request("PUT", rule, {"rule": "department=IT"})),
        (new_app("wiki", groups=["staff"]), new_app("wiki", everybody=True)),
        (patch("/apps/wiki", display_name="Wiki"), patch("/apps/wiki", display_name="Handbook")),
        (patch("/apps/wiki", groups=["guests"]), patch("/apps/chat", display_name="Chat")),
        (Request("PUT", "/policies/mfa/group/staff", {}), delete("/policies/mfa/group/staff")),
        (delete("/policies/mfa/group/staff"), delete("/policies/mfa/group/guests")),
        (
            post("/users/ana/credentials/import", totp_seed=seed),
            post("/users/ana/credentials/import", totp_seed=other_seed),
        ),
        (delete("/users/ana/sessions"), delete("/users/ben/sessions")),
        (delete("/users/ana/tokens"), delete("/users/ben/tokens")),
        (post("/attributes", name="shoe_size", **attribute), post("/attributes", name="hat_size", **attribute)),
        (post("/revocations", admin="former-admin"), post("/revocations", admin="another-admin")),
        (delete("/apps/wiki"), delete("/apps/chat")),
        (delete("/groups/staff"), delete("/groups/guests")),
        (post("/deleted-groups/staff/restore"), delete("/groups/guests")),
        (delete("/users/can"), delete("/users/ben")),
        (post("/deleted-accounts/can/restore"), delete("/users/ben")),
        (delete("/deleted-accounts/robot"), delete("/deleted-accounts/wiki")),
    ]
    for number, (request, other) in enumerate(rows):
        key = f"retry {number}"
        first = api.send(request, key)
        assert first.status < 300, f"{request}: {first}"
        change = api.last_change()
        retry = api.send(request, key)
        if request.path.startswith("/apps") and first.body:
            # Only the attempt that changes an app has a plan.
            first.body["plan"] = None
        assert retry == first, f"{request}: got {first}, but its retry got {retry}"
        reuse = api.send(other, key)
        assert reuse.error == REUSED, f"{other} with the key of {request}: {reuse}"
        assert api.last_change() == change, f"{request}: a used key has changed {api.last_change()}"
    report(f"the retries of {len(rows)} writes get the first response, and other requests cannot use their keys")

    rekey = post("/sso/rekey")
    leader = api.cluster.leader()
    api.call(post("/attributes", name="glove_size", **attribute), "attribute")
    first_rekey = api.attempt(rekey, "rekey", leader)
    expect("a renewal of the keys succeeds", first_rekey and first_rekey.status, 200)
    expect("its retry renews nothing", api.attempt(rekey, "rekey", leader), first_rekey)
    expect("it cannot use the key of an earlier change", api.send(rekey, "attribute").error, REUSED)
    keys = api.call(rekey)["keys"]
    expect("a retry after the next renewal renews nothing", api.call(rekey, "rekey")["keys"], keys)

    reset = post("/users/ana/mfa/reset")
    expect("an MFA reset removes a method", api.call(reset, "reset")["had_methods"], True)
    api.call(post("/users/ana/credentials/import", totp_seed=other_seed))
    change = api.last_change()
    expect("its retry sends no email", "retry" in api.call(reset, "reset")["email_error"], True)
    expect("its retry keeps a later method", api.last_change(), change)


def test_late_retries(api: Api) -> None:
    """Each row is a write, and a later request that its retry must not undo."""
    for request in (new_user("eva"), post("/groups", name="finance"), new_app("ledger", groups=["finance"])):
        api.call(request)
    rows = [
        (new_user("finn"), delete("/users/finn")),
        (patch("/users/eva", disabled=False), patch("/users/eva", disabled=True)),
        (post("/groups/finance/members", members=["eva"]), delete("/groups/finance/members/eva")),
        (patch("/apps/ledger", everybody=True), patch("/apps/ledger", everybody=False, groups=["finance"])),
        (Request("PUT", "/policies/mfa/group/finance", {}), delete("/policies/mfa/group/finance")),
        (delete("/users/eva"), post("/deleted-accounts/eva/restore")),
    ]
    for number, (request, later) in enumerate(rows):
        key = f"late {number}"
        api.call(request, key)
        api.call(later)
        change = api.last_change()
        api.call(request, key)
        assert api.last_change() == change, f"the retry of {request} has changed {api.last_change()}"
    report("a late retry undoes no later change")


def test_secrets(api: Api) -> None:
    for request in (new_user("gil"), post("/service-accounts", name="backup"), new_app("mail", everybody=True)):
        api.call(request)
    for path in ("/service-accounts/backup/tokens", "/apps/mail/secrets", "/users/gil/password-reset-links"):
        api.call(post(path), path)
        change = api.last_change()
        retry = api.send(post(path), path)
        assert retry.error == REUSED, f"{path}: {retry}"
        assert retry.body["metadata"]["already_created"], f"{path}: {retry}"
        assert api.last_change() == change, f"the retry of {path} has changed {api.last_change()}"
    report("the retry of a new token, secret or link creates and reveals nothing")

    (created,) = api.get("/apps/mail/secrets")["secrets"]
    retry = api.send(post("/apps/mail/secrets"), "/apps/mail/secrets")
    expect("it names the secret of the first attempt", retry.body["metadata"]["token_id"], created["id"])
    revocation = delete(f"/apps/mail/secrets/{created['id']}")
    expect("a revocation can be retried", [api.send(revocation, "revoke").status for _ in range(2)], [204, 204])

    imported = post("/apps/mail/secrets", secret=secrets.token_hex(32))
    expect("the import of a secret can be retried", api.call(imported, "import"), api.call(imported, "import"))
    other = api.send(post("/apps/mail/secrets", secret=secrets.token_hex(32)), "import")
    expect("its key imports no other", (other.error, len(api.get("/apps/mail/secrets")["secrets"])), (REUSED, 1))


def test_two_callers(first: Api, second: Api) -> None:
    names = {"hana": first, "ivo": second}
    for _ in range(2):
        for name, api in names.items():
            assert api.call(new_user(name), "create")["username"] == name
            assert api.call(patch(f"/users/{name}", full_name="Changed"), "change")["username"] == name
            assert api.call(new_app(f"{name}-app", everybody=True), "app")["name"] == f"{name}-app"
    report("two callers can use the same keys")
    taken = second.send(new_user("hana"), "create")
    expect("a caller does not get the other's response", taken.error, REUSED)


def test_forwarding(api: Api) -> None:
    """Sends requests that only the leader can execute to a follower."""
    cluster = api.cluster
    cluster.run("group", "create", "managers", "--set", "role=user_manager")
    denied = {
        "a user manager": Api(cluster, "hr-tool", group="managers"),
        "a read token": Api(cluster, "monitor", scope="read"),
    }
    leader = cluster.leader()
    follower, successor = [server for server in cluster.ports if server != leader][:2]
    rekey = post("/sso/rekey")
    transfer = post(f"/servers/{successor}/transfer-leadership")

    def status(caller: Api, request: Request) -> int | None:
        response = caller.attempt(request, server=follower)
        return response.status if response else None

    keys = api.get("/sso")["keys"]
    for name, caller in denied.items():
        expect(f"a follower denies {name}", [status(caller, rekey), status(caller, transfer)], [403, 403])
    dry_runs = [status(api, post(f"{request.path}?dry_run=true")) for request in (rekey, transfer)]
    expect("it forwards an admin's dry runs", dry_runs, [200, 200])
    expect("denials and dry runs change nothing", (api.get("/sso")["keys"], cluster.leader()), (keys, leader))
    expect("it passes on the leader's error", status(api, post("/servers/missing/transfer-leadership")), 404)

    expect("it forwards a renewal of the keys", status(api, rekey), 200)
    expect("the keys are new", api.get("/sso")["keys"] != keys, True)
    expect("it forwards a transfer of leadership", status(api, transfer), 200)
    wait_for(lambda: cluster.leader() == successor, f"{successor} to lead")


def test_writes(api: Api, kill_count: int) -> None:
    api.call(post("/groups", name="crew"))
    names: list[str] = []
    done = threading.Event()

    def write(writer: int) -> None:
        for number in itertools.count():
            if done.is_set():
                return
            name = f"w{writer}-{number}"
            write_all_kinds(api, name)
            names.append(name)

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, writer) for writer in range(4)]

        def wait_for_progress() -> None:
            count = len(names) + 2
            wait_for(lambda: len(names) >= count or any(writer.done() for writer in writers), "more writes")

        try:
            for _ in range(kill_count):
                wait_for_progress()
                with api.cluster.killed_leader():
                    wait_for_progress()
        finally:
            done.set()
        for writer in writers:
            writer.result()
    assert api.unanswered, "no request was interrupted"
    report(f"{len(names)} series of writes succeeded despite {kill_count} kills, after {api.unanswered} retries")

    expect("every acknowledged membership exists", api.members("crew"), set(names))
    history = api.items("/changes", "changes")
    for name in names:
        user = api.get(f"/users/{name}")
        assert (user["full_name"], user["has_password"]) == ("Renamed", True), user
        assert len(api.get(f"/apps/{name}-app/secrets")["secrets"]) == 1, name
        assert api.send(Request("GET", f"/users/{name}-temp")).status == 404, name
        # An interrupted attempt may have created and removed an unfinished app, which had another ID.
        app = api.get(f"/apps/{name}-app")["id"]
        found = (
            Counter(change["done"] for change in history if change["display_name"] == name),
            Counter(change["done"] for change in history if change["display_name"] == f"{name}-temp"),
            Counter(change["done"] for change in history if change["id"] == app),
        )
        # An app's changes are its options and its secret.
        expected = ({"created": 1, "changed": 1}, {"created": 1, "deleted": 1}, {"created": 1, "changed": 2})
        assert found == expected, f"the history of {name}: {found}"
    additions = [change for change in history if change["display_name"] == "crew" and change["members"]]
    expect("the history has each write once", len(additions), len(names))


def write_all_kinds(api: Api, name: str) -> None:
    requests = [
        new_user(name, password=new_password()),
        patch(f"/users/{name}", full_name="Renamed"),
        post("/groups/crew/members", members=[name]),
        new_app(f"{name}-app", everybody=True),
        new_user(f"{name}-temp"),
        delete(f"/users/{name}-temp"),
    ]
    for number, request in enumerate(requests):
        api.call(request, f"{name} {number}")
    secret = api.send(post(f"/apps/{name}-app/secrets"), f"{name} secret")
    assert secret.status == 201 or secret.body["metadata"].get("already_created"), secret


@dataclass
class Row:
    """A user in an HR file."""

    group: str
    is_disabled: bool = False
    password: str = ""


def sync(source: str, rows: dict[str, Row]) -> Request:
    lines = ["login_name,real_name,groups,disabled,password"]
    for name, row in rows.items():
        lines.append(f"{name},Employee,{row.group},{str(row.is_disabled).lower()},{row.password}")
    return Request("POST", f"/imports?sync={source}&approve=30", "\n".join([*lines, ""]).encode())


def test_import(api: Api, source: str, user_count: int, kills_leader: bool) -> None:
    """Kills a server while a follower runs a sync in which users join, move and leave."""
    groups = [f"{source}-east", f"{source}-west"]
    names = [f"{source}-{number}" for number in range(user_count)]
    before = {name: Row(groups[0]) for name in names[:30]}
    leavers = names[:10]
    after = {
        name: Row(groups[number % 2], is_disabled=number % 7 == 6, password=new_password() if number % 50 == 49 else "")
        for number, name in enumerate(names[10:])
    }
    api.call(sync(source, before))
    request = sync(source, after)
    leader = api.cluster.leader()
    importer = next(server for server in api.cluster.ports if server != leader)
    victim = leader if kills_leader else importer

    with ThreadPoolExecutor() as pool:
        running = pool.submit(api.attempt, request, server=importer)
        has_user = Request("GET", f"/users/{names[40]}")
        wait_for(lambda: running.done() or api.send(has_user).status == 200, "the first new users")
        assert not running.done(), f"the sync ended before the kill: {running.result()}"
        api.cluster.kill(victim)
        users, members = read_source(api, source, groups)
        response = running.result()
    for name, user in users.items():
        rows = [file[name] for file in (before, after) if name in file]
        assert user["disabled"] or not all(row.is_disabled for row in rows), f"{name} is enabled"
        for group in groups:
            assert name not in members[group] or any(row.group == group for row in rows), f"{name} is in {group}"
    what = "the leader" if kills_leader else "the importing server"
    report(f"after {what} is killed, none of {len(users)} users has more access than a file gives")

    if not kills_leader:
        expect("the sync is interrupted", (response, len(users) < user_count), (None, True))
    if response is None or response.status != 200:
        assert response is None or response.body["reason"] == "IMPORT_INCOMPLETE", response
        response = api.send(request)
    expect("the sync finishes, or can be repeated", (response.status, response.body.get("rejected")), (200, []))
    api.cluster.start(victim)

    users, members = read_source(api, source, groups)
    found = {name: (user["disabled"], user["has_password"]) for name, user in users.items()}
    expected = {name: (row.is_disabled, bool(row.password)) for name, row in after.items()}
    expected |= dict.fromkeys(leavers, (True, False))
    expect("the users are those of the file", found.items() ^ expected.items(), set())
    for group in groups:
        listed = {name for name, row in after.items() if row.group == group}
        expect(f"so are the members of {group}", members[group] ^ listed, set())
    name, row = next((name, row) for name, row in after.items() if row.password and not row.is_disabled)
    api.call(post(f"/users/{name}/check-password", password=row.password))
    report("an imported password works")


def read_source(api: Api, source: str, groups: list[str]) -> tuple[dict[str, Any], dict[str, set[str]]]:
    """Returns the users of a source by their names, and the members of its groups."""
    existing = {group["name"] for group in api.items("/groups", "groups")}
    members = {group: api.members(group) if group in existing else set() for group in groups}
    users = api.items("/users", "users")
    return {user["username"]: user for user in users if user["username"].startswith(f"{source}-")}, members


def check_no_password(*folders: Path) -> None:
    """Searches the data directories and logs."""
    has_accounts = False
    for path in (path for folder in folders for path in folder.rglob("*") if path.is_file()):
        try:
            content = path.read_bytes()
        except FileNotFoundError:
            # A server has removed a segment of its log.
            continue
        assert PASSWORD_PREFIX.encode() not in content, f"{path} has a password"
        has_accounts |= path.suffix != ".log" and b"pipeline" in content
    expect("the files have the accounts, but no password", has_accounts, True)


if __name__ == "__main__":
    main()
