#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests which access tokens the admin API accepts, and that it rejects them as soon as their basis is gone.

Each token is tried in the JSON API, in gRPC and in SCIM. Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import base64
import json
import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from cli_login import check_command_line
from oauth_site import PASSWORD, Response, Site, start_site
from workload_issuer import MAIN_BRANCH, WorkloadIssuer

from testkit import Browser
from testkit.checks import expect

ADMIN_API = "quorid:admin"
BILLING = "https://billing.example.org"
# Results of one request each in the JSON API, gRPC and SCIM.
ALLOWED = ("allowed",) * 3
UNAUTHENTICATED = ("unauthenticated",) * 3
DENIED = ("denied",) * 3
HTTP_RESULTS = {200: "allowed", 201: "allowed", 401: "unauthenticated", 403: "denied"}
GRPC_RESULTS = {0: "allowed", 16: "unauthenticated", 7: "denied"}


def main() -> None:
    with start_site() as site:
        api = AdminApi(site)
        api.admin("POST", "/apps", {"name": "billing", "api": BILLING, "everybody": True})
        check_scopes(api)
        check_other_tokens(api)
        check_revocations(api)
        check_workloads(api)
        check_created_secrets(api)
        check_command_line(site)


def check_scopes(api: AdminApi) -> None:
    app = api.add_app("scopes")
    writer = app.token(scope="admin:write")
    expect("a write token reads and writes", (api.read(writer), api.write(writer)), (ALLOWED, ALLOWED))
    reader = app.token(scope="admin:read")
    expect("a read token reads, but cannot write", (api.read(reader), api.write(reader)), (ALLOWED, DENIED))
    for path, document in (("/groups?dry_run=true", {"name": "new"}), ("/apps/billing/secrets", {}), ("/apply", {})):
        expect(f"it cannot POST {path}", api.call(reader, "POST", path, document).status, 403)


def check_other_tokens(api: AdminApi) -> None:
    """All accounts here have the Admin role, so only the token can be the reason for a denial."""
    site = api.site
    without_calls = api.add_app("no-calls", calls=[], api="https://orders.example.org", everybody=True)
    for app in (without_calls, api.add_app("other-calls", calls=["billing"])):
        for form in ({"scope": "admin:write"}, {"resource": f"{site.cluster.issuer}/api/v1"}):
            response = app.request_token(**form)
            expect(
                f"the app `{app.name}` gets no token for {form}",
                (response.status, "error" in response.body),
                (400, True),
            )

    token = api.add_app("two-apis", calls=[ADMIN_API, "billing"]).token(resource=BILLING)
    expect("a token for another API is rejected", (api.read(token), api.write(token)), (UNAUTHENTICATED,) * 2)

    api.admin("POST", "/users", {"username": "ana", "full_name": "Ana Lima", "password": PASSWORD})
    portal = api.add_app("portal", redirect_uris=["https://portal.example.org/callback"], everybody=True)
    browser = Browser(site.cluster.authority)
    site.log_in(browser, "ana", portal.name, portal.secret)
    site.set_up_mfa(browser)
    api.admin("POST", "/groups/admins/members", {"members": ["ana"]})
    tokens = site.log_in(browser, "ana", portal.name, portal.secret, "openid admin:write")
    expect("an admin's login gives a token that writes", api.write(tokens["access_token"]), ALLOWED)
    expect("the ID token of that login is rejected", api.read(tokens["id_token"]), UNAUTHENTICATED)
    tokens = site.log_in(browser, "ana", portal.name, portal.secret)
    expect("a login without an admin scope gives no access", api.read(tokens["access_token"]), UNAUTHENTICATED)


def check_revocations(api: AdminApi) -> None:
    def revoke_at_endpoint(app: App, token: str) -> None:
        assert api.site.oauth("revoke", client_id=app.name, client_secret=app.secret, token=token).status == 200

    removals: dict[str, Callable[[App, str], object]] = {
        "its revocation at the endpoint": revoke_at_endpoint,
        "its revocation by ID": lambda _, token: api.admin("DELETE", f"/tokens/{claims(token)['jti']}"),
        "revoking all tokens of the app": lambda app, _: api.admin("DELETE", f"/service-accounts/{app.name}/tokens"),
        "revoking the secret": lambda app, _: api.admin("DELETE", f"/apps/{app.name}/secrets/{app.secret_id}"),
        "removing the API from `calls`": lambda app, _: api.admin("PATCH", f"/apps/{app.name}", {"calls": ["billing"]}),
        "disabling the app": lambda app, _: api.admin("PATCH", f"/apps/{app.name}", {"attributes": {"disabled": True}}),
        "deleting the app": lambda app, _: api.admin("DELETE", f"/apps/{app.name}"),
    }
    bystander = api.add_app("bystander").token()
    for number, (what, remove) in enumerate(removals.items()):
        app = api.add_app(f"revoked-{number}")
        token = app.token()
        assert api.read(token) == ALLOWED
        remove(app, token)
        expect(f"a token is rejected after {what}", (api.read(token), api.write(token)), (UNAUTHENTICATED,) * 2)
    expect("the token of another app still works", api.write(bystander), ALLOWED)

    api.admin("DELETE", "/groups/admins/members/bystander")
    expect("it cannot write after its app has lost the role", api.write(bystander), DENIED)
    expect("or read what needs a role", api.call(bystander, "GET", "/export/users").status, 403)


def check_workloads(api: AdminApi) -> None:
    issuer = WorkloadIssuer(api.site.cluster)
    audience = api.site.cluster.issuer
    api.admin("POST", "/providers", {"name": "actions", "issuer": issuer.url})

    def exchange(app: str, assertion: str) -> Response:
        kind = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
        form = {"client_id": app, "client_assertion_type": kind, "client_assertion": assertion}
        return api.site.oauth("token", grant_type="client_credentials", **form)

    removals: dict[str, Callable[[str], object]] = {
        "removing the workload": lambda app: api.admin("PATCH", f"/apps/{app}", {"workloads": []}),
        "disabling the provider": lambda _: api.site.cluster.run("disable", "actions"),
    }
    for number, (what, remove) in enumerate(removals.items()):
        app = f"job-{number}"
        api.admin("POST", "/apps", {"name": app, "calls": [ADMIN_API], "workloads": [f"actions:{MAIN_BRANCH}"]})
        api.admin("POST", "/groups/admins/members", {"member_services": [app]})
        assertion = issuer.token(MAIN_BRANCH, audience)
        expect("the workload token itself is rejected", api.read(assertion), UNAUTHENTICATED)
        expect("one for another audience gets no token", exchange(app, issuer.token(MAIN_BRANCH, BILLING)).status, 401)
        token = exchange(app, assertion).body["access_token"]
        expect("a workload's access token writes", api.write(token), ALLOWED)
        remove(app)
        expect(f"it is rejected after {what}", (api.read(token), api.write(token)), (UNAUTHENTICATED,) * 2)
        expect("the workload gets no new one", exchange(app, issuer.token(MAIN_BRANCH, audience)).status, 401)


def check_created_secrets(api: AdminApi) -> None:
    app = api.add_app("creator")
    other = api.add_app("created")
    token = app.token()
    created = api.call(token, "POST", "/apps/created/secrets", {})
    expect("a token creates a secret for another app", created.status, 201)
    expect("the secret works", other.request_token(client_secret=created.body["secret"]).status, 200)
    creator = {"kind": "access_token", "id": claims(token)["jti"], "app_id": app.id, "origin_id": app.secret_id}
    expect("it records its creator", api.admin("GET", "/apps/created/secrets")["secrets"][-1]["creator"], creator)

    for path, document in (
        ("/apps/creator/secrets", {}),
        (f"/apps/{app.id}/secrets", {}),
        ("/apps/creator/secrets?dry_run=true", {}),
        ("/apps/creator/secrets", {"secret": "0123456789abcdefghijklmnopqrstuvwxyz"}),
        ("/service-accounts/creator/tokens", {"scope": "write"}),
    ):
        expect(f"it creates no credential for itself: {path}", api.call(token, "POST", path, document).status, 403)
    secrets = [secret["id"] for secret in api.admin("GET", "/apps/creator/secrets")["secrets"]]
    expect("its app still has only the first secret", secrets, [app.secret_id])


@dataclass(frozen=True)
class App:
    """A confidential client with the Admin role."""

    site: Site
    name: str
    id: str
    secret: str
    secret_id: str

    def request_token(self, **form: str) -> Response:
        client = {"client_id": self.name, "client_secret": self.secret}
        return self.site.oauth("token", grant_type="client_credentials", **(client | form))

    def token(self, **form: str) -> str:
        response = self.request_token(**form)
        assert response.status == 200, response
        return str(response.body["access_token"])


class AdminApi:
    """The three interfaces of the admin API, and an admin who sets up the tests."""

    def __init__(self, site: Site) -> None:
        self.site = site
        site.cluster.run("service", "create", "setup")
        site.cluster.run("group", "create", "admins", "--set", "role=operator", "--member", "setup")
        self._token = site.cluster.run("token", "create", "setup", "--scope", "write").strip()
        self._writes = 0

    def call(self, token: str, method: str, path: str, document: object = None) -> Response:
        return self.site.request(token, method, f"/api/v1{path}", document)

    def admin(self, method: str, path: str, document: object = None) -> Any:
        response = self.call(self._token, method, path, document)
        assert response.status < 300, f"{method} {path}: {response}"
        return response.body

    def add_app(self, name: str, **options: object) -> App:
        app = self.admin("POST", "/apps", {"name": name, "calls": [ADMIN_API], **options})
        secret = self.admin("POST", f"/apps/{name}/secrets", {})
        self.admin("POST", "/groups/admins/members", {"member_services": [name]})
        return App(self.site, name, app["id"], secret["secret"], secret["id"])

    def read(self, token: str) -> tuple[str, ...]:
        """Lists groups in each interface."""
        rest = self.call(token, "GET", "/groups")
        grpc = self._grpc(token, "ListDirectoryGroups", b"")
        return results(rest, grpc, self.site.request(token, "GET", "/scim/v2/Groups"))

    def write(self, token: str) -> tuple[str, ...]:
        """Creates a group in each interface."""
        self._writes += 1
        rest = self.call(token, "POST", "/groups", {"name": f"rest-{self._writes}"})
        # `CreateDirectoryGroupRequest.group.name`
        grpc = self._grpc(token, "CreateDirectoryGroup", field(1, field(2, f"grpc-{self._writes}".encode())))
        group = {"schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"], "displayName": f"scim-{self._writes}"}
        return results(rest, grpc, self.site.request(token, "POST", "/scim/v2/Groups", group))

    def _grpc(self, token: str, method: str, message: bytes) -> int:
        """Calls a method of the service `Directory`, and returns its status."""
        cluster = self.site.cluster
        command = ["curl", "-sS", "--http2", "--data-binary", "@-", "--dump-header", "-", "--output", os.devnull]
        command += [
            "-H",
            "Content-Type: application/grpc",
            "-H",
            "TE: trailers",
            "-H",
            f"Authorization: Bearer {token}",
        ]
        command += [f"{cluster.issuer}/quorid.v1.Directory/{method}"]
        frame = b"\0" + len(message).to_bytes(4) + message
        done = subprocess.run(command, input=frame, env=cluster.environment, capture_output=True, check=False)
        status = re.search(rb"^grpc-status: (\d+)", done.stdout, re.MULTILINE)
        assert status, done
        return int(status[1])


def results(rest: Response, grpc: int, scim: Response) -> tuple[str, ...]:
    return (
        HTTP_RESULTS.get(rest.status, str(rest)),
        GRPC_RESULTS.get(grpc, f"gRPC status {grpc}"),
        HTTP_RESULTS.get(scim.status, str(scim)),
    )


def field(number: int, value: bytes) -> bytes:
    """Encodes a Protobuf string or message of fewer than 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


def claims(token: str) -> dict[str, Any]:
    return dict(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "==")))


if __name__ == "__main__":
    main()
