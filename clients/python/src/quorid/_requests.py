"""Conversion of arguments to the names and messages of the API."""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Mapping
from uuid import UUID

from quorid.v1.accounts_pb2 import Account, Attribute, AttributeEdit
from quorid.v1.groups_pb2 import Group

Values = Mapping[str, str | Iterable[str]]
"""Attribute values by name: `{"title": "Engineer", "mail": ["ana@example.org", "a.lima@example.org"]}`."""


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
    return [Attribute(name=name, values=listed(of)) for name, of in (given or {}).items()]


def edits(
    replaced: Values | None, added: Values | None, removed: Values | None, assign_posix_number: bool
) -> list[AttributeEdit]:
    """Converts changes of attributes to edits of an existing account or group."""
    made = [
        AttributeEdit(attribute=name, action=action, values=listed(of))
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


def listed(given: str | Iterable[str]) -> list[str]:
    """Returns one or several values as a list. Needed because a string is itself an iterable of its letters."""
    return [given] if isinstance(given, str) else list(given)


def not_empty(password: str | None) -> str | None:
    """Refuses an empty new password. The API would remove the password, which an empty form field must not cause."""
    if password == "":
        raise ValueError("the password is empty; leave it out, or set remove_password=True")
    return password
