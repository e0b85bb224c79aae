"""A SCIM server in memory that follows RFC 7644."""

from __future__ import annotations

import copy
import json
import threading
import uuid
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from urllib.parse import parse_qsl, unquote, urlsplit

from receivers import Receiver, Request
from scim_client import Json

from products.protocol import MESSAGES, SCHEMAS, Filter, Operation, RefusalError, require
from products.state import State, Step, member_ids

Query = dict[str, str]
# A status, and a body: JSON, a web page, or none.
Response = tuple[int, Json | str | None]


class Kind(Enum):
    USER = "User"
    GROUP = "Group"


ENDPOINTS = {"Users": Kind.USER, "Groups": Kind.GROUP}


@dataclass(frozen=True)
class Exchange:
    method: str
    target: str
    body: str
    status: int

    def __str__(self) -> str:
        return f"{self.status} {self.method} {self.target} {self.body}"


class Mock(Receiver):
    """A request that is refused changes nothing. Each write ends in `check_user` or `check_group`."""

    name = "rfc"
    base_path = "/scim/v2"

    # What the trial needs to know.
    has_preset = True
    # Options of the receiver without which the product cannot work, unless it has a preset.
    options: tuple[str, ...] = ()
    impossible: frozenset[Step] = frozenset()

    user_filters: tuple[str, ...] = ("id", "externalId", "userName", "emails", "emails.value")
    group_filters: tuple[str, ...] = ("id", "externalId", "displayName")
    default_count = 100
    largest_count = 1000
    # Whether a PATCH is answered with the resource, or with 204.
    shows_patched = True
    # Whether `members` in a `remove` names those to remove.
    removes_by_value = False
    unique_group_names = True

    def __init__(self, token: str) -> None:
        self.token = token
        self.users: dict[str, Json] = {}
        self.groups: dict[str, Json] = {}
        self.exchanges: list[Exchange] = []
        self._lock = threading.Lock()
        super().__init__()
        self.url += self.base_path

    def prepare(self, groups: Iterable[str]) -> None:
        """Does what the product's administrator must do before these groups can be delivered."""

    def state(self) -> State:
        with self._lock:
            return State.from_resources(list(self.users.values()), list(self.groups.values()))

    # Requests

    def accept(self, request: Request) -> None:
        with self._lock:
            status, body = self._transact(request)
            self.exchanges.append(Exchange(request.command, unquote(request.path), request.body.decode(), status))
        if body is None:
            request.answer(status)
        elif isinstance(body, str):
            request.answer(status, body.encode(), {"Content-Type": "text/html"})
        else:
            request.answer(status, json.dumps(body).encode(), {"Content-Type": "application/scim+json"})

    def _transact(self, request: Request) -> Response:
        before = copy.deepcopy((self.users, self.groups))
        try:
            self.check_headers(request)
            url = urlsplit(request.path)
            if not url.path.startswith(f"{self.base_path}/"):
                raise RefusalError(404, "no such endpoint")
            endpoint, _, resource_id = url.path.removeprefix(f"{self.base_path}/").partition("/")
            query = dict(parse_qsl(url.query, keep_blank_values=True))
            return self.route(request.command, endpoint, unquote(resource_id), query, json.loads(request.body or "{}"))
        except RefusalError as error:
            refusal = error
        except (AttributeError, LookupError, TypeError, ValueError) as error:
            refusal = RefusalError(500, f"malformed request: {error!r}")
        self.users, self.groups = before
        return refusal.status, refusal.body

    def check_headers(self, request: Request) -> None:
        if request.headers["Authorization"] != f"Bearer {self.token}":
            raise RefusalError(401, "wrong token")
        if request.body and request.headers.get_content_type() not in ("application/scim+json", "application/json"):
            raise RefusalError(415, "unsupported media type")

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        kind = ENDPOINTS.get(endpoint)
        if kind is None:
            return 200, self.discover(endpoint)
        if not resource_id:
            if method == "GET":
                return 200, self.page(kind, self.search(kind, query), query)
            if method == "POST":
                return 201, self.show(kind, self.create(kind, body))
            raise RefusalError(405, f"{method} needs an id")
        resource = self.table(kind).get(resource_id)
        if resource is None:
            raise RefusalError(404, f"no such {kind.value}: {resource_id}")
        if method == "DELETE":
            self.delete(kind, resource)
            return 204, None
        if method == "PUT":
            self.replace(kind, resource, body)
            self.check(kind, resource)
        elif method == "PATCH":
            self.patch(kind, resource, [Operation.parse(operation) for operation in body["Operations"]])
            self.check(kind, resource)
            if not self.shows_patched:
                return 204, None
        elif method != "GET":
            raise RefusalError(405, f"{method} takes no id")
        return 200, self.show(kind, resource)

    def table(self, kind: Kind) -> dict[str, Json]:
        return self.users if kind is Kind.USER else self.groups

    # Reading

    def discover(self, endpoint: str) -> Json:
        if endpoint == "ServiceProviderConfig":
            return {
                "schemas": [f"{SCHEMAS}:ServiceProviderConfig"],
                "patch": {"supported": True},
                "filter": {"supported": True, "maxResults": self.largest_count},
                "authenticationSchemes": [{"type": "oauthbearertoken", "name": "Token", "description": "Bearer token"}],
            } | {feature: {"supported": False} for feature in ("bulk", "changePassword", "sort", "etag")}
        if endpoint == "ResourceTypes":
            types = [
                {"id": kind.value, "name": kind.value, "endpoint": f"/{path}", "schema": f"{SCHEMAS}:{kind.value}"}
                for path, kind in ENDPOINTS.items()
            ]
            return {"schemas": [f"{MESSAGES}:ListResponse"], "totalResults": len(types), "Resources": types}
        raise RefusalError(404, "no such endpoint")

    def search(self, kind: Kind, query: Query) -> list[Json]:
        resources = list(self.table(kind).values())
        if "filter" not in query:
            return resources
        selection = Filter.parse(query["filter"])
        if selection.attribute not in (self.user_filters if kind is Kind.USER else self.group_filters):
            return self.search_unsupported(selection)
        return [resource for resource in resources if selection.matches(resource)]

    def search_unsupported(self, selection: Filter) -> list[Json]:
        raise RefusalError(400, f"cannot filter by {selection.attribute}", "invalidFilter")

    def page(self, kind: Kind, found: list[Json], query: Query) -> Json:
        start = max(int(query.get("startIndex", 1)), 1)
        count = min(max(int(query.get("count", self.default_count)), 0), self.largest_count)
        shown = [self.show(kind, resource) for resource in found[start - 1 :][:count]]
        return {
            "schemas": [f"{MESSAGES}:ListResponse"],
            "totalResults": len(found),
            "startIndex": start,
            "itemsPerPage": len(shown),
            "Resources": shown,
        }

    def show(self, kind: Kind, resource: Json) -> Json:
        resource = copy.deepcopy(resource)
        shown = self.show_user(resource) if kind is Kind.USER else self.show_group(resource)
        return shown | {"schemas": [f"{SCHEMAS}:{kind.value}"], "meta": {"resourceType": kind.value}}

    def show_user(self, user: Json) -> Json:
        return user

    def show_group(self, group: Json) -> Json:
        return group

    # Writing

    def create(self, kind: Kind, body: Json) -> Json:
        resource = self.new_user(body) if kind is Kind.USER else self.new_group(body)
        self.table(kind)[resource["id"]] = resource
        self.check(kind, resource)
        return resource

    def new_id(self) -> str:
        return str(uuid.uuid4())

    def new_user(self, body: Json) -> Json:
        return body | {"id": self.new_id()}

    def new_group(self, body: Json) -> Json:
        return body | {"id": self.new_id()}

    def replace(self, kind: Kind, resource: Json, body: Json) -> None:
        if kind is Kind.USER:
            self.replace_user(resource, body)
        else:
            self.replace_group(resource, body)

    def replace_user(self, user: Json, body: Json) -> None:
        overwrite(user, body)

    def replace_group(self, group: Json, body: Json) -> None:
        overwrite(group, body)

    def patch(self, kind: Kind, resource: Json, operations: list[Operation]) -> None:
        for operation in operations:
            if kind is Kind.USER:
                self.patch_user(resource, operation)
            else:
                self.patch_group(resource, operation)

    def patch_user(self, user: Json, operation: Operation) -> None:
        operation.apply(user)

    def patch_group(self, group: Json, operation: Operation) -> None:
        if self.removes_by_value and operation.removes_by_value:
            remove_members(group, [member["value"] for member in operation.value])
        else:
            operation.apply(group)

    def delete(self, kind: Kind, resource: Json) -> None:
        del self.table(kind)[resource["id"]]
        if kind is Kind.USER:
            for group in self.groups.values():
                remove_members(group, [resource["id"]])

    def check(self, kind: Kind, resource: Json) -> None:
        if kind is Kind.USER:
            self.check_user(resource)
        else:
            self.check_group(resource)

    def check_user(self, user: Json) -> None:
        """Refuses an invalid user, and brings a valid one into the form that the product keeps."""
        require(user, "userName")
        if not isinstance(user.setdefault("active", True), bool):
            raise RefusalError(400, "active must be a boolean", "invalidValue")
        self.require_unique(Kind.USER, user, "userName")

    def check_group(self, group: Json) -> None:
        """Like `check_user`."""
        require(group, "displayName")
        if self.unique_group_names:
            self.require_unique(Kind.GROUP, group, "displayName")
        members = dict.fromkeys(member_ids(group))
        self.require_users(members)
        group["members"] = [{"value": member} for member in members]

    def require_unique(self, kind: Kind, resource: Json, attribute: str) -> None:
        if not resource.get(attribute):
            return
        same = Filter(attribute, resource[attribute])
        if any(other is not resource and same.matches(other) for other in self.table(kind).values()):
            raise RefusalError(409, f"{attribute} is taken", "uniqueness")

    def require_users(self, ids: Iterable[str], status: int = 400) -> None:
        if unknown := set(ids) - set(self.users):
            raise RefusalError(status, f"no such User: {min(unknown)}", "invalidValue")


def overwrite(resource: Json, body: Json) -> None:
    resource_id = resource["id"]
    resource.clear()
    resource.update(body, id=resource_id)


def remove_members(group: Json, ids: list[str]) -> None:
    group["members"] = [{"value": member} for member in member_ids(group) if member not in ids]
