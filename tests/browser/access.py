#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests a delegated group in Chromium: a person asks, the owner approves, the app opens, and the review ends it.
Then an auditor downloads the list of these changes.

    access.py                       runs all tests
    access.py --pictures FOLDER     also saves a screenshot of each page: wide and narrow
    access.py --can                 only checks whether the tests can run: exit code 77 if not

The tests run $QUORID, or target/debug/quorid. They need what console.py needs.
"""

import csv
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

import console
from relying_party import RelyingParty

from testkit import Cluster, Processes, wait_for
from testkit.chromium import launch_chromium, without_suggestions


def main():
    program, pictures = console.prepare(__doc__)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        launch_chromium() as chromium,
        Cluster(program, processes, "--servers", "1") as cluster,
    ):
        site = Site(chromium, cluster, pictures)
        site.ask_and_approve()
        site.review()
        site.audit(chromium)
    print("requests, reviews and reports work")


class Site:
    """The group `writers` opens a wiki. Olga owns it, and has no role."""

    def __init__(self, chromium, cluster, pictures):
        self.cluster = cluster
        self.pictures = pictures
        for name, real_name in [("olga", "Olga Berg"), ("ana", "Ana Lima"), ("ben", console.HOSTILE)]:
            cluster.run("create", name, real_name, "--password-stdin", typed=console.PASSWORD)
        cluster.run("sso", "init", cluster.issuer, "--name", "Lumen Health")
        settings = ["owned_by=olga", "takes_requests=true", "review_period=90d", "description=They edit the wiki"]
        cluster.run("group", "create", "writers", *(f"--set={setting}" for setting in settings))
        self.wiki = RelyingParty(cluster.issuer, cluster.issuer)
        callback = f"{self.wiki.address}/callback"
        added = cluster.run_json("app", "create", "wiki", "--redirect-uri", callback, "--group", "writers")
        self.wiki.client_id = added["client_id"]
        self.wiki.client_secret = added["client_secret"]
        self.ben = console.Browser(chromium, cluster.issuer).log_in("ben")
        self.olga = console.Browser(chromium, cluster.issuer).log_in("olga")
        without_suggestions(self.olga.page)

    def check_page(self, browser, name):
        from axe_playwright_python.sync_playwright import Axe

        for width in [360, 1280]:
            browser.page.set_viewport_size({"width": width, "height": 720})
            console.check_page(browser, Axe(), f"{name}-{width}", self.pictures)

    def ask_and_approve(self):
        console.open_app(self.ben, self.wiki, "has no access to wiki")
        self.ben.follow("Request access")
        self.ben.shows("Request access to wiki")
        self.cluster.run("modify", "wiki", "--set", f"app_address={self.wiki.address}")
        self.ben.open("/apps")
        self.check_page(self.ben, "requestable")
        self.ben.follow("Request access")
        self.ben.shows("90 days")
        self.check_page(self.ben, "request")
        self.ben.page.get_by_label("Reason").fill(console.HOSTILE)
        self.ben.press("Send the request")
        self.ben.shows("Your request was sent")
        self.check_page(self.ben, "asked")

        self.olga.open()
        self.olga.follow("Requests 1")
        self.olga.shows(console.HOSTILE)
        self.check_page(self.olga, "waiting")
        self.olga.press("Approve ben, writers")
        console.open_app(self.ben, self.wiki, "Hello ben")
        console.report("a person asks, the owner approves, and the app opens")

    def review(self):
        page = self.olga.page
        self.olga.follow("writers")
        page.get_by_label("User", exact=True).fill("ana")
        self.olga.press("Add")
        # The operator brings the ends forward, in place of the time that passes.
        self.cluster.run("group", "add", "writers", "ana", "ben", "--for", "1d")
        page.reload()
        page.locator("th input").check()
        page.get_by_label("Select ben").uncheck()
        self.check_page(self.olga, "review")
        self.olga.press("Apply")
        due = page.locator("tr", has_text="expires soon").all_inner_texts()
        console.expect(len(due) == 1 and "ben" in due[0], f"only ana is renewed: {due}")

        self.cluster.run("group", "add", "writers", "ben", "--for", "1s")
        wait_for(lambda: len(self.cluster.run_json("group", "show", "writers")["members"]) == 1, "the end")
        console.open_app(self.ben, self.wiki, "has no access to wiki")
        console.report("the review renews one member, and the other loses the app")

    def audit(self, chromium):
        self.cluster.run("create", "audrey", "Audrey", "--password-stdin", typed=console.PASSWORD)
        self.cluster.run("group", "create", "auditors", "--set", "role=auditor", "--member", "audrey")
        self.cluster.run("mfa", "waive", "--roles")
        audrey = console.Browser(chromium, self.cluster.issuer).log_in("audrey")
        page = audrey.page
        without_suggestions(page)
        audrey.follow("Logs")
        self.check_page(audrey, "events")
        page.get_by_label("App or API").fill("no-such-app")
        page.get_by_label("Type").select_option("app login")
        page.get_by_label("App or API").press("Enter")
        audrey.shows("No app has this name.")
        self.check_page(audrey, "events-rejected")
        page.get_by_label("App or API").fill("wiki")
        page.get_by_label("App or API").press("Enter")
        audrey.shows("The log goes back to")
        with page.expect_download() as download:
            page.get_by_role("link", name="Export CSV").click()
        rows = csv.DictReader(Path(download.value.path()).read_text(encoding="utf-8-sig").splitlines())
        logins = {(row["username"], row["app"], row["outcome"], row["ip_address"]) for row in rows}
        expected = {("ben", "wiki", "success", ""), ("ben", "wiki", "failure", "")}
        console.expect(logins == expected, f"the file has the app's logins, without IP addresses: {logins}")
        console.report("an auditor searches and exports an app's logins")
        audrey.follow("Reports")
        self.check_page(audrey, "report")
        page.get_by_label("App or API").fill("wiki")
        page.get_by_label("Changes since").fill(f"{datetime.now(UTC) - timedelta(days=91):%Y-%m-%dT%H:%M}")
        audrey.press("Show")
        self.check_page(audrey, "period")
        with page.expect_download() as download:
            page.get_by_role("link", name="Download CSV").click()
        rows = csv.DictReader(Path(download.value.path()).read_text(encoding="utf-8-sig").splitlines())
        changes = [(row["login_name"], row["change"], row["author"]) for row in rows]
        expected = [("ben", "gained", "olga"), ("ana", "gained", "olga"), ("ben", "lost", "the server")]
        console.expect(changes == expected, f"the file has the quarter's changes: {changes}")
        console.report("an auditor downloads the quarter's list")


if __name__ == "__main__":
    main()
