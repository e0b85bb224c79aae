"""Receivers that misbehave, all at the same time, beside one that works."""

from __future__ import annotations

import threading
import time

from receivers import Fault, Hook, Proxy, Request
from sender import Sender, expect_in

from testkit import wait_for
from testkit.checks import expect

GIGABYTE = 1 << 30
RETRY_AFTER_S = 3600


class Faults:
    """Each method is a `Fault`."""

    def __init__(self, token: str) -> None:
        self.token = token
        self.released = threading.Event()
        self.limited = 0
        self.most_sent = 0
        self.followed = False
        self.elsewhere = Hook()
        self.elsewhere.fault = self.note_redirect

    def hang(self, _: Request) -> bool:
        self.released.wait()
        return False

    def limit(self, request: Request) -> bool:
        self.limited += 1
        return request.answer(429, headers={"Retry-After": str(RETRY_AFTER_S)})

    def crash(self, request: Request) -> bool:
        return request.answer(500, f"no database for {self.token}".encode())

    def redirect(self, request: Request) -> bool:
        return request.answer(307, headers={"Location": self.elsewhere.url})

    def note_redirect(self, request: Request) -> bool:
        self.followed = True
        return request.answer(200)

    def flood(self, request: Request) -> bool:
        request.answer(200, headers={"Content-Length": str(GIGABYTE)})
        chunk = b" " * (1 << 16)
        for sent in range(0, GIGABYTE, len(chunk)):
            self.most_sent = max(self.most_sent, sent)
            request.wfile.write(chunk)
        return True


def test(sender: Sender) -> None:
    faults = Faults(sender.token)
    bad: dict[str, tuple[Fault, str]] = {
        "hangs": (faults.hang, "15 s"),
        "denies": (lambda it: it.answer(401), "rejected the secret"),
        "limits": (faults.limit, "429"),
        "crashes": (faults.crash, "500 Internal Server Error: no database"),
        "redirects": (faults.redirect, "redirects are not followed"),
        "babbles": (lambda it: it.answer(200, b'{"id": '), "not a JSON object"),
        "floods": (faults.flood, "is larger than"),
    }
    sender.add_people("testers", "fay", "gil", "hal")
    proxies = {app: Proxy(sender.tenant(app)) for app in [*bad, "works"]}
    for app, proxy in proxies.items():
        sender.add_app(app, "testers")
        sender.add_scim(app, proxy.url)
    for app, proxy in proxies.items():
        sender.settle(app)
        proxy.fault = bad[app][0] if app in bad else None

    sender.run("disable", "fay")
    wait_for(lambda: proxies["works"].scim.active() == {"gil", "hal"}, "the receiver that works")
    expect("a receiver that hangs delays no other", sender.status("hangs")["last_error"], None)
    sender.wait_until("works", lambda it: it["accounts"] == 2, "its confirmation")
    code, said = sender.attempt("disable", "fay", "--wait", "--timeout", "2s")
    expect("the command fails", code, 7)
    expect_in("and names them", said, "works (scim): has confirmed", *(f"{it} (scim): has NOT" for it in bad))
    one_refused_object(sender, proxies["works"])
    for app, (_, cause) in bad.items():
        status = sender.wait_until(app, lambda it: it["state"] == "failing", f"the failure of {app}")
        expect_in(f"the operator reads why {app} fails", status["explanation"], cause)
    expect("Retry-After holds", faults.limited, 1)
    expect("the redirect is not followed", faults.followed, False)
    expect("the gigabyte is not read", 0 < faults.most_sent < GIGABYTE / 16, True)
    secrets_stay_secret(sender)

    faults.released.set()
    for app, proxy in proxies.items():
        proxy.fault = None
        sender.run("provisioning", "resume", app)
    sender.run("provisioning", "status", "fay", "--wait", "--timeout", "2m")
    for app, proxy in proxies.items():
        sender.settle(app)
        expect(f"{app} catches up", (proxy.scim.active(), proxy.scim.groups()["testers"]), ({"gil", "hal"},) * 2)
    for app in bad:
        sender.run("provisioning", "delete", app)
    purged_history(sender, proxies["works"])


def one_refused_object(sender: Sender, proxy: Proxy) -> None:
    proxy.fault = lambda it: b"Forbidden" in it.body and it.answer(400, b'{"detail": "no such title"}')
    sender.run("modify", "gil", "--set", "title=Forbidden")
    sender.run("modify", "hal", "--set", "title=Tester")
    status = sender.wait_until("works", lambda it: it["failed"] and not it["lag"], "a failed object")
    expect("a refused object stops no other", proxy.scim.user("hal")["title"], "Tester")
    [failure] = status["failures"]
    expect("it is listed", (failure["name"], "no such title" in failure["error"]), ("gil", True))


def secrets_stay_secret(sender: Sender) -> None:
    backup = sender.folder / "plain.backup"
    sender.run("backup", str(backup), "--unencrypted")
    files = [backup, *(it for it in sender.cluster.directory.rglob("*") if it.is_file())]
    expect("servers write logs", any(b"cannot deliver to crashes" in it.read_bytes() for it in files), True)
    texts = [sender.run("changes", "--since", "0"), sender.run("lookup", "crashes"), str(sender.status("crashes"))]
    expect("no output has the token", [it for it in texts if sender.token in it], [])
    expect("nor a log, a disk or a backup", [it for it in files if sender.token.encode() in it.read_bytes()], [])


def purged_history(sender: Sender, proxy: Proxy) -> None:
    hook = Hook()
    hook.secret = sender.run("provisioning", "create", "archive", "--webhook", hook.url).strip()
    hook.fault = lambda it: it.answer(410)
    sender.run("provisioning", "pause", "works")
    sender.run("disable", "gil")
    status = sender.wait_until("archive", lambda it: it["state"] == "paused", "the pause after 410")
    sender.run("cluster", "settings", "--set", "history_bytes=1048576")
    while sender.attempt("changes", "--since", str(status["confirmed_revision"]))[0] == 0:
        for _ in range(100):
            sender.run("modify", "hal", "--set", f"description={time.time_ns():x>4000}")
    hook.fault = None
    for app in ("works", "archive"):
        sender.run("provisioning", "resume", app)
        sender.settle(app)
    expect("without the history, SCIM compares", proxy.scim.active(), {"hal"})
    expect(
        "and a webhook tells of the gap",
        (hook.chain()[0]["type"], hook.chain()[0]["previous"]),
        ("gap", status["confirmed_revision"]),
    )
    expect_in("which no receipt hides", sender.attempt("provisioning", "status", "gil")[1], "no longer in the history")
    sender.run("cluster", "settings", "--reset", "history_bytes")
    for app in ("works", "archive"):
        sender.run("provisioning", "delete", app)
