#!/usr/bin/env -S PYTHONPATH=tests python3
"""An admin disables users in the web console while the leader is killed, and undoes one of the changes.

    web.py FILE     records it as JSON (screen.py)
    web.py --can    only checks whether it can run here: exit code 77 if not

The program is $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import csv
import io
import itertools
import re
import sys
import tempfile
from pathlib import Path

from screen import Screen, open_screen, prepare

from testkit import Cluster, Processes
from testkit.samples import people

PASSWORD = "four words of her own"
DEPARTMENTS = ["Finance", "Library", "Research", "Sales"]


def main() -> None:
    program = prepare()
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes) as cluster,
        open_screen(scale=1) as screen,
    ):
        fill(cluster)
        log_in(screen, cluster)
        select_accounts(screen)
        apply_and_undo(screen, cluster, Path(sys.argv[1]))


def fill(cluster: Cluster) -> None:
    text = io.StringIO()
    rows = [(*person, department) for person, department in zip(people(), itertools.cycle(DEPARTMENTS))]
    csv.writer(text).writerows([("login_name", "real_name", "mail", "password", "department"), *rows])
    cluster.run("import", "-", "--format", "csv", typed=text.getvalue())
    cluster.run("create", "olga", "Olga Berg", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "admins", "--set", "role=operator")
    cluster.run("mfa", "waive", "--roles")
    cluster.run("group", "add", "admins", "olga")


def log_in(screen: Screen, cluster: Cluster) -> None:
    screen.page.goto(f"{cluster.issuer}/console")
    screen.page.get_by_label("Username").fill("olga")
    screen.page.get_by_label("Password").fill(PASSWORD)
    screen.button("Log in").click()
    screen.shows("Needs attention")
    screen.look()


def select_accounts(screen: Screen) -> None:
    rows = screen.page.locator("tbody tr")
    screen.event("dashboard")
    screen.look(3000)
    screen.event("filter")
    screen.click(screen.menu("Users"))
    rows.nth(5).wait_for()
    screen.type("Department", DEPARTMENTS[0])
    rows.nth(3).wait_for(state="detached")
    rows.nth(2).wait_for()
    screen.look()
    screen.event("select")
    for number in range(2):
        screen.click(rows.nth(number).get_by_role("checkbox"))
    screen.click(screen.button("Disable"))
    screen.shows("2 users will be disabled")
    screen.point(screen.button("Disable"))


def apply_and_undo(screen: Screen, cluster: Cluster, file: Path) -> None:
    def disabled() -> int:
        return len(cluster.run("get", "users", "--where", "disabled=true").split())

    old = cluster.leader()
    with cluster.killed_leader():
        screen.note(f"kill -9 of {old}, the leader")
        screen.event("kill")
        screen.event("click")
        screen.button("Disable").click()
        screen.shows("2 users disabled")
        figures = {"old": old, "disabled": disabled(), "logged_in": screen.menu("Users").is_visible()}
        screen.look(3000)
        screen.note("")
        screen.click(screen.menu("Logs"))
        screen.click(screen.menu("Activity"))
        undo = screen.page.get_by_role("button", name="Undo").first
        undo.wait_for()
        screen.look()
        screen.event("changes")
        screen.look(1500)
        screen.event("undo")
        screen.look()
        with screen.page.expect_navigation():
            screen.click(undo)
        screen.look(1500)
        screen.click(screen.menu("Cluster"))
        screen.page.get_by_text(re.compile(r"\w+ is the leader in term \d+")).wait_for()
        screen.look()
        screen.event("cluster")
        screen.look(2500)
        screen.save(file, {**figures, "new": cluster.leader(), "disabled_after_undo": disabled()})


if __name__ == "__main__":
    main()
