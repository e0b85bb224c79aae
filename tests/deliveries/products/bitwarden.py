"""Bitwarden."""

from __future__ import annotations

from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import Filter, Operation, RefusalError, require
from products.state import Step, address


class Bitwarden(Mock):
    """A user is an address, a status and an `externalId`. Members are never shown. What it cannot do, it ignores.

    Source: bitwarden/server, bitwarden_license/src/Scim: Controllers/v2, Users, Groups and Models. Where the versions
    of a file differ, this is the stricter one: a list needs both `startIndex` and `count`.

    Assumed: there are no endpoints for discovery.
    """

    name = "bitwarden"
    base_path = "/v2/example"
    impossible = frozenset({Step.CHANGE})
    user_filters = ("userName", "externalId")
    group_filters = ("displayName", "externalId")
    shows_patched = False
    removes_by_value = True
    unique_group_names = False

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint not in ("Users", "Groups"):
            return 404, None
        return super().route(method, endpoint, resource_id, query, body)

    def search(self, kind: Kind, query: Query) -> list[Json]:
        if "filter" not in query and not {"startIndex", "count"} <= set(query):
            return []
        return super().search(kind, query)

    def search_unsupported(self, _selection: Filter) -> list[Json]:
        return []

    def show_user(self, user: Json) -> Json:
        # The name is that of the person's own Bitwarden account, which an invited person has not yet got.
        return user | {"displayName": None}

    def show_group(self, group: Json) -> Json:
        del group["members"]
        return group

    def new_user(self, body: Json) -> Json:
        require(body, "emails", "active")
        mail = str(address(body)).lower()
        user = {
            "externalId": body.get("externalId") or body.get("userName"),
            "userName": mail,
            "emails": [{"primary": True, "value": mail, "type": "work"}],
        }
        return super().new_user(user)

    def new_group(self, body: Json) -> Json:
        # POST and PUT take members only from Okta.
        return super().new_group({"displayName": body.get("displayName"), "externalId": body.get("externalId")})

    def replace_user(self, user: Json, body: Json) -> None:
        user["active"] = body.get("active", False)

    def replace_group(self, group: Json, body: Json) -> None:
        group["displayName"] = body.get("displayName")

    def patch_user(self, user: Json, operation: Operation) -> None:
        if operation.op != "replace":
            return
        for part in operation.split():
            if part.path == "active":
                user["active"] = str(part.value).lower() == "true"
            elif part.path == "externalId":
                user["externalId"] = part.value

    def patch_group(self, group: Json, operation: Operation) -> None:
        if operation.path == "members" and not isinstance(operation.value, list):
            raise RefusalError(500, "value is not an array")
        if operation.attribute == "members":
            super().patch_group(group, operation)
        elif operation.op == "replace":
            for part in operation.split():
                if part.path == "displayName":
                    part.apply(group)

    def check_user(self, user: Json) -> None:
        self.require_unique(Kind.USER, user, "externalId")
        super().check_user(user)

    def check_group(self, group: Json) -> None:
        self.require_unique(Kind.GROUP, group, "externalId")
        super().check_group(group)
