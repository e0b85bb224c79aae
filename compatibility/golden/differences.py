"""The answers that differ on purpose from those of a released program."""

import copy
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import reduce
from operator import getitem

from answers import Json


@dataclass(frozen=True)
class Difference:
    reason: str
    # Matches `ARCHIVE/ITEM` as a whole.
    items: str
    # Turns the recorded value into today's, which is compared as strictly as any other.
    change: Callable[[Json], Json]


# The prefixes of items that are read after `restore`, `init --from-backup` or `recover`.
RESTORED = "(s3 alone|encrypted backup|from the backup|from the archive): "
REVOKED = "A restore revokes all sessions, app logins and links, because they may have been stolen or used since."
ONE_STATUS = (
    "One `status` replaces the flags of an offboarding task, so that *no account found* is not taken for proof."
)
OLDEST_SERVED = 15
RAISED = f"A server never serves below feature level {OLDEST_SERVED}, so the leader raises the level of older data."
DIGEST_WITHOUT_LOGINS = "aa89ffeeacb6817ff9bb871e0a3d98b3643a2a5c6e1560b3373f5cda97740b18"


def revoked(items: str, value: Json) -> Difference:
    return Difference(REVOKED, f".*/{RESTORED}({items})", lambda _: value)


def replaced(*path: str | int, by: Json) -> Callable[[Json], Json]:
    def change(recorded: Json) -> Json:
        changed = copy.deepcopy(recorded)
        reduce(getitem, path[:-1], changed)[path[-1]] = by
        return changed

    return change


def without(*keys: str) -> Callable[[Json], Json]:
    return lambda recorded: {key: value for key, value in recorded.items() if key not in keys}


def level_record(before: int) -> Json:
    """The record of the leader's raise in the audit log."""
    attribute = {"attribute": "level", "before": [str(before)], "after": [str(OLDEST_SERVED)]}
    return {"kind": "level", "actor": "operator system:upgrade", "attributes": [attribute]}


def raised_from_5(recorded: Json) -> Json:
    return recorded | {"output": [*recorded["output"], level_record(5)]}


def enabled(recorded: Json) -> Json:
    [account] = recorded["output"]
    attributes = without("disabled")(account["attributes"])
    return recorded | {"output": [account | {"attributes": attributes, "disabled": False}]}


def receipt(recorded: Json) -> Json:
    return {app: ["confirmed" if confirmed else "open", *tick] for app, (confirmed, *tick) in recorded.items()}


def manual_steps(recorded: Json) -> Json:
    return {app: ["marked_done" if by else "manual_step", by, time] for app, (_, by, time) in recorded.items()}


def deprovisioning(recorded: Json) -> Json:
    exit_code, rows = recorded
    status = {(False, False): "open", (True, False): "confirmed", (True, True): "no_account_found"}
    return [exit_code, [[app, status[confirmed, not_found]] for app, confirmed, not_found in rows]]


DIFFERENCES = [
    revoked("session|remembered device|link of ida", None),
    revoked("session of pia", "failed: Failed('the browser stays at the issuer')"),
    revoked("cookie of the proxy", {"status": 401, "User": None, "Name": None, "Email": None, "Groups": None}),
    revoked("SAML logout with another key", [400, None]),
    revoked("SAML logout", {"goes to": None, "still in": None}),
    revoked("refresh (token|for) .*|bound refresh token, key of phone|level of a refreshed token", "invalid_grant"),
    revoked("exchange", "invalid_request"),
    revoked("bound access token, key of phone", 401),
    revoked("userinfo of .*", {"error": "invalid_token"}),
    revoked("introspection( of (gitea|notes|portal|exchanged|https:.*))?", {"active": False}),
    # The secret is accepted, which 401 would deny, but the refresh token that it presents is not.
    revoked("secret gitea, second", 400),
    revoked("open invitations", [["ida", "expired"], ["nobody", "failed"]]),
    Difference(REVOKED, "integrations-.*/encrypted backup: invitations", replaced("output", 0, "state", by="expired")),
    # The backup has console sessions and a password link.
    Difference(
        REVOKED, "directory-0.1.0/its state", replaced("output", 0, "state", "digest", by=DIGEST_WITHOUT_LOGINS)
    ),
    Difference(
        "CSV files escape every value that a spreadsheet would run as a formula.",
        "directory-0.1.0/export csv",
        replaced("output", 0, "phone", by="'+351 21 000 0001"),
    ),
    Difference(
        "Irreversible commands always need `--yes` without a terminal, so the setting `confirmations` is gone.",
        "(logins|governance|recovery)-.*/(.*: )?settings",
        without("confirmations"),
    ),
    Difference(
        "`mfa require` does not repeat its arguments. `changed` shows that the requirement is stored.",
        "logins-0.2.0/requirements",
        lambda recorded: recorded | {"output": [without("dry_run", "required")(*recorded["output"])]},
    ),
    Difference("`disabled` is a field of an account, not an attribute.", "directory-0.1.0/service enable", enabled),
    Difference(ONE_STATUS, "integrations-.*/(.*: )?receipt for eve", replaced("wiki", by="confirmed")),
    Difference(ONE_STATUS, "governance-.*/(.*: )?receipt of eve", receipt),
    Difference(ONE_STATUS, "governance-.*/(.*: )?by_hand of eve", manual_steps),
    Difference(ONE_STATUS, "recovery-.*/(.*: )?(deprovisioning of .*|carl is .*|the app still .*)", deprovisioning),
    Difference(RAISED, "directory-0.1.0/level", replaced("output", 0, "level", by=OLDEST_SERVED)),
    Difference(RAISED, "(logins-0.2.0|integrations-0.3.0)/cluster", replaced("level", by=OLDEST_SERVED)),
    Difference(RAISED, "governance-0.4.0/level", lambda _: OLDEST_SERVED),
    Difference(RAISED, "directory-0.1.0/changes", raised_from_5),
    Difference(RAISED, "logins-0.2.0/changes", replaced("raise", by=level_record(12))),
    Difference(RAISED, "integrations-0.3.0/changes", replaced("raise", by=level_record(13))),
    Difference(RAISED, "governance-0.4.0/changes", replaced("raise", by=level_record(14))),
    # This archive has that level already.
    Difference(RAISED, "recovery-0.5.0/changes", replaced("raise", by=None)),
]


def expected(archive: str, recorded: dict[str, Json]) -> dict[str, Json]:
    """The recorded items of an archive, with the intended differences."""
    items = dict(recorded)
    for difference in DIFFERENCES:
        for name in items:
            if re.fullmatch(difference.items, f"{archive}/{name}"):
                items[name] = difference.change(items[name])
    return items
