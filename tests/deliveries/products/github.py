"""A GitHub organisation."""

from __future__ import annotations

from receivers import Request
from scim_client import Json

from products.mock import Kind, Mock, Query, Response
from products.protocol import Operation, RefusalError, keep_only, require
from products.state import GROUP_STEPS


class GitHub(Mock):
    """Has no groups, needs both parts of a name, and deletes a user who is deactivated.

    Source: docs.github.com/enterprise-cloud@latest/rest/scim/scim.

    Assumed: 404 for all endpoints that the page does not list; 400 for a filter in a path, and for a boolean as an
    operation's value, which the page's schema does not allow; 403 without a User-Agent.
    """

    name = "github"
    base_path = "/scim/v2/organizations/example"
    impossible = GROUP_STEPS
    user_filters = ("id", "userName", "emails", "externalId")

    def check_headers(self, request: Request) -> None:
        super().check_headers(request)
        if not request.headers["User-Agent"]:
            raise RefusalError(403, "no User-Agent")

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint != "Users":
            return 404, {"message": "Not Found"}
        return super().route(method, endpoint, resource_id, query, body)

    def patch_user(self, user: Json, operation: Operation) -> None:
        if operation.has_filter:
            raise RefusalError(400, "a path cannot have a filter", "invalidPath")
        if isinstance(operation.value, bool):
            raise RefusalError(400, "a value must be an object, an array or a string", "invalidValue")
        super().patch_user(user, operation)

    def check_user(self, user: Json) -> None:
        require(user, "name.givenName", "name.familyName", "emails")
        keep_only(user, "externalId", "userName", "displayName", "name", "emails", "active")
        super().check_user(user)
        if not user["active"]:
            self.delete(Kind.USER, user)
