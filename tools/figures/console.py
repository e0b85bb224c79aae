#!/usr/bin/env -S PYTHONPATH=tests python3
"""Takes the picture of the dashboard, docs/figures/console.png, with the fictional company of `quorid demo`.

    console.py [FILE]

The program is $QUORID, or target/debug/quorid. Needs `chromium`, and what the tests of the console need.
"""

import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import TOP, Cluster, Processes, environment, find_program  # noqa: E402
from testkit.chromium import launch_chromium  # noqa: E402

SAMPLE = TOP / "crates/lab/src/demo/sample"
ADMIN = "priya.raman"
VISITORS = ["jonas.berg", "mei.tanaka", "nora.jensen", "victor.novak"]
PASSWORD = "four words of ana"
BYTES_MAX = 150_000


def main():
    environment.enter("browser")
    picture = Path(sys.argv[1]) if len(sys.argv) > 1 else TOP / "docs/figures/console.png"
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy") as cluster,
        launch_chromium() as chromium,
    ):
        fill(cluster, Path(folder) / "password")
        for name in VISITORS:
            log_in(chromium, cluster, name).close()
        cluster.run("disable", "victor.novak")
        page = log_in(chromium, cluster, ADMIN)
        names = [line.partition(",")[0] for line in (SAMPLE / "users.csv").read_text().splitlines()[1:25]]
        # A new seed would end the admin's session.
        seeds = "".join(f"{name},{'QUORID23' * 4}\n" for name in names if name != ADMIN)
        cluster.run("import", "-", "--update", typed=f"login_name,totp_seed\n{seeds}")
        page.reload()
        page.get_by_role("heading", name="Needs attention").wait_for()
        page.screenshot(path=picture)
    if picture.stat().st_size > BYTES_MAX:
        sys.exit(f"error: {picture} has {picture.stat().st_size} bytes, and {BYTES_MAX} at most are wanted")


def fill(cluster, password_file):
    cluster.run("sso", "init", cluster.issuer, "--name", "Example Ltd")
    cluster.run("import", SAMPLE / "users.csv")
    cluster.run("apply", SAMPLE / "directory.toml")
    for name in [ADMIN, *VISITORS]:
        cluster.run("modify", name, "--new-password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "Admins", "--set=role=operator", f"--member={ADMIN}")
    cluster.run("mfa", "waive", "--roles")
    password_file.write_text(PASSWORD)
    login = ["--user=nora.jensen", f"--user-password-file={password_file}"]
    cluster.run("group", "request", "Analytics", "--reason=Quarterly review", *login)


def log_in(chromium, cluster, name):
    page = chromium.new_page(ignore_https_errors=True, color_scheme="light", viewport={"width": 1280, "height": 760})
    page.set_default_timeout(60_000)
    page.goto(f"{cluster.issuer}/console")
    page.get_by_label("Username").fill(name)
    page.get_by_label("Password").fill(PASSWORD)
    with page.expect_navigation():
        page.get_by_role("button", name="Log in", exact=True).click()
    return page


if __name__ == "__main__":
    main()
