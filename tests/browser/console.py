#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the web console in Chromium, with a cluster of three servers whose leader is killed.

    console.py                       runs all tests; the layout is that of a telephone, in dark colours
    console.py --pictures FOLDER     checks each page and saves a screenshot: light and dark, for a desktop and a telephone
    console.py --can                 only checks whether the tests can run: exit code 77 if not

The tests run $QUORID, or target/debug/quorid. They need `chromium`, as in Debian. The first run installs the
dependency group `browser` of tests/pyproject.toml.
"""

import argparse
import contextlib
import json
import os
import shutil
import signal
import sys
import tempfile
import time
import urllib.parse
from pathlib import Path

sys.dont_write_bytecode = True

from relying_party import RelyingParty  # noqa: E402
from testkit import Cluster, Processes, environment  # noqa: E402
from testkit.checks import BEGAN, report  # noqa: E402
from testkit.chromium import launch_chromium  # noqa: E402

PASSWORD = "four words of ana"
# A name with HTML, which must be escaped, and a right-to-left name, which must not change the direction of its line.
HOSTILE = "<img src=x onerror=alert(1)>"
BACKWARDS = "\u05e8\u05d5\u05ea \u05db\u05d4\u05df"
# Host of the address under which apps know all servers. Chromium finds it at this machine.
ISSUER_HOST = "id.example.test"
# Number of controls from the focused one to an element, negative if the element precedes it.
FOCUS_DISTANCE = """element => {
    const controls = [...document.querySelectorAll("a, button, input, select, textarea, summary")].filter((it) => it.checkVisibility());
    return element === document.activeElement ? 0 : controls.indexOf(element) - controls.indexOf(document.activeElement) || 1;
}"""
LOGO = (
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" width="56" height="56">'
    '<circle cx="12" cy="12" r="11" fill="#0b7a5c"/><path d="M7 13l3.5 3.5L17 9" stroke="#fff" stroke-width="2.4" fill="none"/></svg>'
)


def main():
    program, pictures = prepare(__doc__)
    with chromium_and_cluster(program) as (chromium, cluster):
        run_tests(chromium, cluster, pictures)
    print(f"the console works, {time.monotonic() - BEGAN:.0f} s")


def prepare(description, packages=None):
    """Parses the command line and enters the virtual environment. Returns the program and the folder for screenshots.

    `packages` names further programs that the tests need, each with its Debian package.
    """
    parser = argparse.ArgumentParser(description=description.splitlines()[0])
    parser.add_argument("--pictures", type=Path, help="folder for screenshots of the pages")
    parser.add_argument("--can", action="store_true", help="only check whether the tests can run")
    arguments = parser.parse_args()
    for needed, package in {"chromium": "chromium", **(packages or {})}.items():
        if not shutil.which(needed):
            environment.fail(f"{needed} is not installed", f"apt-get install {package}", code=77)
    environment.enter("browser", arguments.can)
    program = Path(os.environ.get("QUORID", environment.target() / "debug/quorid"))
    if not shutil.which(program):
        sys.exit(f"error: there is no {program}; try: make build")
    return program, arguments.pictures


@contextlib.contextmanager
def chromium_and_cluster(program):
    """Starts Chromium, and three servers with the accounts and groups of `fill`."""
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        with Cluster(program, processes, "--timing", "busy") as cluster:
            fill(cluster)
            with launch_chromium(f"--host-resolver-rules=MAP {ISSUER_HOST} 127.0.0.1") as chromium:
                yield chromium, cluster


def fill(cluster):
    for name, real_name in [("ana", "Ana Lima"), ("ben", HOSTILE), ("ruth", BACKWARDS), ("helper", "Helper \U0001f527")]:
        cluster.run("create", name, real_name, "--password-stdin", typed=PASSWORD)
    for group, role, member in [("admins", "operator", "ana"), ("desk", "help_desk", "helper")]:
        cluster.run("group", "create", group, "--set", f"role={role}")
        cluster.run("group", "add", group, member)
    cluster.run("group", "create", "writers")
    cluster.run("mfa", "waive", "--roles")


def set_up_sso(cluster):
    """Sets up single sign-on at the first follower. Returns the issuer."""
    issuer = f"https://{ISSUER_HOST}:{cluster.followers[0].rpartition(':')[2]}"
    logo = cluster.processes.folder / "logo.svg"
    logo.write_text(LOGO)
    cluster.run("sso", "init", issuer, "--name", "Lumen Health", "--accent", "#0b7a5c", "--logo", str(logo))
    return issuer


def expect(holds, what):
    if not holds:
        raise AssertionError(what)


class Browser:
    """Browser context with its own cookies."""

    def __init__(self, chromium, server, **options):
        self.context = chromium.new_context(**{"ignore_https_errors": True, **options})
        self.context.set_default_timeout(60_000)
        self.page = self.context.new_page()
        self.page.on("dialog", lambda it: sys.exit(f"error: a page runs what it should show: {it.message}"))
        self.page.on("pageerror", lambda it: sys.exit(f"error: the script fails: {it}"))
        self.server = server
        self.has_scripts = options.get("java_script_enabled", True)

    def open(self, path="", server=None):
        return self.page.goto(f"{server or self.server}/console{path}")

    def log_in(self, name="ana", password=PASSWORD, path=""):
        self.open(path)
        self.page.get_by_label("Username").fill(name)
        self.page.get_by_label("Password").fill(password)
        self.press("Log in")
        return self

    def control(self, role, name):
        """Returns a link or button, after it has opened the menu or the drawer that has it."""
        control = self.page.get_by_role(role, name=name, exact=True)
        hidden = self.page.get_by_role(role, name=name, exact=True, include_hidden=True)
        for opener in [
            self.page.locator(".menu:not([open])", has=hidden).locator("summary"),
            self.page.locator("header", has=self.page.locator("#pages", has=hidden)).locator(".drawer"),
        ]:
            if not control.count() and opener.is_visible():
                self.activate(opener)
        return control

    def field(self, label):
        """Returns a form field, after it has opened the folded section that has it."""
        field = self.page.get_by_label(label, exact=True)
        field.first.wait_for(state="attached")
        opener = self.page.locator(".fold:not([open])", has=field).locator("summary")
        if opener.is_visible():
            self.activate(opener)
        return field

    def activate(self, target):
        target.click()

    def press(self, name):
        button = self.control("button", name)
        with self.page.expect_navigation():
            self.activate(button)

    def follow(self, name):
        self.click_link(self.control("link", name))

    def click_link(self, link):
        """Waits for the next page, or for the dialog of a destructive action."""
        if self.has_scripts and link.get_attribute("class") == "danger":
            self.activate(link)
            self.page.get_by_role("dialog").wait_for()
            return
        with self.page.expect_navigation():
            self.activate(link)

    def open_tab(self, name):
        with self.page.expect_navigation():
            self.activate(self.page.locator(".tabs").get_by_role("link", name=name, exact=True))

    def unfold(self, title):
        self.page.locator("summary", has=self.page.get_by_role("heading", name=title, exact=True)).click()

    def tab_to(self, target):
        """Presses Tab or Shift+Tab until an element has the focus."""
        target.wait_for()
        # A date picker has several tab stops, so the distance is only an estimate.
        for _ in range(40):
            distance = target.evaluate(FOCUS_DISTANCE)
            if distance == 0:
                return
            for _ in range(abs(distance)):
                self.page.keyboard.press("Tab" if distance > 0 else "Shift+Tab")
        raise AssertionError(f"the Tab key does not reach {target}")

    def press_by_keyboard(self, role, name):
        """Reaches a link or button with the Tab key, and presses Enter."""
        self.tab_to(self.page.get_by_role(role, name=name, exact=True))
        with self.page.expect_navigation():
            self.page.keyboard.press("Enter")

    def shows(self, text):
        self.page.get_by_text(text).filter(visible=True).first.wait_for()

    def post(self, path, form, **headers):
        answer = self.context.request.post(f"{self.server}/console{path}", form=form, headers=headers, max_redirects=0)
        return answer.status

    def seal(self):
        return self.page.locator("input[name=seal]").first.get_attribute("value")


def run_tests(chromium, cluster, pictures):
    for scripts in [False, True]:
        check_own_account(chromium, cluster, scripts)
        check_user_managers(chromium, cluster, scripts)
        check_password_links(chromium, cluster, scripts, pictures)
        check_tokens(chromium, cluster, scripts)
        check_imports(chromium, cluster, scripts)
        check_operators(chromium, cluster, scripts)
    check_layout(chromium, cluster, pictures)
    issuer = set_up_sso(cluster)
    for scripts in [False, True]:
        check_apps(chromium, cluster, issuer, scripts)
    check_app_layout(chromium, cluster, issuer, pictures)
    check_apis(chromium, cluster, issuer, pictures)
    check_receiver_layout(chromium, cluster, issuer, pictures)
    check_security(chromium, cluster)
    check_failover(chromium, cluster)
    check_server_removal(chromium, cluster)


def check_own_account(chromium, cluster, scripts):
    here, there = cluster.followers
    ben = Browser(chromium, here, java_script_enabled=scripts).log_in("ben", path="/sessions")
    expect(ben.page.url.endswith("/console/sessions"), f"a login leads to what was asked for: {ben.page.url}")
    ben.follow("My account")
    ben.follow("Edit")
    expect(ben.page.get_by_label("Full name").input_value() == HOSTILE, "a name is changed on its way")
    ben.page.get_by_label("Phone").fill("abc")
    ben.press("Save")
    ben.shows("Nothing was saved")
    ben.page.get_by_label("Phone").fill(f"+351 {int(scripts)}")
    ben.press("Save")
    ben.shows("Saved.")

    # Two windows edit the same account. The second window was opened before the first one saved its
    # changes.
    other = ben.context.new_page()
    other.goto(f"{there}/console/account/edit")
    ben.follow("Edit")
    ben.page.get_by_label("Phone").fill("112")
    ben.press("Save")
    other.get_by_label("Phone").fill("113")
    other.get_by_role("button", name="Save").click()
    other.get_by_text("Current value: 112").wait_for()
    other.get_by_role("button", name="Save").click()
    other.get_by_text("Saved.").wait_for()

    elsewhere = Browser(chromium, there, java_script_enabled=scripts).log_in("ben")
    new = f"{PASSWORD} {scripts}"
    for current, wanted, answer in [("wrong", new, "password is wrong"), (PASSWORD, "passwordpassword", "easy to guess"), (PASSWORD, new, "was changed")]:
        ben.open("/password")
        ben.page.get_by_label("Current password").fill(current)
        ben.page.get_by_label("New password").fill(wanted)
        ben.press("Change password")
        ben.shows(answer)
    elsewhere.open()
    elsewhere.shows("Log in")
    cluster.run("modify", "ben", "--new-password-stdin", typed=PASSWORD)
    ben.open()
    ben.shows("Log in")
    report(f"people change what is theirs, and no session outlives a password, {'with' if scripts else 'without'} scripts")


def check_user_managers(chromium, cluster, scripts):
    name = "eva" if scripts else "leo"
    ana = Browser(chromium, cluster.followers[0], java_script_enabled=scripts).log_in()
    ana.open("/accounts/new")
    ana.page.get_by_label("Username").fill(name)
    ana.page.get_by_label("Full name").fill(f"Somebody {name}")
    ana.press("Create")
    ana.shows("Created.")
    account = ana.page.url.split("?")[0]
    ana.follow("Disable")
    ana.press("Disable")
    badge = ana.page.locator(".title .badge", has_text="disabled")
    badge.wait_for()

    ana.open("/accounts")
    for text in [HOSTILE, BACKWARDS]:
        ana.shows(text)
    ana.page.get_by_label("Name or email").fill(f"body {name}")
    if scripts:
        ana.page.get_by_role("link", name="ana").wait_for(state="detached")
    else:
        ana.press("Search")
    ana.page.get_by_role("link", name=name).click()
    badge.wait_for()

    ana.open("/groups/new")
    ana.page.get_by_label("Group name").fill(f"team {name}")
    ana.press("Create")
    for member in [name, "desk"]:
        ana.page.get_by_label("Add a member").fill(member)
        ana.press("Add")
    ana.page.get_by_role("link", name="desk").click()
    ana.open_tab("Member of")
    ana.shows(f"team {name}")

    ana.page.goto(account)
    ana.follow("Delete")
    ana.press("Delete")
    ana.open("/deleted")
    ana.press(f"Restore {name}")
    ana.shows("Restored.")
    ana.open_tab("Activity")
    ana.shows("Disabled: true")
    report(f"managers make, find, disable, delete and restore, {'with' if scripts else 'without'} scripts")


def check_password_links(chromium, cluster, scripts, pictures):
    from axe_playwright_python.sync_playwright import Axe  # noqa: PLC0415 (as above)

    here, there = cluster.followers
    helper = Browser(chromium, here, java_script_enabled=scripts).log_in("helper")
    helper.open("/accounts?q=ruth")
    helper.page.get_by_role("link", name="ruth", exact=True).click()
    helper.follow("New password")
    helper.press("Create link")
    link = helper.page.get_by_text("/console/new-password/").inner_text()
    ruth = Browser(chromium, there, java_script_enabled=scripts, viewport={"width": 360, "height": 900})
    seen = []
    ruth.page.on("request", lambda it: seen.append(it.headers.get("referer", "")))
    for _ in range(2):
        ruth.page.goto(link)
        ruth.shows("ruth")
    if scripts:
        check_page(ruth, Axe(), "new-password", pictures)
    new = f"{PASSWORD}, and more {scripts}"
    for again, answer in [("something else entirely", "do not match"), (new, "was changed")]:
        ruth.page.get_by_label("New password").fill(new)
        ruth.page.get_by_label("Confirm password").fill(again)
        ruth.press("Set password and log in")
        ruth.shows(answer)
    expect(not any("new-password" in it for it in seen), f"a browser passes the link on: {seen}")
    other = Browser(chromium, here, java_script_enabled=scripts)
    other.page.goto(link)
    other.shows("no longer valid")
    Browser(chromium, here, java_script_enabled=scripts).log_in("ruth", new).shows("Sessions")
    cluster.run("modify", "ruth", "--new-password-stdin", typed=PASSWORD)

    name = f"olga-{scripts}".lower()
    olga = Browser(chromium, here, java_script_enabled=scripts)
    olga.page.goto(cluster.run("password-link", "--new-admin").strip())
    if scripts:
        check_page(olga, Axe(), "welcome", pictures)
    for label, text in [("Username", name), ("Full name", "Olga"), ("New password", new), ("Confirm password", new)]:
        olga.page.get_by_label(label).fill(text)
    olga.press("Set password and log in")
    olga.follow("Cluster")
    olga.page.get_by_role("heading", name="Cluster").wait_for()
    report(f"passwords are set by links, and operators begin by them, {'with' if scripts else 'without'} scripts")


def check_tokens(chromium, cluster, scripts):
    name = f"gitea-{scripts}".lower()
    cluster.run("service", "create", name)
    ana = Browser(chromium, cluster.followers[0], java_script_enabled=scripts).log_in()
    ana.open(f"/service-accounts?q={name}")
    ana.page.get_by_role("link", name=name, exact=True).click()
    ana.follow("Tokens")
    for password, answer in [("wrong", "password is wrong"), (PASSWORD, "shown only once")]:
        ana.page.get_by_label("Purpose").fill("web1")
        ana.page.get_by_label("Your own password").fill(password)
        ana.press("Create token")
        ana.shows(answer)
    token = ana.page.get_by_text("quorid_").inner_text()
    headers = {"authorization": f"Bearer {token}"}
    stranger = Browser(chromium, cluster.followers[1])
    users = f"{stranger.server}/scim/v2/Users"
    expect(stranger.context.request.get(users, headers=headers).ok, "a new token is good for nothing")
    ana.page.get_by_role("link", name="Back to the tokens").click()
    ana.shows("web1")
    ana.press(f"Revoke token {token.split('_')[1]}")
    ana.shows("This account has no tokens.")
    expect(stranger.context.request.get(users, headers=headers).status == 401, "a revoked token goes on")
    report(f"tokens are created and revoked, {'with' if scripts else 'without'} scripts")


def check_imports(chromium, cluster, scripts):
    kind = "with" if scripts else "without"
    new = [f"import{kind}{number}" for number in range(30)]
    # The last line of the import file has the manager of all other accounts.
    lines = ["login_name,real_name,Postbox,manager"]
    lines += [f"{name},Somebody New,{name}@example.org,{new[-1] if name != new[-1] else ''}" for name in new]
    lines += [f"{new[0]},Somebody Else,,", "two words,No Name,,", "ben,Somebody Else,,"]
    file = {"name": "people.csv", "mimeType": "text/csv", "buffer": "\n".join(lines).encode()}
    ana = Browser(chromium, cluster.followers[0], java_script_enabled=scripts).log_in(path="/accounts")
    ana.page.get_by_role("link", name="Import a file").click()
    fact = ana.page.locator("dl div")
    ana.page.get_by_label("File").set_input_files(file)
    ana.press("Show preview")
    ana.shows("Columns not recognized: Postbox.")
    ana.page.get_by_label("Postbox").select_option("mail")
    ana.press("Show preview")
    ana.shows("Nothing has been changed yet")
    for text in ["Would be created30", "Would be rejected3"]:
        expect(fact.filter(has_text=text).count() == 1, f"{text}: {fact.all_inner_texts()}")
    for why in [f"“{new[0]}” would belong to the account on line 2", "32", "already belongs to"]:
        ana.shows(why)
    found = ana.context.new_page()
    found.goto(f"{ana.server}/console/accounts?q={new[0]}")
    expect(not found.get_by_role("link", name=new[0], exact=True).count(), "a preview creates accounts")

    ana.press("Create them")
    until = time.monotonic() + 60
    while not ana.page.get_by_text("Done.", exact=True).count():
        expect(time.monotonic() < until, "an import does not end")
        if not scripts:
            ana.open("/import")
        ana.page.wait_for_timeout(100)
    expect(fact.filter(has_text="Created30").count() == 1, f"{fact.all_inner_texts()}")
    found.reload()
    found.get_by_role("link", name=new[0], exact=True).first.wait_for()

    # A second import of the same file creates no duplicates.
    ana.press("Choose another file")
    ana.page.get_by_label("File").set_input_files(file)
    ana.page.get_by_label("Columns with other names").fill("Postbox=mail")
    ana.press("Show preview")
    expect(fact.filter(has_text="Already exist30").count() == 1, f"{fact.all_inner_texts()}")
    ana.press("Choose another file")
    report(f"a file is shown before it is imported, and may be imported again, {kind} scripts")


def check_operators(chromium, cluster, scripts):
    here = cluster.followers[0]
    *_, follower, leader = cluster.names
    ana = Browser(chromium, here, java_script_enabled=scripts).log_in(path="/cluster")
    ana.shows(f"{leader} is the leader")
    for name in cluster.names:
        ana.page.get_by_role("link", name=name, exact=True).wait_for()
    ana.open("/invite")
    for name, answer in [(leader, "already"), ("S 9", "is not a valid server name"), ("s9", "quorid cluster invite s9")]:
        ana.page.get_by_label("Name of the new server").fill(name)
        ana.press("Show command")
        ana.shows(answer)

    # Transfers leadership to another server and back. Only the leader can do that, so other servers link to the
    # leader's page.
    for new, old in [(follower, leader), (leader, follower)]:
        ana.open(f"/servers/{new}/lead")
        if ana.page.get_by_role("link", name=f"Continue on the leader, {old}").count():
            ana.page.get_by_role("link", name=f"Continue on the leader, {old}").click()
        for password, answer in [("wrong", "password is wrong"), (PASSWORD, "Another server is now the leader")]:
            ana.page.get_by_label("Your own password").fill(password)
            ana.press("Make leader")
            ana.shows(answer)
        ana.shows(f"{new} is the leader")
    ana.open("/elections")
    ana.shows(f"{follower} is the leader")

    ben = Browser(chromium, here, java_script_enabled=scripts).log_in("ben", path="/cluster")
    ben.shows(f"{leader} is the leader")
    for path in ["/invite", f"/servers/{leader}/remove"]:
        ben.open(path)
        ben.shows("Only admins can do this")
    report(f"operators see all servers, and choose who leads, {'with' if scripts else 'without'} scripts")


def register_app(browser, name, app, groups=""):
    """Registers an app in the console. Returns the path of its page."""
    browser.open("/apps/new?protocol=oidc")
    app.client_id = name.lower()
    for label, text in [
        ("Name", name),
        ("Client ID", app.client_id),
        ("Start page", f"{app.address}/"),
        ("Redirect URIs", f"{app.address}/callback"),
        ("Assigned groups", groups),
    ]:
        browser.page.get_by_label(label, exact=True).fill(text)
    browser.page.get_by_label("Who has access").select_option("Selected groups" if groups else "All users")
    for password, answer in [("wrong", "password is wrong"), (PASSWORD, "shown only once")]:
        browser.page.get_by_label("Your own password").fill(password)
        browser.press("Create app")
        browser.shows(answer)
    app.client_secret = browser.page.locator("[data-copy='Client secret']").inner_text()
    shown = browser.page.locator("[data-copy='Issuer']").inner_text()
    expect(shown == app.issuer, f"the settings name another issuer: {shown}")
    return urllib.parse.urlsplit(browser.page.get_by_role("link", name="I have copied it").get_attribute("href")).path


def open_app(browser, app, answer, **parameters):
    """Opens the app as a person who may have to log in."""
    browser.page.goto(f"{app.address}/login?{urllib.parse.urlencode(parameters)}")
    go_on(browser, answer)


def go_on(browser, answer):
    """Waits for a text. Without scripts, the answer by `form_post` needs a click."""
    text, button = browser.page.get_by_text(answer), browser.page.get_by_role("button", name="Continue")
    if not browser.has_scripts:
        text.or_(button).first.wait_for()
        if button.count():
            browser.press("Continue")
    browser.shows(answer)


def check_apps(chromium, cluster, issuer, scripts):
    kind = "with" if scripts else "without"
    name = f"Wiki-{kind}"
    app = RelyingParty(issuer, cluster.followers[1])
    ana = Browser(chromium, issuer, java_script_enabled=scripts).log_in(path="/apps")
    path = register_app(ana, name, app)

    # A login at the app, which has another port than the login page.
    ben = Browser(chromium, issuer, java_script_enabled=scripts)
    open_app(ben, app, f"to continue to {name}", login_hint="ben")
    expect(ben.page.get_by_label("Username").input_value() == "ben", "the hint of the app is lost")
    for password, answer in [("wrong", "Wrong username or password"), (PASSWORD, "Hello ben")]:
        ben.page.get_by_label("Password").fill(password)
        ben.press("Log in")
        ben.shows(answer)
    open_app(ben, app, "Hello ben", response_mode="form_post")
    open_app(ben, app, f"to continue to {name}", response_mode="form_post", prompt="login")
    ben.page.get_by_label("Username").fill("ben")
    ben.page.get_by_label("Password").fill(PASSWORD)
    ben.press("Log in")
    go_on(ben, "Hello ben")
    report(f"people log in to an app at another port, {kind} scripts")

    ben.open("/apps")
    tile = ben.page.locator(".tiles").get_by_role("link", name=name)
    expect(tile.get_attribute("href") == f"{app.address}/", "people cannot open their app")
    ben.shows("Your name, username")
    ben.press(f"Revoke access for {name}")
    ben.shows("No app has access to your data.")
    ben.open("/apps/all")
    ben.shows("This page is for")
    for hidden in ["/apps/new", path.removeprefix("/console")]:
        ben.open(hidden)
        ben.shows("Only admins can do this")

    # The client secret is replaced while the app is in use.
    old = app.client_secret
    ana.page.goto(issuer + path)
    height = ana.page.evaluate("document.documentElement.scrollHeight")
    expect(height < 1200, f"the page of an app is {height} px long")
    ana.open_tab("Credentials")
    ana.page.get_by_label("Your own password").fill(PASSWORD)
    ana.press("Create client secret")
    app.client_secret = ana.page.locator("[data-copy='Client secret']").inner_text()
    ana.page.get_by_role("link", name="I have copied it").click()
    ana.open_tab("Credentials")
    ana.press(f"Revoke client secret {old.split('_')[1]}")
    open_app(ben, app, "Hello ben")
    app.client_secret, new = old, app.client_secret
    open_app(ben, app, "invalid_client")
    app.client_secret = new

    # Only members of a group may open the app, and each person is asked.
    ana.open_tab("Access")
    ana.page.get_by_label("Add a group").select_option("writers")
    ana.press("Add")
    open_app(ben, app, "has no access to")
    cluster.run("group", "add", "writers", "ben")
    open_app(ben, app, "Hello ben")
    ana.open_tab("Options")
    ana.field("Require consent").select_option("on")
    ana.press("Save")
    ana.shows("Saved.")
    # Who has given access already is not asked again.
    open_app(ben, app, "Hello ben")
    ben.open("/apps")
    ben.press(f"Revoke access for {name}")
    for button, answer in [("Cancel", "access_denied"), ("Allow", "Hello ben")]:
        open_app(ben, app, f"Allow {name}?")
        ben.press(button)
        ben.shows(answer)

    # The most common mistake: the app sends another redirect URI than the registered one.
    open_app(ben, app, "log in here as an admin", redirect_uri=f"{app.address}/callback/")
    open_app(ana, app, "Difference", redirect_uri=f"{app.address}/callback/")
    ana.press("Allow this URL")
    ana.shows("Saved.")
    expect(f"{app.address}/callback/" in ana.page.get_by_label("Redirect URIs", exact=True).input_value(), "the address is not allowed")

    ben.page.goto(f"{app.address}/logout")
    ben.shows("You are logged out")
    ben.open()
    ben.shows("Log in")
    ana.open_tab("Options")
    ana.field("Status").select_option("disabled: no logins and no tokens")
    ana.press("Save")
    open_app(ben, app, "no app has the client id")
    ana.follow("Delete")
    ana.press("Delete")
    ana.shows("You can restore it")
    cluster.run("group", "remove", "writers", "ben")
    report(f"operators register, change, disable and delete an app, {kind} scripts")


def check_app_layout(chromium, cluster, issuer, pictures):
    """Checks each page on the way to an app, and the pages about apps."""
    from axe_playwright_python.sync_playwright import Axe  # noqa: PLC0415 (as above)

    app = RelyingParty(issuer, cluster.followers[1])
    path = ""
    seen = 0

    def check(browser, name):
        nonlocal seen
        seen += 1
        size = browser.page.viewport_size["width"]
        check_page(browser, Axe(), f"{name}-{scheme}-{size}", pictures)

    for scheme, width in screens(pictures):
        options = {"color_scheme": scheme, "viewport": {"width": width, "height": 800}}
        ana = Browser(chromium, issuer, **options).log_in(path="/apps")
        if not path:
            ana.open("/apps/all")
            check(ana, "apps-none")
            path = register_app(ana, "Gitea", app)
            check(ana, "app-settings")
            ana.page.goto(issuer + path)
            ana.open_tab("Options")
            ana.field("Require consent").select_option("on")
            ana.press("Save")
        open_app(ana, app, "Allow Gitea?", prompt="consent")
        check(ana, "consent")
        ana.press("Allow")
        ana.shows("Hello ana")
        for place, name in [("/apps", "apps"), ("/apps/all", "apps-all"), ("/apps/new", "app-new"), (path.removeprefix("/console"), "app")]:
            ana.open(place)
            check(ana, name)
        open_app(ana, app, "Difference", redirect_uri=f"{app.address}/callback/")
        check(ana, "wrong-address")

        ruth = Browser(chromium, issuer, **options)
        open_app(ruth, app, "to continue to Gitea")
        check(ruth, "login-app")
        # Name and password are typed without a click.
        ruth.page.keyboard.type("ruth")
        ruth.page.keyboard.press("Tab")
        ruth.page.keyboard.type("wrong")
        ruth.page.keyboard.press("Enter")
        ruth.shows("Wrong username or password")
        check(ruth, "login-error")
        ruth.page.keyboard.type(PASSWORD)
        ruth.page.keyboard.press("Enter")
        ruth.shows("Allow Gitea?")
        cluster.run("group", "modify", "writers", "--add", f"opens_app={app.client_id}")
        open_app(ruth, app, "has no access to")
        check(ruth, "no-access")
        cluster.run("app", "modify", app.client_id, "--everybody")
        open_app(ruth, app, "no app has the client id", client_id="nothing")
        check(ruth, "unknown-app")
        ruth.page.goto(f"{app.address}/logout")
        ruth.shows("Log out?")
        check(ruth, "logout")
        ruth.press("Log out")
        ruth.shows("You are logged out")
        check(ruth, "logged-out")
        for browser in [ana, ruth]:
            browser.context.close()
    cluster.run("delete", app.client_id)
    report(f"{seen} pages about apps have no violation that axe finds, and fit their screen")


def check_apis(chromium, cluster, issuer, pictures):
    """Adds an API and a machine without scripts, previews the machine's token, and checks each of these pages."""
    from axe_playwright_python.sync_playwright import Axe  # noqa: PLC0415 (as above)

    ana = Browser(chromium, issuer, java_script_enabled=False).log_in(path="/apps/all")
    api = {"Client ID": "billing", "URL": "https://billing.example.org", "Scopes": "read=writers\nwrite"}
    machine = {"Client ID": "reports", "Allowed APIs": "billing", "Groups": "writers"}
    paths = ["/console/apps/all", "/console/apps/new-api", "/console/apps/new-machine"]
    for tile, kind, fields in [("API Accepts tokens", "API", api), ("Machine-to-machine Calls APIs", "app", machine)]:
        ana.follow("Add application")
        ana.follow(tile)
        for label, text in {**fields, "Your own password": PASSWORD}.items():
            ana.page.get_by_label(label, exact=True).fill(text)
        ana.press(f"Create {kind}")
        ana.shows("shown only once")
        ana.follow("I have copied it")
        paths.append(urllib.parse.urlsplit(ana.page.url).path)
        ana.open("/apps/all")
    ana.follow("billing")
    ana.open_tab("Access")
    ana.page.get_by_label("Scope", exact=True).select_option("write")
    ana.page.locator("#scope-group").select_option("writers")
    ana.press("Grant scope")
    ana.open_tab("Claims")
    ana.press("Preview")
    ana.shows('"read write"')

    for scheme, width in screens(pictures):
        viewport = {"width": width, "height": 800}
        ana = Browser(chromium, issuer, color_scheme=scheme, viewport=viewport).log_in()
        for name, path in zip(["apis-all", "api-new", "machine-new", "api", "machine"], paths):
            ana.page.goto(issuer + path)
            check_page(ana, Axe(), f"{name}-{scheme}-{width}", pictures)
        ana.open_tab("Claims")
        ana.press("Preview")
        check_page(ana, Axe(), f"preview-{scheme}-{width}", pictures)
        ana.context.close()
    for name in ["reports", "billing"]:
        cluster.run("delete", name)
    report("operators add an API and a machine, grant a scope and preview a token")


def check_receiver_layout(chromium, cluster, issuer, pictures):
    """Checks the pages about deliveries, memberships that end, SAML apps and providers."""
    from axe_playwright_python.sync_playwright import Axe  # noqa: PLC0415 (as above)

    cluster.run("provisioning", "create", "audit", "--webhook", "https://audit.example.org/hook", "--paused")
    with tempfile.NamedTemporaryFile("w") as secret:
        print("secret", file=secret, flush=True)
        # This preset has no discovery, so nobody needs to answer.
        options = ["--issuer", "http://127.0.0.1:9", "--client-id", "id", "--secret-file", secret.name]
        cluster.run("provider", "create", "github", *options)
    paths = {
        "providers": "/providers",
        "provider-new": "/new-provider?preset=entra",
        "provider": "/providers/github",
        "links": "/links",
        "access": "/access",
        "deliveries": "/deliveries",
        "receiver-new": "/deliveries/new?protocol=scim",
        "receiver": f"/deliveries/{json.loads(cluster.run('lookup', 'audit', '--output', 'json'))['id']}",
        "saml-app-new": "/apps/new?protocol=saml",
    }
    for scheme, width in screens(pictures):
        ana = Browser(chromium, issuer, color_scheme=scheme, viewport={"width": width, "height": 800})
        ana.open("/login")
        ana.page.get_by_role("link", name="Continue with GitHub").wait_for()
        check_page(ana, Axe(), f"login-providers-{scheme}-{width}", pictures)
        ana.log_in()
        for name, path in paths.items():
            expect(ana.open(path).ok, f"{path} does not open")
            check_page(ana, Axe(), f"{name}-{scheme}-{width}", pictures)
        ana.context.close()
    cluster.run("delete", "audit")
    cluster.run("provider", "delete", "github")
    report("the pages about deliveries, SAML and providers have no violation that axe finds, and fit their screen")


def check_layout(chromium, cluster, pictures):
    from axe_playwright_python.sync_playwright import Axe  # noqa: PLC0415 (as above)

    paths = ["", "/password", "/sessions", "/accounts", "/accounts/new", "/service-accounts", "/import", "/groups", "/groups/new", "/deleted", "/changes"]
    paths += ["/invitations", "/mail", "/account", "/account/edit", "/roles", "/rules", "/rules?scope=roles"]
    server = f"/servers/{cluster.names[0]}"
    paths += ["/cluster", "/elections", "/invite", server, f"{server}/remove", "/nothing"]
    seen = 0
    for scheme, width in screens(pictures):
        size = {"width": width, "height": 900}
        ana = Browser(chromium, cluster.followers[0], color_scheme=scheme, viewport=size)
        ana.open("/login")
        check_page(ana, Axe(), f"login-{scheme}-{width}", pictures)
        # Logs in to the web console by keyboard only.
        ana.page.get_by_label("Username").focus()
        ana.page.keyboard.type("ana")
        ana.page.keyboard.press("Tab")
        ana.page.keyboard.type(PASSWORD)
        with ana.page.expect_navigation():
            ana.page.keyboard.press("Enter")
        ana.open("/groups")
        group = ana.page.get_by_role("link", name="admins").get_attribute("href").removeprefix("/console")
        ana.open("/accounts?q=ben")
        ben = ana.page.get_by_role("link", name="ben", exact=True).get_attribute("href").removeprefix("/console")
        for path in [*paths, group, f"{group}/edit", f"{group}/history", ben, f"{ben}/edit", f"{ben}/password"]:
            answer = ana.open(path)
            expect(len(answer.body()) < 100_000, f"{path} has {len(answer.body())} bytes")
            name = path.strip("/").replace(group.strip("/"), "group").replace(ben.strip("/"), "person")
            name = name.replace("/", "-").replace("?scope=", "-") or "overview"
            check_page(ana, Axe(), f"{name}-{scheme}-{width}", pictures)
            seen += 1
        ana.context.close()
    report(f"{seen} pages have no violation that axe finds, and fit their screen")


def screens(pictures):
    """Colour schemes and widths at which the pages are checked."""
    if pictures:
        return [("light", 1280), ("dark", 1280), ("light", 360), ("dark", 360)]
    return [("dark", 360)]


def check_page(browser, axe, name, pictures):
    if pictures:
        pictures.mkdir(parents=True, exist_ok=True)
        browser.page.screenshot(path=pictures / f"{name}.png", full_page=True)
    # axe skips what is folded, and the other tabs.
    browser.page.evaluate("document.querySelectorAll('details:not(.menu)').forEach(part => part.open = true)")
    tabs = browser.page.evaluate_handle("[...document.querySelectorAll('.panel[hidden]')]")
    tabs.evaluate("tabs => tabs.forEach(tab => tab.hidden = false)")
    wide = browser.page.evaluate("document.documentElement.scrollWidth - innerWidth")
    expect(wide <= 0, f"{name} is {wide} px too wide")
    found = axe.run(browser.page)
    expect(found.violations_count == 0, f"{name}: {found.generate_report()}")
    tabs.evaluate("tabs => tabs.forEach(tab => tab.hidden = true)")


def check_security(chromium, cluster):
    server = cluster.followers[0]
    ana = Browser(chromium, server).log_in()
    seal = ana.seal()
    own = {"origin": server}
    new = {"a-login_name": "mallory", "a-real_name": "Mallory", "seal": seal}
    for what, form, headers in [
        ("another site's form", new, {"origin": "https://evil.example"}),
        # Text browsers do not say where a form comes from, so only the seal decides.
        ("a form of nowhere without its seal", {**new, "seal": ""}, {}),
        ("another site's form, by a text browser", new, {"referer": "https://evil.example/"}),
        ("another site, by the browser's word", new, {**own, "sec-fetch-site": "cross-site"}),
        ("a form without its seal", {**new, "seal": ""}, own),
    ]:
        status = ana.post("/accounts/new", form, **headers)
        expect(status == 403, f"{what}: {status}")
    status = ana.post("/accounts/new", new, **own)
    expect(status == 303, f"the same form from its own page: {status}")
    headers = ana.open().headers
    expect("frame-ancestors 'none'" in headers["content-security-policy"], f"it can be framed: {headers}")
    expect(headers["cache-control"] == "no-store", f"it is kept: {headers}")
    report("forms of other sites are refused, and pages cannot be framed")

    fixed = next(it for it in ana.context.cookies() if it["name"] == "__Host-quorid")
    expect(fixed["httpOnly"] and fixed["secure"] and fixed["sameSite"] == "Lax", f"the cookie is weak: {fixed}")
    victim = Browser(chromium, server)
    victim.open("/login?next=https://evil.example/console")
    victim.context.add_cookies([{"name": fixed["name"], "value": fixed["value"], "url": server, "secure": True}])
    victim.page.get_by_label("Username").fill("helper")
    victim.page.get_by_label("Password").fill(PASSWORD)
    victim.press("Log in")
    victim.shows("Needs attention")
    expect(victim.page.url == f"{server}/console", f"a login leads away: {victim.page.url}")
    fresh = next(it for it in victim.context.cookies() if it["name"] == "__Host-quorid")
    expect(fresh["value"] != fixed["value"], "a login takes up the session that was there")
    report("a login begins a new session, and leads to no other site")

    # The help desk can set the passwords of accounts, except of accounts with a role.
    for name, status in [("ruth", 303), ("ana", 403)]:
        victim.open(f"/accounts?q={name}")
        account = victim.page.get_by_role("link", name=name, exact=True).get_attribute("href")
        form = {"new-password": "words that nobody knows", "seal": victim.seal()}
        got = victim.post(f"{account.removeprefix('/console')}/password", form, **own)
        expect(got == status, f"the help desk sets the password of {name}: {got}")
    victim.open("/changes")
    victim.shows("user managers and admins only")
    report("the help desk has no hold of privileged accounts")


def check_failover(chromium, cluster):
    here, there = cluster.followers
    ana = Browser(chromium, here).log_in()
    watching = Browser(chromium, there).log_in(path="/elections")
    lost = cluster.names[-1]
    watching.shows(f"{lost} is the leader")
    ana.open("/account/edit")
    ana.page.get_by_label("Phone").fill("115")
    os.kill(cluster.pids[lost], signal.SIGKILL)
    ana.press("Save")
    ana.shows("Saved.")
    for server in [here, there]:
        ana.open("/account/edit", server=server)
        expect(ana.page.get_by_label("Phone").input_value() == "115", f"{server} lost a change")
    ana.press("Log out")
    ana.open(server=here)
    ana.shows("Log in")
    report("the leader was killed: nobody is logged out, nothing is lost; a logout holds at every server")

    newest = watching.page.locator("tbody tr").first.filter(has_text="is the leader").filter(has_not_text=lost)
    newest.wait_for()
    report(f"who watched saw it without loading the page: {newest.inner_text()!r}")


def check_server_removal(chromium, cluster):
    lost = cluster.names[-1]
    ana = Browser(chromium, cluster.followers[0]).log_in(path=f"/servers/{lost}")
    ana.shows("Not responding")
    ana.follow("Remove server")
    ana.shows("may fail drops from 1 to none")
    elsewhere = ana.page.get_by_role("link", name="Continue on the leader")
    if elsewhere.count():
        elsewhere.click()
    ana.page.get_by_label("Your own password").fill(PASSWORD)
    ana.press("Remove server")
    ana.shows("The server was removed from the cluster.")
    expect(not ana.page.get_by_role("link", name=lost, exact=True).count(), f"{lost} is still there")
    report("an operator is told what it costs to remove a server, and removes it")


if __name__ == "__main__":
    main()
