#!/usr/bin/env -S PYTHONPATH=tests python3
"""A user adds a passkey and logs in to Gitea with it, in Chromium. The leader is killed during the login.

    passkey.py FILE     records it as JSON (screen.py)
    passkey.py --can    only checks whether it can run here: exit code 77 if not

The program is $QUORID, or target/debug/quorid. The passkey is in Chromium's virtual authenticator. Gitea is installed
as for `make sso-test`.
"""

from __future__ import annotations

import itertools
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from screen import Screen, open_screen, prepare

from testkit import Cluster, Processes, environment, programs
from testkit.apps.app import ANA, PASSWORD
from testkit.apps.gitea import Gitea
from testkit.chromium import LAPTOP, VirtualAuthenticator, without_suggestions


def main() -> None:
    programs.install()
    if Gitea.missing():
        environment.fail("Gitea is not installed", "micromamba, or gitea on the PATH", code=77)
    program = prepare()
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes) as cluster,
        open_screen(scale=1.1) as screen,
    ):
        gitea = set_up(cluster, Path(folder))
        add_passkey(screen, cluster)
        log_in(screen, cluster, gitea, Path(sys.argv[1]))


def set_up(cluster: Cluster, folder: Path) -> Gitea:
    """Starts Gitea, and makes ana's first login there, at which Gitea creates its own record of her."""
    cluster.run("sso", "init", cluster.issuer, "--name", "Example Ltd")
    cluster.run("create", "ana", ANA["name"], "--set", f"mail={ANA['mail']}", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "engineers")
    cluster.run("group", "add", "engineers", "ana")
    gitea = Gitea(cluster, folder)
    gitea.start()
    gitea.begin()
    gitea.browser.submit(name="ana", password=PASSWORD)
    gitea.person()
    # The browser connects to the leader, so it loses its own server too.
    cluster.balancer.turns = itertools.cycle([list(cluster.ports).index(cluster.leader())])
    return gitea


def add_passkey(screen: Screen, cluster: Cluster) -> None:
    page = screen.page
    without_suggestions(page)
    VirtualAuthenticator(page, LAPTOP)
    page.goto(f"{cluster.issuer}/console/factors")
    page.get_by_label("Username").fill("ana")
    page.get_by_label("Password", exact=True).fill(PASSWORD)
    screen.button("Log in").click()
    screen.link("Add a passkey").wait_for()
    screen.look()
    screen.event("factors")
    screen.click(screen.link("Add a passkey"))
    screen.type("Name", "Laptop")
    screen.click(screen.button("Add the passkey"))
    screen.shows("Save your recovery codes")
    screen.event("codes")
    screen.look(6000)
    screen.click(screen.link("I have saved them"))
    screen.look()
    page.context.clear_cookies()


def log_in(screen: Screen, cluster: Cluster, gitea: Gitea, file: Path) -> None:
    page = screen.page
    page.goto(f"{gitea.url}/user/login")
    screen.event("app")
    screen.click(page.locator("a[href='/user/oauth2/quorid']"))
    passkey = screen.button("Log in with a passkey")
    passkey.wait_for()
    page.wait_for_load_state()
    screen.event("login")
    screen.point(passkey)
    old = cluster.leader()
    if list(cluster.ports)[next(cluster.balancer.turns)] != old:
        sys.exit("error: the leader has changed, so the login page is not from the server that is killed")
    with cluster.killed_leader():
        killed = time.monotonic()
        screen.note(f"kill -9 of {old}, the leader")
        screen.event("kill")
        screen.event("click")
        passkey.click()
        page.wait_for_url(f"{gitea.url}/")
        figures: dict[str, Any] = {"old": old, "login_ms": 1000 * (time.monotonic() - killed), "new": cluster.leader()}
        screen.look()
        screen.event("inside")
        screen.note(f"{old} is down, {figures['new']} is the leader")
        screen.click(page.locator("#navbar .dropdown").filter(has_text="Signed in as"))
        figures["is_ana"] = page.locator("#navbar .user-menu .header strong").text_content() == "ana"
        screen.look(2000)
        screen.save(file, figures)


if __name__ == "__main__":
    main()
