#!/usr/bin/env -S PYTHONPATH=tests python3
"""Takes the pictures of the console for the manual's task pages, in docs/figures.

The program is $QUORID, or target/debug/quorid. Needs `chromium`, and what the tests of the console need.
"""

from __future__ import annotations

import sys
import tempfile
from pathlib import Path
from typing import Any

from testkit import TOP, Cluster, Processes, environment, find_program
from testkit.chromium import launch_chromium

PASSWORD = "four words of a person"
WIDTH, HEIGHT_MAX = 1100, 700
BYTES_MAX = 80_000


def main() -> None:
    environment.enter("browser")
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy") as cluster,
        launch_chromium() as chromium,
    ):
        fill(cluster, Path(folder) / "password")
        page = chromium.new_page(
            base_url=f"{cluster.issuer}/console/", ignore_https_errors=True, viewport={"width": WIDTH, "height": 900}
        )
        page.goto("accounts")
        page.get_by_label("Username").fill("olga")
        page.get_by_label("Password").fill(PASSWORD)
        with page.expect_navigation():
            page.get_by_role("button", name="Log in", exact=True).click()
        account = f"accounts/{cluster.run_json('lookup', 'ana')['id']}"
        take(page, "accounts/new", "new-user")
        take(page, account, "user")
        take(page, "report?app=gitea", "access-report")
        take(page, "requests", "requests")
        take(page, "public-name", "domain")
        cluster.run("disable", "ana")
        take(page, f"{account}/receipt", "offboarding")
        with cluster.killed_leader():
            cluster.run("lookup", "ana")
            take(page, "cluster", "cluster")


def fill(cluster: Cluster, password_file: Path) -> None:
    """Creates the examples of the manual."""
    cluster.run("sso", "init", cluster.issuer, "--name", "Example Ltd")
    for name, real_name in [("olga", "Olga Berg"), ("ana", "Ana Lima"), ("ben", "Ben Okri")]:
        cluster.run("create", name, real_name, f"--set=mail={name}@example.org", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "admins", "--set=role=operator", "--member=olga")
    cluster.run("mfa", "waive", "--roles")
    cluster.run("group", "create", "sales", "--member=ben")
    cluster.run("group", "create", "staff", "--member=ana", "--member=group:sales")
    cluster.run("group", "create", "payroll", "--set=owned_by=olga", "--set=takes_requests=true")
    cluster.run("app", "create", "gitea", "--url=https://git.example.org", "--group=staff")
    password_file.write_text(PASSWORD)
    as_ana = ["--user=ana", f"--user-password-file={password_file}"]
    cluster.run("group", "request", "payroll", "--reason=I close the quarter", *as_ana)
    cluster.run("import", "-", "--update", typed=f"login_name,totp_seed\nana,{'QUORID23' * 4}\n")


def take(page: Any, address: str, name: str) -> None:
    """Saves the top of a page's content, without the menu."""
    if not page.goto(address).ok:
        sys.exit(f"error: the console does not show {address}: {page.locator('main').inner_text()}")
    box = page.locator("main").bounding_box()
    picture = page.screenshot(clip={**box, "height": min(box["height"], HEIGHT_MAX)})
    if len(picture) > BYTES_MAX:
        sys.exit(f"error: {name}.png has {len(picture)} bytes; the limit is {BYTES_MAX}")
    (TOP / f"docs/figures/{name}.png").write_bytes(picture)


if __name__ == "__main__":
    main()
