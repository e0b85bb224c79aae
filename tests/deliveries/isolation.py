"""One object fails with each status on each kind of request. The others must arrive as if nothing had happened."""

from __future__ import annotations

import itertools
from urllib.parse import unquote

from products.mock import Mock
from receivers import Request
from sender import Sender

from testkit import wait_for
from testkit.checks import expect

STATUSES = [400, 401, 403, 404, 405, 409, 429, 500, 503]
METHODS = ["GET", "POST", "PATCH"]


class Refusing(Mock):
    """Refuses one method for all that concerns the persons `sam` and `sue`. A refused PATCH gets no PUT through."""

    def __init__(self, token: str, method: str, status: int) -> None:
        self.methods, self.status = (method, "PUT"), status
        self.is_armed = False
        self.refused = 0
        super().__init__(token)

    def accept(self, request: Request) -> None:
        with self._lock:
            marks = ['"sue"', *(key for key, user in self.users.items() if user["userName"] == "sam")]
        text = unquote(request.path) + request.body.decode()
        if self.is_armed and request.command in self.methods and any(mark in text for mark in marks):
            self.refused += 1
            request.answer(self.status, b"not this one")
        else:
            super().accept(request)


def test(sender: Sender) -> None:
    apps = {
        f"{method.lower()}-{status}": Refusing(sender.token, method, status)
        for method, status in itertools.product(METHODS, STATUSES)
    }
    sender.add_people("isolated", "sam", "tom")
    for name, app in apps.items():
        sender.add_app(name, "isolated")
        sender.add_scim(name, app.url)
    wait_for(lambda: all(app.state().members("isolated") == ["sam", "tom"] for app in apps.values()), "the first run")
    for app in apps.values():
        app.is_armed = True

    sender.run("disable", "sam")
    sender.run("create", "sue", "Sue")
    sender.run("group", "add", "isolated", "sue")
    wait_for(lambda: all(app.refused for app in apps.values()), "a refusal by each app")
    sender.run("create", "uma", "Uma")
    sender.run("group", "add", "isolated", "uma")
    sender.run("disable", "tom", "--wait")

    expect("the next leaver is out everywhere", [name for name, app in apps.items() if "tom" in app.state().active], [])
    wait_for(lambda: all("uma" in (app.state().members("isolated") or []) for app in apps.values()), "the next joiner")
    expect("no receiver counts as failing", [name for name in apps if sender.status(name)["last_error"]], [])
    for name in apps:
        sender.run("provisioning", "delete", name)
