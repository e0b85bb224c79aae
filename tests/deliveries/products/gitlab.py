"""GitLab, self-managed."""

from __future__ import annotations

import uuid
from collections.abc import Iterable

from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import Filter, Operation, RefusalError, require
from products.state import Step, joined_name, member_ids

ERROR = 412


class GitLab(Mock):
    """Takes `externalId` as the id. Users have no PUT, and each PATCH that does not block a user unblocks her.

    Source: copies of gitlab-org/gitlab: ee/lib/api/scim/instance_scim.rb, ee/lib/api/helpers/scim_helpers.rb, the
    classes ScimFinder, ParamsParser, ProvisioningService and GroupSync*Service, and "Instance SCIM API" in the manual.
    Later code also removes members by filter, and refuses a new group name instead of ignoring it.

    Assumed: 412 for GitLab's general error, 405 for PUT, and that groups are found only by `displayName`.
    Not modelled: members change in a background job.
    """

    name = "gitlab"
    base_path = "/api/scim/v2/application"
    impossible = frozenset({Step.CHANGE, Step.RENAME})
    user_filters = ("id", "externalId", "userName")
    group_filters = ("displayName",)
    default_count = 20
    shows_patched = False
    removes_by_value = True
    # Names of the SAML group links. SCIM creates no group, but gives an id to a link.
    links: frozenset[str] = frozenset()

    def prepare(self, groups: Iterable[str]) -> None:
        self.links = frozenset(groups)

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint not in ("Users", "Groups"):
            return 404, {"error": "404 Not Found"}
        if (method, endpoint) == ("PUT", "Users"):
            return 405, {"error": "405 Not Allowed"}
        return super().route(method, endpoint, resource_id, query, body)

    def search(self, kind: Kind, query: Query) -> list[Json]:
        found = super().search(kind, query)
        if not found and kind is Kind.USER and query.get("filter", "").startswith("userName "):
            by_address = Filter("emails", Filter.parse(query["filter"]).value)
            return [user for user in self.users.values() if by_address.matches(user)]
        return found

    def search_unsupported(self, selection: Filter) -> list[Json]:
        raise RefusalError(ERROR, f"cannot filter by {selection.attribute}")

    def show_user(self, user: Json) -> Json:
        del user["externalId"]
        user["name.formatted"] = user.pop("name")["formatted"]
        return user

    def new_user(self, body: Json) -> Json:
        emails = [email for email in body.get("emails", []) if email.get("type") == "work" or email.get("primary")]
        name = {"formatted": body.get("name", {}).get("formatted") or joined_name(body)}
        require(body | {"emails": emails, "name": name}, "externalId", "userName", "emails", status=ERROR)
        require(name, "formatted", status=ERROR)
        return self.users.get(body["externalId"]) or {
            "id": body["externalId"],
            "externalId": body["externalId"],
            "userName": body["userName"].partition("@")[0],
            "name": name,
            "emails": [{"type": "work", "value": emails[0]["value"], "primary": True}],
        }

    def new_group(self, body: Json) -> Json:
        name = body["displayName"]
        if name not in self.links:
            raise RefusalError(ERROR, f"no SAML group link is named {name}")
        try:
            group_id = str(uuid.UUID(body.get("externalId") or self.new_id()))
        except ValueError:
            raise RefusalError(ERROR, "externalId is not a UUID") from None
        self.groups = {
            key: group for key, group in self.groups.items() if key == group_id or group["displayName"] != name
        }
        return self.groups.get(group_id) or {"id": group_id, "displayName": name}

    def replace_group(self, group: Json, body: Json) -> None:
        require(body, "displayName")
        group["members"] = body.get("members", [])

    def patch(self, kind: Kind, resource: Json, operations: list[Operation]) -> None:
        if kind is Kind.GROUP:
            super().patch(kind, resource, operations)
            return
        # Of an operation without a path, only the first attribute is read.
        read = [operation.split()[0] for operation in operations if operation.op != "remove"]
        changes = {operation.path: operation.value for operation in read}
        resource["active"] = str(changes.get("active")).lower() != "false"

    def patch_group(self, group: Json, operation: Operation) -> None:
        if operation.op == "replace":
            raise RefusalError(400, "op must be `add` or `remove`")
        if operation.path == "members" and isinstance(operation.value, list):
            super().patch_group(group, operation)

    def delete(self, kind: Kind, resource: Json) -> None:
        if kind is Kind.USER:
            resource["active"] = False
        else:
            super().delete(kind, resource)

    def check_group(self, group: Json) -> None:
        group["members"] = [{"value": member} for member in member_ids(group) if member in self.users]
        super().check_group(group)
