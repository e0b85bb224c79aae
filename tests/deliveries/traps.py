"""Receivers at which a careless sender would harm what is not its own, or confirm what it has not seen."""

from __future__ import annotations

import threading

from products.mock import Kind, Mock, Query, Response
from products.protocol import Filter, Operation, RefusalError
from products.state import address, member_ids
from receivers import Hook, Request
from scim_client import Json
from sender import Sender

from testkit import wait_for
from testkit.checks import expect


def test(sender: Sender) -> None:
    traps = (
        a_removal_that_fails_by_chance,
        a_removal_that_is_misread,
        an_adopted_group_without_patch,
        an_id_that_is_given_again,
        an_outsider_with_the_name_of_a_user,
        a_user_that_appears_during_a_creation,
        two_users_with_her_address,
        a_deactivation_that_hangs,
        a_membership_whose_result_was_lost,
        a_list_without_end,
        a_target_that_needs_options,
        a_target_that_shows_no_user,
    )
    for number, trap in enumerate(traps):
        app = f"app{number}"
        sender.add_people(app, f"{app}.1", f"{app}.2", f"{app}.3")
        sender.add_app(app, app)
        trap(Case(sender, app))
        sender.run("provisioning", "delete", app)


class Case:
    """An app, a group of that name, and three members."""

    def __init__(self, sender: Sender, app: str) -> None:
        self.sender, self.run, self.app = sender, sender.run, app
        self.people = [f"{app}.{number}" for number in (1, 2, 3)]

    def connect(self, mock: Mock, *options: str) -> None:
        self.sender.add_scim(self.app, mock.url, *options)
        self.sender.settle(self.app)

    def wait_for_failure(self) -> None:
        self.sender.wait_until(self.app, lambda status: status["failed"], "a failed object")


def a_removal_that_fails_by_chance(case: Case) -> None:
    class App(Mock):
        failures = 1

        def show_group(self, group: Json) -> Json:
            return group | {"members": []}

        def patch_group(self, group: Json, operation: Operation) -> None:
            if operation.op == "remove" and self.failures:
                self.failures -= 1
                raise RefusalError(500, "deadlock")
            super().patch_group(group, operation)

    app = App(case.sender.token)
    case.connect(app)
    case.run("group", "remove", case.app, case.people[0])
    wait_for(lambda: app.state().members(case.app) != case.people, "the removal")
    expect("one crash does not lead to a removal by value", app.state().members(case.app), case.people[1:])


def a_removal_that_is_misread(case: Case) -> None:
    class App(Mock):
        def patch_group(self, group: Json, operation: Operation) -> None:
            if operation.has_filter:
                raise RefusalError(501, "no filters in paths")
            super().patch_group(group, operation)

    app = App(case.sender.token)
    case.connect(app)
    case.run("group", "remove", case.app, case.people[0])
    case.run("provisioning", "status", case.people[0], "--wait")
    expect("members whom a removal by value took along are back", app.state().members(case.app), case.people[1:])


def an_adopted_group_without_patch(case: Case) -> None:
    class App(Mock):
        hides_members = True

        def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
            if method == "PATCH":
                raise RefusalError(405, "no PATCH")
            status, answer = super().route(method, endpoint, resource_id, query, body)
            if isinstance(answer, dict):
                for group in answer.get("Resources", [answer] if self.hides_members else []):
                    group.pop("members", None)
            return status, answer

    app = App(case.sender.token)
    own = app.create(Kind.USER, {"userName": "own"})["id"]
    group = app.create(Kind.GROUP, {"displayName": case.app, "members": [{"value": own}]})["id"]
    case.connect(app, "--adopt")
    case.wait_for_failure()
    expect("no PUT replaces members that are hidden", member_ids(app.groups[group]), [own])
    app.hides_members = False
    case.run("provisioning", "resume", case.app)
    wait_for(lambda: app.state().members(case.app) == [*case.people, "own"], "members beside those that are shown")


def an_id_that_is_given_again(case: Case) -> None:
    app = Mock(case.sender.token)
    case.connect(app, "--no-groups")
    first, second = (next(user for user in app.users.values() if user["userName"] == name) for name in case.people[:2])
    app.users.pop(second["id"])
    app.users[first["id"]] = second | {"id": first["id"]}
    case.run("disable", case.people[0], "--wait")
    expect("somebody else's user stays, although it has her id", app.state().active, case.people[1:])


def an_outsider_with_the_name_of_a_user(case: Case) -> None:
    app = Mock(case.sender.token)
    app.create(Kind.USER, {"userName": "admin"})
    case.connect(app, "--adopt", "--delete")
    case.run("create", "admin", "Some Body")
    case.run("delete", "admin")
    case.wait_for_failure()
    case.run("purge", "admin", "--yes")
    case.sender.wait_until(case.app, lambda status: not status["failed"], "the purge")
    expect("an outsider takes down no user of her name", "admin" in app.state().active, True)


def a_user_that_appears_during_a_creation(case: Case) -> None:
    class App(Mock):
        def accept(self, request: Request) -> None:
            if request.command == "POST" and not self.users:
                self.create(Kind.USER, {"userName": case.people[0], "displayName": "Another Person"})
                request.answer(503)
            else:
                super().accept(request)

    case.run("group", "remove", case.app, *case.people[1:])
    app = App(case.sender.token)
    case.connect(app, "--no-groups")
    case.sender.wait_until(case.app, lambda status: "already has" in str(status["failures"]), "the conflict")
    expect("it is not taken for the result", app.state().names, {case.people[0]: {"Another Person"}})


def two_users_with_her_address(case: Case) -> None:
    class App(Mock):
        def search_unsupported(self, _selection: Filter) -> list[Json]:
            raise RefusalError(500, "crashed")

    app = App(case.sender.token)
    app.user_filters = ("userName",)
    case.connect(app)
    case.run("modify", case.people[0], "--set", "mail=twice@example.org")
    ids = [app.create(Kind.USER, {"userName": name, "emails": [{"value": "twice@example.org"}]})["id"] for name in "ab"]
    for user in ids:
        code, receipt = case.sender.attempt("disable", case.people[0], "--wait", "--timeout", "1s")
        expect("without a filter, each is found", (code, "has NOT confirmed" in receipt), (7, True))
        app.users[user]["active"] = False
    case.run("provisioning", "status", case.people[0], "--wait")


def a_deactivation_that_hangs(case: Case) -> None:
    app = Mock(case.sender.token)
    case.connect(app)
    slow = next(key for key, user in app.users.items() if user["userName"] == case.people[0])
    has_begun, may_end = threading.Event(), threading.Event()

    def hang(request: Request) -> bool:
        if slow in request.path:
            has_begun.set()
            may_end.wait()
        return False

    app.fault = hang
    case.run("disable", case.people[0])
    has_begun.wait()
    case.run("disable", case.people[1], "--wait")
    errors = [failure["error"] for failure in case.sender.status(case.app)["failures"]]
    expect(
        "the next one does not wait for its time-out", errors, ["the request was interrupted by a more urgent change"]
    )
    may_end.set()


def a_membership_whose_result_was_lost(case: Case) -> None:
    joiner, other = case.people[:2]
    case.run("group", "remove", case.app, joiner)
    app = Mock(case.sender.token)
    case.connect(app)
    # With a second receiver, the leader sees changes during the pause, so they are not urgent afterwards.
    hook = Hook()
    hook.secret = case.run("provisioning", "create", case.app, "--webhook", hook.url).strip()
    has_stopped, has_overtaken = threading.Event(), threading.Event()

    def stop_the_sender(request: Request) -> bool:
        if request.command != "PATCH":
            return False
        app.fault = None
        case.run("provisioning", "pause", case.app, "--protocol", "scim")
        try:
            app.accept(request)
        finally:
            has_stopped.set()
        return True

    def overtake(request: Request) -> bool:
        if request.command == "PATCH":
            app.fault = None
            case.run("disable", other)
            has_overtaken.set()
        return False

    # Her user and her membership arrive, but neither result is stored.
    app.fault = stop_the_sender
    case.run("group", "add", case.app, joiner)
    has_stopped.wait()
    case.run("disable", joiner)
    # The next round finds her user, and ends before her membership.
    app.fault = overtake
    case.run("provisioning", "resume", case.app, "--protocol", "scim")
    has_overtaken.wait()
    for person in (other, joiner):
        case.run("provisioning", "status", person, "--wait")
    expect("a later round removes it", app.state().members(case.app), case.people[2:])


def a_list_without_end(case: Case) -> None:
    class App(Mock):
        def page(self, kind: Kind, found: list[Json], query: Query) -> Json:
            return super().page(kind, found, query) if "filter" in query else {"Resources": [], "nextCursor": "next"}

    app = App(case.sender.token)
    case.connect(app)
    expect("empty pages end a comparison", app.state().active, case.people)


def follow_advice(case: Case, why: str) -> None:
    """Runs the command that `provisioning test` prints after this reason."""
    _, output = case.sender.attempt("provisioning", "test", case.app)
    expect(f"the test says: {why}", why in output, True)
    case.run(*output.split(f"{why}; run: quorid ")[1].splitlines()[0].split())


def a_target_that_needs_options(case: Case) -> None:
    class App(Mock):
        def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
            if (method, endpoint) == ("PATCH", "Groups"):
                raise RefusalError(404, "no such endpoint")
            return super().route(method, endpoint, resource_id, query, body)

        def new_user(self, body: Json) -> Json:
            return super().new_user(body | {"userName": address(body)})

    for person in case.people:
        case.run("modify", person, "--set", f"mail={person}@example.org")
    app = App(case.sender.token)
    case.sender.add_scim(case.app, app.url)
    wait_for(lambda: app.groups and app.state().active == case.people, "the users and their group")
    follow_advice(case, "its usernames are email addresses")
    follow_advice(case, "it does not support PATCH for groups")
    wait_for(lambda: app.state().members(case.app) == case.people, "the members")


def a_target_that_shows_no_user(case: Case) -> None:
    class App(Mock):
        def route(self, method: str, endpoint: str, resource_id: str, query: Query, body: Json) -> Response:
            if method == "PATCH" or (method == "GET" and resource_id):
                raise RefusalError(400 if method == "PATCH" else 404, "no")
            return super().route(method, endpoint, resource_id, query, body)

        def search(self, _kind: Kind, _query: Query) -> list[Json]:
            return []

    app = App(case.sender.token)
    case.connect(app, "--no-groups")
    code, _ = case.sender.attempt("disable", case.people[0], "--wait", "--timeout", "1s")
    expect("its 404 confirms nothing", (code, app.state().active), (7, case.people))
    follow_advice(case, "it returns none of the users that were provisioned to it")
    case.run("provisioning", "status", case.people[0], "--wait")
    expect("with the options, a PUT deactivates the user", app.state().active, case.people[1:])
