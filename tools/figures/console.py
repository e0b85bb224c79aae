#!/usr/bin/env -S PYTHONPATH=tests python3
"""Takes the picture of the web console, docs/figures/console.png, from a run of its own with the accounts of samples/.

    console.py [FILE]

The program is $QUORID, or target/debug/quorid. Needs `chromium`, and what the tests of the console need.
"""

import csv
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import TOP, Cluster, Processes, environment, find_program  # noqa: E402
from testkit.chromium import launch_chromium  # noqa: E402
from testkit.samples import people  # noqa: E402

PASSWORD = "four words of ana"
BYTES_MAX = 150_000


def main():
    environment.enter("browser")
    picture = Path(sys.argv[1]) if len(sys.argv) > 1 else TOP / "docs/figures/console.png"
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes) as cluster,
    ):
        cluster.run("create", "operator", "Who takes pictures", "--password-stdin", typed=PASSWORD)
        cluster.run("group", "create", "admins", "--set", "role=operator")
        cluster.run("group", "add", "admins", "operator")
        with tempfile.NamedTemporaryFile("w", suffix=".csv", encoding="utf-8") as file:
            csv.writer(file).writerows([("login_name", "real_name", "mail", "password"), *people()])
            file.flush()
            cluster.run("import", file.name)
        with launch_chromium() as chromium:
            page = chromium.new_page(ignore_https_errors=True, color_scheme="light", viewport={"width": 1120, "height": 780})
            page.set_default_timeout(60_000)
            page.goto(f"{cluster.followers[0]}/console/accounts?q=example.org")
            page.get_by_label("Username").fill("operator")
            page.get_by_label("Password").fill(PASSWORD)
            with page.expect_navigation():
                page.get_by_role("button", name="Log in", exact=True).click()
            page.get_by_role("link", name="Users").wait_for()
            page.screenshot(path=picture)
    if picture.stat().st_size > BYTES_MAX:
        sys.exit(f"error: {picture} has {picture.stat().st_size} bytes, and {BYTES_MAX} at most are wanted")


if __name__ == "__main__":
    main()
