"""Runs the commands of docs/operations/provisioning.md, and the receiver of docs/reference/webhooks.md."""

from __future__ import annotations

import sys
from pathlib import Path

from scim_client import Scim
from sender import Sender, expect_in

from testkit import free_port, wait_for
from testkit.checks import expect

DOCS = Path(__file__).resolve().parents[2] / "docs"
PAGE, WEBHOOKS = DOCS / "operations/provisioning.md", DOCS / "reference/webhooks.md"
OFFBOARDING = DOCS / "operations/offboarding.md"


def test(sender: Sender) -> None:
    wiki = sender.tenant("wiki")

    def follow(begin: str, page: Path = PAGE) -> str:
        values = {
            "https://wiki.example.org/scim/v2": wiki.url,
            "file token": f"file {sender.token_file}",
            "approve wiki 140": "approve wiki 12",
        }
        return str(sender.cluster.follow_page(begin, values, page))

    sender.add_people("writers", "ana", "ben")
    sender.add_people("interns", *(f"intern{number}" for number in range(12)))
    sender.add_people("guests", "gus", "gwen")
    sender.run("group", "add", "writers", "--group", "interns")
    sender.add_app("wiki", "writers")
    wiki.create("User", userName="local-admin", active=True)

    follow("quorid provisioning create")
    expect_in(
        "the dry run lists people and groups", follow("quorid provisioning plan"), "create ana", "create_group writers"
    )
    expect("a paused receiver gets nothing", wiki.active(), {"local-admin"})
    follow("quorid provisioning resume")
    sender.settle("wiki")
    inside = {"ana", "ben", *(f"intern{number}" for number in range(12))}
    expect("the app has who may open it, and keeps its own user", wiki.active(), inside | {"local-admin"})
    expect("its group is flat", wiki.groups(), {"writers": inside})

    sender.run("modify", "ben", "--set", "login_name=benno", "--set", "mail=ben@example.org")
    sender.run("provisioning", "status", "benno", "--wait")
    expect("a change arrives", wiki.user("benno")["emails"][0]["value"], "ben@example.org")
    expect_in("disabling waits for the app", follow("quorid user disable", OFFBOARDING), "wiki (scim): has confirmed")
    expect("she is out there", (wiki.user("ana")["active"], "ana" in wiki.groups()["writers"]), (False, False))
    expect_in("the receipt stays", follow("quorid provisioning status", OFFBOARDING), "has confirmed")
    expect_in("the list has the state", follow("quorid provisioning list"), "wiki", "scim")
    expect_in("the details count accounts", follow("quorid provisioning show"), "13 active")
    expect_in("the test passes", follow("quorid provisioning test"), "accepted")

    interns = [f"intern{number}" for number in range(12)]
    sender.run("group", "remove", "interns", *interns)
    sender.wait_until("wiki", lambda it: it["state"] == "held", "the brake")
    sender.run("group", "add", "interns", *interns)
    sender.settle("wiki")
    sender.run("group", "remove", "writers", "--group", "interns")
    sender.wait_until("wiki", lambda it: it["state"] == "held", "the brake")
    held = sender.status("wiki")["held_deactivations"]
    expect("the brake holds twelve of thirteen", (held, len(wiki.active())), (12, 14))
    expect("a smaller number approves nothing", sender.attempt("provisioning", "approve", "wiki", "11")[0], 2)
    sender.run("disable", "intern0", "--wait")
    follow("quorid provisioning approve")
    sender.settle("wiki")
    expect("an approval lets them go", wiki.active(), {"benno", "local-admin"})

    memberships_end(sender, wiki)
    comparison_repairs(sender, wiki)
    adoption(sender)
    webhooks(sender)


def memberships_end(sender: Sender, wiki: Scim) -> None:
    interns = [f"intern{number}" for number in range(1, 12)]
    sender.run("group", "add", "writers", *interns, "--for", "1h", "--reason", "ticket 4711")
    sender.settle("wiki")
    expect("members for a while arrive", wiki.active() > set(interns), True)
    sender.run("group", "add", "writers", *interns, "--for", "1s")
    wait_for(lambda: not wiki.active() & set(interns), "the end of the memberships, without the brake")
    expect_in("the history says why", sender.run("history", "group:writers"), "ticket 4711", "the time is over")


def comparison_repairs(sender: Sender, wiki: Scim) -> None:
    sender.settle("wiki")
    wiki.patch(f"/Users/{wiki.user('ana')['id']}", "replace", "active", True)
    wiki.ask("DELETE", f"/Users/{wiki.user('benno')['id']}")
    sender.run("provisioning", "compare", "wiki")
    sender.settle("wiki")
    expect("a comparison repairs what was changed there", wiki.active(), {"benno", "local-admin"})
    [group] = wiki.resources("Group")
    expect("a lost user is a member again", wiki.user("benno")["id"] in [it["value"] for it in group["members"]], True)
    sender.run("provisioning", "delete", "wiki")


def adoption(sender: Sender) -> None:
    chat = sender.tenant("chat")
    known = chat.create("User", userName="gus", active=True)
    sender.add_app("chat", "guests")
    sender.add_scim("chat", chat.url, "--delete")
    status = sender.wait_until("chat", lambda it: it["failed"], "a failed object")
    expect_in(
        "an equal name is not taken over", status["failures"][0]["error"], "already has this username", "scim_adopts"
    )
    sender.run("disable", "gus")
    sender.wait_until("chat", lambda it: "has an active user" in str(it["failures"]), "a failed deactivation")
    expect("nor confirmed as deactivated", sender.attempt("provisioning", "status", "gus")[0], 7)
    sender.run("modify", "chat", "--set", "scim_adopts=true")
    sender.run("provisioning", "status", "gus", "--wait")
    expect("unless the operator says so", (chat.user("gus")["id"], chat.active()), (known, {"gwen"}))
    sender.run("delete", "gwen")
    sender.run("provisioning", "status", "gwen", "--wait")
    expect("a deletion deactivates", chat.user("gwen")["active"], False)
    sender.run("purge", "gwen", "--yes")
    wait_for(lambda: len(chat.resources("User")) == 1, "the deletion after a purge")
    sender.run("provisioning", "pause", "chat")
    sender.run("modify", "chat", "--set", f"scim_address={chat.url}/")
    expect("an address that was never read confirms nobody", sender.attempt("provisioning", "status", "benno")[0], 7)
    sender.run("provisioning", "delete", "chat")


def webhooks(sender: Sender) -> None:
    port = free_port()
    values = {"https://audit.example.org/hook > secret": f"http://127.0.0.1:{port}/hook"}
    (sender.folder / "secret").write_text(sender.cluster.follow_page("quorid provisioning create", values, WEBHOOKS))
    code = WEBHOOKS.read_text().split("```python\n")[1].split("```")[0].replace("8000", str(port))
    receiver = sender.cluster.processes.start("webhook", ["env", "-C", sender.folder, sys.executable, "-c", code])
    receiver.wait_for_port(port)
    sender.run("provisioning", "test", "audit")
    sender.run("create", "cleo", "Cleo")
    # The receiver still has the old secret.
    sender.run("provisioning", "secret", "audit")
    expect_in("a webhook confirms", sender.run("disable", "cleo", "--wait"), "audit (webhook): has confirmed")
    sender.run("provisioning", "rewind", "audit", str(sender.changes(0)[-3]["revision"]))
    sender.run("delete", "cleo")
    sender.settle("audit")
    printed = [line for line in receiver.log.read_text().splitlines() if "POST /hook" not in line]
    expected = ["person.created cleo", "person.changed cleo", "person.deleted cleo"]
    expect("the page's receiver handles each change once", printed, expected)
    sender.run("provisioning", "pause", "audit")
    for name in ("benno", "intern1"):
        sender.run("group", "add", "guests", name)
        sender.run("provisioning", "rewind", "audit", str(sender.changes(0)[-1]["revision"]))
    expect_in("no skipped change is confirmed", sender.attempt("provisioning", "status", "benno")[1], "were skipped")
    sender.run("provisioning", "secret", "audit")
    expect_in("it refuses another secret", sender.attempt("provisioning", "test", "audit")[1], "401")
    sender.run("provisioning", "delete", "audit")
