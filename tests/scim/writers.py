#!/usr/bin/env -S PYTHONPATH=tests python3
"""Property test: several writers share the same users, in random order, and the directory equals a small model.

    writers.py [--seeds 1 2 3] [--steps 100]

The writers are an admin, two HR syncs, a SCIM client, a group rule, `quorid apply` and undo. No writer may lift
another's hold or remove another's member, and repeating a step must change nothing. The test adds the inactivity hold
itself, because the check needs days; crates/directory/tests/rules/holds.rs runs the check among other writers.
"""

from __future__ import annotations

import argparse
import json
import random
import ssl
import tempfile
import urllib.request
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from testkit import Cluster, Processes, find_program, wait_for
from testkit.checks import expect, report

SOURCES = {"hr": ["ana", "ben"], "agency": ["cleo", "dora"]}
# A request that has been sent, and can be sent again.
Step = Callable[[], object]


@dataclass
class Row:
    """What a source's file says about a user."""

    status: str = "active"
    department: str = "Sales"
    in_finance: bool = False


@dataclass
class User:
    """What the directory must say about a user."""

    holds: set[str] = field(default_factory=set)
    department: str = "Sales"
    # The origins of the membership in `finance`, a group of `quorid apply` that lists no members.
    origins: set[str] = field(default_factory=set)


class Site:
    def __init__(self, cluster: Cluster, folder: Path, seed: int) -> None:
        self.cluster, self.folder, self.random = cluster, folder, random.Random(seed)
        self.rows = {name: Row() for names in SOURCES.values() for name in names}
        self.users = {name: User() for name in self.rows}
        self.has_rule = False
        # The revision of each change of holds, with the user and the holds before and after it.
        self.changes: list[tuple[int, str, set[str], set[str]]] = []
        self.undos: Counter[bool] = Counter()
        self.apply()
        for source in SOURCES:
            self.sync(source)
        cluster.run("create", "okta", "--service")
        cluster.run("group", "create", "provisioners", "--set", "role=user_manager", "--member", "okta")
        self.token = cluster.run_json("token", "create", "okta", "--scope", "write")["token"]
        self.ids = {name: cluster.run_json("lookup", name)["id"] for name in self.users}

    def choose(self) -> tuple[str, Step]:
        """Picks the next step, and updates the model."""
        name = self.random.choice(list(self.users))
        user, run = self.users[name], self.cluster.run
        action = self.random.choice(
            ["disable", "enable", "enable", "inactivity", "add", "remove", "apply"]
            + ["scim", "sync", "sync", "undo"] * 2
        )
        step: Step
        match action:
            case "disable":
                user.holds.add("manual")
                step = partial(run, "disable", name)
            case "enable":
                user.holds.clear()
                step = partial(run, "enable", name)
            case "inactivity":
                user.holds.add("inactivity")
                step = partial(run, "modify", name, "--add", "holds=inactivity")
            case "add":
                user.origins.add("manual")
                step = partial(run, "group", "add", "finance", name)
            case "remove":
                user.origins.clear()
                step = partial(run, "group", "remove", "finance", name)
            case "apply":
                self.has_rule = not self.has_rule
                step = self.apply
            case "scim":
                is_active = self.random.random() < 0.6
                include(user.holds, "scim:okta", not is_active)
                step = partial(self.patch, name, is_active)
            case "sync":
                step = partial(self.sync, self.change_file(name))
            case _:
                self.undo()
                step = self.state
        return f"{action} {name}", step

    def change_file(self, name: str) -> str:
        """Changes the user's row, and returns the source."""
        source, names = next(it for it in SOURCES.items() if name in it[1])
        # An empty file is rejected.
        may_be_missing = all(self.rows[other].status != "missing" for other in names)
        status = self.random.choice(["active", "active", "inactive"] + ["missing"] * may_be_missing)
        self.rows[name] = Row(status, self.random.choice(["Sales", "Support"]), self.random.random() < 0.5)
        for listed in names:
            row, user = self.rows[listed], self.users[listed]
            include(user.holds, f"import:{source}", row.status != "active")
            include(user.origins, f"import:{source}", row.status != "missing" and row.in_finance)
            if row.status != "missing":
                user.department = row.department
        return source

    def sync(self, source: str) -> None:
        lines = ["login_name,real_name,employee_number,status,department,groups"]
        for name in SOURCES[source]:
            row = self.rows[name]
            if row.status != "missing":
                lines.append(f"{name},{name},e-{name},{row.status},{row.department},{'finance' * row.in_finance}")
        path = self.folder / "staff.csv"
        path.write_text("\n".join(lines) + "\n")
        self.cluster.run("import", str(path), "--sync", source, "--approve", "10")

    def apply(self) -> None:
        rule = 'attributes = { member_rule = "department=Sales" }\n' * self.has_rule
        path = self.folder / "quorid.toml"
        path.write_text(f'managed_by = "git"\n[[group]]\nname = "finance"\n[[group]]\nname = "sales"\n{rule}')
        self.cluster.run("apply", str(path))

    def sales_is_settled(self) -> bool:
        """The leader applies a changed rule in the background."""
        return all(("sales" in it["groups"]) == self.is_in_sales(name) for name, it in self.state().items())

    def is_in_sales(self, name: str) -> bool:
        return self.has_rule and self.users[name].department == "Sales"

    def patch(self, name: str, is_active: bool) -> None:
        body = {
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
            "Operations": [{"op": "replace", "path": "active", "value": is_active}],
        }
        request = urllib.request.Request(
            f"{self.cluster.issuer}/scim/v2/Users/{self.ids[name]}",
            json.dumps(body).encode(),
            {"Authorization": f"Bearer {self.token}", "Content-Type": "application/scim+json"},
            method="PATCH",
        )
        urllib.request.urlopen(request, context=ssl.create_default_context(cafile=self.cluster.authority)).close()

    def undo(self) -> None:
        """Undoes a recent change of holds. It must be rejected if the holds have changed since."""
        if not self.changes:
            return
        revision, name, before, after = self.random.choice(self.changes[-3:])
        try:
            self.cluster.run("revert", str(revision))
        except RuntimeError as error:
            if "since" not in str(error):
                raise
            self.undos[False] += 1
            return
        assert self.users[name].holds == after, f"the undo of {revision} has overwritten a later change"
        self.users[name].holds = set(before)
        self.undos[True] += 1

    def state(self) -> dict[str, dict[str, Any]]:
        """The accounts, without the revision of the directory: a sync records each run at its source."""
        return {name: self.cluster.run_json("lookup", name) | {"revision": 0} for name in self.users}

    def last_change(self, name: str) -> int:
        changes = self.cluster.run("history", name, "--output", "json").splitlines()
        return max(int(json.loads(change)["revision"]) for change in changes)

    def take_step(self, number: int) -> None:
        before = {name: set(user.holds) for name, user in self.users.items()}
        label, step = self.choose()
        step()
        if label.startswith("apply"):
            wait_for(self.sales_is_settled, f"the members of the rule in step {number}")
        state = self.state()
        for name, user in self.users.items():
            attributes = state[name]["attributes"]
            holds = attributes.get("holds", ["manual"]) if state[name]["disabled"] else []
            groups = ["finance"] * bool(user.origins) + ["sales"] * self.is_in_sales(name)
            found = set(holds), sorted(state[name]["groups"])
            assert found == (user.holds, groups), f"step {number}, {label}: {name} has {found}, but is {user}"
            if user.holds != before[name] and not label.startswith("sync"):
                self.changes.append((self.last_change(name), name, before[name], set(user.holds)))
        step()
        assert self.state() == state, f"step {number}, {label}: the second run has changed something"


def include(values: set[str], value: str, is_included: bool) -> None:
    if is_included:
        values.add(value)
    else:
        values.discard(value)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3], help="one cluster for each")
    parser.add_argument("--steps", type=int, default=100, help="steps for each seed")
    arguments = parser.parse_args()
    undos: Counter[bool] = Counter()
    for seed in arguments.seeds:
        with (
            tempfile.TemporaryDirectory() as name,
            Processes(Path(name)) as processes,
            Cluster(find_program(), processes, "--timing", "busy") as cluster,
        ):
            site = Site(cluster, Path(name), seed)
            for number in range(arguments.steps):
                site.take_step(number)
            undos += site.undos
        report(f"seed {seed}: {arguments.steps} steps agree with the model")
    expect("some undos succeed, and some are rejected", set(undos), {False, True})


if __name__ == "__main__":
    main()
