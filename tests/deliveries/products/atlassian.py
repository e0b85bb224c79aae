"""Atlassian's user provisioning API."""

from __future__ import annotations

from scim_client import Json

from products.mock import Mock
from products.protocol import Operation, RefusalError, require
from products.state import Step


class Atlassian(Mock):
    """Never renames a group, and finds groups only by name.

    Source: developer.atlassian.com/cloud/admin/user-provisioning/rest, and its descriptions of the operations as the
    client libraries go-atlassian and jira.js repeat them.

    Assumed: 400 for another group name and for other filters.
    """

    name = "atlassian"
    base_path = "/scim/directory/example"
    impossible = frozenset({Step.RENAME})
    user_filters = ("userName", "externalId")
    group_filters = ("displayName",)

    def replace_group(self, group: Json, body: Json) -> None:
        refuse_renaming(group["displayName"], body)
        super().replace_group(group, body)

    def patch_group(self, group: Json, operation: Operation) -> None:
        name = group["displayName"]
        super().patch_group(group, operation)
        refuse_renaming(name, group)

    def check_user(self, user: Json) -> None:
        require(user, "emails", "emails.primary")
        super().check_user(user)


def refuse_renaming(name: str, group: Json) -> None:
    if group.get("displayName") != name:
        raise RefusalError(400, "displayName is immutable", "mutability")
