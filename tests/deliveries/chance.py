"""Random changes for receivers that lack random features and fail at random.

They must end equal to the directory and keep what is theirs, and no receipt may confirm a person who is active there.
"""

from __future__ import annotations

import contextlib
import copy
import json
import random
from dataclasses import dataclass, field
from enum import Enum, auto

from products.mock import Kind, Mock, Query, Response
from products.protocol import Operation, RefusalError, require
from products.state import address, member_ids
from receivers import Request
from scim_client import Json
from sender import Sender

from testkit import wait_for
from testkit.checks import expect

RECEIVERS = 8
PEOPLE = 8
GROUPS = ["amber", "blue"]
STEPS = 50
FAILURE_RATE = 0.04
# These apps hide nobody, so a search without a result must be true too.
CLOSED = ("confirmed", "no_account_found", "manual_step")
ROLES = [{"value": "editor"}]


class Lack(Enum):
    PATCH = auto()
    PUT = auto()
    PATHS = auto()
    PATCH_ANSWER = auto()
    USER_BY_ID = auto()
    EXTERNAL_ID = auto()
    MAIL_FILTER = auto()
    NAME_FILTER = auto()
    MEMBER_FILTER = auto()
    MEMBER_LIST = auto()
    GROUPS = auto()
    INACTIVE_USERS = auto()
    SINGLE_NAMES = auto()


class Flawed(Mock):
    """Gives each user roles of its own, which must stay."""

    def __init__(self, token: str, chance: random.Random) -> None:
        self.lacks = {lack for lack in Lack if chance.random() < 0.25}
        # Without PATCH, changes need PUT and members that are shown.
        if Lack.PATCH in self.lacks:
            self.lacks -= {Lack.PUT, Lack.MEMBER_LIST}
        self.shows_patched = Lack.PATCH_ANSWER not in self.lacks
        self.removes_by_value = Lack.MEMBER_FILTER in self.lacks
        filters = {Lack.EXTERNAL_ID: "externalId", Lack.MAIL_FILTER: "emails.value", Lack.NAME_FILTER: "userName"}
        self.user_filters = tuple(name for lack, name in filters.items() if lack not in self.lacks)
        self.adopts = chance.random() < 0.5
        self.failure_rate = 0.0
        self._chance = random.Random(chance.random())
        super().__init__(token)

    def accept(self, request: Request) -> None:
        if self._chance.random() >= self.failure_rate:
            super().accept(request)
        elif status := self._chance.choice([403, 404, 429, 500, 503, None]):
            request.answer(status, b"not now")
        else:
            # The request has its effect, but the answer is lost.
            with self._lock:
                self._transact(request)
            request.close_connection = True

    def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
        if endpoint == "Groups" and Lack.GROUPS in self.lacks:
            raise RefusalError(404, "no such endpoint")
        lack = {"PATCH": Lack.PATCH, "PUT": Lack.PUT}.get(method)
        reads_user = (method, endpoint) == ("GET", "Users") and resource_id
        if lack in self.lacks or (reads_user and Lack.USER_BY_ID in self.lacks):
            raise RefusalError(405, f"no {method} here")
        response = super().route(method, endpoint, resource_id, query, body)
        user = self.users.get(resource_id)
        if user and not user["active"] and Lack.INACTIVE_USERS in self.lacks:
            self.delete(Kind.USER, user)
        return response

    def new_user(self, body: Json) -> Json:
        return super().new_user(body) | {"roles": copy.deepcopy(ROLES)}

    def patch_user(self, user: Json, operation: Operation) -> None:
        if operation.path and Lack.PATHS in self.lacks:
            raise RefusalError(400, "no paths", "invalidPath")
        super().patch_user(user, operation)

    def patch_group(self, group: Json, operation: Operation) -> None:
        if operation.has_filter and Lack.MEMBER_FILTER in self.lacks:
            raise RefusalError(501, "no filters in paths")
        super().patch_group(group, operation)

    def show_group(self, group: Json) -> Json:
        return group | {"members": []} if Lack.MEMBER_LIST in self.lacks else group

    def check(self, kind: Kind, resource: Json) -> None:
        if Lack.EXTERNAL_ID in self.lacks:
            resource.pop("externalId", None)
        if kind is Kind.USER and Lack.SINGLE_NAMES in self.lacks:
            require(resource, "name.givenName", "name.familyName")
        super().check(kind, resource)

    def add_user(self, name: str, mail: str) -> None:
        """Makes a user as the app's administrator would."""
        parts = {"givenName": "Old", "familyName": "Name"}
        user = {"userName": name, "name": parts, "emails": [{"value": mail, "type": "work"}], "nickName": "own"}
        with self._lock:
            self.create(Kind.USER, user)

    def reactivate(self, mail: str) -> None:
        with self._lock:
            for user in self.users.values():
                user["active"] |= address(user) == mail

    def active_users(self) -> list[Json]:
        with self._lock:
            return [copy.deepcopy(user) for user in self.users.values() if user["active"]]

    def memberships(self) -> dict[str, set[str]]:
        with self._lock:
            return {
                group["displayName"]: {self.users[member]["userName"] for member in member_ids(group)}
                for group in self.groups.values()
            }


@dataclass
class Person:
    """What the directory has. The mail address never changes, and so tells who a user is."""

    login: str
    mail: str
    real_name: str
    title: str = ""
    is_enabled: bool = True
    groups: set[int] = field(default_factory=set)

    @property
    def is_inside(self) -> bool:
        return self.is_enabled and bool(self.groups)


class Trial:
    def __init__(self, sender: Sender, seed: int) -> None:
        self.sender, self.run = sender, sender.run
        self.chance = random.Random(seed)
        self.groups = list(GROUPS)
        self.people = [Person(f"p{number}", f"m{number}@example.org", f"Pat {number}") for number in range(PEOPLE)]
        self.apps = {f"flawed{number}": Flawed(sender.token, self.chance) for number in range(RECEIVERS)}
        self.confirmed = self.unconfirmed = 0
        # They had accounts in the apps before: one is a member, and one can never open an app.
        self.veteran = Person("veteran", "veteran@example.org", "Vet Eran", groups={0})
        self.outsider = Person("outsider", "outsider@example.org", "Out Sider")

    def connect(self) -> None:
        for group in self.groups:
            self.run("group", "create", group)
        for person in [*self.people, self.veteran, self.outsider]:
            self.run("create", person.login, person.real_name, "--set", f"mail={person.mail}")
        for person in self.people:
            person.groups = {self.chance.randrange(len(GROUPS))}
        for person in [*self.people, self.veteran]:
            self.run("group", "add", self.groups[min(person.groups)], person.login)
        for name, app in self.apps.items():
            app.add_user(self.veteran.login, self.veteran.mail)
            app.add_user(self.chance.choice([self.outsider.login, "other-name"]), self.outsider.mail)
            opening = [option for group in GROUPS for option in ("--group", group)]
            self.run("app", "create", name, "--redirect-uri", f"https://{name}.example.org/", *opening)
            options = ["--adopt"] if app.adopts else []
            # The sender removes by value only where it can check the result, unless the operator says so.
            if {Lack.MEMBER_FILTER, Lack.MEMBER_LIST} <= app.lacks:
                options += ["--unsupported", "member_filter"]
            self.sender.add_scim(name, app.url, *options)
        for name, app in self.apps.items():
            # Without a filter for addresses, only the first run finds the outsider's other name.
            self.sender.wait_until(name, lambda status: status["compare_time"], "the first run")
            app.failure_rate = FAILURE_RATE

    def change(self, step: int) -> None:
        person, group = self.chance.choice(self.people), self.chance.randrange(len(GROUPS))
        match self.chance.choice(["name", "login", "title", "member", "member", "switch", "switch", "group"]):
            case "name":
                person.real_name = self.chance.choice([f"Sam {step}", f"Solo{step}"])
                self.run("modify", person.login, "--set", f"real_name={person.real_name}")
            case "login":
                self.run("modify", person.login, "--set", f"login_name=q{step}")
                person.login = f"q{step}"
            case "title":
                person.title = "" if person.title else f"Title {step}"
                self.run(
                    "modify",
                    person.login,
                    *(["--set", f"title={person.title}"] if person.title else ["--clear", "title"]),
                )
            case "member":
                self.run("group", "remove" if group in person.groups else "add", self.groups[group], person.login)
                person.groups ^= {group}
            case "group":
                self.run("group", "rename", self.groups[group], f"g{step}")
                self.groups[group] = f"g{step}"
            case _ if person.is_enabled:
                self.disable(person)
            case _ if self.chance.random() < 0.5:
                person.is_enabled = True
                self.run("enable", person.login)
            case _:
                self.reactivate(person)

    def disable(self, person: Person) -> None:
        person.is_enabled = False
        self.check_receipt(person, "disable")

    def reactivate(self, person: Person) -> None:
        """An app's administrator lets her in again, after the app has confirmed."""
        for name in self.check_receipt(person, "provisioning", "status"):
            self.apps[name].reactivate(person.mail)
        self.check_receipt(person, "provisioning", "status")

    def check_receipt(self, person: Person, *command: str) -> list[str]:
        """Returns the apps that have confirmed."""
        _, output = self.sender.attempt(*command, person.login, "--wait", "--timeout", "1s", "--output", "json")
        receipt, _ = json.JSONDecoder().raw_decode(output)
        # `disable` nests the checklist.
        lines = receipt.get("offboarding", receipt).get("confirmations", [])
        confirmed = [line["app"] for line in lines if line["status"] in CLOSED]
        for name in confirmed:
            if any(address(user) == person.mail for user in self.apps[name].active_users()):
                raise AssertionError(f"{name} has confirmed, but {person.login} is active: {self.describe(name)}")
        self.confirmed += len(confirmed)
        self.unconfirmed += len(self.apps) - len(confirmed)
        return confirmed

    def difference(self, app: Flawed) -> object:
        """`None` if the app has what it should, beside the accounts that were there before."""
        inside = [person for person in self.people if person.is_inside]
        users = [user for user in app.active_users() if "nickName" not in user]
        found = sorted(
            (user["userName"], address(user), user["displayName"], user.get("title") or "", user.get("roles"))
            for user in users
        )
        wanted = sorted((person.login, person.mail, person.real_name, person.title, ROLES) for person in inside)
        groups = {
            name: {person.login for person in inside if number in person.groups}
            for number, name in enumerate(self.groups)
            if Lack.GROUPS not in app.lacks
        }
        return None if (found, app.memberships()) == (wanted, groups) else (found, wanted, app.memberships(), groups)

    def check_end(self) -> None:
        for name, app in self.apps.items():
            app.failure_rate = 0
            self.run("provisioning", "resume", name)
        with contextlib.suppress(TimeoutError):
            wait_for(lambda: not any(map(self.difference, self.apps.values())), "equal states")
        for name, app in self.apps.items():
            if difference := self.difference(app):
                raise AssertionError(f"{name} differs: {difference}: {self.describe(name)}")
            own = sorted(user["userName"] for user in app.active_users() if "nickName" in user)
            # The outsider's user is never adopted.
            if len(own) != (1 if app.adopts else 2) or (app.adopts and "veteran" in own):
                raise AssertionError(f"{name} has {own} of its own: {self.describe(name)}")

    def describe(self, name: str) -> str:
        app = self.apps[name]
        exchanges = "\n".join(map(str, app.exchanges[-40:]))
        return f"it lacks {app.lacks}, adopts: {app.adopts}\n{self.sender.status(name)}\n{exchanges}"


def test(sender: Sender, seed: int) -> None:
    trial = Trial(sender, seed)
    trial.connect()
    for step in range(STEPS):
        trial.change(step)
    trial.disable(trial.veteran)
    trial.disable(trial.outsider)
    trial.check_end()
    what = f"seed {seed}: all end equal; {trial.confirmed} lines were true confirmations, and {trial.unconfirmed} open"
    expect(what, (trial.confirmed > 0, trial.unconfirmed > 0), (True, True))
