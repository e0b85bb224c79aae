#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the daily work of an operator in Chromium: lists, selections, forms, members, imports, undo and appearance.

    daily_work.py                       runs all tests
    daily_work.py --pictures FOLDER     also saves a screenshot of each page that axe checks
    daily_work.py --can                 only checks whether the tests can run: exit code 77 if not

Each test runs in every mode of MODES, and reads its effect by the command line. The tests run $QUORID, or
target/debug/quorid. They need what console.py needs.
"""

import base64
import csv
import io
import json
import re
import time
from dataclasses import dataclass

import console

HOSTILE, PASSWORD, expect = console.HOSTILE, console.PASSWORD, console.expect

FORMULA = '=HYPERLINK("https://example.org","Ivo")'
BROWSER_ZONE = "Europe/Berlin"
# Number of rows on a page of a list.
PAGE = 40
TIMEOUT_MS = 60_000
TEXTS_WITHOUT_AVATARS = """cells => cells.map((cell) => {
    const copy = cell.cloneNode(true);
    copy.querySelector(".avatar")?.remove();
    return copy.textContent;
})"""


@dataclass(frozen=True)
class Mode:
    """A way to use the console."""

    # Begins the names of the mode's accounts and groups.
    name: str
    has_scripts: bool
    by_keyboard: bool
    width: int
    color_scheme: str

    def __str__(self):
        device, scripts = "keyboard" if self.by_keyboard else "mouse", "with" if self.has_scripts else "without"
        return f"by {device}, {scripts} scripts, {self.width} px"


MODES = [
    Mode("north", has_scripts=True, by_keyboard=False, width=1280, color_scheme="light"),
    Mode("south", has_scripts=True, by_keyboard=True, width=360, color_scheme="dark"),
    Mode("west", has_scripts=False, by_keyboard=True, width=360, color_scheme="light"),
]


def main():
    program, pictures = console.prepare(__doc__)
    with console.chromium_and_cluster(program) as (chromium, cluster):
        directory = Directory(cluster)
        browsers = [ModeBrowser(chromium, cluster.followers[0], mode, pictures).log_in() for mode in MODES]
        for browser in browsers:
            directory.add_team(browser.mode.name)
        for check in CHECKS:
            for browser in browsers:
                check(browser, directory, browser.mode.name)
            console.report(check.__doc__)
    print(f"daily work is done {'; '.join(map(str, MODES))}, {time.monotonic() - console.BEGAN:.0f} s")


class Directory:
    """The cluster's directory, as the command line reads and changes it."""

    def __init__(self, cluster):
        self.run = cluster.run

    def read(self, *arguments):
        return [json.loads(line) for line in self.run(*arguments, "--output", "json").splitlines()]

    def account(self, name):
        return self.read("lookup", name)[0]

    def values(self, name, attribute):
        value = self.account(name)["attributes"].get(attribute, [])
        return value if isinstance(value, list) else [value]

    def names(self, prefix, *conditions):
        """Returns the sorted login names that begin with a prefix."""
        return sorted(name for name in self.run("get", "users", *conditions).split() if name.startswith(prefix))

    def members(self, group):
        members = self.read("group", "show", group)[0].get("members", [])
        return sorted(member["name"] for member in members)

    def add(self, columns, rows):
        text = io.StringIO()
        csv.writer(text).writerows([columns, *rows])
        self.run("import", "-", "--format", "csv", typed=text.getvalue())

    def add_team(self, team):
        """Creates five accounts in the group `team`. Their order by real name differs from that by login name."""
        self.add(
            ["login_name", "real_name", "department", "disabled", "expires", "password", "groups"],
            [
                [f"{team}.ben", HOSTILE, f"Sales {team}", "", "", "", team],
                [f"{team}.eva", "Éva", f"Sales {team}", "", "", PASSWORD, team],
                [f"{team}.ivo", FORMULA, f"Finance {team}", "true", "", "", team],
                [f"{team}.leo", "Leo", "", "", "2020-01-01T00:00:00Z", "", team],
                [f"{team}.mia", "aMia", f"Finance {team}", "", "", "", team],
            ],
        )
        self.run("group", "create", f"{team}-writers")


class ModeBrowser(console.Browser):
    """Browser whose steps use either the mouse or only the keyboard."""

    def __init__(self, chromium, server, mode, pictures):
        screen = {"viewport": {"width": mode.width, "height": 800}, "color_scheme": mode.color_scheme}
        place = {"locale": "en-US", "timezone_id": BROWSER_ZONE}
        super().__init__(chromium, server, java_script_enabled=mode.has_scripts, **screen, **place)
        self.context.set_default_timeout(TIMEOUT_MS)
        self.context.grant_permissions(["clipboard-read", "clipboard-write"])
        self.chromium, self.mode, self.pictures = chromium, mode, pictures
        self.mirror = None
        if not mode.has_scripts:
            # axe is a script itself. It checks a copy of each page, in a browser that cannot load the console's script.
            self.mirror = console.Browser(chromium, server, **screen)
            self.mirror.context.route("**/script.js", lambda route: route.abort())
            self.mirror.open("/login")

    def as_person(self, name):
        return console.Browser(self.chromium, self.server, java_script_enabled=self.has_scripts).log_in(name)

    def activate(self, target, key="Enter"):
        if self.mode.by_keyboard:
            self.tab_to(target)
            self.page.keyboard.press(key)
        else:
            target.click()

    def tick(self, label):
        self.activate(self.field(label), "Space")

    def enter(self, label, text):
        if self.mode.by_keyboard:
            self.tab_to(self.field(label))
            self.page.keyboard.press("ControlOrMeta+a")
            self.page.keyboard.press("Delete")
            self.page.keyboard.type(text)
        else:
            self.field(label).fill(text)

    def choose(self, label, option):
        if self.mode.by_keyboard:
            index = self.field(label).locator("option").all_text_contents().index(option)
            self.tab_to(self.field(label))
            for key in ["Home", *["ArrowDown"] * index]:
                self.page.keyboard.press(key)
        else:
            self.field(label).select_option(label=option)

    def pick(self, label, value, keys):
        """Sets a picker to a value. `keys` does the same by keyboard."""
        if self.mode.by_keyboard:
            self.tab_to(self.field(label))
            for key in keys:
                self.page.keyboard.press("Tab" if key == "\t" else key)
        else:
            self.field(label).fill(value)

    def upload(self, label, name, content):
        with self.page.expect_file_chooser() as chooser:
            self.activate(self.field(label), "Space")
        chooser.value.set_files({"name": name, "mimeType": "application/octet-stream", "buffer": content})

    def search(self):
        """Shows the results of the search form. With scripts, they appear by themselves."""
        if self.has_scripts:
            self.page.locator(".results[aria-busy]").wait_for(state="detached")
        else:
            self.press("Search")

    def open_object(self, kind, name):
        self.open(f"/{kind}?q={name}")
        self.open(self.page.get_by_role("link", name=name, exact=True).get_attribute("href").removeprefix("/console"))

    def column(self, heading):
        """Returns the texts in a column of the page's first table."""
        cells = self.page.locator("table:visible").first.locator(f"td[data-name='{heading}']")
        return [text.strip() for text in cells.evaluate_all(TEXTS_WITHOUT_AVATARS)]

    def lists(self, team, *names):
        same(self.column("Username"), [f"{team}.{name}" for name in names], f"the rows of {self.page.url}")

    def suggests(self, label, value, description=""):
        """Waits for a suggestion of a field, if the mode has scripts."""
        if self.has_scripts:
            has_it = "([field, it]) => [...(field.list?.options ?? [])].some((o) => o.value + '|' + o.text === it)"
            self.page.wait_for_function(has_it, arg=[self.field(label).element_handle(), f"{value}|{description}"])

    def check_page(self, name):
        """Checks that the page fits the screen, and that axe finds no violation."""
        from axe_playwright_python.sync_playwright import Axe

        if self.mirror:
            # The mirror runs scripts for axe, but shows the page as it is without its own.
            self.mirror.page.set_content(re.sub(r"<script\b.*?</script>", "", self.page.content(), flags=re.DOTALL))
        console.check_page(self.mirror or self, Axe(), f"{name}-{self.mode.name}", self.pictures)


def same(found, wanted, what):
    expect(found == wanted, f"{what}: {found!r} instead of {wanted!r}")


def check_filters(browser, directory, team):
    """lists filter by group, department, state, last login, and words in any order"""
    browser.as_person(f"{team}.eva").context.close()
    browser.open("/accounts")
    # On a phone, the script folds filters that are not in use.
    if browser.has_scripts and browser.mode.width < 600:
        browser.activate(browser.page.get_by_role("button", name="Filters"))
    browser.enter("In group", team[:3])
    browser.suggests("In group", team, "group")
    browser.enter("In group", team)
    browser.search()
    same(browser.column("Username"), directory.members(team), "the rows of a group")
    browser.enter("Department", f"Finance {team[0]}")
    browser.suggests("Department", f"Finance {team}")
    browser.enter("Department", f"Finance {team}")
    browser.search()
    browser.lists(team, "ivo", "mia")
    browser.choose("Status", "disabled")
    browser.search()
    browser.page.reload()
    browser.lists(team, "ivo")

    browser.enter("Department", "")
    for state, last_login, names in [
        ("expired, or not valid yet", "any", ["leo"]),
        ("any", "within 7 days", ["eva"]),
        ("any", "none recorded", ["ben", "ivo", "leo", "mia"]),
        ("any", "over 30 days ago", []),
    ]:
        browser.choose("Status", state)
        browser.choose("Last login", last_login)
        browser.search()
        browser.lists(team, *names)
    browser.open(f"/accounts?q=amia {team}")
    browser.lists(team, "mia")


def check_order(browser, _directory, team):
    """lists sort by each column, keep their filters, and show names as text"""
    browser.open(f"/accounts?group={team}")
    for heading, names in [
        ("Username", ["mia", "leo", "ivo", "eva", "ben"]),
        ("Department", ["ivo", "mia", "ben", "eva", "leo"]),
        ("Last login", ["ben", "ivo", "leo", "mia", "eva"]),
        ("Name", ["ben", "ivo", "mia", "eva", "leo"]),
        ("Name", ["leo", "eva", "mia", "ivo", "ben"]),
    ]:
        browser.follow(heading)
        browser.lists(team, *names)
    same(browser.column("Name")[-2:], [FORMULA, HOSTILE], "the names in a list")
    browser.enter("Name or email", "i")
    browser.search()
    same(browser.column("Name")[:2], ["aMia", FORMULA], "the order after a search")
    same(browser.page.locator("[aria-sort=descending]").inner_text(), "Name", "the sorted column")


def check_privacy(browser, _directory, team):
    """a person without a role gets only names: no filter, order or suggestion reveals a department"""
    eva = browser.as_person(f"{team}.eva")
    eva.open(f"/accounts?group={team}&sort=department")
    same(eva.page.locator("th").all_text_contents(), ["Username", "Name"], "the columns")
    others = eva.page.locator("tbody a").filter(has_not_text="eva")
    same(others.all_text_contents(), team_of(team, "ben ivo leo mia"), "the order")
    eva.open(f"/accounts?department=Finance {team}")
    same(others.count(), 0, "the rows of a department")
    same(eva.open("/suggestions?kind=departments&q=Fin").text(), "", "the suggestions")
    eva.context.close()


def team_of(team, names):
    return [f"{team}.{name}" for name in names.split()]


def select(browser, team, names):
    browser.open(f"/accounts?group={team}")
    for name in team_of(team, names):
        browser.tick(f"Select {name}")


def check_export(browser, directory, team):
    """an export has the selected accounts, no formula, and the values that an import expects"""
    select(browser, team, "ben eva ivo")
    browser.check_page("selection")
    with browser.page.expect_download() as download:
        browser.activate(browser.page.get_by_role("button", name="Export as CSV"))
    text = download.value.path().read_text(encoding="utf-8-sig")
    rows = [(it["login_name"], it["real_name"]) for it in csv.DictReader(io.StringIO(text))]
    same(rows, list(zip(team_of(team, "ben eva ivo"), [HOSTILE, "Éva", f"'{FORMULA}"], strict=True)), "the export")
    before = directory.account(f"{team}.ivo")["etag"]
    directory.run("import", "-", "--format", "csv", "--update", typed=text)
    same(directory.account(f"{team}.ivo")["etag"], before, "the version after an import of the export")


def check_selection(browser, directory, team):
    """selected accounts are added to a group, disabled and enabled"""
    for group, answer, members in [
        ("nothing", "enter the name of an existing group", []),
        (f"{team}-writers", "2 users added to the group.", team_of(team, "ben mia")),
    ]:
        select(browser, team, "ben mia")
        browser.enter("Target group", group)
        browser.press("Add to a group")
        browser.shows(answer)
        same(directory.members(f"{team}-writers"), members, "the members")

    select(browser, team, "ben mia")
    browser.press("Disable")
    browser.shows("2 users will be disabled")
    same(directory.names(team, "--where", "disabled=true"), [f"{team}.ivo"], "the accounts before the confirmation")
    browser.press("Disable")
    same(directory.names(team, "--where", "disabled=true"), team_of(team, "ben ivo mia"), "the disabled accounts")
    browser.follow("Back to the list")
    if browser.has_scripts:
        browser.tick("Select all")
    else:
        browser.choose("Apply to", "all matching users, on all pages")
    browser.press("Enable")
    if not browser.has_scripts:
        browser.press("Enable")
    browser.shows("5 users enabled.")
    same(directory.names(team, "--where", "disabled=true"), [], "the disabled accounts")


def check_deletion(browser, directory, team):
    """a deletion needs a confirmation, and spares the visitor and accounts that match only later"""
    columns, group = ["login_name", "real_name", "groups"], f"{team}-leavers"
    directory.add(columns, [[f"{team}.left{number}", "Leo", group] for number in range(PAGE + 2)])
    directory.run("group", "add", group, "ana")
    browser.open(f"/accounts?group={group}")
    browser.choose("Apply to", "all matching users, on all pages")
    browser.press("Delete")
    browser.shows(f"{PAGE + 2} users will be deleted")
    browser.shows("Your own account")
    browser.check_page("confirmation")
    same(len(directory.names(f"{team}.left")), PAGE + 2, "the accounts before the confirmation")
    directory.add(columns, [[f"{team}.left-later", "Leo", group]])
    browser.press("Delete")
    browser.shows(f"{PAGE + 2} users deleted")
    same(directory.members(group), ["ana", f"{team}.left-later"], "the remaining members")
    same(directory.names(f"{team}.left"), [f"{team}.left-later"], "the remaining accounts")

    browser.open(f"/accounts?group={group}")
    browser.tick("Select ana")
    browser.press("Disable")
    browser.shows("only your own account is selected")
    browser.check_page("failures")
    same(directory.account("ana")["disabled"], False, "the visitor's attribute `disabled`")


def check_new_account(browser, directory, team):
    """a new account gets its groups, and a weak password is rejected"""
    name = f"{team}.olga"
    browser.open("/accounts/new")
    browser.enter("Username", name)
    browser.enter("Full name", "Olga")
    browser.enter("New password", "quorid 2026 quorid")
    browser.enter("Groups", "admins")
    browser.press("Create")
    browser.shows("is the name of this site")
    same(directory.names(name), [], "the accounts after a refusal")
    browser.enter("New password", "a blue tulip in the rain")
    if browser.has_scripts:
        browser.enter("Groups", f"{team}-w")
        browser.suggests("Groups", f"{team}-writers", "group")
        browser.enter("Groups", f"{team}-writers")
        browser.page.keyboard.press("Enter")
    else:
        browser.enter("Groups", f"admins\n{team}-writers")
    browser.check_page("new-account")
    browser.press("Create")
    browser.open_tab("Groups")
    browser.shows("Roles: Admin (from group admins)")
    same(sorted(directory.account(name)["groups"]), ["admins", f"{team}-writers"], "the groups")


def check_account_form(browser, directory, team):
    """an account's page has sections, suggestions, its groups, and a button that copies its id"""
    name = f"{team}.mia"
    directory.run("modify", name, "--set", "migrated_state=end=none")
    browser.open_object("accounts", name)
    same(browser.page.get_by_text("end=none").count(), 0, "the rows with the state of a sync")
    browser.check_page("account")
    browser.follow("Edit")
    sections = browser.page.locator(".fold:not([open]) > summary > :first-child").all_text_contents()
    same(sections, ["Contact", "Organization", "Access", "Unix", "Other"], "the folded sections")
    browser.enter("Time zone", "Europe/Lisbon")
    browser.suggests("Time zone", "Europe/Lisbon")
    browser.enter("Manager", "onerror")
    browser.suggests("Manager", f"{team}.ben", HOSTILE)
    browser.enter("Manager", f"{team}.ben")
    browser.check_page("account-form")
    browser.page.keyboard.press("Enter")
    browser.shows("Saved.")
    browser.page.wait_for_load_state()
    same(directory.values(name, "manager"), [directory.account(f"{team}.ben")["id"]], "the manager")
    same(directory.values(name, "zone"), ["Europe/Lisbon"], "the time zone")

    browser.open_tab("Groups")
    browser.enter("Add to a group", "writers")
    browser.press("Add")
    browser.press(f"Remove from {team}-writers")
    account = directory.account(name)
    same(sorted(account["groups"]), [team, "writers"], "the groups")
    browser.open_tab("Profile")
    if browser.has_scripts:
        browser.activate(browser.page.get_by_role("button", name="Copy ID"))
        browser.shows("Copied")
        same(browser.page.evaluate("navigator.clipboard.readText()"), account["id"], "the clipboard")
    else:
        browser.shows(account["id"])


def check_times(browser, directory, team):
    """pickers use the time zone of the account, or else of the browser, or else UTC"""
    name = f"{team}.leo"
    # Only the script can name the browser's time zone.
    zone, hour = (BROWSER_ZONE, "16") if browser.has_scripts else ("UTC", "18")
    for own_zone, shown_zone, stored in [
        ("--clear zone", zone, f"2040-07-01T{hour}:30:00Z"),
        ("--set zone=Asia/Tokyo", "Asia/Tokyo", "2040-07-01T09:30:00Z"),
    ]:
        directory.run("modify", "ana", *own_zone.split())
        browser.open_object("accounts", name)
        browser.follow("Edit")
        browser.field("Expires")
        browser.shows(f"Time zone: {shown_zone}")
        browser.pick("Expires", "2040-07-01T18:30", keys="07012040\t0630P")
        browser.press("Save")
        same(directory.values(name, "expires"), [stored], f"the time entered in {shown_zone}")
        browser.follow("Edit")
        same(browser.field("Expires").input_value(), "2040-07-01T18:30", "the time in the picker")
    browser.follow("Cancel")
    browser.open_tab("Activity")
    browser.shows("Expires: 2040-07-01 18:30:00 JST")
    directory.run("modify", "ana", "--clear", "zone")


def check_members(browser, directory, team):
    """members are found, added and removed by a search, and a large group has pages"""
    group = f"{team}-readers"
    directory.run("group", "create", group)
    browser.open_object("groups", group)
    browser.enter("Find users and groups", f"{team}.e")
    browser.search()
    browser.press(f"Add {team}.eva")
    same(browser.field("Find users and groups").input_value(), f"{team}.e", "the search after a change")
    browser.enter("Add a member", f"{team}-w")
    browser.suggests("Add a member", f"{team}-writers", "group")
    browser.enter("Add a member", f"{team}-writers")
    browser.press("Add")
    same(directory.members(group), [f"{team}-writers", f"{team}.eva"], "the members")
    browser.check_page("group")
    browser.press(f"Remove {team}.eva")
    same(directory.members(group), [f"{team}-writers"], "the members")

    directory.add(["login_name", "real_name", "groups"], [[f"{team}.r{it}", "Ruth", group] for it in range(PAGE + 1)])
    browser.page.reload()
    first = browser.column("Name")
    browser.follow("More members")
    same(sorted(first + browser.column("Name")), directory.members(group), "the members on two pages")


def check_pages(browser, directory, team):
    """the pages of a list have each account once, in every order"""
    names = directory.names(f"{team}.r")
    for order in ["", "&sort=login_name", "&sort=real_name&order=descending"]:
        browser.open(f"/accounts?q={team}.r{order}")
        first = browser.column("Username")
        browser.follow("Next page")
        same(sorted(first + browser.column("Username")), names, f"the rows of {browser.page.url}")


def check_import(browser, directory, team):
    """the columns of an import are mapped by choice"""
    name = f"{team}.ruth"
    browser.open("/import")
    text = f"Konto;Vorname;Nachname;E-Mail;{HOSTILE}\n{name};Ruth;Lima;{name}@example.org;{HOSTILE}\n"
    browser.upload("File", "people.csv", text.encode())
    browser.press("Show preview")
    browser.shows(f"Columns not recognized: Konto, Vorname, Nachname, {HOSTILE}.")
    browser.shows(f"For example: {HOSTILE}")
    browser.check_page("import-columns")
    browser.choose("Vorname", "Given name")
    browser.press("Show preview")
    # Without a column for usernames, the email addresses serve as such.
    browser.press("Change the columns")
    browser.choose("Konto", "Username")
    browser.press("Show preview")
    browser.press("Change the columns")
    browser.choose("Nachname", "Family name")
    browser.press("Show preview")
    same(directory.names(name), [], "the accounts after a preview")
    browser.press("Create them")
    done, until = browser.page.get_by_text("Done.", exact=True), time.monotonic() + TIMEOUT_MS / 1000
    while not browser.has_scripts and not done.count() and time.monotonic() < until:
        browser.page.reload()
    done.wait_for()
    account = directory.account(name)
    attributes = {"given_name": "Ruth", "family_name": "Lima", "email": [f"{name}@example.org"]}
    same((account["full_name"], account["attributes"]), ("Ruth Lima", attributes), "the imported account")
    browser.press("Choose another file")


def check_undo(browser, directory, team):
    """only changes that can be undone have the button, and it undoes them"""
    name = f"{team}.ivo"
    for title in ["Clerk", "Chair"]:
        directory.run("modify", name, "--set", f"title={title}")
    directory.run("modify", name, "--new-password-stdin", typed=PASSWORD)
    browser.open_object("accounts", name)
    browser.open_tab("Activity")
    same(browser.column("Change")[:3], ["Password: set", "Title: Chair, before: Clerk", "Title: Clerk"], "the changes")
    same([bool(it) for it in browser.column("Action")[:3]], [False, True, False], "the buttons")
    same(browser.column("Changed by")[0], 'admin certificate "operator"', "the author")
    browser.check_page("history")
    with browser.page.expect_navigation():
        browser.activate(browser.page.get_by_role("button", name="Undo").first)
    browser.shows("The change was undone.")
    same(directory.values(name, "title"), ["Clerk"], "the title")


def check_help_desk(browser, directory, team):
    """an account is found from the overview, shows its failed login, and is disabled and enabled at the top"""
    name = f"{team}.eva"
    guesser = console.Browser(browser.chromium, browser.server).log_in(name, "wrong")
    guesser.context.close()
    browser.open()
    browser.check_page("overview")
    finder = browser.page.get_by_role("searchbox", name="Search users, groups and applications")
    browser.activate(finder, "End")
    browser.page.keyboard.type(name)
    with browser.page.expect_navigation():
        browser.page.keyboard.press("Enter")
    browser.follow(name)
    browser.shows("wrong password")
    top = browser.page.locator("summary", has_text="Actions").bounding_box()["y"]
    expect(top < 600, f"the buttons are {top} px down")
    browser.follow("Disable")
    same(directory.names(name, "--where", "disabled=true"), [], "the disabled accounts before the confirmation")
    for button, disabled in [("Disable", True), ("Enable", False)]:
        browser.press(button)
        same(directory.account(name)["disabled"], disabled, f"the account after {button}")


def check_roles(browser, directory, team):
    """a group's roles are boxes, and the changes are filtered"""
    group = f"{team}-auditors"
    directory.run("group", "create", group)
    browser.open_object("groups", group)
    browser.follow("Edit")
    browser.tick("Reader")
    browser.check_page("group-form")
    browser.press("Save")
    same(directory.read("group", "show", group)[0]["attributes"]["role"], ["reader"], "the roles")
    browser.follow("Edit")
    browser.shows("Role: Reader")
    browser.open("/changes")
    browser.enter("User or group", group)
    browser.choose("Change", "details")
    browser.press("Search")
    same(browser.column("Change"), ["Role: reader"], "the changes")
    browser.check_page("changes")


def check_terms(browser, _directory, _team):
    """the pages of the cluster use the standard terms"""
    browser.open("/cluster")
    for term in ["Follower (voter)", "99th percentile"]:
        browser.shows(term)
    browser.follow("s1")
    browser.shows("Uptime")


def check_appearance(browser, directory, team):
    """the site's name, colour and logo are set, and the login page has them"""
    name, color = f"{team} {HOSTILE}", f"#0b7a{len(team) + ord(team[0]):02x}"
    browser.open("/appearance")
    # Only the leader sets up single sign-on, with which the appearance is stored.
    at_leader = browser.page.get_by_role("link", name="Continue on the leader")
    if at_leader.count():
        browser.follow(at_leader.inner_text())
    browser.enter("Site name", name)
    # The dialogue of a colour picker is outside of the page, and gets no simulated keys.
    browser.field("Color of buttons and links").fill(color)
    browser.upload("New logo", "logo.svg", console.LOGO.encode())
    browser.press("Save")
    stored = directory.read("sso", "show")[0]["appearance"]
    logo = base64.b64encode(console.LOGO.encode()).decode()
    same([stored["name"], stored["accent"], stored["logo"]], [name, color, logo], "the appearance")
    browser.check_page("appearance")

    stranger = console.Browser(browser.chromium, browser.page.url.partition("/console")[0])
    stranger.open("/login")
    same(stranger.page.locator(".brand").inner_text(), name, "the name on the login page")
    expect(stranger.page.locator(".logo").evaluate("it => it.naturalWidth"), "the logo is not loaded")
    button = stranger.page.get_by_role("button", name="Log in", exact=True)
    rgb = f"rgb{tuple(bytes.fromhex(color[1:]))}"
    same(button.evaluate("it => getComputedStyle(it).backgroundColor"), rgb, "the colour of a button")
    stranger.context.close()

    browser.upload("New logo", "logo.png", b"no image")
    browser.press("Save")
    browser.shows("Nothing was changed")
    browser.tick("Remove the logo")
    browser.press("Save")
    stored = directory.read("sso", "show")[0]["appearance"]
    same([stored["name"], stored["accent"], stored["logo"]], [name, color, None], "the appearance without a logo")


def check_unfinished_search(browser, directory, team):
    """a search in a large directory says that it is not finished, and can be completed"""
    notice = "The search is not finished"
    # The size at which a search ends early depends on the machine, so the directory grows until it does.
    while True:
        size = len(directory.names(""))
        # A search examines the newest account last. The last Hebrew letter puts it at the top of this list.
        newest = f"{team}.newest{size}"
        directory.run("create", newest, f"\u05ea {size:06}")
        answer = browser.open("/accounts?sort=real_name&order=descending").text()
        if notice in answer and newest not in answer:
            break
        expect(size < 50_000, "no search ends early")
        directory.add(["login_name", "real_name"], [[f"user{size + it}", "Ana"] for it in range(max(size, 2_000))])
    if not browser.has_scripts:
        browser.check_page("unfinished")
        browser.follow("Search the whole directory")
    browser.page.get_by_text(notice).wait_for(state="detached")
    same(browser.column("Username")[0], newest, "the first row")


def check_ended_session(browser, directory, _team):
    """a search after the end of the session asks for a login, and then shows its result"""
    browser.open("/accounts?q=ana")
    browser.context.clear_cookies()
    browser.enter("Name or email", "h")
    if not browser.has_scripts:
        browser.press("Search")
    browser.enter("Username or email", "ana")
    browser.enter("Password", PASSWORD)
    browser.press("Log in")
    same(browser.column("Username")[:1], directory.names("h"), "the first row")


CHECKS = [
    check_filters,
    check_order,
    check_privacy,
    check_export,
    check_selection,
    check_deletion,
    check_new_account,
    check_account_form,
    check_times,
    check_members,
    check_pages,
    check_import,
    check_undo,
    check_help_desk,
    check_roles,
    check_terms,
    check_appearance,
    check_ended_session,
    check_unfinished_search,
]

if __name__ == "__main__":
    main()
