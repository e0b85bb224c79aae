#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests second factors in Chromium, with virtual authenticators and three servers whose leaders are killed.

    factors.py                       runs all tests
    factors.py --pictures FOLDER     also saves a screenshot of each page: light and dark, for a desktop and a phone
    factors.py --can                 only checks whether the tests can run: exit code 77 if not

The tests run $QUORID, or target/debug/quorid. They need what console.py needs, and `zbarimg` (Debian: zbar-tools).
"""

import contextlib
import itertools
import re
import signal
import subprocess
import tempfile
import time
import urllib.parse
from pathlib import Path

import console
from relying_party import RelyingParty

from testkit import AuthenticatorApp, Cluster, Processes
from testkit.chromium import LAPTOP, SECURITY_KEY, VirtualAuthenticator, launch_chromium, without_suggestions
from testkit.laptop import Laptop, exit_code

PASSWORD, expect, report = console.PASSWORD, console.expect, console.report

SECOND_STEP = "Confirm your identity"
NEEDS_SCRIPTS = "Passkeys need JavaScript"
TIMEOUT_MS = 60_000


def main():
    program, pictures = console.prepare(__doc__, {"zbarimg": "zbar-tools"})
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes, launch_chromium() as chromium:
        with Cluster(program, processes, "--timing", "busy") as cluster:
            site = Site(chromium, cluster, pictures)
            for check in CHECKS:
                check(site)
                for context in chromium.contexts:
                    context.close()
        check_demo(chromium, program)
    print(f"second factors work, {time.monotonic() - console.BEGAN:.0f} s")


class Site:
    """Cluster with single sign-on at `localhost`, and the browsers of its people."""

    def __init__(self, chromium, cluster, pictures):
        self.chromium, self.cluster, self.pictures = chromium, cluster, pictures
        cluster.run("sso", "init", cluster.issuer, "--name", "Lumen Health")
        self.prefer_leader()

    def prefer_leader(self):
        """Sends new connections to the present leader for as long as it runs, and then to the next server."""
        self.cluster.balancer.turns = itertools.repeat(list(self.cluster.ports).index(self.cluster.leader()))

    def browser(self, scripts=True):
        return FactorBrowser(self.chromium, self.cluster.issuer, java_script_enabled=scripts)

    def new_person(self, name, scripts=True):
        """Creates an account, and returns a browser in which it is logged in at its page of second factors."""
        self.cluster.run("create", name, name.title(), "--password-stdin", typed=PASSWORD)
        return self.browser(scripts).log_in(name, path="/factors")

    def check_page(self, browser, name):
        """Checks accessibility and width in both colour schemes. The page is not reloaded, as some appear only once."""
        from axe_playwright_python.sync_playwright import Axe

        desktop = browser.page.viewport_size
        for width, scheme in itertools.product([360, 1280] if self.pictures else [360], ["dark", "light"]):
            browser.page.set_viewport_size({"width": width, "height": 720})
            browser.page.emulate_media(color_scheme=scheme)
            console.check_page(browser, Axe(), f"{name}-{scheme}-{width}", self.pictures)
        browser.page.set_viewport_size(desktop)


class FactorBrowser(console.Browser):
    """Browser context with the steps of enrolments and logins."""

    def __init__(self, chromium, server, **options):
        super().__init__(chromium, server, **options)
        self.context.set_default_timeout(TIMEOUT_MS)

    def log_in(self, name, path=""):
        self.open(path)
        self.enter_password(name)
        return self

    def enter_password(self, name):
        self.page.get_by_label("Username").fill(name)
        self.page.get_by_label("Password", exact=True).fill(PASSWORD)
        self.press("Log in")

    def enter_code(self, code, button="Continue"):
        self.page.locator("input[name=code]").fill(code)
        self.press(button)

    def type_into_focused(self, field, text):
        """Types into a field that must get the focus without a click."""
        self.page.locator(f"input[name={field}]:focus").wait_for()
        self.page.keyboard.type(text)

    def has_title(self, title):
        self.page.get_by_role("heading", name=title, exact=True, level=1).wait_for()
        # The page's script has run only once the page has loaded.
        self.page.wait_for_load_state()

    def is_logged_in(self, name):
        self.page.locator(".who").get_by_text(name, exact=True).wait_for()
        self.page.wait_for_load_state()

    def recovery_codes(self):
        self.has_title("Save your recovery codes")
        codes = self.page.locator("[data-copy='Recovery codes']").inner_text().split()
        expect(len(set(codes)) == 10, f"not ten recovery codes: {codes}")
        return codes

    def add_passkey(self, name):
        self.follow("Add a passkey")
        self.page.get_by_label("Name").fill(name)
        self.press("Add the passkey")

    def add_app(self):
        """Adds an authenticator app by its key. Returns the app and the recovery codes."""
        self.follow("Add an authenticator app")
        app = AuthenticatorApp(self.page.locator("[data-copy='Key']").inner_text())
        self.enter_code(app.next_code(), "Add the app")
        return app, self.recovery_codes()


def check_passkey(site):
    ana = site.new_person("ana")
    laptop = VirtualAuthenticator(ana.page, LAPTOP)
    site.check_page(ana, "factors-none")
    ana.follow("Add a passkey")
    site.check_page(ana, "add-passkey")
    ana.page.get_by_label("Name").fill(console.HOSTILE)
    ana.press("Add the passkey")
    codes = ana.recovery_codes()
    site.check_page(ana, "recovery-codes")
    with ana.page.expect_download() as download:
        ana.page.get_by_role("button", name="Download").click()
    expect(download.value.path().read_text().split() == codes, "the downloaded recovery codes are not the shown ones")
    ana.follow("I have saved them")
    ana.page.get_by_role("row").filter(has_text=console.HOSTILE).filter(has_text="never").wait_for()

    ana.follow("Add a passkey")
    ana.page.get_by_role("button", name="Add the passkey").click()
    ana.shows("already has a passkey for your account")

    # The authenticator accepts the suggestion in the name field, so the login page logs in without any input.
    uses = laptop.uses()
    ana.page.get_by_role("button", name="Log out").click()
    ana.page.wait_for_url("**/console")
    ana.is_logged_in("ana")
    expect(laptop.uses() == uses + 1, "the name field did not use the passkey")

    # The button must work while the request of the name field is waiting.
    with laptop.untouched(ana):
        ana.press("Log out")
        site.check_page(ana, "login-passkey")
    ana.press("Log in with a passkey")
    ana.is_logged_in("ana")
    expect(laptop.uses() == uses + 2, "the button did not use the passkey")

    without_suggestions(ana.page)
    ana.open("/factors")
    expect(not ana.page.get_by_text("never").count(), "the use of a passkey is not shown")
    ana.page.get_by_role("button", name="Remove").click()
    ana.shows("You have no passkey yet")
    ana.press("Log out")
    ana.press("Log in with a passkey")
    ana.shows("This passkey is not recognized")
    report("a passkey is added, logs in by the name field and by the button, and is removed")


def check_first_passkey(site):
    def open_link(browser, *arguments):
        link = site.cluster.run("password-link", *arguments)
        browser.open(link[link.index("/console/") + len("/console") :].strip())
        browser.has_title("Welcome to Lumen Health")

    site.cluster.run("create", "nia", console.HOSTILE)
    plain = site.browser(scripts=False)
    open_link(plain, "nia")
    expect(plain.page.get_by_role("button").count() == 1, "a page without scripts offers more than a password")
    for name, arguments in [("nia", ["nia"]), ("opal", ["--new-admin"])]:
        browser = site.browser()
        laptop = VirtualAuthenticator(browser.page, LAPTOP)
        open_link(browser, *arguments)
        site.check_page(browser, f"welcome-{name}")
        if name == "opal":
            browser.page.get_by_label("Username").fill(name)
            browser.page.get_by_label("Full name").fill("Opal")
        browser.press("Create a passkey and log in")
        browser.is_logged_in(name)
        (credential,) = laptop.send("getCredentials")["credentials"]
        expect(credential.get("userName", name) == name, f"the passkey of {name} has another name")
        browser.context.clear_cookies()
        browser.open("")
        browser.is_logged_in(name)
    report("newcomers and new operators choose a passkey instead of a password")


def check_security_key(site):
    ben = site.new_person("ben")
    without_suggestions(ben.page)
    VirtualAuthenticator(ben.page, SECURITY_KEY)
    ben.press_by_keyboard("link", "Add a passkey")
    ben.type_into_focused("label", "Blue key\n")
    codes = ben.recovery_codes()
    ben.press_by_keyboard("link", "I have saved them")
    ben.shows("Blue key")
    ben.press_by_keyboard("button", "Log out")

    ben.page.get_by_role("button", name="Log in with a passkey").click()
    ben.shows("No passkey was used")
    site.check_page(ben, "login-passkey-error")
    ben.enter_password("ben")
    ben.has_title(SECOND_STEP)
    site.check_page(ben, "confirm-passkey")
    ben.page.get_by_label("Remember this device").press("Space")
    ben.press_by_keyboard("button", "Use a passkey")
    ben.is_logged_in("ben")
    ben.open("/factors")
    ben.shows("Chrome on Linux")
    report("a security key without a PIN is added by keyboard, and logs in only after the password")

    # Passkeys work neither without scripts nor at the address of a single server. Recovery codes do.
    server = f"https://127.0.0.1:{next(iter(site.cluster.ports.values()))}"
    for browser, why, code in [
        (site.browser(scripts=False), NEEDS_SCRIPTS, codes[0]),
        (FactorBrowser(site.chromium, server), "Passkeys work only at localhost", codes[1]),
    ]:
        browser.log_in("ben", path="/factors/passkey")
        browser.has_title(SECOND_STEP)
        expect(why in browser.page.locator("main").inner_text(), f"the login does not say: {why}")
        browser.enter_code(code)
        browser.has_title("Add a passkey")
        expect(why in browser.page.locator("main").inner_text(), f"the enrolment does not say: {why}")
        browser.press("Add the passkey")
        browser.shows(f"and the URL {site.cluster.issuer}")
    site.check_page(browser, "add-passkey-impossible")
    report("where passkeys cannot work, the pages say why, and a recovery code logs in")


def scan_qr_code(browser):
    """Returns the app that the page's QR code describes. It is read from a screenshot of the dark page."""
    browser.page.emulate_media(color_scheme="dark")
    with tempfile.NamedTemporaryFile(suffix=".png") as picture:
        browser.page.screenshot(path=picture.name, full_page=True)
        command = ["zbarimg", "--quiet", "--raw", "--nodbus", "-Sdisable", "-Sqrcode.enable", picture.name]
        uri = urllib.parse.urlsplit(subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip())
    given = dict(urllib.parse.parse_qsl(uri.query))
    key = given.pop("secret")
    expect((uri.scheme, uri.netloc) == ("otpauth", "totp"), f"the QR code is not for an authenticator app: {uri}")
    expect(given == {"issuer": "Lumen Health", "algorithm": "SHA1", "digits": "6", "period": "30"}, f"{given}")
    shown = browser.page.locator("[data-copy='Key']").inner_text()
    expect(shown.replace(" ", "").upper() == key, "the QR code has another key than the text")
    return AuthenticatorApp(key)


def check_authenticator_app(site, scripts):
    name = "eva" if scripts else "leo"
    browser = site.new_person(name, scripts)

    def check_page(page_name):
        # axe is a script itself.
        if scripts:
            site.check_page(browser, page_name)

    browser.follow("Add an authenticator app")
    app = scan_qr_code(browser)
    browser.enter_code(app.wrong_code(), "Add the app")
    browser.shows("The code is wrong")
    check_page("add-app")
    browser.type_into_focused("code", f"{app.next_code()}\n")
    codes = browser.recovery_codes()
    browser.follow("I have saved them")

    # This login uses only the keyboard.
    browser.press("Log out")
    browser.type_into_focused("name", name)
    browser.page.keyboard.press("Tab")
    browser.type_into_focused("password", f"{PASSWORD}\n")
    browser.type_into_focused("code", f"{app.wrong_code()}\n")
    browser.shows("The code is wrong")
    check_page("confirm-code")
    browser.type_into_focused("code", app.next_code())
    for key in ["Tab", "Space", "Enter"]:
        browser.page.keyboard.press(key)
    browser.is_logged_in(name)

    browser.press("Log out")
    browser.log_in(name, path="/factors")
    browser.shows("Chrome on Linux")
    check_page("factors-app")
    browser.page.get_by_role("button", name="Forget").click()
    browser.shows("no longer remembered")
    browser.press("Log out")
    browser.log_in(name, path="/factors")
    browser.enter_code(codes[0])
    browser.page.locator("dl div").filter(has_text="Unused9").wait_for()

    browser.press("Generate new recovery codes")
    renewed = browser.recovery_codes()
    browser.press("Log out")
    browser.log_in(name)
    browser.enter_code(codes[1])
    browser.shows("A recovery code works only once")
    browser.enter_code(renewed[0])
    browser.is_logged_in(name)
    kind = "with" if scripts else "without"
    report(f"an authenticator app, a remembered device and recovery codes log in, {kind} scripts")


def check_app_that_needs_a_factor(site):
    cluster = site.cluster
    wiki = RelyingParty(cluster.issuer, cluster.issuer)
    added = cluster.run_json("app", "create", "wiki", "--everybody", "--redirect-uri", f"{wiki.address}/callback")
    wiki.client_id, wiki.client_secret = added["client_id"], added["client_secret"]
    cluster.run("modify", "wiki", "--set", "needs_second_factor=true")
    for name, scripts in [("ruth", False), ("olga", True)]:
        cluster.run("create", name, name.title(), "--password-stdin", typed=PASSWORD)
        browser = site.browser(scripts)
        without_suggestions(browser.page)
        console.open_app(browser, wiki, "to continue to wiki")
        browser.enter_password(name)
        browser.shows("The application requires multi-factor authentication")
        browser.has_title("Passkeys and MFA")
        if scripts:
            site.check_page(browser, "factors-needed")
            VirtualAuthenticator(browser.page, LAPTOP)
            browser.add_passkey("Laptop")
        else:
            app, _ = browser.add_app()
        browser.follow("I have saved them")
        browser.shows(f"Hello {name}")

        browser.context.clear_cookies()
        console.open_app(browser, wiki, "to continue to wiki")
        if scripts:
            browser.press("Log in with a passkey")
        else:
            browser.enter_password(name)
            browser.enter_code(app.next_code())
        browser.shows(f"Hello {name}")
    report("an app that needs a second factor leads through the enrolment and back, with and without scripts")


def check_command_line(site):
    uma = site.new_person("uma")
    app, _ = uma.add_app()
    site.cluster.run("group", "create", "cli-admins", "--set", "role=operator", "--member", "uma")
    laptop = Laptop(site.cluster)
    login, url = laptop.begin_login()
    browser = site.browser()
    browser.page.goto(url)
    browser.enter_password("uma")
    browser.enter_code(app.next_code())
    browser.shows("Admin access from a command line")
    site.check_page(browser, "consent-cli")
    browser.page.get_by_role("button", name="Allow", exact=True).click()
    browser.page.get_by_text("return to your terminal").wait_for()
    expect(exit_code(login) == 0, login.tail())
    laptop.run("group", "create", "from-laptop")
    site.cluster.run("user", "disable", "uma")
    expect(laptop.attempt("group", "list").returncode == 4, "a disabled admin is still logged in")
    report("`quorid login` and a browser with MFA lead to an admin command, until the admin is disabled")


def check_reset(site):
    ivo = site.new_person("ivo")
    ivo.add_app()
    helper = site.new_person("helper")
    site.cluster.run("group", "create", "desk", "--set", "role=help_desk")
    site.cluster.run("mfa", "waive", "--roles")
    site.cluster.run("group", "add", "desk", "helper")
    helper.open("/accounts?q=ivo")
    helper.follow("ivo")
    helper.follow("Reset MFA")
    site.check_page(helper, "reset")
    helper.press("Reset MFA")
    helper.shows("MFA was reset")
    site.check_page(helper, "reset-done")
    ivo.log_in("ivo", path="/factors")
    ivo.shows("no authenticator app yet")
    report("the help desk resets second factors: the sessions end, and the password logs in")


def check_failover(site):
    """The leader makes each challenge and is killed. Another server gets the answer."""
    site.prefer_leader()
    mia = site.new_person("mia")
    without_suggestions(mia.page)
    VirtualAuthenticator(mia.page, LAPTOP)
    app, _ = mia.add_app()
    mia.follow("I have saved them")
    mia.add_passkey("Laptop")
    mia.shows("The MFA method was added")
    site.check_page(mia, "factors-both")
    mia.press("Log out")
    mia.enter_password("mia")
    site.check_page(mia, "confirm-both")
    mia.open("/login")
    with site.cluster.killed_leader():
        mia.press("Log in with a passkey")
        mia.is_logged_in("mia")

    site.prefer_leader()
    phone = site.browser(scripts=False).log_in("mia")
    phone.has_title(SECOND_STEP)
    code = app.next_code()
    with site.cluster.killed_leader():
        phone.enter_code(code)
        phone.is_logged_in("mia")
    report("a passkey and a code log in although the leader was killed between challenge and answer")


def check_demo(chromium, program):
    """Follows the output of `quorid demo` in a browser that does not know the demo's certificate authority."""
    command = [program, "demo", "--servers", "1"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as demo:
        try:
            addresses = (line.strip() for line in demo.stdout if re.fullmatch(r"\s+https?://\S+\s+", line))
            link, app = next(addresses), next(addresses)
            try_passkey_in_demo(chromium, link, app)
        finally:
            demo.send_signal(signal.SIGINT)
            demo.communicate()
    report("a newcomer adds a passkey in `quorid demo`, and logs in to its app with it")


def try_passkey_in_demo(chromium, link, app):
    from playwright.sync_api import Error

    page = chromium.new_page()
    page.set_default_timeout(TIMEOUT_MS)
    # Chromium shows its warning about the certificate instead of the page.
    with contextlib.suppress(Error):
        page.goto(link)
    page.locator("#details-button").click()
    page.locator("#proceed-link").click()
    page.get_by_label("Username").fill("olga")
    page.get_by_label("Full name").fill("Olga")
    for label in ["New password", "Confirm password"]:
        page.get_by_label(label, exact=True).fill(PASSWORD)
    VirtualAuthenticator(page, LAPTOP)
    page.get_by_role("button", name="Set password and log in").click()
    page.get_by_text("Your account requires multi-factor authentication").wait_for()
    for role, name in [
        ("link", "Add a passkey"),
        ("button", "Add the passkey"),
        ("link", "I have saved them"),
    ]:
        with page.expect_navigation():
            page.get_by_role(role, name=name, exact=True).click()
    page.context.clear_cookies()
    page.goto(app)
    page.get_by_role("link", name="Log in with Quorid").click()
    page.get_by_text("Hello, Olga").wait_for()


CHECKS = [
    check_passkey,
    check_first_passkey,
    check_security_key,
    lambda site: check_authenticator_app(site, scripts=False),
    lambda site: check_authenticator_app(site, scripts=True),
    check_app_that_needs_a_factor,
    check_command_line,
    check_reset,
    check_failover,
]

if __name__ == "__main__":
    main()
