"""Slack."""

from __future__ import annotations

import re

from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import Filter, Operation, RefusalError, keep_only, require
from products.state import address, member_ids

LONGEST_USER_NAME = 21


class Slack(Mock):
    """Rewrites user names, shows addresses without a type, and adds no deactivated user to a group.

    Source: docs.slack.dev/reference/scim-api.

    Assumed: `externalId` is not kept, since the page's examples all show it empty; the filters of version 1 hold for
    version 2, and groups are found by `displayName`; an address as `userName` loses its domain; the statuses of errors.
    """

    name = "slack"
    user_filters = ("userName", "email")
    group_filters = ("displayName",)
    default_count = 10

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if method in ("POST", "PUT", "PATCH") and not body.get("schemas"):
            raise RefusalError(400, "missing_schema_element")
        before = set(member_ids(self.groups.get(resource_id, {})))
        response = super().route(method, endpoint, resource_id, query, body)
        if endpoint == "Groups" and isinstance(response[1], dict):
            added = set(member_ids(response[1])) - before
            if any(not self.users[member]["active"] for member in added):
                raise RefusalError(400, "unable_to_add_deleted_or_guest_to_group")
        return response

    def search(self, kind: Kind, query: Query) -> list[Json]:
        if kind is Kind.USER and query.get("filter", "").startswith("email "):
            by_address = Filter("emails", Filter.parse(query["filter"]).value)
            return [user for user in self.users.values() if by_address.matches(user)]
        return super().search(kind, query)

    def show_user(self, user: Json) -> Json:
        return {"displayName": "", "title": ""} | user | {"externalId": "", "nickName": user["userName"]}

    def patch_user(self, user: Json, operation: Operation) -> None:
        # `remove` of all addresses leaves the primary one, which is the only one here.
        if (operation.op, operation.path) != ("remove", "emails"):
            super().patch_user(user, operation)

    def delete(self, kind: Kind, resource: Json) -> None:
        if kind is Kind.USER:
            resource["active"] = False
        else:
            super().delete(kind, resource)

    def check_user(self, user: Json) -> None:
        require(user, "userName", "emails")
        keep_only(user, "userName", "displayName", "name", "emails", "active", "title", "timezone", "preferredLanguage")
        user["userName"] = re.sub(r"[^\w.-]", "_", user["userName"].partition("@")[0].lower())
        if len(user["userName"]) > LONGEST_USER_NAME:
            raise RefusalError(400, "username_too_long")
        keep_only(user.setdefault("name", {}), "givenName", "familyName", "honorificPrefix")
        user["emails"] = [{"value": address(user), "primary": True}]
        if any(other is not user and address(other) == address(user) for other in self.users.values()):
            raise RefusalError(409, "email_taken")
        super().check_user(user)

    def check_group(self, group: Json) -> None:
        keep_only(group, "displayName", "members")
        super().check_group(group)
