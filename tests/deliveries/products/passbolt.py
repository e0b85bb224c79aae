"""Passbolt."""

from __future__ import annotations

from scim_client import Json

from products.mock import Mock, Query, Response
from products.protocol import SCHEMAS, Filter, Operation, RefusalError, keep_only, require
from products.state import GROUP_STEPS, address, joined_name

PATCHABLE = ("externalId", "userName", "name.givenName", "name.familyName", "active")


class Passbolt(Mock):
    """Finds users only by `userName`, and answers invalid ones with 409. Lists groups as a type, but has none.

    Source: passbolt/passbolt_api, plugins/PassboltEe/Scim/src/Utility: Resource/UserScimResource.php,
    Object/ListResponse.php, ScimResources.php and ScimResourceTypes.php.

    Assumed: the base path; 500 for the exception that other filters raise; both parts of the name are required.
    """

    name = "passbolt"
    base_path = "/scim/v2/example"
    has_preset = False
    impossible = GROUP_STEPS
    user_filters = ("userName",)
    default_count = 25

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint == "Groups":
            raise RefusalError(400, "Groups is no valid resource type")
        if method in ("POST", "PUT") and f"{SCHEMAS}:User" not in body.get("schemas", []):
            raise RefusalError(400, "invalid schema")
        return super().route(method, endpoint, resource_id, query, body)

    def search_unsupported(self, selection: Filter) -> list[Json]:
        raise RefusalError(500, f"cannot filter by {selection.attribute}")

    def show_user(self, user: Json) -> Json:
        user["name"]["formatted"] = joined_name(user)
        return user

    def new_user(self, body: Json) -> Json:
        mail = address({"emails": [email for email in body.get("emails", []) if email.get("type") == "work"]})
        if not mail:
            raise RefusalError(409, "no address of the type `work`", "invalidValue")
        if mail in map(address, self.users.values()):
            raise RefusalError(409, "the address is taken", "uniqueness")
        return super().new_user(body | {"emails": [{"primary": True, "type": "work", "value": mail}]})

    def replace_user(self, user: Json, body: Json) -> None:
        super().replace_user(user, {"active": False} | body | {"emails": user["emails"]})

    def patch_user(self, user: Json, operation: Operation) -> None:
        for part in operation.split():
            if part.path == "emails":
                raise RefusalError(400, "the address cannot change", "mutability")
            if (part.op, part.path) == ("remove", "active"):
                user["active"] = False
            # `add` sets only what is empty, and only `externalId` can be.
            elif part.path in PATCHABLE and (
                part.op != "add" or (part.path == "externalId" and not user.get(part.path))
            ):
                part.apply(user)

    def check_user(self, user: Json) -> None:
        require(user, "name.givenName", "name.familyName", status=409)
        keep_only(user, "externalId", "userName", "name", "emails", "active")
        keep_only(user["name"], "givenName", "familyName")
        super().check_user(user)
