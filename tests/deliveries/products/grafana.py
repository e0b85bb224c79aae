"""Grafana Enterprise and Grafana Cloud."""

from __future__ import annotations

from scim_client import Json

from products.mock import Kind, Mock
from products.protocol import RefusalError, keep_only, require


class Grafana(Mock):
    """Needs `externalId` and an address of the type `work`, and ignores attributes that it does not use.

    Source: grafana/grafana, docs/sources/setup-grafana/configure-access/configure-scim-provisioning: the pages
    manage-users-teams, configure-scim-with-entraid and troubleshooting. The server's code is not public, and these
    pages describe no request but a search by `userName`. So this is the least certain of the mocks.

    Assumed: resources are found only by name, only the mapped attributes are kept, and DELETE deactivates a user.
    """

    name = "grafana"
    base_path = "/apis/scim.grafana.app/v0alpha1/namespaces/default"
    user_filters = ("userName",)
    group_filters = ("displayName",)

    def delete(self, kind: Kind, resource: Json) -> None:
        if kind is Kind.USER:
            resource["active"] = False
        else:
            super().delete(kind, resource)

    def check_user(self, user: Json) -> None:
        require(user, "externalId", "displayName")
        keep_only(user, "externalId", "userName", "displayName", "emails", "active")
        user["emails"] = [email for email in user.get("emails", []) if email.get("type") == "work"]
        if not user["emails"]:
            raise RefusalError(400, "an address of the type `work` is required", "invalidValue")
        super().check_user(user)

    def check_group(self, group: Json) -> None:
        require(group, "externalId")
        super().check_group(group)
