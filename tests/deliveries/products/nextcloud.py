"""Nextcloud with the app scimserviceprovider."""

from __future__ import annotations

from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import MESSAGES, Filter, RefusalError, require
from products.state import Step, member_ids


class Nextcloud(Mock):
    """Has no PATCH, and its PUT never removes a member. Names are ids.

    Source: rawtaz/scimserviceprovider at 8f9b120: appinfo/routes.php, and Controller, Service, Repositories, Adapter,
    Middleware and Responses in lib. Discovery is outside the base path for tokens.

    Assumed: 405 for PATCH; 400 for a PUT without `active`; a taken user name raises an exception, which the app
    answers with 400; a filter by an attribute that is not shown finds nothing.
    """

    name = "nextcloud"
    base_path = "/index.php/apps/scimserviceprovider/bearer"
    impossible = frozenset({Step.LEAVE})
    unique_group_names = False

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint not in ("Users", "Groups"):
            return 404, "<!DOCTYPE html><title>Page not found</title>"
        if method == "PATCH":
            return 405, None
        return super().route(method, endpoint, resource_id, query, body)

    def search_unsupported(self, _selection: Filter) -> list[Json]:
        return []

    def page(self, kind: Kind, found: list[Json], _query: Query) -> Json:
        shown = [self.show(kind, resource) for resource in found]
        return {
            "schemas": [f"{MESSAGES}:ListResponse"],
            "startIndex": 1,
            "Resources": shown,
            "totalResults": len(shown),
        }

    def show_user(self, user: Json) -> Json:
        return user | {"name": {"formatted": user["displayName"]}}

    def new_user(self, body: Json) -> Json:
        require(body, "userName")
        name = body["userName"]
        if name.lower() in map(str.lower, self.users):
            raise RefusalError(400, "the user name is taken")
        user = {"id": name, "userName": name, "displayName": name, "externalId": body.get("externalId", "")}
        self.replace_user(user, {"active": True} | body)
        return user

    def new_group(self, body: Json) -> Json:
        require(body, "displayName")
        if body["displayName"] in self.groups:
            raise RefusalError(409, "the group exists")
        group = {"id": body["displayName"]}
        self.replace_group(group, body)
        return group

    def replace_user(self, user: Json, body: Json) -> None:
        if "active" not in body:
            raise RefusalError(400, "active is required")
        user["active"] = body["active"]
        if body.get("displayName"):
            user["displayName"] = body["displayName"]
        if body.get("emails"):
            user["emails"] = [{"value": body["emails"][0]["value"], "primary": True}]

    def replace_group(self, group: Json, body: Json) -> None:
        group["displayName"] = body.get("displayName")
        members = member_ids(group) + member_ids(body)
        group["members"] = [{"value": member} for member in members if member in self.users]
