"""Takes people through their life at all receivers side by side, and prints what arrived as a table."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from scim_client import Json, Scim
from sender import Sender

from products.atlassian import Atlassian
from products.aws import Aws
from products.bitwarden import Bitwarden
from products.github import GitHub
from products.gitlab import GitLab
from products.google import Google
from products.grafana import Grafana
from products.mock import Mock
from products.nextcloud import Nextcloud
from products.passbolt import Passbolt
from products.sentry import Sentry
from products.slack import Slack
from products.state import GROUP_STEPS, State, Step
from products.zulip import Zulip
from testkit import Process, free_port, wait_for
from testkit.checks import expect

DJANGO_PACKAGES = ["django-scim2", "django-scim2-server"]
MOCKS = [Aws, GitHub, GitLab, Slack, Atlassian, Bitwarden, Nextcloud, Sentry, Zulip, Grafana, Passbolt, Google]
NAMES = ["scim2-server", *DJANGO_PACKAGES, *(product.name for product in MOCKS)]

PEOPLE = {"ana": "Ana Lima", "ben": "Ben Moss", "cleo": "Cleo Hart"}
EVERYBODY = sorted(PEOPLE)
# Both groups open each app, so a person who leaves `pilots` stays in the app.
GROUPS = {"crew": EVERYBODY, "pilots": ["ana"]}

# How long a step may take at all receivers together.
PATIENCE_S = 90
# The same for receivers that have failed before, so that they do not use up that time in each step.
SHORT_PATIENCE_S = 3
# What these rows cannot do must be reported as a failed object, with this reason.
REFUSALS = {"atlassian-plain": "immutable", "nextcloud-plain": "shows the user as a member"}
FINAL_COLUMNS = ["current", "test", "compare"]
COLUMNS = [*(step.value for step in Step), *FINAL_COLUMNS]


@dataclass
class Row:
    """A receiver, and its results by column."""

    app: str
    url: str
    state: Callable[[], State]
    options: tuple[str, ...] = ()
    mock: Mock | None = None
    passed: set[str] = field(default_factory=set)
    # What was found instead.
    failures: dict[str, object] = field(default_factory=dict)

    def can(self, step: Step) -> bool:
        # Nobody could leave a group at Nextcloud, so its preset sends none.
        has_no_groups = self.app == "nextcloud-preset" and step in GROUP_STEPS
        return not (has_no_groups or (self.mock and step in self.mock.impossible))

    def record(self, column: str, passed: bool, found: object) -> None:
        if passed:
            self.passed.add(column)
        else:
            self.failures[column] = found

    def cell(self, column: str) -> str:
        if column in self.failures:
            return "FAILED"
        return "ok" if column in self.passed else "n/a"

    def close(self) -> None:
        if self.mock:
            self.mock.shutdown()
            self.mock.server_close()


def test(sender: Sender, only: str | None) -> None:
    rows = start_receivers(sender, [only] if only else NAMES)
    try:
        create(sender, rows)
        change(sender, rows)
        join_and_leave(sender, rows)
        rename(sender, rows)
        disable(sender, rows)
        enable(sender, rows)
        check_status(sender, rows)
        check_test(sender, rows)
        check_comparison(sender, rows)
    finally:
        for_each(rows, Row.close)
    print_table(rows)
    expect("all receivers have what they can hold", [row.app for row in rows if row.failures], [])


def start_receivers(sender: Sender, names: list[str]) -> list[Row]:
    servers = {"scim2-server": sender.tenant("products")} if "scim2-server" in names else {}
    starting: dict[int, Process] = {}
    for package in DJANGO_PACKAGES:
        if package in names:
            port = free_port()
            starting[port] = start_django(sender, package, port)
            servers[package] = Scim(f"http://127.0.0.1:{port}/scim/v2", sender.token)
    rows = [Row(name, server.url, reader(server)) for name, server in servers.items()]
    for product in MOCKS:
        if product.name not in names:
            continue
        variants: dict[str, tuple[str, ...]] = {}
        if product.has_preset:
            variants[f"{product.name}-preset"] = ("--preset", product.name)
        # No app has the product's bare name, which could select a preset.
        variants[f"{product.name}-plain"] = product.options
        for app, options in variants.items():
            mock = product(sender.token)
            mock.prepare(GROUPS)
            rows.append(Row(app, mock.url, mock.state, options, mock))
    for port, process in starting.items():
        process.wait_for_port(port)
    return rows


def start_django(sender: Sender, package: str, port: int) -> Process:
    database = sender.folder / f"{package}.sqlite"
    command: list[str | Path] = [sys.executable, "-s", "-B", "-m", "products.django_site", package, str(port), database]
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parent.parent), "SCIM_TOKEN": sender.token}
    return sender.cluster.processes.start(package, command, environment)


def reader(server: Scim) -> Callable[[], State]:
    def read() -> State:
        # Groups first, so that each member is among the users.
        groups = server.resources("Group")
        return State.from_resources(server.resources("User"), groups)

    return read


def create(sender: Sender, rows: list[Row]) -> None:
    for login, real_name in PEOPLE.items():
        sender.run("create", login, real_name, "--set", f"mail={login}@example.org")
    for group, members in GROUPS.items():
        sender.run("group", "create", group)
        sender.run("group", "add", group, *members)
    opening = [option for group in GROUPS for option in ("--group", group)]
    token_file = str(sender.token_file)

    def connect(row: Row) -> None:
        sender.run("app", "create", row.app, "--redirect-uri", f"https://{row.app}.example.org/callback", *opening)
        sender.run("provisioning", "create", row.app, "--scim", row.url, "--secret-file", token_file, *row.options)

    for_each(rows, connect)

    def arrived(row: Row, state: State) -> bool:
        # A product that never changes a name may keep none.
        allowed: list[set[str]] = [] if row.can(Step.CHANGE) else [set()]
        has_names = all(state.names.get(login) in [{name}, *allowed] for login, name in PEOPLE.items())
        has_groups = state.groups == (sorted(GROUPS.items()) if row.can(Step.JOIN) else [])
        return state.active == EVERYBODY and has_names and has_groups

    check_step(rows, Step.CREATE, arrived)


def change(sender: Sender, rows: list[Row]) -> None:
    sender.run("modify", "cleo", "--set", "real_name=Clea Stone")
    check_step(rows, Step.CHANGE, lambda _, state: state.names.get("cleo") == {"Clea Stone"} and "cleo" in state.active)


def join_and_leave(sender: Sender, rows: list[Row]) -> None:
    sender.run("group", "add", "pilots", "ben")
    check_step(rows, Step.JOIN, lambda _, state: state.members("pilots") == ["ana", "ben"])
    sender.run("group", "remove", "pilots", "ana")
    check_step(rows, Step.LEAVE, lambda _, state: state.members("pilots") == ["ben"] and state.active == EVERYBODY)


def rename(sender: Sender, rows: list[Row]) -> None:
    sender.run("group", "modify", "pilots", "--set", "group_name=navigators")

    def arrived(row: Row, state: State) -> bool:
        members = ["ben"] if row.can(Step.LEAVE) else ["ana", "ben"]
        return state.groups == [("crew", EVERYBODY), ("navigators", members)]

    check_step(rows, Step.RENAME, arrived)


def disable(sender: Sender, rows: list[Row]) -> None:
    before = [row.state() for row in rows]
    code, receipt = sender.attempt("disable", "ben", "--wait")
    # No waiting: the receipt must be true when it is printed.
    after = [row.state() for row in rows]
    unconfirmed = [row for row in rows if code and f"{row.app} (scim): has confirmed" not in receipt]
    if code and not unconfirmed:
        unconfirmed = rows
    for row, earlier, state in zip(rows, before, after, strict=True):
        is_out = "ben" in earlier.active and state.active == ["ana", "cleo"]
        found = f"exit code {code}; active before: {earlier.active}; {state}"
        row.record(Step.DISABLE.value, is_out and row not in unconfirmed, found)
    if code:
        print(receipt, flush=True)


def enable(sender: Sender, rows: list[Row]) -> None:
    were_out = {row.app for row in rows if "ben" not in row.state().active}
    sender.run("enable", "ben")

    def arrived(row: Row, state: State) -> bool:
        memberships = [group for group, members in state.groups if "ben" in members]
        has_groups = len(memberships) == len(GROUPS) and state.members("crew") == EVERYBODY
        return row.app in were_out and state.active == EVERYBODY and (has_groups or not row.can(Step.JOIN))

    check_step(rows, Step.ENABLE, arrived)


def check_status(sender: Sender, rows: list[Row]) -> None:
    def observe(row: Row) -> tuple[bool, object]:
        status = sender.status(row.app)
        return is_current(status), status

    check(rows, "current", observe)


def check_test(sender: Sender, rows: list[Row]) -> None:
    def run(row: Row) -> None:
        code, output = sender.attempt("provisioning", "test", row.app)
        row.record("test", code == 0, output)

    for_each(rows, run)


def check_comparison(sender: Sender, rows: list[Row]) -> None:
    """A comparison reads from each mock, and sends nothing else."""
    earlier = {row.app: len(row.mock.exchanges) for row in rows if row.mock}
    mocked = [row for row in rows if row.mock and row.app not in REFUSALS]
    for_each(mocked, lambda row: sender.run("provisioning", "compare", row.app))

    def observe(row: Row) -> tuple[bool, object]:
        assert row.mock
        has_begun = len(row.mock.exchanges) > earlier[row.app]
        status = sender.status(row.app)
        changing = [str(exchange) for exchange in row.mock.exchanges[earlier[row.app] :] if exchange.method != "GET"]
        return has_begun and is_current(status) and not changing, changing or status

    check(mocked, "compare", observe)


def is_current(status: Json) -> bool:
    reason = REFUSALS.get(status["app"])
    is_expected = [reason is not None and reason in failure["error"] for failure in status["failures"]]
    return status["state"] == "current" and not status["lag"] and is_expected == [True] * bool(reason)


def check_step(rows: list[Row], step: Step, arrived: Callable[[Row, State], bool]) -> None:
    def observe(row: Row) -> tuple[bool, object]:
        state = row.state()
        return arrived(row, state), state

    check([row for row in rows if row.can(step)], step.value, observe)


def check(rows: list[Row], column: str, observe: Callable[[Row], tuple[bool, object]]) -> None:
    """Fills a column. `observe` returns whether a row has passed, and what it found."""

    def wait(row: Row) -> None:
        found: object = None

        def has_passed() -> bool:
            nonlocal found
            passed, found = observe(row)
            return passed

        try:
            wait_for(has_passed, column, SHORT_PATIENCE_S if row.failures else PATIENCE_S)
        except TimeoutError:
            row.record(column, False, found)
        else:
            row.record(column, True, found)

    for_each(rows, wait)


def for_each(rows: list[Row], action: Callable[[Row], object]) -> None:
    with ThreadPoolExecutor(max(len(rows), 1)) as pool:
        list(pool.map(action, rows))


def print_table(rows: list[Row]) -> None:
    for row in rows:
        for column, found in row.failures.items():
            print(f"{row.app}, {column}: {found}")
        if row.failures and row.mock:
            for exchange in row.mock.exchanges[-8:]:
                print(f"    {exchange}")
    lines = [["receiver", "kind", *COLUMNS]]
    lines += [[row.app, "mock" if row.mock else "real", *map(row.cell, COLUMNS)] for row in rows]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for line in lines:
        print("  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip(), flush=True)
