"""What a receiver holds, in a form that is the same for all products."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

from scim_client import Json


class Step(Enum):
    """A column of the table."""

    CREATE = "create"
    CHANGE = "change"
    JOIN = "join"
    LEAVE = "leave"
    RENAME = "rename"
    DISABLE = "disable"
    ENABLE = "enable"


GROUP_STEPS = frozenset({Step.JOIN, Step.LEAVE, Step.RENAME})


@dataclass(frozen=True)
class State:
    """Users go by the local part of their address, which is their login name in the trial."""

    # Sorted. A duplicate user appears twice.
    active: list[str]
    # Each user's full name, in all forms that the receiver keeps.
    names: dict[str, set[str]]
    # The members of each group. Sorted by name; a duplicate group appears twice.
    groups: list[tuple[str, list[str]]]

    @classmethod
    def from_resources(cls, users: list[Json], groups: list[Json]) -> State:
        logins = {user["id"]: (address(user) or user["userName"]).partition("@")[0] for user in users}
        return cls(
            active=sorted(logins[user["id"]] for user in users if user["active"]),
            names={logins[user["id"]]: full_names(user) for user in users},
            groups=sorted(
                (group["displayName"], sorted(logins[member] for member in member_ids(group))) for group in groups
            ),
        )

    def members(self, group: str) -> list[str] | None:
        return dict(self.groups).get(group)


def address(user: Json) -> str | None:
    """The primary address, or else the first one."""
    emails = sorted(user.get("emails") or [], key=lambda email: not email.get("primary"))
    return str(emails[0]["value"]) if emails else None


def joined_name(user: Json) -> str:
    name = user.get("name") or {}
    return f"{name.get('givenName') or ''} {name.get('familyName') or ''}".strip()


def full_names(user: Json) -> set[str]:
    forms = [user.get("displayName"), (user.get("name") or {}).get("formatted"), joined_name(user)]
    return {form for form in forms if form}


def member_ids(group: Json) -> list[str]:
    return [member["value"] for member in group.get("members") or []]
