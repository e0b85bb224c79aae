#!/usr/bin/env -S PYTHONPATH=tests python3
"""Calls every route of the JSON API as every kind of caller, and checks who is denied.

    permissions.py          runs the test
    permissions.py --can    only installs the libraries; exit code 77 if the test cannot run here

The table follows docs/reference/permissions.md. Every caller sends each write as a dry run, and denied callers also
send the real one. None of this may change anything, send an email or a webhook, or return a secret.
Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import base64
import difflib
import re
import signal
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from testkit import TOP, Cluster, Processes, environment, find_program
from testkit.checks import expect, report

# This group includes jsonschema.
environment.enter("api", install_only="--can" in sys.argv)

from jsonschema import Draft202012Validator  # noqa: E402
from permissions_fixture import PASSWORD, Fixture, Response  # noqa: E402

# No route allows these callers. They always get this status.
OUTSIDERS = {
    "stranger": 401,
    "wrong token": 401,
    "disabled admin": 401,
    "console cookie": 401,
    "token for another API": 401,
    "certificate with Origin": 403,
}
# These admins are denied every write, whatever its row says.
READ_ONLY = {"admin, read scope", "admin:read"}

# Whom a row allows. All other callers must be denied.
CERTIFICATE = {"certificate"}
ADMINS = CERTIFICATE | READ_ONLY | {"admin", "admin:write"}
MANAGERS = ADMINS | {"manager"}
HELP_DESK = MANAGERS | {"helpdesk"}
AUDITORS = MANAGERS | {"auditor"}
READERS = HELP_DESK | AUDITORS | {"reader"}
# The user without a role.
USER = {"user"}
EVERYONE = READERS | USER
# Callers that are users, as opposed to a certificate or an app.
USERS = EVERYONE - {"certificate", "admin:read", "admin:write"}

# A connection test that fails returns its result, which has no reason.
FAILED_TEST = "failed test"

AGE_KEY = "age10223nzedw5yhp782xydjjfe3p8qztvw3g2m6tefsnyjg3dz0kyss09jpmf"
PNG = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="
)
DOCUMENT = '[[group]]\nname = "new"\n\n[[app]]\nname = "new"\ncalls = ["billing"]\n'
# Tokens, client secrets and links; webhook secrets; JWTs; and the password that the fixture uses as a secret.
SECRET = re.compile(rf"quorid_[0-9a-f]{{16}}_[\w-]{{48}}|whsec_[\w+/]{{20}}|eyJ[\w-]+\.eyJ|{PASSWORD}")
# What changes without a write.
VOLATILE_ROUTE = re.compile("logins|doctor|servers|access|feed|events")
VOLATILE_FIELD = re.compile(r'"(last_use_day|last_login_day|confirmed_revision|lag)":[^,}]*')


@dataclass(frozen=True)
class Row:
    allowed: set[str]
    request: str
    body: object = None
    # The reason with which allowed callers fail, where success would need more than one server or a real peer.
    fails: str = ""
    # Whether the read scope is enough, although this is no GET.
    reads: bool = False
    # Whether the state machine denies some callers. Their command then takes a revision, but changes nothing.
    denied_in_log: bool = False

    @property
    def is_get(self) -> bool:
        return self.request.startswith("GET ")

    def allows(self, caller: str) -> bool:
        return caller in self.allowed and (self.is_get or self.reads or caller not in READ_ONLY)


def table(fixture: Fixture) -> list[Row]:
    url, mute, ids = fixture.url, fixture.mute.address, fixture.ids
    addresses = {"client_address": mute, "peer_address": mute}
    bucket = {"bucket": f"{url}/backups", "access_key": "id", "secret": PASSWORD}
    return [
        # Users. ana is an ordinary user, olga is an admin, and otto is disabled.
        Row(EVERYONE, "GET /users"),
        Row(EVERYONE, "GET /users/ana"),
        Row(EVERYONE, "POST /users/ana/check-password", {"password": PASSWORD}, reads=True),
        Row(MANAGERS, "POST /users", {"username": "new", "full_name": "N", "email": "new@example.org", "invite": True}),
        Row(MANAGERS, "PATCH /users/ana", {"full_name": "New"}),
        Row(MANAGERS | USER, "PATCH /users/user", {"full_name": "New"}),
        Row(MANAGERS, "PATCH /users/user", {"attributes": {"department": "New"}}),
        Row(HELP_DESK, "PATCH /users/ana", {"password": "a brand new passphrase"}),
        Row(ADMINS, "PATCH /users/olga", {"email": "new@example.org"}),
        Row(MANAGERS, "DELETE /users/ana"),
        Row(ADMINS, "DELETE /users/olga"),
        Row(AUDITORS, "GET /inactive-users?after=1d"),
        # Service accounts. robot is ordinary, and retired is an admin.
        Row(EVERYONE, "GET /service-accounts"),
        Row(EVERYONE, "GET /service-accounts/robot"),
        Row(MANAGERS, "POST /service-accounts", {"name": "new"}),
        Row(MANAGERS, "PATCH /service-accounts/robot", {"disabled": True}),
        Row(ADMINS, "PATCH /service-accounts/retired", {"disabled": False}),
        Row(MANAGERS, "DELETE /service-accounts/robot"),
        # Groups. The user without a role does not belong to staff, and so cannot see it.
        Row(EVERYONE, "GET /groups"),
        Row(READERS, "GET /groups/staff"),
        Row(READERS, "GET /groups/staff/members"),
        Row(MANAGERS, "POST /groups", {"name": "new", "members": ["ana"]}),
        Row(ADMINS, "POST /groups", {"name": "new", "attributes": {"role": "reader"}}),
        Row(MANAGERS, "PATCH /groups/staff", {"attributes": {"description": "New"}}),
        Row(ADMINS, "PATCH /groups/staff", {"attributes": {"role": "reader"}}),
        Row(MANAGERS, "DELETE /groups/travel"),
        Row(ADMINS, "DELETE /groups/readers"),
        Row(MANAGERS, "POST /groups/staff/members", {"members": ["ben"]}),
        Row(ADMINS, "POST /groups/admins/members", {"members": ["manager"]}),
        Row(MANAGERS, "DELETE /groups/staff/members/ana"),
        Row(ADMINS, "DELETE /groups/admins/members/olga"),
        Row(MANAGERS, "POST /groups/empty/rule/preview", {"rule": "department=Sales"}),
        Row(MANAGERS, "PUT /groups/empty/rule", {"rule": "department=Sales"}),
        Row(ADMINS, "PUT /groups/readers/rule", {"rule": "department=Sales"}),
        Row(EVERYONE, "GET /membership-requests"),
        Row(USERS, "POST /groups/travel/membership-requests", {"reason": "a trip"}, denied_in_log=True),
        Row(USERS, "POST /groups/payroll/withdraw-request", denied_in_log=True),
        Row(MANAGERS, "POST /groups/payroll/membership-requests/ben/decision", {"approve": True}, denied_in_log=True),
        # Invitations. ivy is invited.
        Row(HELP_DESK, "GET /invitations"),
        Row(HELP_DESK, "POST /invitations", {"users": ["ben"]}),
        Row(HELP_DESK, "POST /invitations/cancel", {"users": ["ivy"]}),
        Row(HELP_DESK, "GET /users/ivy/invitation"),
        Row(HELP_DESK, "POST /users/ben/invitation"),
        Row(ADMINS, "POST /users/olga/invitation", denied_in_log=True),
        Row(HELP_DESK, "DELETE /users/ivy/invitation"),
        # Passwords, MFA and linked accounts.
        Row(HELP_DESK, "POST /users/ana/password-reset-links"),
        Row(ADMINS, "POST /users/olga/password-reset-links"),
        Row(READERS, "GET /users/ana/mfa"),
        Row(EVERYONE, "GET /users/user/mfa"),
        Row(HELP_DESK, "POST /users/ana/mfa/reset"),
        Row(ADMINS, "POST /users/olga/mfa/reset"),
        Row(ADMINS, "POST /users/ben/credentials/import", {"totp_seed": base64.b64encode(bytes(range(20))).decode()}),
        Row(READERS, "GET /users/ana/provider-links"),
        Row(HELP_DESK, "DELETE /users/ana/provider-links/upstream"),
        Row(EVERYONE, "GET /policies"),
        Row(ADMINS, "PUT /policies/mfa/everybody"),
        Row(ADMINS, "PUT /policies/mfa/group/staff"),
        Row(ADMINS, "DELETE /policies/mfa/roles"),
        Row(ADMINS, "DELETE /policies/mfa/group/staff"),
        # Tokens and sessions. No token can create a token for a user.
        Row(AUDITORS, "GET /tokens"),
        Row(AUDITORS, "GET /users/ana/tokens"),
        Row(AUDITORS | USER, "GET /users/user/tokens"),
        Row(AUDITORS, "GET /service-accounts/robot/tokens"),
        Row(CERTIFICATE, "POST /users/ana/tokens"),
        Row(CERTIFICATE, "POST /users/admin/tokens"),
        Row(ADMINS, "POST /service-accounts/robot/tokens"),
        Row(ADMINS - {"admin:write"}, "POST /service-accounts/deploy/tokens"),
        Row(HELP_DESK, f"DELETE /tokens/{ids['token']}"),
        Row(HELP_DESK, "DELETE /users/ana/tokens"),
        Row(ADMINS, "DELETE /users/admin/tokens"),
        Row(HELP_DESK, "DELETE /service-accounts/robot/tokens"),
        Row(AUDITORS | HELP_DESK, "GET /users/ana/sessions"),
        Row(AUDITORS, "GET /users/admin/sessions"),
        Row(HELP_DESK, f"DELETE /users/ana/sessions/{ids['session']}"),
        Row(HELP_DESK, "DELETE /users/ana/sessions"),
        Row(ADMINS, "DELETE /users/admin/sessions"),
        # Changes, logins and reports.
        Row(AUDITORS, "GET /changes"),
        Row(AUDITORS, "GET /changes/feed"),
        Row(AUDITORS, f"GET /changes/{ids['revision']}"),
        Row(MANAGERS, f"POST /changes/{ids['revision']}/undo", denied_in_log=True),
        Row(AUDITORS, "GET /users/ana/changes"),
        Row(AUDITORS | USER, "GET /users/user/changes"),
        Row(AUDITORS, "GET /service-accounts/robot/changes"),
        Row(AUDITORS, "GET /groups/staff/changes"),
        Row(AUDITORS, "GET /events"),
        Row(AUDITORS | HELP_DESK, "GET /events?user=ana"),
        Row(ADMINS, "GET /events?ip_address=192.0.2.1"),
        Row(AUDITORS, "GET /events/search"),
        Row(AUDITORS | HELP_DESK, "GET /events/search?user=ana"),
        Row(AUDITORS, "GET /events/search?user=olga"),
        Row(AUDITORS, "GET /events/search?user=ana&type=change"),
        Row(AUDITORS, "GET /logins/counts"),
        Row(AUDITORS, "GET /access"),
        Row(AUDITORS, "GET /apps/wiki/access"),
        Row(AUDITORS, "GET /groups/staff/access"),
        Row(AUDITORS | HELP_DESK, "GET /users/ana/access"),
        Row(AUDITORS, f"GET /access-changes?since={ids['time']}"),
        # Offboarding and deleted objects. A check only asks the SCIM targets again.
        Row(AUDITORS, "GET /offboardings"),
        Row(AUDITORS, "GET /users/otto/offboarding"),
        Row(AUDITORS, "POST /users/otto/offboarding/check", reads=True),
        Row(MANAGERS, "POST /users/otto/offboarding/mark-done", {"app": "wiki"}, denied_in_log=True),
        Row(AUDITORS, "GET /deleted-objects"),
        Row(MANAGERS, "POST /deleted-accounts/gone/restore"),
        Row(MANAGERS, "POST /deleted-groups/former/restore"),
        Row(ADMINS, "DELETE /deleted-accounts/gone"),
        Row(ADMINS, "DELETE /deleted-groups/former"),
        Row(AUDITORS, "GET /reserved-names"),
        Row(ADMINS, "DELETE /reserved-names/maiden"),
        # Apps. An app is a service account, whose attributes are always visible. admin:write belongs to deploy.
        Row(EVERYONE, "GET /apps"),
        Row(EVERYONE, "GET /apps/wiki"),
        Row(EVERYONE, "GET /app-presets"),
        Row(ADMINS, "POST /apps", {"name": "new", "redirect_uris": [f"{url}/new"], "groups": ["staff"]}),
        Row(ADMINS, "PATCH /apps/wiki", {"redirect_uris": [f"{url}/new"], "groups": ["travel"]}),
        Row(ADMINS, "DELETE /apps/wiki"),
        Row(ADMINS, "PUT /apps/wiki/icon", PNG),
        Row(ADMINS, "DELETE /apps/wiki/icon"),
        Row(ADMINS, "GET /apps/wiki/setup"),
        Row(ADMINS, "GET /apps/wiki/claims?user=ana"),
        Row(AUDITORS, "GET /apps/wiki/secrets"),
        Row(ADMINS, "POST /apps/wiki/secrets"),
        Row(ADMINS - {"admin:write"}, "POST /apps/deploy/secrets"),
        Row(HELP_DESK, f"DELETE /apps/wiki/secrets/{ids['secret']}"),
        # Provisioning.
        Row(ADMINS, "GET /provisioning-targets"),
        Row(ADMINS, "POST /provisioning-targets", {"app": "new", "protocol": "webhook", "url": f"{url}/new"}),
        Row(ADMINS, "GET /provisioning-targets/hook/webhook"),
        Row(ADMINS, "PATCH /provisioning-targets/hook/webhook", {"url": f"{url}/new"}),
        Row(ADMINS, "DELETE /provisioning-targets/hook/webhook"),
        Row(ADMINS, "POST /provisioning-targets/hook/webhook/test"),
        Row(ADMINS, "POST /provisioning-targets/hook/webhook/secret"),
        Row(ADMINS, "POST /provisioning-targets/hook/webhook/pause"),
        Row(ADMINS, "POST /provisioning-targets/hook/webhook/resume"),
        Row(ADMINS, "POST /provisioning-targets/hook/webhook/rewind", {"revision": int(ids["revision"]) - 1}),
        Row(ADMINS, "GET /provisioning-targets/chat/scim/preview"),
        Row(ADMINS, "POST /provisioning-targets/chat/scim/compare"),
        Row(ADMINS, "POST /provisioning-targets/chat/scim/approve", {"count": 1}),
        # Identity providers and sources.
        Row(ADMINS, "GET /providers"),
        Row(ADMINS, "POST /providers", {"name": "new", "issuer": url, "client_id": "id", "client_secret": PASSWORD}),
        Row(ADMINS, "GET /providers/upstream"),
        Row(ADMINS, "PATCH /providers/upstream", {"display_name": "New"}),
        Row(ADMINS, "DELETE /providers/upstream"),
        Row(ADMINS, "POST /providers/upstream/test"),
        Row(ADMINS, "GET /sources"),
        Row(ADMINS, "POST /sources", {"name": "new"}),
        Row(ADMINS, "GET /sources/corp"),
        Row(ADMINS, "PATCH /sources/corp", {"paused": False}),
        Row(ADMINS, "DELETE /sources/corp"),
        Row(ADMINS, "POST /sources/corp/test", fails=FAILED_TEST),
        Row(ADMINS, "POST /sources/corp/sync", {"preview": True}),
        Row(ADMINS, "GET /sources/corp/users-without-password"),
        # Files.
        Row(ADMINS, "POST /apply", DOCUMENT.encode()),
        Row(ADMINS, "POST /apply/bundle", {"documents": {"quorid.toml": DOCUMENT}}),
        Row(ADMINS, "GET /export"),
        Row(AUDITORS, "GET /export/users"),
        Row(AUDITORS, "GET /export/groups"),
        Row(MANAGERS, "POST /imports?format=csv&invite=true", b"username,full_name,email\nnew,New,new@example.org\n"),
        Row(ADMINS, "POST /imports?format=csv&sync=hr", b"external_id,username,full_name\n1,new,New\n"),
        Row(ADMINS, "POST /imports?migrate=ldap", b"dn: uid=new,dc=org\nobjectClass: person\nuid: new\ncn: New\n"),
        Row(MANAGERS, "POST /imports/groups", b"group_name,members\nnew,ana\n"),
        Row(ADMINS, "POST /imports/keycloak", (TOP / "samples/keycloak.json").read_bytes()),
        # Settings.
        Row(EVERYONE, "GET /settings"),
        Row(EVERYONE, "GET /settings/definitions"),
        Row(ADMINS, "PATCH /settings", {"lockout_failures": 5}),
        Row(EVERYONE, "GET /attributes"),
        Row(ADMINS, "POST /attributes", {"name": "badge", "of": ["account"], "syntax": "line"}),
        Row(ADMINS, "GET /email"),
        Row(ADMINS, "PATCH /email", {"from": "new@example.org"}),
        Row(ADMINS, "DELETE /email"),
        Row(ADMINS, "POST /email/test", {"to": "ana@example.org"}),
        Row(ADMINS, "GET /backups"),
        Row(ADMINS, "PATCH /backups", {"recipients": [AGE_KEY], **bucket}),
        Row(ADMINS, "POST /backups/run"),
        # Single sign-on.
        Row(ADMINS, "GET /sso"),
        Row(ADMINS, "PUT /sso/issuer", {"issuer": f"https://{mute}", "former_issuer": fixture.cluster.issuer}),
        Row(ADMINS, "GET /sso/domain-impact"),
        Row(ADMINS, "POST /sso/reinvite"),
        Row(ADMINS, "GET /sso/appearance"),
        Row(ADMINS, "PATCH /sso/appearance", {"name": "New"}),
        Row(ADMINS, "POST /sso/rekey"),
        Row(ADMINS, "POST /sso/saml-keys", {"count": 2}),
        Row(ADMINS, f"DELETE /sso/saml-keys/{ids['saml_key']}"),
        # The cluster.
        Row(ADMINS, "GET /doctor"),
        Row(ADMINS, "GET /servers"),
        Row(ADMINS, "POST /servers", {"name": "s2", **addresses}, fails="SERVER_NOT_READY"),
        Row(ADMINS, "PATCH /servers/s1", addresses, fails="SERVER_NOT_READY"),
        Row(ADMINS, "DELETE /servers/s1", fails="SERVER_NOT_READY"),
        Row(ADMINS, "POST /servers/s1/replace", {"new_server_name": "s2", **addresses}, fails="SERVER_NOT_READY"),
        Row(ADMINS, "POST /servers/s1/transfer-leadership"),
        Row(ADMINS, "POST /feature-level/raise"),
        Row(ADMINS, "GET /certificates"),
        Row(ADMINS, "PATCH /certificates/acme", {"directory": f"https://{mute}/directory", "agree_tos": True}),
        Row(ADMINS, "DELETE /certificates/acme"),
        Row(ADMINS, "POST /certificates/acme/renew", fails="INVALID_SETTING"),
        Row(ADMINS, "GET /revocations"),
        Row(ADMINS, "POST /revocations", {"admin": "former"}),
    ]


class Document:
    """The OpenAPI document that the server serves."""

    def __init__(self, document: dict[str, Any]) -> None:
        self.validator = Draft202012Validator({"components": document["components"]})
        self.operations = {
            f"{method.upper()} {path}": operation
            for path, operations in document["paths"].items()
            for method, operation in operations.items()
        }
        self.patterns = {route: re.compile(re.sub(r"{.*?}", "[^/]+", route)) for route in self.operations}
        # Many callers get the same response, which needs only one validation.
        self.validated: set[tuple[str, int, str]] = set()

    def route(self, row: Row) -> str | None:
        """Returns the route that a row calls. A fixed segment wins over a parameter."""
        request = row.request.partition("?")[0]
        routes = [route for route, pattern in self.patterns.items() if pattern.fullmatch(request)]
        return min(routes, key=lambda route: route.count("{"), default=None)

    def violations(self, row: Row, response: Response) -> Iterator[str]:
        if (row.request, response.status, response.text) in self.validated:
            return
        self.validated.add((row.request, response.status, response.text))
        responses = self.operations[self.route(row) or ""]["responses"]
        described = responses.get(str(response.status), responses["default"] if response.status >= 400 else None)
        if described is None:
            yield f"the document has no status {response.status}"
            return
        content = described.get("content", {})
        content_type = response.headers.get_content_type()
        if content_type in content:
            validator = self.validator.evolve(schema=content[content_type]["schema"])
            for error in validator.iter_errors(response.json()):
                yield f"{error.json_path} violates the schema: {error.message[:200]}"
        elif "*/*" not in content and (content or response.text):
            yield f"the document has no content of the type {content_type}"


def main() -> None:
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--servers", "1", "--timing", "busy") as cluster,
    ):
        test(Fixture(cluster))


def test(fixture: Fixture) -> None:
    document = Document(fixture.callers["stranger"].must("GET /openapi.json"))
    rows = table(fixture)
    expect("every row has a route", [row.request for row in rows if not document.route(row)], [])
    expect("every route has a row", document.operations.keys() - {document.route(row) for row in rows}, set())
    expect("the table knows every caller", set(fixture.callers), EVERYONE | OUTSIDERS.keys())

    before = state(fixture, rows)
    fixture.web.received.clear()
    fixture.smtp.received.clear()
    failures = [failure for row in rows for failure in check_row(fixture, document, row)]
    after = state(fixture, rows)
    for request, lines in before.items():
        failures += difflib.unified_diff(lines, after[request], request, "afterward", n=0, lineterm="")

    # Queues are in order, so anything that the table has queued arrives before this does.
    last = {"username": "last", "full_name": "Last", "email": "last@example.org", "invite": True}
    last_id = fixture.admin.must("POST /users", last)["id"]
    for mock, mark in ((fixture.smtp, "last@"), (fixture.web, last_id)):
        mock.wait_for(mark)
        failures += [f"a mock has received {message}" for message in mock.received if mark not in message]
    if failures:
        sys.exit("\n".join(failures))
    report(f"{len(rows)} requests to {len(document.operations)} routes allow and deny {len(fixture.callers)} callers")
    report("no dry run or denied write has changed anything, sent a message, or returned a secret")


def check_row(fixture: Fixture, document: Document, row: Row) -> list[str]:
    """Returns what is wrong with the responses to a row's request."""

    def check(request: str, callers: list[str], keeps_revision: bool = True) -> list[str]:
        # The server's own records, such as the last use of a token, also raise the revision, but not every time.
        for _ in range(3):
            revision = current_revision(fixture)
            failures = list(check_request(fixture, document, row, request, callers))
            if failures or not keeps_revision or current_revision(fixture) == revision:
                return failures
        return [f"{request} raises the revision"]

    everyone = list(fixture.callers)
    if row.is_get:
        return check(row.request, everyone)
    dry_run = f"{row.request}{'&' if '?' in row.request else '?'}dry_run=true"
    denied = [caller for caller in everyone if not row.allows(caller)]
    failures = check(dry_run, everyone) + check(row.request, denied, keeps_revision=not row.denied_in_log)
    if row.denied_in_log:
        # A read-only token never reaches the log.
        failures += check(row.request, [caller for caller in denied if caller in READ_ONLY])
    return failures


def check_request(fixture: Fixture, document: Document, row: Row, request: str, callers: list[str]) -> Iterator[str]:
    def send(caller: str) -> tuple[str, Response]:
        return caller, fixture.callers[caller].call(request, row.body)

    contacts = fixture.contacts()
    with ThreadPoolExecutor(4) as pool:
        responses = list(pool.map(send, (caller for caller in callers if not row.allows(caller))))
    if fixture.contacts() != contacts:
        yield f"{request}: the server has contacted a mock for a denied caller"
    # One by one, because a server limits the imports and cluster changes that run at once.
    responses += [send(caller) for caller in callers if row.allows(caller)]

    for caller, response in responses:
        call = f"{request} as {caller}"
        if not is_expected(row, caller, response):
            verdict = "allowed" if row.allows(caller) else "denied"
            yield f"{call}: should be {verdict}, but got {response.status} {response.text.strip()[:300]}"
        if SECRET.search(response.text):
            yield f"{call}: the response has a secret"
        for violation in document.violations(row, response):
            yield f"{call}: {violation}"


def is_expected(row: Row, caller: str, response: Response) -> bool:
    if caller in OUTSIDERS:
        return response.status == OUTSIDERS[caller]
    if not row.allows(caller):
        if caller in USER and response.status == 404:
            # This user cannot see every object.
            return bool(response.json()["reason"] == "GROUP_NOT_FOUND")
        return response.status == 403
    if row.fails:
        return response.status >= 400 and response.json().get("reason", FAILED_TEST) == row.fails
    return 200 <= response.status < 300


def current_revision(fixture: Fixture) -> int:
    """The revision, not counting batches of events: logins and denials cause them about a second later."""
    lines = fixture.admin.send("GET", "/metrics").text.splitlines()
    metrics = dict(line.rsplit(" ", 1) for line in lines if line.startswith("quorid_"))
    return int(metrics["quorid_log_applied_index"]) - int(metrics["quorid_event_batches_total"])


def state(fixture: Fixture, rows: list[Row]) -> dict[str, list[str]]:
    """Returns the exports and all other reads of the table, apart from those that change without a write."""
    requests = [row.request for row in rows if row.is_get and not VOLATILE_ROUTE.search(row.request)]
    texts = {request: VOLATILE_FIELD.sub("", fixture.admin.call(request).text) for request in requests}
    return {request: text.replace(',"', '\n"').splitlines() for request, text in texts.items()}


if __name__ == "__main__":
    main()
