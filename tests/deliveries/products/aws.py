"""AWS IAM Identity Center."""

from __future__ import annotations

from receivers import Request
from scim_client import Json

from products.mock import Kind, Mock, Query
from products.protocol import Operation, RefusalError, require

PATCHABLE = {
    *("userName", "active", "externalId", "displayName", "nickName", "profileUrl", "title", "userType"),
    *("preferredLanguage", "locale", "timezone", "name", "emails", "addresses", "phoneNumbers"),
}
MEMBERS_PER_REQUEST = 100


class Aws(Mock):
    """Needs both parts of a name, never shows members, and pages only by cursor.

    Source: docs.aws.amazon.com/singlesignon/latest/developerguide, the pages CreateUser, PatchUser, ListUsers,
    CreateGroup, PatchGroup, ListGroups and "Supported API operations". The need for a User-Agent is in the changelog
    of Ping Identity's provisioner for this product.

    Assumed: the base path; a member can be removed by filter and by value; `startIndex` is ignored rather than refused;
    403 without a User-Agent. Not modelled: filters by membership.
    """

    name = "aws"
    base_path = "/tenant/scim/v2"
    user_filters = ("id", "userName", "externalId")
    largest_count = 100
    removes_by_value = True

    def check_headers(self, request: Request) -> None:
        super().check_headers(request)
        if request.command == "PATCH" and not request.headers["User-Agent"]:
            raise RefusalError(403, "no User-Agent")

    def page(self, kind: Kind, found: list[Json], query: Query) -> Json:
        count = int(query.get("count", self.default_count))
        start = int(query.get("cursor") or 1)
        page = super().page(kind, found, {"startIndex": str(start), "count": str(count)})
        if "cursor" in query:
            del page["totalResults"], page["startIndex"]
            if (following := start + page["itemsPerPage"]) <= len(found):
                page["nextCursor"] = str(following)
        return page

    def show_group(self, group: Json) -> Json:
        return group | {"members": []}

    def new_group(self, body: Json) -> Json:
        if len(body.get("members", [])) > MEMBERS_PER_REQUEST:
            raise RefusalError(400, "too many members")
        return super().new_group(body)

    def replace(self, kind: Kind, resource: Json, body: Json) -> None:
        if kind is Kind.GROUP:
            raise RefusalError(400, "groups have no PUT")
        super().replace(kind, resource, body)

    def patch(self, kind: Kind, resource: Json, operations: list[Operation]) -> None:
        operations = [part for operation in operations for part in operation.split()]
        paths = [operation.path for operation in operations]
        if paths.count("userName") > 1 or paths.count("active") > 1:
            raise RefusalError(400, "several operations on userName or active")
        memberships = [operation for operation in operations if operation.attribute == "members"]
        if sum(len(operation.value or []) or 1 for operation in memberships) > MEMBERS_PER_REQUEST:
            raise RefusalError(400, "too many members")
        super().patch(kind, resource, operations)

    def patch_user(self, user: Json, operation: Operation) -> None:
        removes_required = operation.op == "remove" and operation.path in ("userName", "active")
        if operation.attribute not in PATCHABLE or removes_required:
            raise RefusalError(400, f"cannot {operation.op} {operation.path}")
        super().patch_user(user, operation)

    def patch_group(self, group: Json, operation: Operation) -> None:
        if operation.attribute not in ("displayName", "externalId", "members"):
            raise RefusalError(400, f"cannot change {operation.path}")
        removes_all = operation.op == "remove" and not operation.value
        if operation.path == "members" and (operation.op == "replace" or removes_all):
            raise RefusalError(400, "cannot replace or remove all members")
        super().patch_group(group, operation)

    def check_user(self, user: Json) -> None:
        require(user, "displayName", "name.givenName", "name.familyName")
        emails = user.get("emails", [])
        if len(emails) > 1 or any("display" in email or not email.get("primary") for email in emails):
            raise RefusalError(400, "only one primary address without `display` is allowed")
        super().check_user(user)
