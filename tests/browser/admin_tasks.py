#!/usr/bin/env -S PYTHONPATH=tests python3
"""Does ten everyday tasks in Chromium, in a directory with 300 users.

Each task is at most three clicks from the dashboard, and its result is on the first screen at 1366 x 768.
Typing into the search and the button that submits the task are not counted.

    admin_tasks.py                       runs all tasks
    admin_tasks.py --pictures FOLDER     also saves a screenshot of each page: light, dark and at 390 px
    admin_tasks.py --can                 only checks whether the tests can run: exit code 77 if not

The tests run $QUORID, or target/debug/quorid. They need what console.py needs, and `aiosmtpd`.
"""

import itertools
import tempfile
from pathlib import Path

import console
from console import HOSTILE, PASSWORD, expect

from testkit import Cluster, Processes, free_port
from testkit.checks import report
from testkit.chromium import launch_chromium

SCREEN = {"width": 1366, "height": 768}
CLICKS_MAX = 3
GIVEN = "Ana Ben Chloe Dev Elif Farid Greta Hiro Ines Jonas Kofi Lena Mateo Nora Omar Priya Quinn Rosa Sven Tara"
FAMILY = "Abara Berg Costa Demir Evans Fischer Garcia Haddad Ito Jensen Kaur Lima Moreau Novak Okafor"
DEPARTMENTS = ["Engineering", "Sales", "Finance", "Support"]


def main():
    program, pictures = console.prepare(__doc__, {"aiosmtpd": "python3-aiosmtpd"})
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        launch_chromium() as chromium,
        Cluster(program, processes, "--timing", "busy") as cluster,
    ):
        fill(cluster, Path(folder))
        stranger = console.Browser(chromium, cluster.issuer).log_in("nora.ito", "a wrong password")
        stranger.shows("Wrong")
        admin = Admin(chromium, cluster.issuer, viewport=SCREEN).log_in("olga")
        check_pages(admin, cluster, pictures)
        check_page(stranger, "login", pictures)
        check_page(console.Browser(chromium, cluster.issuer).log_in("ben.berg"), "portal", pictures)
        for task in TASKS:
            admin.open()
            admin.clicks = 0
            try:
                task(admin)
            finally:
                if pictures:
                    admin.page.screenshot(path=pictures / f"task-{task.__name__}.png")
            report(f"{task.__name__.replace('_', ' ')}, clicks: {admin.clicks}")
        admin.open()
        admin.sees("Offboarding of ben.berg")
        check_page(admin, "dashboard-after", pictures)


def fill(cluster, folder):
    cluster.run("sso", "init", cluster.issuer, "--name", "Example Ltd")
    cluster.run("create", "olga", "Olga Admin", "--set=mail=olga@example.org", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "admins", "--set=role=operator", "--member=olga")
    cluster.run("mfa", "waive", "--roles")
    lines = ["login_name,real_name,mail,department,groups"]
    for number, (given, family) in enumerate(itertools.product(GIVEN.split(), FAMILY.split())):
        name = f"{given}.{family}".lower()
        department = DEPARTMENTS[number % len(DEPARTMENTS)]
        lines.append(f"{name},{given} {family},{name}@example.org,{department},{department};Everyone")
    cluster.run("import", "-", typed="\n".join(lines))
    cluster.run("create", "mallory", HOSTILE)
    for name in ["ana.lima", "ben.berg", "nora.ito"]:
        cluster.run("modify", name, "--new-password-stdin", typed=PASSWORD)
    cluster.run("import", "-", "--update", typed=f"login_name,totp_seed\nana.lima,{'QUORID23' * 4}\n")
    cluster.run("group", "create", "Payroll", "--set=owned_by=olga", "--set=takes_requests=true")
    for app, groups in [("gitea", ["Engineering"]), ("grafana", ["Engineering", "Sales"]), ("nextcloud", ["Everyone"])]:
        options = [f"--url=https://{app}.example.org", f"--display-name={app.title()}"]
        cluster.run("app", "create", app, *options, *(f"--group={group}" for group in groups))
    (folder / "password").write_text(PASSWORD)
    login = ["--user=nora.ito", f"--user-password-file={folder / 'password'}"]
    cluster.run("group", "request", "Payroll", "--reason=Quarterly close", *login)
    port = free_port()
    relay = cluster.processes.start("relay", ["aiosmtpd", "-n", "-l", f"127.0.0.1:{port}"])
    relay.wait_for_port(port)
    cluster.run("email", "set", f"--host=127.0.0.1:{port}", "--tls=none", "--from=it@example.org")


class Admin(console.Browser):
    """Counts clicks."""

    clicks = 0

    def click(self, name, part="body"):
        """Clicks a link, and first the menu that has it."""
        links = self.page.locator(part).get_by_role("link", name=name, exact=True)
        if not links.count():
            self.page.locator(f"{part} .links summary").click()
            self.clicks += 1
        self.on_first_screen(links.first)
        self.click_link(links.first)
        self.clicks += 1
        expect(self.clicks <= CLICKS_MAX, f"{name} takes {self.clicks} clicks")

    def find(self, text, name):
        """Opens a result of the search in the top bar."""
        self.page.keyboard.press("Control+k")
        self.page.keyboard.type(text)
        with self.page.expect_navigation():
            self.page.keyboard.press("Enter")
        self.click(name, "main")

    def on_first_screen(self, element):
        box = element.bounding_box()
        bottom = box["y"] + box["height"] + self.page.evaluate("scrollY")
        expect(bottom <= SCREEN["height"], f"{element} ends at {bottom} px")

    def sees(self, text):
        self.shows(text)
        part = self.page.locator("dialog, main").last
        self.on_first_screen(part.get_by_text(text).filter(visible=True).first)


def invite_a_new_user(admin):
    admin.click("New user")
    for label, text in [("Username", "zoe.young"), ("Full name", "Zoe Young"), ("Email", "zoe@example.org")]:
        admin.page.get_by_label(label).first.fill(text)
    admin.page.get_by_label("invitation").check()
    for group in ["Finance", "Sales"]:
        admin.page.get_by_label("Groups", exact=True).fill(group)
        admin.page.keyboard.press("Enter")
    admin.page.get_by_role("button", name="Remove Finance").click()
    admin.page.get_by_label("Groups", exact=True).fill("Everyone")
    admin.press("Create")
    admin.sees("Created.")
    admin.open_tab("Groups")
    groups = admin.page.locator("[data-tab=groups] td a").all_inner_texts()
    expect(groups == ["Everyone", "Sales"], f"the picker has sent {groups}")


def reset_mfa(admin):
    admin.find("ana lima", "ana.lima")
    admin.click("Reset MFA")
    admin.press("Reset MFA")
    admin.sees("MFA was reset")


def reset_a_password(admin):
    admin.find("ana.lima@example.org", "ana.lima")
    admin.click("New password")
    admin.page.get_by_label("Delivery").select_option("show it here")
    admin.press("Create link")
    admin.sees("/console/new-password/")


def see_why_a_login_fails(admin):
    admin.find("nora ito", "nora.ito")
    admin.sees("wrong password")


def see_the_access_of_a_user(admin):
    admin.find("ben berg", "ben.berg")
    admin.click("Applications", "main")
    admin.sees("Nextcloud")


def add_a_user_to_a_group(admin):
    admin.find("ben berg", "ben.berg")
    admin.click("Groups", "main")
    admin.page.get_by_label("Add to a group").fill("Sales")
    admin.press("Add")
    admin.sees("Sales")


def offboard_a_user(admin):
    admin.find("ben berg", "ben.berg")
    admin.click("Disable")
    admin.sees("nextcloud")
    admin.press("Disable")
    admin.sees("applications may still have an active account")
    admin.sees("Mark as done")


def approve_a_request(admin):
    admin.click("Review")
    admin.sees("Quarterly close")
    with admin.page.expect_navigation():
        admin.page.get_by_role("button", name="Approve").click()
    admin.sees("approved")


def add_an_application(admin):
    admin.click("Add application")
    admin.click("GitLab OpenID Connect")
    admin.sees("Step 2 of 3")
    for label, text in [("Application URL", "https://gitlab.example.org"), ("Assigned groups", "Engineering")]:
        admin.page.get_by_label(label, exact=True).fill(text)
    admin.page.get_by_label("Your own password").fill(PASSWORD)
    admin.press("Create app")
    admin.sees("Lines for GitLab")


def check_the_cluster(admin):
    admin.click("Cluster")
    admin.sees("Healthy: survives the loss of 1 server")


TASKS = [
    see_why_a_login_fails,
    invite_a_new_user,
    reset_mfa,
    reset_a_password,
    see_the_access_of_a_user,
    add_a_user_to_a_group,
    offboard_a_user,
    approve_a_request,
    add_an_application,
    check_the_cluster,
]


def check_pages(admin, cluster, pictures):
    user = cluster.run_json("lookup", "ben.berg")["id"]
    app = cluster.run_json("lookup", "grafana")["id"]
    for name, path in {
        "dashboard": "",
        "search": "/search?q=gr",
        "users": "/accounts",
        "user": f"/accounts/{user}",
        "user-apps": f"/accounts/{user}?tab=apps",
        "user-disable": f"/accounts/{user}/disable",
        "groups": "/groups",
        "group": f"/groups/{cluster.run_json('group', 'show', 'Sales')['id']}",
        "new-user": "/accounts/new",
        "requests": "/requests",
        "applications": "/apps/all",
        "application": f"/apps/{app}",
        "cluster": "/cluster",
        "settings": "/appearance",
    }.items():
        expect(admin.open(path).ok, f"{path} does not open")
        check_page(admin, name, pictures)
    last_entry = admin.page.locator("#pages a").last.bounding_box()
    expect(last_entry["y"] + last_entry["height"] < 650, "the menu is too long")
    admin.open("/accounts")
    admin.follow("Next page")
    admin.shows("41\u201380 of 302")
    check_dialog(admin, pictures)


def check_dialog(admin, pictures):
    """Opens a row's dialog by keyboard, and leaves it without a change."""
    from axe_playwright_python.sync_playwright import Axe

    admin.open("/accounts?q=ana.lima")
    menu = admin.page.get_by_label("Actions for ana.lima")
    admin.tab_to(menu)
    admin.page.keyboard.press("Enter")
    admin.tab_to(admin.page.get_by_role("link", name="Disable"))
    admin.page.keyboard.press("Enter")
    admin.page.get_by_role("dialog", name="ana.lima").wait_for()
    console.check_page(admin, Axe(), "dialog", pictures)
    admin.page.keyboard.press("Enter")
    admin.page.get_by_role("dialog").wait_for(state="detached")
    expect(menu.evaluate("it => it === document.activeElement"), "the focus does not return")
    admin.page.reload()
    admin.page.get_by_role("cell", name="active", exact=True).wait_for()


def check_page(admin, name, pictures):
    from axe_playwright_python.sync_playwright import Axe

    for scheme, width in [("dark", 1366), ("light", 390), ("light", 1366)]:
        admin.page.emulate_media(color_scheme=scheme)
        admin.page.set_viewport_size({**SCREEN, "width": width})
        admin.page.goto(admin.page.url)
        console.check_page(admin, Axe(), f"{name}-{scheme}-{width}", pictures)


if __name__ == "__main__":
    main()
