"""Conversion of arguments to the names and messages of the API."""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Mapping
from typing import Any
from uuid import UUID

from google.protobuf.descriptor import Descriptor
from google.protobuf.message import Message

from quorid._method import Method, json_rule
from quorid.v1.accounts_pb2 import Account, Attribute, AttributeEdit
from quorid.v1.groups_pb2 import Group
from quorid.v1.json_pb2 import JsonRule

Value = str | bool | int
Values = Mapping[str, Value | Iterable[Value]]
"""Attribute values by name: `{"disabled": True, "mail": ["ana@example.org", "a.lima@example.org"]}`."""

# Fields that control a call, and so are never in its `update_mask`.
CONTROLS = ("request_id", "update_mask", "etag", "dry_run")


def complete(request: Any, arguments: Mapping[str, Any]) -> Message:
    """Completes a request as the JSON API does: it expands names, and the given fields make the `update_mask`."""
    _expand_names(request)
    method = Method.taking(request)
    if method.verb == "PATCH" and method.has("update_mask") and not request.HasField("update_mask"):
        if body := method.http.body:
            paths = _paths(getattr(request, body).DESCRIPTOR, arguments.get(body))
        else:
            paths = _paths(request.DESCRIPTOR, {name: value for name, value in arguments.items() if value is not None})
        request.update_mask.paths.extend(paths)
    completed: Message = request
    return completed


def _expand_names(message: Message) -> None:
    """Replaces the names and IDs of accounts and groups with resource names."""
    for field, value in message.ListFields():
        if reference := json_rule(field).reference:
            expand = account_name if reference == JsonRule.REFERENCE_ACCOUNT else group_name
            if isinstance(value, str):
                setattr(message, field.name, expand(value))
            else:
                value[:] = [expand(name) for name in value]
        elif isinstance(value, Message):
            _expand_names(value)


def _paths(descriptor: Descriptor, given: Mapping[str, Any] | Message | None) -> list[str]:
    """Returns the paths of the writable fields that a dictionary or message has."""
    if isinstance(given, Message):
        given = {field.name: value for field, value in given.ListFields()}
    paths = []
    for name, value in (given or {}).items():
        field = descriptor.fields_by_name[name]
        rule = json_rule(field)
        if name in CONTROLS or (rule.output and not rule.compared):
            continue
        if rule.flatten and field.message_type:
            paths += [f"{name}.{path}" for path in _paths(field.message_type, value)]
        else:
            paths.append(name)
    return paths


def attributes_of(thing: Account | Group) -> dict[str, list[str]]:
    """Returns the attributes of an account or group as lists of values by name."""
    return {attribute.name: list(attribute.values) for attribute in thing.attributes}


def account_name(account: str) -> str:
    """Converts a login name or id to the resource name of an account."""
    return account if "/" in account else _name(account, "accounts", "login")


def group_name(group: str) -> str:
    """Converts a group name or id to the resource name of a group."""
    # Unlike a login name, a group name may contain a slash.
    return group if group.startswith("groups/") else _name(group, "groups", "name")


def _name(text: str, collection: str, by: str) -> str:
    # No login name or group name has the form of a UUID.
    try:
        is_id = str(UUID(text)) == text.lower()
    except ValueError:
        is_id = False
    return f"{collection}/{text}" if is_id else f"{collection}/{by}:{text}"


def new_request_id(revision: int) -> str:
    """Creates a request id from the highest revision seen: 60 bits of it around the UUID version, then random bits."""
    first = revision >> 12 << 16 | 0x8000 | revision & 0xFFF
    last = 2 << 62 | secrets.randbits(62)
    return str(UUID(int=first << 64 | last))


def attributes_of_new(given: Values | None) -> list[Attribute]:
    """Converts the attributes of a new account or group to messages of the API."""
    return [Attribute(name=name, values=_texts(of)) for name, of in (given or {}).items()]


def edits(
    replaced: Values | None, added: Values | None, removed: Values | None, assign_posix_number: bool
) -> list[AttributeEdit]:
    """Converts changes of attributes to edits of an existing account or group."""
    made = [
        AttributeEdit(attribute=name, action=action, values=_texts(of))
        for action, given in (
            (AttributeEdit.ACTION_REPLACE, replaced),
            (AttributeEdit.ACTION_ADD, added),
            (AttributeEdit.ACTION_REMOVE, removed),
        )
        for name, of in (given or {}).items()
    ]
    for edit in made:
        if edit.action == AttributeEdit.ACTION_REPLACE and not edit.values:
            edit.action = AttributeEdit.ACTION_CLEAR
    if assign_posix_number:
        made.append(AttributeEdit(attribute="posix_number", action=AttributeEdit.ACTION_ASSIGN))
    return made


def _texts(given: Value | Iterable[Value]) -> list[str]:
    """Returns the values of an attribute as the texts that the API takes."""
    texts = []
    for value in [given] if isinstance(given, str | bytes) or not isinstance(given, Iterable) else given:
        if not isinstance(value, Value):
            raise TypeError(f"an attribute value must be str, bool or int, not {type(value).__name__}")
        texts.append(str(value).lower() if isinstance(value, bool) else str(value))
    return texts


def listed(given: str | Iterable[str]) -> list[str]:
    """Returns one or several values as a list. Needed because a string is itself an iterable of its letters."""
    return [given] if isinstance(given, str) else list(given)


def not_empty(password: str | None) -> str | None:
    """Refuses an empty new password. The API would remove the password, which an empty form field must not cause."""
    if password == "":
        raise ValueError("the password is empty; leave it out, or set remove_password=True")
    return password
