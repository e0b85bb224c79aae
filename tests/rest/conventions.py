#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the rules that hold across the JSON API: cursors, PATCH, etags, errors and bad input.

    conventions.py                  runs all tests
    conventions.py etags cursors    runs these

Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from urllib.parse import urlencode

import populated
from populated import APPS, DOCUMENT, DOCUMENT_URL, JWKS, SAML_METADATA, Api, Json, Response, Site

from testkit import free_port, wait_for
from testkit.checks import report
from testkit.processes import is_open

PROXY_PORT = free_port()
HTTPS_PORT = free_port()
SECRET = "s3cret-that-must-not-be-quoted"
HOOK_PATH = "0pen5esame"
# Generous for a busy host. A parser that is quadratic or waits for more input takes longer.
QUICK_S = 5
VERSIONS = ("etag", "update_time")

# Checks that have failed. Each test goes on after one, because most are tables.
failures: list[str] = []


def main() -> None:
    tests = {test.__name__: test for test in TESTS}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tests", nargs="*", metavar="TEST", help=", ".join(tests))
    names = parser.parse_args().tests or list(tests)
    if unknown := [name for name in names if name not in tests]:
        parser.error(f"unknown test: {unknown[0]}")
    settings = {
        "QUORID_HTTP_LISTEN": f"127.0.0.1:{PROXY_PORT}",
        "QUORID_ACME_HTTPS_LISTEN": f"127.0.0.1:{HTTPS_PORT}",
        "QUORID_ACME_HTTP_LISTEN": f"127.0.0.1:{free_port()}",
    }
    with populated.start(settings) as site:
        # This opens the public HTTPS port, which has the server's own certificate until an order succeeds.
        acme = {"directory": f"https://{site.closed}/directory", "email": "id@corp.test", "agree_tos": True}
        site.api.call("PATCH", "/certificates/acme", acme)
        report("the server has an object of each kind")
        for name in names:
            failed_before = len(failures)
            try:
                tests[name](site)
            except Exception:
                fail(traceback.format_exc())
            if len(failures) == failed_before:
                report(tests[name].__doc__ or name)
    if failures:
        sys.exit(f"error: {len(failures)} checks failed")


def fail(text: str) -> None:
    failures.append(text)
    print(f"FAILED: {text}", flush=True)


def check(what: str, found: object, expected: object) -> None:
    if isinstance(found, dict) and isinstance(expected, dict):
        keys = [key for key in found | expected if found.get(key, ...) != expected.get(key, ...)]
        found, expected = ({key: side[key] for key in keys if key in side} for side in (found, expected))
    if found != expected:
        fail(f"{what}: expected {expected!r}, but got {found!r}")


def check_problem(what: str, response: Response, status: int, field: str | None = None) -> None:
    """Checks the status and format of an error, and the field that it names, if one is expected."""
    if (response.status, response.headers["Content-Type"]) != (status, "application/problem+json"):
        fail(f"{what}: expected a problem with the status {status}, but got {response.status} {response.body[:300]!r}")
        return
    problem = response.json()
    check(
        f"{what}: keys", set(problem), {"title", "status", "detail", "reason", "field", "outcome_unknown", "metadata"}
    )
    check(f"{what}: status in the body", problem["status"], status)
    check(f"{what}: has a reason", bool(re.fullmatch("[A-Z_]+", problem["reason"])), True)
    check(f"{what}: outcome_unknown", problem["outcome_unknown"], False)
    if field:
        check(f"{what}: field of {problem['detail']!r}", problem["field"], field)
    if SECRET.encode() in response.body or len(response.body) > 5000:
        fail(f"{what}: the error quotes the request: {response.body[:300]!r}")


def without(value: Json, *keys: str) -> Json:
    return {key: item for key, item in value.items() if key not in keys}


def changes(api: Api) -> list[Json]:
    """Returns the history of accounts and groups."""
    found: list[Json] = api.get("/changes")["changes"]
    return found


def ports(site: Site) -> None:
    """The client port, the public HTTPS port and the proxy port serve the same API"""
    wait_for(lambda: is_open(HTTPS_PORT), "the public HTTPS port", 20)
    forwarded = {"Host": site.api.origin.removeprefix("https://"), "X-Forwarded-Proto": "https"}
    for name, origin, headers in [
        ("client", site.api.origin, {}),
        ("public", f"https://localhost:{HTTPS_PORT}", {}),
        ("proxy", f"http://127.0.0.1:{PROXY_PORT}", forwarded | {"X-Forwarded-For": "192.0.2.1"}),
    ]:
        api = Api(origin, site.cluster.authority, site.api.token, headers)
        path = f"/users/via-{name}"
        created = api.send("POST", "/users", {"username": f"via-{name}", "full_name": "New"})
        check(f"{name}: create", created.status, 201)
        patched = api.send("PATCH", path, {"full_name": "Renamed"}, {"If-Match": created.headers["ETag"]})
        check(f"{name}: patch", (patched.status, site.api.get(path)["full_name"]), (200, "Renamed"))
        check(f"{name}: caching", patched.headers["Cache-Control"], "no-store")
        check(f"{name}: delete", api.send("DELETE", path).status, 204)
        check_problem(f"{name}: a deleted user", api.send("GET", path), 404)
        check_problem(f"{name}: no path", api.send("GET", "/nothing"), 404)
        check_problem(f"{name}: no method", api.send("PUT", "/users"), 405)
        check_problem(f"{name}: no JSON", api.send("POST", "/users", b"a=b", {"Content-Type": "text/plain"}), 415)
        check_problem(f"{name}: too large", api.send("POST", "/users", b"", {"Content-Length": "9999999"}), 413)
        stranger = Api(origin, site.cluster.authority, "", headers)
        del stranger.headers["Authorization"]
        check_problem(f"{name}: no credentials", stranger.send("GET", "/users"), 401)
        check(f"{name}: document", stranger.get("/openapi.json")["openapi"], "3.1.0")


def cursors(site: Site) -> None:
    """Pages add up to the whole list, and a wrong cursor or limit is rejected"""
    api = site.api
    for name in ("gone-1", "gone-2", "gone-3"):
        api.call("POST", "/users", {"username": name, "full_name": name})
        api.call("DELETE", f"/users/{name}")
        api.call("POST", "/service-accounts/backup/tokens", {"label": name})
    for path, key, limit in [
        ("/users", "users", 2),
        ("/service-accounts", "service_accounts", 2),
        ("/groups", "groups", 1),
        ("/groups/staff/members", "members", 1),
        ("/apps", "apps", 4),
        ("/changes", "changes", 20),
        ("/groups/staff/changes", "changes", 2),
        ("/deleted-objects", "objects", 2),
        ("/tokens", "tokens", 2),
    ]:
        whole = api.get(f"{path}?limit=1000")
        check(f"{path}: cursor of the only page", whole["next_cursor"], None)
        assert len(whole[key]) > limit, f"{path} has too few entries"
        pages = [api.get(f"{path}?limit={limit}")]
        while (cursor := pages[-1]["next_cursor"]) and len(pages) < 100:
            pages.append(api.get(f"{path}?{urlencode({'limit': limit, 'cursor': cursor})}"))
        check(f"{path}: longest page", max(len(page[key]) for page in pages), limit)
        check(f"{path}: pages", [entry for page in pages for entry in page[key]], whole[key])
        check_problem(f"{path}: wrong cursor", api.send("GET", f"{path}?cursor=%21%3F"), 400, "cursor")
        check_problem(f"{path}: negative limit", api.send("GET", f"{path}?limit=-1"), 400, "limit")
        check_problem(f"{path}: limit in words", api.send("GET", f"{path}?limit=ten"), 400, "limit")

    first = api.get("/users?limit=2")
    following = f"/users?{urlencode({'cursor': first['next_cursor']})}"
    expected = api.get(following)
    last = first["users"][-1]["id"]
    api.call("DELETE", f"/users/{last}")
    check("a cursor outlives the user before it", api.get(following), expected)
    api.call("POST", f"/deleted-accounts/{last}/restore")


def events(site: Site) -> None:
    """The feed of events continues at its cursor, a search finds the same events, and errors name the parameter"""
    api = site.api
    start = api.get("/events?after=now")["cursor"]
    user = api.call("POST", "/users", {"username": "eve", "full_name": "Eve"})
    page = api.get(f"/events?after={start}&user=eve&type=change&type=login&wait=20s")
    [event] = page["events"]
    check("the event", (event["action"], event["target_id"], event["app"]), ("create", user["id"], None))
    check("its change", api.get(f"/changes/{event['revision']}")["id"], user["id"])
    found = api.get("/events/search?user=eve")
    check("the search", (found["events"], found["next_cursor"], bool(found["log_start_time"])), ([event], None, True))
    day = event["time"][:10]
    check("until includes its day", api.get(f"/events/search?user=eve&since={day}&until={day}")["events"], [event])
    rest = api.get(f"/events?after={page['cursor']}&user=eve")
    check("an empty page", (rest["events"], rest["has_more"], bool(rest["cursor"])), ([], False, True))
    for parameter in ["after=later", f"after={1 << 50}-0", "wait=1h", "type=logon", "outcome=ok", "ip_address=host"]:
        check_problem(parameter, api.send("GET", f"/events?{parameter}"), 400, parameter.split("=")[0])


def patches(site: Site) -> None:
    """PATCH changes only the given field, and null clears it"""
    api = site.api
    # Path, field, new value, and the value after it is cleared.
    rows: list[tuple[str, str, object, object]] = [
        ("/groups/sales", "name", "Sales", ...),
        ("/service-accounts/backup", "disabled", True, ...),
        ("/users/dee", "full_name", "Dee Dee", ...),
        ("/apps/wiki", "display_name", "Handbook", None),
        ("/apps/wiki", "logout_uris", ["https://wiki.test/out"], []),
        ("/apps/wiki", "consent", True, False),
        ("/apps/wiki", "claims", {"job": "title"}, {}),
        ("/apps/wiki", "refresh_token_lifetime", "9h", None),
        ("/apps/wiki", "groups", ["engineers"], ...),
        ("/apps/gitea", "display_name", "Code", None),
        ("/apps/gitea", "roles", {"admin": ["staff"]}, {}),
        ("/apps/crm", "saml_relay_state", "/home", None),
        ("/apps/aws", "display_name", "Cloud", None),
        ("/apps/billing", "access_token_lifetime", "2m", None),
        ("/apps/reports", "calls", ["billing"], ...),
        ("/apps/assistant", "display_name", "Helper", None),
        ("/providers/k8s", "trusted_amr", ["mfa"], []),
        ("/sources/corp", "user_filter", "(objectClass=person)", None),
        ("/sources/hr", "paused", True, False),
        ("/provisioning-targets/wiki/scim", "adopt", True, False),
        ("/provisioning-targets/wiki/scim", "user_name", "username", None),
        ("/email", "invitations_per_minute", 30, 0),
        ("/sso/appearance", "privacy_url", "https://corp.test/privacy", None),
    ]
    for path, field, value, cleared in rows:
        before = api.get(path)
        assert before[field] != value, f"{path} already has this {field}"
        for sent, expected in [(value, value), (None, cleared), (before[field], before[field])]:
            if expected is ...:
                continue
            response = api.send("PATCH", path, {field: sent} | untested(path))
            check(f"{path}: status for {field} = {sent}: {response.body[:200]!r}", response.status, 200)
            found, wanted = api.get(path), before | {field: expected}
            if field == "paused" and expected:
                wanted["status"] = "paused"
            check(f"{path}: {field} = {sent}", without(found, "lag", *VERSIONS), without(wanted, "lag", *VERSIONS))

    emails = ["cy@corp.test", "c@corp.test"]
    for name in ("mail", "email"):
        shown = api.call("PATCH", "/users/cy", {"attributes": {name: emails}})["attributes"]
        check(f"`{name}` is shown as `email`", (shown["email"], "mail" in shown), (emails, False))
    check("the admin role", api.get("/groups/admins")["attributes"]["role"], ["admin"])

    before = api.get("/users/cy")["attributes"]
    after = api.call("PATCH", "/users/cy", {"attributes": {"title": None}})
    check("null clears one attribute", after["attributes"], without(before, "title"))
    check("null clears an email address", api.call("PATCH", "/users/cy", {"email": None})["email"], None)
    check("a password is set", api.call("PATCH", "/users/cy", {"password": SECRET})["has_password"], True)
    check("a password is kept", api.call("PATCH", "/users/cy", {"full_name": "Cyd"})["has_password"], True)
    check("null clears a password", api.call("PATCH", "/users/cy", {"password": None})["has_password"], False)
    for path, field in [
        ("/users/cy", "username"),
        ("/groups/staff", "name"),
        ("/provisioning-targets/wiki/scim", "url"),
    ]:
        check_problem(f"{path}: null for {field}", api.send("PATCH", path, {field: None}), 400, field)

    before = api.get("/settings")
    name = next(name for name, value in before.items() if isinstance(value, int) and value > 1)
    check(
        "a setting changes", api.call("PATCH", "/settings", {name: before[name] - 1}), before | {name: before[name] - 1}
    )
    check("null resets a setting", api.call("PATCH", "/settings", {name: None}), before)


def untested(path: str) -> Json:
    """Returns the option that keeps the server from connecting, if the resource has it."""
    return {"skip_test": True} if path in ("/email", "/sources/corp") else {}


def round_trips(site: Site) -> None:
    """What GET returns can be sent back, and changes nothing, like an empty PATCH"""
    api = site.api
    paths = [
        *("/users/ana", "/users/bo", "/service-accounts/backup", "/service-accounts/wiki", "/service-accounts/k8s"),
        *("/groups/admins", "/groups/engineers", "/groups/staff", "/groups/sales"),
        *(f"/apps/{app['name']}" for app in APPS),
        *("/providers/k8s", "/sources/hr", "/sources/corp"),
        *("/provisioning-targets/wiki/scim", "/provisioning-targets/wiki/webhook"),
        *("/settings", "/email", "/sso/appearance", "/backups"),
    ]
    for path in paths:
        before = without(api.get(path), "lag")
        history = api.get("/changes?limit=1")
        for what, body in [("itself", before), ("nothing", {})]:
            response = api.send("PATCH", path, body | untested(path))
            check(f"{path}: status for {what}: {response.body[:300]!r}", response.status, 200)
            check(f"{path}: patched with {what}", without(api.get(path), "lag"), before)
        check(f"{path}: history", api.get("/changes?limit=1"), history)

    for collection, name in [("users", "ana"), ("service-accounts", "backup"), ("groups", "engineers")]:
        path = f"/{collection}/{name}"
        before = api.get(path)
        patched = api.call("PATCH", path, before | {"revision": 1})
        check(f"{path}: with the revision that commands add", without(patched, "groups"), without(before, "groups"))
        joined = before | {"groups": [*before["groups"], "another"]}
        check_problem(f"{path}: another group", api.send("PATCH", path, joined), 400, "groups")
    ana = api.get("/users/ana")
    assert ana["groups"], "ana has no groups"
    check_problem("no groups", api.send("PATCH", "/users/ana", ana | {"groups": []}), 400, "groups")
    mover = api.call("POST", "/users", {"username": "mover", "full_name": "Mover"}) | {"full_name": "Moved"}
    key = {"Idempotency-Key": "move"}
    check("the first attempt", api.send("PATCH", "/users/mover", mover, headers=key).status, 200)
    api.call("POST", "/groups/engineers/members", {"members": ["mover"]})
    check("a retry after a new membership", api.send("PATCH", "/users/mover", mover, headers=key).status, 200)
    api.call("DELETE", "/users/mover")
    member = {"username": "joiner", "full_name": "Joiner", "groups": ["staff"]}
    check_problem("a new user's groups", api.send("POST", "/users", member), 400, "groups")

    before = api.get("/certificates")["acme"]
    progress = ("is_pending", "next_attempt_time", "attempts", "error")
    after = api.call("PATCH", "/certificates/acme", before)
    check("ACME: patched with itself", without(after, *progress), without(before, *progress))

    # A server's PATCH moves it, and has no GET.
    tested = [*paths, "/certificates/acme", "/servers/s1"]
    for template, operations in api.get("/openapi.json")["paths"].items():
        pattern = re.sub(r"\{\w+\}", "[^/]+", template)
        if "patch" in operations and not any(re.fullmatch(pattern, path) for path in tested):
            fail(f"PATCH {template} has no round trip")


def etags(site: Site) -> None:
    """A write with a stale etag fails with 412, and a condition is never ignored"""
    api = site.api
    app = {"name": "tagged-app", "redirect_uris": ["https://tagged.test/callback"], "groups": ["staff"]}
    amr = {"trusted_amr": ["mfa"]}
    described = {"attributes": {"description": "Changed"}}
    rows: list[tuple[str, Json, Json]] = [
        ("/users", {"username": "tagged", "full_name": "Tagged"}, {"full_name": "Changed"}),
        ("/service-accounts", {"name": "tagged-service"}, described),
        ("/groups", {"name": "tagged-group"}, described),
        ("/apps", app, {"display_name": "Changed"}),
        ("/apps", app | {"name": "regrouped-app"}, {"groups": ["engineers"]}),
        ("/providers", {"name": "tagged-idp", "issuer": f"https://{site.closed}/t", "keys": JWKS}, amr),
        ("/sources", {"name": "tagged-source"}, {"paused": True}),
    ]
    for collection, new, change in rows:
        created = api.send("POST", collection, new, {"If-None-Match": "*"})
        assert created.status == 201, created.body
        check_problem(f"{collection}: duplicate", api.send("POST", collection, new, {"If-None-Match": "*"}), 409)
        path = f"{collection}/{created.json().get('id') or new['name']}"
        old = created.headers["ETag"]
        check(f"{collection}: etag in the body", f'"{created.json()["etag"]}"', old)
        check(f"{collection}: etag of GET", api.send("GET", path).headers["ETag"], old)
        check(
            f"{collection}: dry run", api.send("PATCH", f"{path}?dry_run=true", change, {"If-Match": old}).status, 200
        )
        patched = api.send("PATCH", path, change, {"If-Match": old})
        current = patched.headers["ETag"]
        check(f"{collection}: PATCH makes a new etag", (patched.status, current != old), (200, True))
        for method, query, body in [("PATCH", "", change), ("PATCH", "?dry_run=true", change), ("DELETE", "", None)]:
            stale = api.send(method, path + query, body, {"If-Match": old})
            check_problem(f"{collection}: stale {method}{query}", stale, 412)
        check_problem(f"{collection}: foreign etag", api.send("DELETE", path, None, {"If-Match": '"?"'}), 412)
        check(f"{collection}: etag after the failures", api.send("GET", path).headers["ETag"], current)
        check(f"{collection}: weak etag", api.send("DELETE", path, None, {"If-Match": f"W/{current}"}).status, 204)

    for path, field, value in [
        ("/provisioning-targets/wiki/scim", "adopt", True),
        ("/email", "invitations_per_minute", 7),
        ("/backups", "keep", 7),
        ("/sso/appearance", "name", "Tagged"),
    ]:
        before = api.send("GET", path)
        condition = {"If-Match": before.headers["ETag"]}
        check(f"{path}: current etag", api.send("PATCH", path, {field: value} | untested(path), condition).status, 200)
        reset = {field: before.json()[field]} | untested(path)
        check_problem(f"{path}: stale etag", api.send("PATCH", path, reset, condition), 412)
        api.call("PATCH", path, reset)

    old = api.send("GET", "/groups/engineers").headers["ETag"]
    api.call("POST", "/groups/engineers/members", {"members": ["dee"]})
    check_problem("stale members", api.send("DELETE", "/groups/engineers/members/dee", None, {"If-Match": old}), 412)
    for path, header in [("/settings", "If-Match"), ("/users/ana", "If-None-Match")]:
        check_problem(f"{path}: {header}", api.send("PATCH", path, {}, {header: '"1"'}), 400, header)


def retries(site: Site) -> None:
    """With a key, a provider, source or target is created and deleted once"""
    api = site.api
    url = f"https://{site.closed}/retried"
    rows: list[tuple[str, str, Json, Json]] = [
        ("/providers", "retried", {"name": "retried", "issuer": url, "keys": JWKS}, {"display_name": "Other"}),
        ("/sources", "retried", {"name": "retried"}, {"paused": True}),
        (
            "/provisioning-targets",
            "crm/webhook",
            {"app": "crm", "protocol": "webhook", "url": url, "paused": True},
            {"header": "X-Key: 1"},
        ),
    ]
    for collection, name, new, difference in rows:
        path = f"{collection}/{name}"
        creation = {"Idempotency-Key": f"create {path}"}
        deletion = {"Idempotency-Key": f"delete {path}"}
        check(f"{path}: creations", [api.send("POST", collection, new, creation).status for _ in range(2)], [201, 201])
        check_problem(f"{path}: another body", api.send("POST", collection, new | difference, creation), 422)
        check_problem(f"{path}: another method", api.send("DELETE", path, None, creation), 422)
        check_problem(f"{path}: a duplicate", api.send("POST", collection, new, deletion), 409)
        check(f"{path}: deletions", [api.send("DELETE", path, None, deletion).status for _ in range(2)], [204, 204])
        check_problem(f"{path}: without the key", api.send("DELETE", path), 404)


def stored_secrets(site: Site) -> None:
    """A stored secret goes to no new host, and a read-only token sees no webhook's path"""
    api = site.api
    elsewhere = {"url": f"https://{site.closed.replace('127.0.0.1', 'localhost')}/in"}
    target = {"app": "gitea", "url": f"https://{site.closed}/in", "paused": True}
    for protocol, field, value in [("scim", "secret", SECRET), ("webhook", "header", f"X-Key: {SECRET}")]:
        path = f"/provisioning-targets/gitea/{protocol}"
        api.call("POST", "/provisioning-targets", target | {"protocol": protocol, field: value})
        check_problem(f"{protocol}: a new host", api.send("PATCH", path, elsewhere), 400, field)
        check(f"{protocol}: with its {field}", api.send("PATCH", path, elsewhere | {field: value}).status, 200)
        api.call("DELETE", path)

    api.call("POST", "/provisioning-targets", target | {"protocol": "webhook", "url": f"{target['url']}/{HOOK_PATH}"})
    api.call("POST", "/service-accounts", {"name": "monitor"})
    api.call("POST", "/groups/admins/members", {"member_services": ["monitor"]})
    token = api.call("POST", "/service-accounts/monitor/tokens", {"label": "read"})["token"]
    reader = Api(api.origin, site.cluster.authority, token)
    for path in ["/provisioning-targets/gitea/webhook", "/service-accounts/gitea", "/service-accounts/gitea/changes"]:
        shown = [f"/{HOOK_PATH}" in json.dumps(client.get(path)) for client in (api, reader)]
        check(f"{path}: who sees the path", shown, [True, False])
    api.call("DELETE", "/provisioning-targets/gitea/webhook")


def errors(site: Site) -> None:
    """Missing objects, paths and methods and other media types get problem+json"""
    api = site.api
    missing = ["users", "service-accounts", "groups", "apps", "providers", "sources"]
    # The last ones exist, but as another kind of object.
    paths = [f"/{collection}/nobody" for collection in missing] + ["/provisioning-targets/gitea/scim"]
    for path in [*paths, "/users/backup", "/service-accounts/ana", "/apps/ana", "/apps/backup", "/providers/wiki"]:
        for method, body in [("GET", None), ("PATCH", b"{}"), ("DELETE", None)]:
            check_problem(f"{method} {path}", api.send(method, path, body), 404)
    other_kinds = {"/users/ana": "/service-accounts/ana", "/service-accounts/backup": "/users/backup"}
    for part in ["tokens", "changes"]:
        for account, other_kind in other_kinds.items():
            check(f"GET {account}/{part}", api.send("GET", f"{account}/{part}").status, 200)
            check_problem(f"GET {other_kind}/{part}", api.send("GET", f"{other_kind}/{part}"), 404)
    for part in ["sessions", "mfa", "access", "provider-links", "invitation", "offboarding"]:
        check_problem(f"GET /users/backup/{part}", api.send("GET", f"/users/backup/{part}"), 404)
    for path in ["", "/", "/user", "/users/", "/users/ana/nothing", "//users"]:
        check_problem(f"GET {path}", api.send("GET", path), 404)
    check_problem("a future revision", api.send("GET", f"/changes/feed?since_revision={1 << 50}"), 404)
    for path, allowed in [("/users", "GET POST"), ("/users/ana", "DELETE GET PATCH"), ("/openapi.json", "GET")]:
        response = api.send("PUT", path)
        check_problem(f"PUT {path}", response, 405)
        check(f"PUT {path}: Allow", set(re.findall(r"\w+", response.headers["Allow"])) - {"HEAD"}, set(allowed.split()))
    for media_type in ["application/x-www-form-urlencoded", "text/plain", "application/jsonp", ""]:
        response = api.send("PATCH", "/users/ana", {}, {"Content-Type": media_type})
        check_problem(f"the media type {media_type!r}", response, 415, "Content-Type")
    for media_type in ["Application/JSON; charset=utf-8", "application/merge-patch+json"]:
        check(media_type, api.send("PATCH", "/users/ana", {}, {"Content-Type": media_type}).status, 200)
    form = {"Content-Type": "Multipart/Form-Data; boundary=x"}
    for path in ["/imports", "/imports/groups", "/imports/keycloak", "/apply"]:
        check_problem(f"a form for {path}", api.send("POST", path, b"--x\r\n", form), 415, "Content-Type")
    head = api.send("HEAD", "/users/ana")
    check("HEAD", (head.status, head.body, "ETag" in head.headers), (200, b"", True))


def export_warnings(site: Site) -> None:
    """The headers of an export say what it leaves out"""
    check("a complete export", site.api.send("GET", "/export/users").headers["quorid-warning-count"], "0")
    headers = site.api.send("GET", "/export/groups").headers
    warnings = headers.get_all("quorid-warning", [])
    check(f"an expiring membership in {warnings}", any(text.startswith("staff: ") for text in warnings), True)
    check("the number of warnings", headers["quorid-warning-count"], str(len(warnings)))


def bad_bodies(site: Site) -> None:
    """A bad body gets a quick 4xx that names the field, and never quotes a secret"""
    api = site.api
    history = changes(api)
    user: Json = {"username": "new", "full_name": "New", "password": SECRET}
    start = json.dumps(user)[:-1].encode()
    app = {"name": "new", "everybody": True, "redirect_uris": ["https://new.test/callback"]}
    hook = {"app": "gitea", "protocol": "webhook", "url": f"https://{site.closed}/in", "paused": True}
    rows: list[tuple[str, str, object, int, str]] = [
        ("cut off", "/users", start, 400, "body"),
        ("trailing text", "/users", start + b"} x", 400, "body"),
        ("only a string", "/users", SECRET, 400, "body"),
        ("an array", "/users", [user], 400, "body"),
        ("not UTF-8", "/users", start + b', "email": "\xff"}', 400, "body"),
        ("UTF-16", "/users", json.dumps(user).encode("utf-16"), 400, "body"),
        ("a lone surrogate", "/users", start + rb', "email": "\ud800"}', 400, "email"),
        ("a huge number", "/users", start + b', "attributes": {"title": 1e999}}', 400, "attributes"),
        ("a duplicate key", "/users", start + b', "username": "other"}', 400, "username"),
        ("a nested duplicate", "/users", start + rb', "attributes": {"a": 1, "\u0061": 2}}', 400, "attributes.a"),
        ("a duplicate in a list", "/users", start + b', "groups": [{"a": 1}, {"a": 1, "a": 2}]}', 400, "groups.1.a"),
        ("a nested revision", "/users", user | {"attributes": {"revision": SECRET}}, 400, "attributes.revision"),
        ("no body", "/users", b"", 400, "username"),
        ("a missing field", "/users", without(user, "full_name"), 400, "full_name"),
        ("a misspelled key", "/users", without(user, "password") | {"pasword": SECRET}, 400, "pasword"),
        ("a long key", "/users", user | {"k" * 50_000: 1}, 400, "k" * 100),
        ("a nested type", "/groups", {"name": "new", "members": ["ana", [SECRET]]}, 400, "members.1"),
        (
            "deep arrays",
            "/users",
            start + b', "attributes": ' + b"[" * 50_000 + b"]" * 50_000 + b"}",
            400,
            "attributes",
        ),
        ("open objects", "/users", start + b', "attributes": ' + b'{"a":' * 20_000, 400, "body"),
        (
            "deep attributes",
            "/users",
            start + b', "attributes": {"a":' + b"[" * 50 + b"]" * 50 + b"}}",
            400,
            "attributes.a",
        ),
        ("a large message", "/users", user | {"full_name": "x" * 100_000}, 413, "body"),
        ("a wrong username", "/users", user | {"username": "two words"}, 400, "username"),
        ("a wrong full name", "/users", user | {"full_name": "a\0b"}, 400, "full_name"),
        ("a wrong email address", "/users", user | {"email": "nowhere"}, 400, "email"),
        ("a long password", "/users", user | {"password": SECRET * 100}, 400, "password"),
        ("a wrong hash", "/users", without(user, "password") | {"password_hash": SECRET}, 400, "password_hash"),
        ("an unknown attribute", "/users", user | {"attributes": {"pin": SECRET}}, 400, "attributes.pin"),
        ("an attribute's type", "/users", user | {"attributes": {"title": {"a": SECRET}}}, 400, "attributes.title"),
        ("a wrong group name", "/groups", {"name": "a\0b"}, 400, "name"),
        ("a wrong duration", "/groups/staff/members", {"members": ["ana"], "duration": SECRET}, 400, "duration"),
        ("a wrong time", "/groups/staff/members", {"members": ["ana"], "expire_time": SECRET}, 400, "expire_time"),
        ("a wrong key", "/apps", app | {"keys": [SECRET]}, 400, ""),
        ("wrong metadata", "/apps", {"name": "new", "everybody": True, "metadata": "<a>" * 20_000}, 400, ""),
        ("a wrong webhook secret", "/provisioning-targets", hook | {"secret": SECRET}, 400, "secret"),
        ("a wrong webhook header", "/provisioning-targets", hook | {"header": SECRET}, 400, "header"),
        ("a deep file", "/apply", b"a = " + b"[" * 50_000, 400, ""),
    ]
    for what, path, body, status, field in rows:
        began = time.monotonic()
        check_problem(what, api.send("POST", path, body), status, field)
        check(f"{what}: is quick", time.monotonic() - began < QUICK_S, True)

    # Neither body is ever completed.
    announced = api.send("POST", "/users", start, {"Content-Length": str(1 << 40)})
    check_problem("an announced terabyte", announced, 413, "body")
    chunk = b"%x\r\n%s\r\n" % (140_000, b" " * 140_000)
    check_problem("endless chunks", api.send("POST", "/users", chunk, {"Transfer-Encoding": "chunked"}), 413, "body")
    for query, field in [("limt=1", "limt"), ("limit=1&limit=2", "limit"), ("filter=%28", "filter")]:
        check_problem(f"the query {query}", api.send("GET", f"/users?{query}"), 400, field)
    check_problem("a vague dry run", api.send("DELETE", "/users/ana?dry_run=1"), 400, "dry_run")
    check_problem("a dry run in the body", api.send("DELETE", "/users/ana", {"dry_run": True}), 400, "body")
    check("the history after bad requests", changes(api), history)


def extremes(site: Site) -> None:
    """The earliest and latest times and the longest durations cause no server error"""
    times = ["0001-01-01T00:00:00Z", "1969-12-31T23:59:59.5Z", "9999-12-31T23:59:59Z", "+292277026596-01-01T00:00:00Z"]
    durations = ["0s", "1ns", "9223372036854775s", "9223372036854775807s", "18446744073709551615s"]
    rows: list[tuple[str, str, Json, str, list[str]]] = [
        ("POST", "/groups/staff/members", {"members": ["ana"]}, "expire_time", times),
        ("POST", "/groups/staff/members", {"members": ["ana"]}, "duration", durations),
        ("POST", "/service-accounts/backup/tokens", {}, "lifetime", durations),
        ("POST", "/apps/wiki/secrets", {}, "lifetime", durations),
        ("POST", "/users/ana/password-reset-links", {}, "lifetime", durations),
        ("PATCH", "/apps/wiki", {}, "refresh_token_lifetime", durations),
        ("PATCH", "/sources/hr", {}, "every", durations),
    ]
    responses = {}
    for method, path, body, field, values in rows:
        for value in values:
            responses[f"{path} {field}={value}"] = site.api.send(method, f"{path}?dry_run=true", body | {field: value})
    for template, operations in site.api.get("/openapi.json")["paths"].items():
        name = {"groups": "staff", "apps": "wiki", "service-accounts": "backup"}.get(template.split("/")[1], "ana")
        for parameter in operations.get("get", {}).get("parameters", []):
            schema = parameter["schema"]
            values = times if schema.get("format") == "date-time" else durations if "examples" in schema else []
            for value in values if parameter["name"] != "wait" else []:
                path = re.sub(r"\{\w+\}", name, template) + "?" + urlencode({parameter["name"]: value})
                responses[path] = site.api.send("GET", path)
    for what, response in responses.items():
        check(f"{what}: {response.body[:200]!r}", response.status < 500 and b"unknown field" not in response.body, True)


def wrong_types(site: Site) -> None:
    """Every JSON body rejects an unknown key, and a wrong type in each of its fields"""
    api = Api(f"http://127.0.0.1:{PROXY_PORT}", site.cluster.authority, site.api.token, {"X-Forwarded-Proto": "https"})
    count = 0
    for method, template, schema in json_bodies(api.get("/openapi.json")):
        path = re.sub(r"\{\w+\}", "1", template) + "?dry_run=true"
        check_problem(f"{method} {template}", api.send(method, path, {"unknown": SECRET}), 400, "unknown")
        required = {key: [] if schema["properties"][key].get("type") == "array" else "1" for key in schema["required"]}
        for key, field in schema["properties"].items():
            kind = field.get("anyOf", [field])[0].get("type")
            response = api.send(method, path, required | {key: [SECRET] if kind == "string" else SECRET})
            # A required field whose placeholder is invalid may be reported first.
            named = response.json().get("field") if response.status == 400 else None
            check_problem(f"{method} {template}: {key}", response, 400, named if named in required else key)
            count += 1
    assert count > 200, f"only {count} fields were found"


def json_bodies(document: Json) -> Iterator[tuple[str, str, Json]]:
    """Yields the method, path and schema of each operation whose body has fixed fields."""
    for template, operations in document["paths"].items():
        for method, operation in operations.items():
            if content := operation.get("requestBody", {}).get("content", {}).get("application/json"):
                name = content["schema"].get("$ref", "").rpartition("/")[2]
                if schema := document["components"]["schemas"].get(name):
                    yield method.upper(), template, schema


def apps_like_cli(site: Site) -> None:
    """An app from a preset, SAML metadata or a metadata document equals the one that the CLI creates"""
    api = site.api
    metadata = SAML_METADATA.replace("crm.test", "twin.test")
    url = DOCUMENT_URL.replace("assistant.test", "twin.test")
    document = DOCUMENT.replace("assistant.test", "twin.test")
    metadata_file = site.folder / "metadata.xml"
    metadata_file.write_text(metadata)
    document_file = site.folder / "client.json"
    document_file.write_text(document)
    rows: list[tuple[Json, list[str]]] = [
        ({"preset": "grafana", "url": "https://twin.test"}, ["--preset", "grafana", "--url", "https://twin.test"]),
        ({"preset": "kubelogin"}, ["--preset", "kubelogin"]),
        ({"preset": "sentry", "tenant": "corp"}, ["--preset", "sentry", "--tenant", "corp"]),
        ({"metadata": metadata}, ["--metadata", str(metadata_file)]),
        ({"document": url, "document_content": document}, ["--document", url, "--document-file", str(document_file)]),
    ]

    def read_and_remove() -> tuple[Json, Json]:
        app, account = api.get("/apps/twin"), api.get("/service-accounts/twin")
        api.call("DELETE", "/apps/twin")
        api.call("DELETE", f"/deleted-accounts/{app['id']}")
        return without(app, "id", "create_time", *VERSIONS), account["attributes"]

    for options, flags in rows:
        api.call("POST", "/apps", {"name": "twin", "groups": ["staff"]} | options)
        if preset := options.get("preset"):
            setup = api.get(f"/apps/twin/setup?preset={preset}")
            check(f"steps of {preset}", (setup["presets"], bool(setup["notes"])), ([preset], True))
        app, attributes = read_and_remove()
        site.cluster.run("app", "create", "twin", "--group", "staff", *flags)
        cli_app, cli_attributes = read_and_remove()
        check(f"app with {flags[:2]}", app, cli_app)
        check(f"attributes with {flags[:2]}", attributes, cli_attributes)


def contradictions(site: Site) -> None:
    """Contradictory options are rejected, and leave nothing behind"""
    api = site.api
    history = changes(api)
    login = {"redirect_uris": ["https://odd.test/callback"], "groups": ["staff"]}
    saml = login | {"saml_entity": "https://odd.test/saml"}
    rows: list[Json] = [
        {},
        without(login, "groups"),
        login | {"everybody": True},
        login | {"scopes": {"read": ["staff"]}},
        login | {"saml_relay_state": "/home"},
        login | {"public": True, "keys": [JWKS]},
        login | {"public": True, "workloads": ["k8s:odd"]},
        login | {"public": False, "registration": True},
        login | {"mapped_claims": ["a={nothing}"]},
        login | {"tenant": "corp"},
        saml | {"public": True},
        saml | {"calls": ["billing"]},
        {"calls": ["billing"], "public": True},
        {"calls": ["billing"], "pushed_requests": True},
        {"calls": ["billing"], "refresh_token_lifetime": "8h"},
        {"preset": "grafana", "groups": ["staff"]},
        {"preset": "aws", "groups": ["staff"]},
        {"document": "https://odd.test/client.json", "groups": ["staff"]},
        {"document": "https://odd.test/client.json", "document_content": DOCUMENT, "groups": ["staff"]},
    ]
    for options in rows:
        check_problem(f"an app with {options}", api.send("POST", "/apps", {"name": "odd"} | options), 400)
    updates: Json = {"wiki": {"saml_entity": "https://odd.test"}, "reports": {"public": True}}
    for name, options in updates.items():
        check_problem(f"{name} with {options}", api.send("PATCH", f"/apps/{name}", options), 400)
    check("the history after contradictions", changes(api), history)

    # These collide with other objects, which may show only while the app is being created.
    groups = api.get("/groups/staff")["attributes"]
    rows = [
        login | {"groups": ["staff", "nobody"]},
        login | {"client_ids": ["WikiClient"]},
        saml | {"saml_entity": "https://crm.test/saml"},
        {"api": "https://billing.test", "scopes": {"read": ["staff"]}},
    ]
    for options in rows:
        response = api.send("POST", "/apps", {"name": "odd"} | options)
        check(f"an app with {options} is rejected", response.status in (400, 404, 409), True)
        check_problem(f"the account after {options}", api.send("GET", "/service-accounts/odd"), 404)
        check(f"the group after {options}", api.get("/groups/staff")["attributes"], groups)
    check("the name is still free", api.send("POST", "/apps", {"name": "odd"} | login).status, 201)


TESTS: list[Callable[[Site], None]] = [
    round_trips,
    export_warnings,
    ports,
    patches,
    etags,
    retries,
    stored_secrets,
    errors,
    bad_bodies,
    extremes,
    wrong_types,
    apps_like_cli,
    contradictions,
    cursors,
    events,
]

if __name__ == "__main__":
    main()
