"""Errors, filters and PATCH operations of RFC 7644. A filter is one comparison with `eq`."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from typing import Any

from scim_client import Json

MESSAGES = "urn:ietf:params:scim:api:messages:2.0"
SCHEMAS = "urn:ietf:params:scim:schemas:core:2.0"
COMPARISON = re.compile(r'([\w.]+) eq ("(?:[^"\\]|\\.)*"|true|false)', re.IGNORECASE)
PATH = re.compile(r"(\w+)(?:\[(.+)\])?(?:\.(\w+))?")
CASE_EXACT = {"id", "externalId"}


class RefusalError(Exception):
    """An error response (section 3.12)."""

    def __init__(self, status: int, detail: str, scim_type: str | None = None) -> None:
        super().__init__(detail)
        self.status = status
        self.body: Json = {"schemas": [f"{MESSAGES}:Error"], "status": str(status), "detail": detail}
        if scim_type:
            self.body["scimType"] = scim_type


@dataclass(frozen=True)
class Filter:
    attribute: str
    value: str | bool

    @classmethod
    def parse(cls, text: str) -> Filter:
        comparison = COMPARISON.fullmatch(text)
        if not comparison:
            raise RefusalError(400, f"unsupported filter: {text}", "invalidFilter")
        return cls(comparison[1], json.loads(comparison[2]))

    def matches(self, resource: Json) -> bool:
        found = values(resource, self.attribute)
        if self.attribute in CASE_EXACT:
            return self.value in found
        return str(self.value).lower() in [str(value).lower() for value in found]


@dataclass(frozen=True)
class Operation:
    """One operation of a PATCH (section 3.5.2)."""

    op: str
    path: str | None
    value: Any

    @classmethod
    def parse(cls, operation: Json) -> Operation:
        op = operation["op"].lower()
        if op not in ("add", "remove", "replace"):
            raise RefusalError(400, f"unknown operation: {op}", "invalidSyntax")
        return cls(op, operation.get("path"), operation.get("value"))

    def split(self) -> list[Operation]:
        """The same change as operations that all have a path."""
        if self.path:
            return [self]
        if self.op == "remove":
            raise RefusalError(400, "`remove` needs a path", "noTarget")
        return [Operation(self.op, path, value) for path, value in self.value.items()]

    @property
    def attribute(self) -> str:
        """The top-level attribute of the path."""
        return re.split(r"[.\[]", self.path or "")[0]

    @property
    def has_filter(self) -> bool:
        return "[" in (self.path or "")

    @property
    def removes_by_value(self) -> bool:
        """Whether it names the members to remove in `value`. The RFC has no such form."""
        return self.op == "remove" and self.path == "members" and self.value is not None

    def apply(self, resource: Json) -> None:
        """Changes a resource as the RFC says. So `remove` ignores `value`, and removes all that the path selects."""
        for operation in self.split():
            path = PATH.fullmatch(operation.path or "")
            if not path:
                raise RefusalError(400, f"invalid path: {operation.path}", "invalidPath")
            attribute, selection, part = path.groups()
            if selection:
                operation._apply_to_selection(resource, attribute, Filter.parse(selection), part)
            elif part:
                operation._assign(resource.setdefault(attribute, {}), part)
            else:
                operation._assign(resource, attribute)

    def _apply_to_selection(self, resource: Json, attribute: str, selection: Filter, part: str | None) -> None:
        entries = resource.get(attribute, [])
        selected = [entry for entry in entries if selection.matches(entry)]
        if not selected and self.op != "remove":
            raise RefusalError(400, f"nothing matches {self.path}", "noTarget")
        for entry in selected:
            if part:
                self._assign(entry, part)
            elif self.op == "remove":
                entries.remove(entry)
            else:
                entry.update(self.value)

    def _assign(self, parent: Json, key: str) -> None:
        present = parent.get(key)
        if self.op == "remove":
            parent.pop(key, None)
        elif self.op == "add" and isinstance(present, list):
            present.extend(entry for entry in self.value if entry not in present)
        elif isinstance(present, dict):
            present.update(self.value)
        else:
            parent[key] = self.value


def values(resource: Json, path: str) -> list[Any]:
    """The values at a path such as `name.givenName`. `emails` stands for `emails.value`."""
    attribute, _, part = path.partition(".")
    found = resource.get(attribute)
    entries = found if isinstance(found, list) else [found]
    return [entry.get(part or "value") if isinstance(entry, dict) else entry for entry in entries]


def require(resource: Json, *paths: str, status: int = 400) -> None:
    for path in paths:
        if not any(values(resource, path)):
            raise RefusalError(status, f"{path} is required", "invalidValue")


def require_address(text: str) -> None:
    if not re.fullmatch(r"[^@\s]+@[^@\s]+\.[^@\s]+", text):
        raise RefusalError(400, f"not a mail address: {text}", "invalidValue")


def keep_only(resource: Json, *attributes: str) -> None:
    for attribute in set(resource) - {"id", *attributes}:
        del resource[attribute]
