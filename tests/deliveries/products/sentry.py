"""Sentry."""

from __future__ import annotations

import secrets

from scim_client import Json

from products.mock import Kind, Mock, Query, Response, remove_members
from products.protocol import Filter, Operation, RefusalError, require, require_address
from products.state import Step

LARGEST_PATCH = 100


class Sentry(Mock):
    """A user is only an address, and is deleted by deactivation. A removal by value removes only its first member.

    Source: getsentry/sentry: members.py, teams.py and utils.py in src/sentry/core/endpoints/scim, and
    src/sentry/api/serializers/models/organization_member/scim.py.

    Assumed: the base path, and the content of the discovery endpoints. Not modelled: roles and slugs.
    """

    name = "sentry"
    base_path = "/api/0/organizations/example/scim/v2"
    options = ("--user-name", "mail")
    impossible = frozenset({Step.CHANGE})
    user_filters = ("userName",)
    group_filters = ("displayName",)
    largest_count = 100
    shows_patched = False

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if (method, endpoint) == ("PUT", "Groups"):
            raise RefusalError(405, "teams have no PUT")
        operations = body.get("Operations", [])
        if len(operations) > LARGEST_PATCH:
            raise RefusalError(400, "too many operations")
        if (method, endpoint) == ("PATCH", "Groups"):
            for index, operation in enumerate(map(Operation.parse, operations)):
                if operation.op == "replace" and operation.path not in (None, "members", "displayName"):
                    # The operations before this one stay in effect.
                    super().route(method, endpoint, resource_id, query, {"Operations": operations[:index]})
                    return 400, RefusalError(400, f"cannot replace {operation.path}").body
        return super().route(method, endpoint, resource_id, query, body)

    def show_user(self, user: Json) -> Json:
        emails = [{"primary": True, "value": user["userName"], "type": "work"}]
        return user | {"name": {"givenName": "N/A", "familyName": "N/A"}, "emails": emails, "sentryOrgRole": "member"}

    def new_id(self) -> str:
        return str(secrets.randbits(48))

    def new_user(self, body: Json) -> Json:
        require(body, "userName")
        require_address(body["userName"])
        return super().new_user({"userName": body["userName"]})

    def new_group(self, body: Json) -> Json:
        return super().new_group({"displayName": body["displayName"]})

    def replace_user(self, user: Json, body: Json) -> None:
        """Changes only the role, and ignores `active`."""

    def patch(self, kind: Kind, resource: Json, operations: list[Operation]) -> None:
        if kind is Kind.GROUP:
            super().patch(kind, resource, operations)
            return
        for operation in operations:
            is_boolean = str(operation.value).lower() in ("true", "false")
            if operation.op != "replace" or not (is_boolean or isinstance(operation.value, dict)):
                raise RefusalError(400, "only a boolean or an object can be replaced")
        changes = {part.path: part.value for part in operations[0].split()}
        if str(changes.get("active")).lower() != "false":
            raise RefusalError(400, "a member can only be deactivated")
        self.delete(kind, resource)

    def patch_group(self, group: Json, operation: Operation) -> None:
        if operation.path is None:
            if operation.op != "replace":
                raise RefusalError(500, "no path")
            group["displayName"] = operation.value["displayName"]
        elif operation.op == "remove" and operation.attribute == "members":
            if operation.value is None:
                member = str(Filter.parse(operation.path.removeprefix("members[").removesuffix("]")).value)
            else:
                member = operation.value[0]["value"]
            self.require_users([member], status=404)
            remove_members(group, [member])
        elif operation.path == "members":
            self.require_users([member["value"] for member in operation.value], status=404)
            operation.apply(group)
        elif operation.op == "replace":
            operation.apply(group)
