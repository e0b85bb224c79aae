"""Random changes for SCIM targets that mislead: they hide accounts, ignore requests, upsert, or rewrite values.

The directory renames users and reuses their addresses. No account may be active when its app has confirmed, and no
account may pass to another user.
"""

from __future__ import annotations

import copy
import json
import random
from collections import Counter
from dataclasses import dataclass
from enum import Enum, auto

from products.mock import Kind, Mock, Query, Response
from products.protocol import Operation, RefusalError
from products.state import address, member_ids
from scim_client import Json
from sender import Sender

from testkit.checks import expect

USERS = 6
STEPS = 40
# Every user is in the first group, and may be in the second.
STAFF, ADMINS = "staff", "admins"
STATUSES = {"confirmed": "confirmed", "no_account_found": "none found", "manual_step": "none found"}


class Trick(Enum):
    HIDES_LOCAL_ACCOUNTS = auto()
    HIDES_ALL_ACCOUNTS = auto()
    HIDES_INACTIVE_ACCOUNTS = auto()
    ECHOES_DEACTIVATION = auto()
    IGNORES_REMOVAL = auto()
    UPSERTS = auto()
    NAMES_BY_ADDRESS = auto()
    REWRITES_NAMES = auto()
    LACKS_MAIL_FILTER = auto()


class Misleading(Mock):
    """Knows who really owns each account: the number at the end of its first `displayName`."""

    removes_by_value = True

    def __init__(self, token: str, tricks: set[Trick]) -> None:
        self.tricks = set(tricks)
        # No client can notice a target that hides an account and also lies about it.
        if Trick.HIDES_ALL_ACCOUNTS in tricks:
            self.tricks -= {Trick.ECHOES_DEACTIVATION}
        if Trick.LACKS_MAIL_FILTER in tricks:
            self.user_filters = ("userName", "externalId")
        self.owners: dict[str, int] = {}
        self.local: set[str] = set()
        # The users whose creation was rejected because of a local account.
        self.conflicts: set[int] = set()
        self.harm: list[str] = []
        # Whether the client could not read the user of the current request.
        self.was_hidden = False
        super().__init__(token)

    def add_local(self, owner: int, name: str, mail: str) -> None:
        with self._lock:
            user = super().create(Kind.USER, {"userName": name, "emails": [{"value": mail, "type": "work"}]})
            self.owners[user["id"]] = owner
            self.local.add(user["id"])

    def is_hidden(self, user: Json) -> bool:
        return (
            Trick.HIDES_ALL_ACCOUNTS in self.tricks
            or (Trick.HIDES_LOCAL_ACCOUNTS in self.tricks and user["id"] in self.local)
            or (Trick.HIDES_INACTIVE_ACCOUNTS in self.tricks and not user["active"])
        )

    def search(self, kind: Kind, query: Query) -> list[Json]:
        return [found for found in super().search(kind, query) if kind is Kind.GROUP or not self.is_hidden(found)]

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        user = self.users.get(resource_id)
        if user and method == "GET" and self.is_hidden(user):
            raise RefusalError(404, "no such user")
        was_active = bool(user and user["active"])
        self.was_hidden = bool(user and self.is_hidden(user))
        response = super().route(method, endpoint, resource_id, query, body)
        if user and was_active and Trick.ECHOES_DEACTIVATION in self.tricks:
            user["active"] = True
        return response

    def create(self, kind: Kind, body: Json) -> Json:
        if kind is Kind.GROUP:
            return super().create(kind, body)
        owner = int(body["displayName"].split()[-1])
        if Trick.NAMES_BY_ADDRESS in self.tricks:
            body = body | {"userName": address(body)}
        for user in self.users.values():
            if address(user) != address(body) and user["userName"] != body["userName"]:
                continue
            if Trick.UPSERTS not in self.tricks or (user["id"] in self.local and self.is_hidden(user)):
                self.conflicts |= {owner} if self.owners[user["id"]] == owner else set()
                raise RefusalError(409, "it exists", "uniqueness")
            # Only the answer can reveal an inactive account that is hidden.
            if self.owners[user["id"]] != owner and (user["active"] or not self.is_hidden(user)):
                self.harm.append(f"user {owner} took over {user}")
            user.update(body, active=True)
            self.check_user(user)
            return user
        user = super().create(kind, body)
        self.owners[user["id"]] = owner
        return user

    def check_user(self, user: Json) -> None:
        if Trick.NAMES_BY_ADDRESS in self.tricks and user["id"] in self.owners.keys() - self.local:
            if "@" not in user["userName"]:
                self.harm.append(f"a username replaced the address of {user}")
            user["userName"] = address(user)
        if Trick.REWRITES_NAMES in self.tricks and "displayName" in user:
            user["displayName"] = f"Dr. {user['displayName'].removeprefix('Dr. ')}"
        super().check_user(user)

    def patch_user(self, user: Json, operation: Operation) -> None:
        if Trick.REWRITES_NAMES in self.tricks and operation.path == "displayName" and not self.was_hidden:
            self.harm.append(f"the name that the target chose was corrected: {user}")
        super().patch_user(user, operation)

    def patch_group(self, group: Json, operation: Operation) -> None:
        if not (operation.has_filter and Trick.IGNORES_REMOVAL in self.tricks):
            super().patch_group(group, operation)

    def active_accounts(self, owner: int) -> list[Json]:
        with self._lock:
            return [
                copy.deepcopy(user) for key, user in self.users.items() if self.owners[key] == owner and user["active"]
            ]

    def active_admins(self) -> set[int]:
        with self._lock:
            groups = [group for group in self.groups.values() if group["displayName"] == ADMINS]
            return {self.owners[key] for group in groups for key in member_ids(group) if self.users[key]["active"]}


@dataclass
class User:
    number: int
    login: str
    mail: str
    is_enabled: bool = True
    is_admin: bool = True


class Trial:
    def __init__(self, sender: Sender, seed: int) -> None:
        self.sender, self.run = sender, sender.run
        self.chance = random.Random(seed)
        self.users: list[User] = []
        self.freed_addresses: list[str] = []
        self.lines: Counter[str] = Counter()
        # Each trick occurs, together with a few others.
        self.apps = {
            trick.name.lower().replace("_", "-"): Misleading(
                sender.token, {trick, *(other for other in Trick if self.chance.random() < 0.15)}
            )
            for trick in Trick
        }

    def connect(self) -> None:
        self.run("group", "create", STAFF)
        self.run("group", "create", ADMINS)
        for number in range(USERS):
            self.hire(f"m{number}@example.org")
        for name, app in self.apps.items():
            for user in self.chance.sample(self.users, 2):
                app.add_local(user.number, self.chance.choice([user.login, f"old{user.number}"]), user.mail)
            self.run(
                "app",
                "create",
                name,
                "--redirect-uri",
                f"https://{name}.example.org/",
                "--group",
                STAFF,
                "--group",
                ADMINS,
            )
            self.sender.add_scim(name, app.url)
        self.settle()

    def settle(self) -> None:
        for name in self.apps:
            self.sender.settle(name)

    def hire(self, mail: str) -> None:
        user = User(len(self.users), f"u{len(self.users)}", mail)
        self.users.append(user)
        self.run("create", user.login, f"Pat {user.number}", "--set", f"mail={mail}")
        for group in (STAFF, ADMINS):
            self.run("group", "add", group, user.login)

    def change(self, step: int) -> None:
        user = self.chance.choice(self.users)
        match self.chance.choice(["rename", "address", "hire", "admin", "switch", "switch"]):
            case "rename":
                self.run("modify", user.login, f"r{step}")
                user.login = f"r{step}"
            case "hire" if self.freed_addresses:
                self.hire(self.freed_addresses.pop())
                self.settle()
            case "address" | "hire":
                self.freed_addresses.append(user.mail)
                user.mail = f"n{step}@example.org"
                self.run("modify", user.login, "--set", f"mail={user.mail}")
            case "admin":
                self.run("group", "remove" if user.is_admin else "add", ADMINS, user.login)
                user.is_admin = not user.is_admin
            case _:
                self.run("disable" if user.is_enabled else "enable", user.login)
                user.is_enabled = not user.is_enabled
        self.check_receipt(user)

    def check_receipt(self, user: User) -> None:
        command = ("provisioning", "status", user.login, "--wait", "--timeout", "1s", "--output", "json")
        receipt, _ = json.JSONDecoder().raw_decode(self.sender.attempt(*command)[1])
        for line in receipt["confirmations"]:
            app = self.apps[line["app"]]
            status = STATUSES.get(line["status"], "open")
            active = app.active_accounts(user.number)
            if not user.is_enabled:
                self.lines[status] += 1
                # A search may miss an account that the target has never shown or reported.
                is_known = user.number in app.conflicts or any(account["id"] not in app.local for account in active)
                if active and (status == "confirmed" or (status == "none found" and is_known)):
                    self.fail(line["app"], f"{user} is {status}, but active: {active}")
            elif status != "open" and not user.is_admin and user.number in app.active_admins():
                self.fail(line["app"], f"{user} is confirmed, but still in the group")
        for name, app in self.apps.items():
            if app.harm:
                self.fail(name, app.harm[0])

    def check_end(self) -> None:
        for user in self.users:
            self.run("disable", user.login)
            user.is_enabled = False
            self.check_receipt(user)

    def fail(self, name: str, what: str) -> None:
        app = self.apps[name]
        exchanges = "\n".join(map(str, app.exchanges[-40:]))
        raise AssertionError(f"{name} {app.tricks}: {what}\n{self.sender.status(name)}\n{exchanges}")


def test(sender: Sender, seed: int) -> None:
    trial = Trial(sender, seed)
    trial.connect()
    for step in range(STEPS):
        trial.change(step)
    trial.check_end()
    what = f"seed {seed}: no false confirmation and no takeover in {dict(trial.lines)}"
    expect(what, (trial.lines["confirmed"] > 0, trial.lines["open"] > 0), (True, True))
