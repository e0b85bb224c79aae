"""Random changes while leaders are killed. The SCIM receiver must end equal to the directory; no webhook is lost."""

from __future__ import annotations

import contextlib
import http.client
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from receivers import Hook
from scim_client import Json, RefusedError, Scim
from sender import Sender

from testkit import wait_for
from testkit.checks import expect

PEOPLE_MAX = 100
CLIENTS = 4
# The app's groups, and one that is sometimes within the first.
GROUPS = ["red", "green", "inner"]


class Changes:
    """Makes random changes by SCIM, in several threads."""

    def __init__(self, directory: Scim, seed: int) -> None:
        self.directory, self.chance = directory, random.Random(seed)
        self.groups = {name: directory.create("Group", displayName=name) for name in GROUPS}
        self.people: list[str] = []
        self.done = threading.Event()

    def run(self) -> None:
        while not self.done.is_set():
            # A request to a killed server may or may not have had its effect.
            with contextlib.suppress(OSError, http.client.HTTPException, RefusedError):
                self.change()

    def change(self) -> None:
        chance, scim = self.chance, self.directory
        kind, name = chance.randrange(100), f"p{chance.getrandbits(48):x}"
        if not self.people or (kind < 15 and len(self.people) < PEOPLE_MAX):
            self.people.append(scim.create("User", userName=name, displayName=name))
            return
        person, group = chance.choice(self.people), f"/Groups/{self.groups[chance.choice(GROUPS)]}"
        if kind < 35:
            scim.patch(group, "add", "members", [{"value": person}])
        elif kind < 50:
            scim.patch(group, "remove", f'members[value eq "{person}"]')
        elif kind < 65:
            scim.patch(f"/Users/{person}", "replace", "active", chance.random() < 0.7)
        elif kind < 97:
            scim.patch(f"/Users/{person}", "replace", "userName" if kind < 72 else "displayName", name)
        elif kind < 98:
            self.people = [it for it in self.people if it != person]
            scim.ask("DELETE", f"/Users/{person}")
        elif kind < 99:
            scim.patch(f"/Groups/{self.groups['red']}", "add", "members", [{"value": self.groups["inner"]}])
        else:
            scim.patch(f"/Groups/{self.groups['red']}", "remove", f'members[value eq "{self.groups["inner"]}"]')

    def expected(self) -> tuple[dict[str, tuple[str, str]], dict[str, set[str]]]:
        """The active users by their id here, and the flat groups, as the directory has them."""
        active = {it["id"]: it for it in self.directory.resources("User") if it["active"]}
        direct = {it["id"]: {m["value"] for m in it.get("members", [])} for it in self.directory.resources("Group")}
        flat = {}
        for name in GROUPS[:2]:
            members = direct[self.groups[name]]
            flat[name] = members.union(*(direct[it] for it in members if it in direct)) & active.keys()
        users = {it: names(active[it]) for it in set().union(*flat.values())}
        return users, {name: {users[it][0] for it in members} for name, members in flat.items()}


def test(sender: Sender, kills: int, count: int, seed: int) -> None:
    changes, app, hook = Changes(sender.directory, seed), sender.tenant("tracker"), Hook()
    sender.add_app("tracker", "red")
    sender.run("group", "modify", "green", "--add", "opens_app=tracker")
    sender.add_scim("tracker", app.url)
    hook.secret = sender.run("provisioning", "create", "ledger", "--webhook", hook.url, "--paused").strip()
    since = sender.status("ledger")["confirmed_revision"]
    sender.run("provisioning", "resume", "ledger")

    def wait_for_changes(number: int) -> None:
        wait_for(lambda: any(it.done() for it in running) or len(hook.chain()) >= number, f"{number} webhooks")

    with ThreadPoolExecutor(CLIENTS) as pool:
        running = [pool.submit(changes.run) for _ in range(CLIENTS)]
        try:
            for kill in range(1, kills + 1):
                wait_for_changes(count * (2 * kill - 1) // (2 * kills))
                with sender.cluster.killed_leader():
                    wait_for_changes(count * kill // kills)
        finally:
            changes.done.set()
        for client in running:
            client.result()

    status = sender.wait_until("tracker", lambda it: it["state"] in ("held", "current") and not it["lag"], "the end")
    if status["held_deactivations"]:
        sender.run("provisioning", "approve", "tracker", str(status["held_deactivations"]))
    sender.settle("ledger")
    made = [it["revision"] for it in sender.changes(since)]
    expect(f"{len(made)} changes were made, {kills} leaders killed", len(made) >= count, True)
    repeated = len(hook.messages) - len(made)
    expect(f"the chain has each; {repeated} came again", [it["revision"] for it in hook.chain()], made)
    expect("all signatures were valid", hook.unverified, 0)
    users, groups = changes.expected()

    def found() -> object:
        return {it["externalId"]: names(it) for it in app.resources("User") if it["active"]}, app.groups()

    sender.settle("tracker")
    # A request that a killed leader has left in the receiver's queue is repaired after a minute.
    with contextlib.suppress(TimeoutError):
        wait_for(lambda: found() == (users, groups), "equal states")
    expect(f"the receiver equals the directory, with {len(users)} active users", found(), (users, groups))


def names(user: Json) -> tuple[str, str]:
    return user["userName"], user["displayName"]
