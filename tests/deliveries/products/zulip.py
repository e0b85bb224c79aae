"""Zulip."""

from __future__ import annotations

import secrets

from scim_client import Json

from products.mock import Kind, Mock
from products.protocol import Filter, Operation, RefusalError, keep_only, require, require_address
from products.state import joined_name

# The paths that a PATCH can replace, and where this mock keeps them.
REPLACEABLE = {"userName": "userName", "name.formatted": "displayName", "active": "active"}


class Zulip(Mock):
    """A user is an address and one name. POST and PUT take the name's parts, but PATCH only `name.formatted`.

    Source: zulip/zulip: zerver/lib/scim.py, zerver/lib/scim_filter.py, the routes, and docs/production/scim.md, whose
    setting `name_formatted_included = False` this mock has. Filters and PATCH are those of django-scim2 0.23.0.

    Assumed: users cannot be deleted. Not modelled: roles and custom profile fields.
    """

    name = "zulip"
    options = ("--user-name", "mail")
    user_filters = ("userName", "active")
    group_filters = ("displayName",)
    default_count = 50
    removes_by_value = True

    def discover(self, endpoint: str) -> Json:
        raise RefusalError(501, f"{endpoint} is not implemented")

    def search_unsupported(self, _selection: Filter) -> list[Json]:
        return []

    def show_user(self, user: Json) -> Json:
        given, _, family = user["displayName"].partition(" ")
        return user | {"name": {"givenName": given, "familyName": family}, "role": "member"}

    def new_id(self) -> str:
        return str(secrets.randbits(48))

    def new_user(self, body: Json) -> Json:
        user = {"userName": body["userName"], "displayName": joined_name(body), "active": body.get("active")}
        require(user, "displayName", "active")
        return super().new_user(user)

    def replace_user(self, user: Json, body: Json) -> None:
        user["userName"] = body["userName"]
        user["displayName"] = joined_name(body) or user["displayName"]
        user["active"] = body.get("active", user["active"])

    def replace_group(self, group: Json, body: Json) -> None:
        group.update(body, id=group["id"])

    def patch_user(self, user: Json, operation: Operation) -> None:
        for part in operation.split():
            if part.op == "replace" and isinstance(part.value, dict):
                raise RefusalError(500, "an object as the value of a path")
            if part.op != "replace" or part.path not in REPLACEABLE:
                raise RefusalError(501, f"cannot {part.op} {part.path}")
            user[REPLACEABLE[part.path]] = part.value

    def patch_group(self, group: Json, operation: Operation) -> None:
        for part in operation.split():
            if part.attribute == "members":
                # Without a value, `remove` removes nobody.
                super().patch_group(group, Operation(part.op, part.path, part.value or []))
            elif (part.op, part.path) == ("replace", "displayName"):
                part.apply(group)
            elif (part.op, part.path) != ("replace", "id"):
                raise RefusalError(501, f"cannot {part.op} {part.path}")

    def delete(self, kind: Kind, _resource: Json) -> None:
        raise RefusalError(400 if kind is Kind.USER else 501, f"cannot delete a {kind.value}")

    def check_user(self, user: Json) -> None:
        require_address(user["userName"])
        super().check_user(user)

    def check_group(self, group: Json) -> None:
        keep_only(group, "displayName", "members")
        super().check_group(group)
