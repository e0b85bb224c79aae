#!/usr/bin/env -S PYTHONPATH=tests python3
"""Registers a passkey in Chromium and logs in with it. factors.py has the other MFA scenarios.

    passkey_login.py          runs the test
    passkey_login.py --can    only checks whether it can run: exit code 77 if not

The test runs $QUORID, or target/debug/quorid. It needs `chromium`.
"""

import tempfile
from pathlib import Path

import console
from factors import Site

from testkit import Cluster, Processes
from testkit.checks import expect, report
from testkit.chromium import LAPTOP, VirtualAuthenticator, launch_chromium, without_suggestions


def main() -> None:
    program, _ = console.prepare(__doc__)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(program, processes, "--timing", "busy", "--servers", "1") as cluster,
        launch_chromium() as chromium,
    ):
        check_login(Site(chromium, cluster, pictures=None))


def check_login(site: Site) -> None:
    ana = site.new_person("ana")
    laptop = VirtualAuthenticator(ana.page, LAPTOP)
    without_suggestions(ana.page)
    ana.add_passkey("Laptop")
    ana.recovery_codes()
    ana.follow("I have saved them")
    report("a user registers a passkey")

    uses = laptop.uses()
    ana.press("Log out")
    ana.has_title("Log in")
    ana.press("Log in with a passkey")
    ana.is_logged_in("ana")
    expect("the passkey logs the user in, with one signature", laptop.uses(), uses + 1)

    ana.open("/factors")
    ana.page.get_by_role("button", name="Remove").click()
    ana.shows("You have no passkey yet")
    ana.press("Log out")
    ana.has_title("Log in")
    ana.press("Log in with a passkey")
    ana.shows("This passkey is not recognized")
    report("a removed passkey is rejected")


if __name__ == "__main__":
    main()
