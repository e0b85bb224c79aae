"""The options of receivers: existing users, OAuth, the brake, and the header of webhooks."""

from __future__ import annotations

import base64
import json
from urllib.parse import parse_qsl

from products.mock import Kind, Mock
from receivers import Hook, Receiver, Request
from sender import Sender, expect_in

from testkit import wait_for
from testkit.checks import expect


class TokenEndpoint(Receiver):
    """Gives the client `quorid` the token that an app takes at the moment."""

    def __init__(self, app: Mock, secret: str) -> None:
        self.app, self.login = app, base64.b64encode(f"quorid:{secret}".encode()).decode()
        self.forms: list[dict[str, str]] = []
        super().__init__()

    def accept(self, request: Request) -> None:
        if request.headers["Authorization"] != f"Basic {self.login}":
            request.answer(401, b'{"error": "invalid_client"}')
            return
        self.forms.append(dict(parse_qsl(request.body.decode())))
        answer = {"access_token": self.app.token, "token_type": "Bearer", "expires_in": 3600}
        request.answer(200, json.dumps(answer).encode(), {"Content-Type": "application/json"})


def test(sender: Sender) -> None:
    existing_users(sender)
    oauth(sender)
    brake(sender)
    header(sender)


def existing_users(sender: Sender) -> None:
    app = Mock(sender.token)
    sender.add_people("clerks", "ida")
    sender.run("create", "jon", "Jon", "--set", "mail=jon@example.org")
    app.create(Kind.USER, {"userName": "ida"})
    jon = app.create(Kind.USER, {"userName": "j.doe", "emails": [{"value": "jon@example.org"}]})["id"]
    app.create(Kind.USER, {"userName": "robot"})
    sender.add_app("ledger", "clerks")
    sender.add_scim("ledger", app.url, "--paused")
    expect_in("the test finds who has an account", sender.run("provisioning", "test", "ledger"), "2 (ida, jon)")
    sender.run("provisioning", "resume", "ledger")
    sender.wait_until("ledger", lambda status: status["existing"] == 2, "the first run")
    listed = sorted(line.split()[0] for line in sender.run("provisioning", "existing", "ledger").splitlines())
    expect("so does the first run", listed, ["ida", "jon"])

    sender.run("modify", "ledger", "--set", "scim_adopts=true")
    sender.wait_until("ledger", lambda status: status["existing"] == 1, "the adoption")
    sender.run("provisioning", "status", "jon", "--wait")
    expect("an adoption leaves alone who is outside", app.users[jon]["active"], True)
    sender.run("disable", "jon")
    sender.wait_until("ledger", lambda status: status["failed"], "the search for jon")
    code, receipt = sender.attempt("provisioning", "status", "jon")
    expect(
        "a user with his address is not confirmed",
        (code, "`j.doe`" in receipt, app.users[jon]["active"]),
        (7, True, True),
    )
    expect_in(
        "it can be ticked off",
        sender.run("provisioning", "mark-done", "jon", "ledger"),
        "ledger (scim): marked as done by",
    )
    sender.run("provisioning", "mark-done", "jon", "ledger", "--undo")
    app.users[jon]["active"] = False
    expect_in(
        "or deactivated there", sender.run("provisioning", "status", "jon", "--wait"), "ledger (scim): has confirmed"
    )
    sender.run("provisioning", "delete", "ledger")


def oauth(sender: Sender) -> None:
    app = Mock("first-token")
    endpoint = TokenEndpoint(app, sender.token)
    sender.add_people("callers", "kim", "lou")
    sender.add_app("phone", "callers")
    options = ["--token-url", endpoint.url, "--client-id", "quorid", "--scope", "scim"]
    sender.add_scim("phone", app.url, *options)
    wait_for(lambda: app.state().members("callers") == ["kim", "lou"], "a delivery by OAuth")
    # The test of `provisioning create` gets a token of its own.
    expect("a token is kept", endpoint.forms, [{"grant_type": "client_credentials", "scope": "scim"}] * 2)
    app.token = "second-token"
    sender.run("disable", "kim", "--wait")
    last_error = sender.status("phone")["last_error"]
    expect("and replaced when it is refused", (app.state().active, last_error), (["lou"], None))
    endpoint.login = app.token = "another"
    expect_in("a wrong secret is named", sender.attempt("provisioning", "test", "phone")[1], "invalid_client")
    sender.run("provisioning", "delete", "phone")


def brake(sender: Sender) -> None:
    app = Mock(sender.token)
    temps = sorted(f"temp{number}" for number in range(24))
    sender.add_people("seats", "max")
    sender.add_people("agency", *temps[:12])
    sender.add_people("subagency", *temps[12:])
    sender.run("group", "add", "agency", "--group", "subagency", "--for", "1h")
    sender.add_app("crm", "seats")
    sender.add_scim("crm", app.url, "--limit-creations")
    sender.settle("crm")

    sender.run("group", "add", "seats", "--group", "agency", "--for", "1h")
    status = sender.wait_until("crm", lambda status: status["state"] == "held", "the brake")
    sender.run("modify", temps[0], "--set", "title=Temp")
    sender.run("create", "ned", "Ned")
    sender.run("group", "add", "seats", "ned")
    sender.run("provisioning", "status", "ned", "--wait")
    expect(
        "mass creation waits, and one joiner does not",
        (status["held_creations"], app.state().active),
        (24, ["max", "ned"]),
    )
    expect("a smaller number approves nothing", sender.attempt("provisioning", "approve", "crm", "23")[0], 2)
    sender.run("provisioning", "approve", "crm", "24")
    wait_for(lambda: app.state().members("seats") == ["max", "ned", *temps], "the approved creations")

    # The inner membership ends first, and the sender sees both ends only afterwards.
    sender.run("provisioning", "pause", "crm")
    sender.run("group", "add", "agency", "--group", "subagency", "--for", "1s")
    sender.run("group", "add", "seats", "--group", "agency", "--for", "1s")
    wait_for(lambda: "the time is over" in sender.run("history", "group:seats"), "the ends")
    sender.run("provisioning", "resume", "crm")
    wait_for(lambda: app.state().active == ["max", "ned"], "the end of nested memberships, without the brake")
    sender.settle("crm")
    sender.run("provisioning", "delete", "crm")


def header(sender: Sender) -> None:
    hook = Hook()
    hook.fault = lambda request: request.headers["X-Key"] != "open sesame" and request.answer(403)
    file = sender.folder / "header"
    file.write_text("X-Key: open sesame\n")
    hook.secret = sender.run(
        "provisioning", "create", "flows", "--webhook", hook.url, "--header-file", str(file)
    ).strip()
    expect_in("a webhook carries its header", sender.run("provisioning", "test", "flows"), "accepted")
    texts = [sender.run("changes", "--since", "0"), sender.run("lookup", "flows"), str(sender.status("flows"))]
    expect("which no output has", [text for text in texts if "sesame" in text], [])
    expect("the target says that it has one", sender.status("flows")["has_header"], True)
    for wrong in ("Host: example.org", "X-Key: one\nX-Other: two", "sesame"):
        file.write_text(wrong)
        expect(
            f"{wrong!r} is refused", sender.attempt("provisioning", "header", "flows", "--header-file", str(file))[0], 2
        )
    sender.run("provisioning", "header", "flows", "--remove")
    expect_in("it can be removed", sender.attempt("provisioning", "test", "flows")[1], "403")
    sender.run("provisioning", "delete", "flows")
