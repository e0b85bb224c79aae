"""Google Cloud Identity."""

from __future__ import annotations

from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import SCHEMAS, RefusalError, keep_only, require, require_address
from products.state import GROUP_STEPS

GROUP_EXTENSION = "urn:ietf:params:scim:schemas:extension:google:2.0:CloudIdentityGroup"


class Google(Mock):
    """Has no PUT, and lists nothing without a filter. A group needs an address in an extension of Google's own.

    Source: docs.cloud.google.com/identity/docs/scim/reference/rest: the resources Users and Groups, and their method
    `list`. The answer to PUT is in goauthentik/authentik#16678.

    Assumed: both parts of the name are required; a list has `Resources`, which the reference spells `resources`.
    """

    name = "google"
    base_path = "/v1/customers/example/v2"
    has_preset = False
    # No client that sends only the core schema can create a group.
    options = ("--user-name", "mail", "--no-groups")
    impossible = GROUP_STEPS
    user_filters = ("userName",)
    group_filters = ("displayName", "externalId")
    default_count = largest_count = 50

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if method == "PUT":
            return 404, "<!DOCTYPE html><title>Error 404</title>"
        if (method, endpoint) == ("POST", "Users") and body.get("schemas") != [f"{SCHEMAS}:User"]:
            raise RefusalError(400, "invalid schemas", "invalidValue")
        return super().route(method, endpoint, resource_id, query, body)

    def page(self, kind: Kind, found: list[Json], query: Query) -> Json:
        if "filter" not in query:
            raise RefusalError(400, "a filter is required", "tooMany")
        page = super().page(kind, found, {})
        del page["startIndex"], page["itemsPerPage"]
        return page

    def show_group(self, group: Json) -> Json:
        del group["members"]
        return group

    def check_user(self, user: Json) -> None:
        require(user, "userName", "name.givenName", "name.familyName")
        require_address(user["userName"])
        keep_only(user, "externalId", "userName", "displayName", "name", "emails", "active")
        others = [email for email in user.get("emails", []) if email["value"] != user["userName"]]
        user["emails"] = [{"value": user["userName"], "primary": True}]
        user["emails"] += [email | {"primary": False} for email in others]
        super().check_user(user)

    def check_group(self, group: Json) -> None:
        require(group.get(GROUP_EXTENSION, {}), "email")
        super().check_group(group)
