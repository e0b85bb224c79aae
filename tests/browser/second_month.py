#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows the manual through the first day, the loss of the machine, a lost passkey and a new public name.

    second_month.py                       runs all of it
    second_month.py --pictures FOLDER     also saves a screenshot of each new page: light and dark, wide and narrow
    second_month.py --can                 only checks whether the test can run: exit code 77 if not

It needs what first_day.py needs.
"""

import itertools
import json
import re
import urllib.parse

import first_day
from first_day import CREATE_PASSKEY, FLOATING, NAME, console, expect, report

from testkit import TOP, AuthenticatorApp, wait_for

NEW_NAME = "login.example.org"
PASSWORD = "violet ladder orbit 17"
# A native app's address. The browser's request to it shows the code, and gets no answer.
CALLBACK = "http://127.0.0.1:9/callback"
LOGO = '<svg xmlns="http://www.w3.org/2000/svg" width="48" height="48"><circle cx="24" cy="24" r="22" fill="{}"/></svg>'


def main():
    first_day.PEOPLE = 10
    with first_day.enter_lab(__doc__, first_day.PACKAGES) as reader:
        pictures, reader.pictures = reader.pictures, None
        installed = reader.run_with_floating_ip(reader.sections["1. Start the server"])
        first_day.set_up(reader, installed)
        Month(reader, pictures, first_day.accept_invitation(reader)).live(installed)
    print("the second month works")


class Month:
    def __init__(self, reader, pictures, ana):
        self.reader, self.pictures, self.ana = reader, pictures, ana
        self.operator = reader.browsers["operator"]
        self.host = "s1"

    def live(self, installed):
        self.show_the_face()
        app, refresh_token = self.add_code_and_token()
        self.lose_the_machine(installed)
        self.check_old_credentials(app, refresh_token)
        self.lose_a_passkey()
        self.change_the_name()

    def shell(self, script):
        return self.reader.arrange(self.host, script)

    def check_page(self, browser, name):
        from axe_playwright_python.sync_playwright import Axe

        desktop = browser.page.viewport_size
        for width, scheme in itertools.product([360, 1280] if self.pictures else [360], ["dark", "light"]):
            browser.page.set_viewport_size({"width": width, "height": 720})
            browser.page.emulate_media(color_scheme=scheme)
            console.check_page(browser, Axe(), f"{name}-{scheme}-{width}", self.pictures)
        browser.page.set_viewport_size(desktop)

    def show_the_face(self):
        page = self.operator.page
        self.operator.open("/appearance")
        self.operator.fill("Help contact", "help@example.org")
        self.operator.fill("URL of the privacy policy", "https://example.org/privacy")
        for label, button, color in [
            ("New logo", "Save", "#123"),
            ("Logo for dark mode", "Set the dark logo", "#fff"),
        ]:
            file = {"name": "logo.svg", "mimeType": "image/svg+xml", "buffer": LOGO.format(color).encode()}
            page.get_by_label(label, exact=True).set_input_files(file)
            self.operator.press(button)
        page.emulate_media(color_scheme="dark")
        page.wait_for_function("() => document.querySelector('.logo').currentSrc.endsWith('dark')")
        for path in ["appearance", "mail/server", "backups", "backups/settings"]:
            self.operator.open(f"/{path}")
            self.check_page(self.operator, path.replace("/", "-"))
        self.ana.open("")
        self.ana.shows("Add a backup login method")
        self.check_page(self.ana, "one-passkey")

    def add_code_and_token(self):
        self.shell(f"echo {PASSWORD} | quorid create ben Ben --password-stdin")
        added = self.shell(f"quorid app create notes --redirect-uri {CALLBACK} --everybody --output json")
        self.notes = json.loads(added)
        ben = self.reader.browser("ben")
        ben.log_in("ben", PASSWORD, "/factors/totp")
        app = AuthenticatorApp(ben.page.locator("[data-copy='Key']").inner_text())
        ben.page.locator("input[name=code]").fill(app.next_code())
        ben.press("Add the app")
        tokens = self.refresh(self.authorize(ben)["refresh_token"])
        return app, tokens["refresh_token"]

    def authorize(self, browser):
        """Logs in to the app `notes` with the browser's session. Returns the token response."""
        query = {
            "client_id": self.notes["client_id"],
            "response_type": "code",
            "scope": "openid",
            "redirect_uri": CALLBACK,
        }
        cookies = "; ".join(f"{cookie['name']}={cookie['value']}" for cookie in browser.context.cookies())
        location = self.curl(
            f"/oauth2/authorize?{urllib.parse.urlencode(query)}", f"-b '{cookies}' -w '%{{redirect_url}}'"
        )
        code = re.search(r"code=([^&\s]+)", location)[1]
        return self.token(f"grant_type=authorization_code&code={code}&redirect_uri={CALLBACK}")

    def refresh(self, refresh_token):
        return self.token(f"grant_type=refresh_token&refresh_token={refresh_token}")

    def curl(self, path, options):
        return self.shell(f"curl -sS {options} 'https://{NAME}{path}'")

    def token(self, form):
        client = f"{self.notes['client_id']}:{self.notes['client_secret']}"
        return json.loads(self.curl("/oauth2/token", f"-u '{client}' -d '{form}'"))

    def lose_the_machine(self, installed):
        reader = self.reader
        reader.follow("Make backups")
        # What the page leaves to the reader: a copy of the newest backup, and the printed key.
        backup = self.shell("base64 $(ls -t /var/lib/quorid/backups/*.backup | head -1)")
        key = re.search(r"AGE-SECRET-KEY-\w+", installed)[0]
        reader.destroy("s1")

        self.host = "s2"
        reader.arrange("s2", f"base64 -d >last.backup; echo {key} >key.txt", backup)
        before = reader.commands
        reader.run_with_floating_ip(first_day.sections("disaster-recovery.md")["Restore on a new machine"])
        typed = reader.commands - before - 1
        expect(typed == 1, f"{typed} commands after installing")
        report("a new machine has the site after one command")

    def check_old_credentials(self, app, refresh_token):
        refreshed = self.refresh(refresh_token)
        expect(refreshed.get("error") == "invalid_grant", f"a refresh token survives the restore: {refreshed}")
        for browser in [self.ana, self.operator]:
            browser.open("")
            browser.click("button", "Log in with a passkey")
        self.ana.shows("wiki")
        ben = self.reader.browser("ben again")
        ben.log_in("ben", PASSWORD)
        for code, text in [(app.wrong_code(), "The code is wrong"), (app.next_code(), "My apps")]:
            ben.page.locator("input[name=code]").fill(code)
            ben.press("Continue")
            ben.shows(text)
        expect("access_token" in self.refresh(self.authorize(ben)["refresh_token"]), "no refresh after a new login")
        self.shell("quorid email test you@example.org")
        report("the restore revokes all logins; passkeys, one-time codes, client secrets and email work as before")

    def mailed_link(self, address, count):
        def links():
            mails = [mail for mail in self.reader.mails("s2") if mail["to"] == address]
            texts = [mail.get_body(("plain",)).get_content() for mail in mails]
            found = [link for text in texts for link in re.findall(r"https://\S+/new-password/\S+", text)]
            return found if len(found) >= count else None

        return wait_for(links, f"a link for {address}")

    def lose_a_passkey(self):
        # Whoever has the mailbox, and not the passkey.
        thief = self.reader.browser("thief")
        thief.open("/forgotten")
        thief.page.locator("input[name=name]").fill("ana")
        thief.page.locator("form button").click()
        thief.open_link(self.mailed_link("ana@example.org", 1)[0])
        for field in ["new-password", "again"]:
            thief.page.locator(f"input[name={field}]").fill(PASSWORD)
        thief.press("Set password and log in")
        thief.shows("Lost your passkey")
        thief.shows("help@example.org")
        expect(not thief.page.locator("input[name=code]").count(), "a code is asked for, and she has none")
        self.check_page(thief, "passkey-alone")
        thief.open("")
        thief.shows("Username")

        self.ana.context.clear_cookies()
        self.ana.log_in("ana", PASSWORD)
        self.ana.click("button", "Use a passkey")
        self.ana.shows("My apps")

        page = (TOP / "docs/operations/lost-passkey.md").read_text()
        link = re.search(r"https://\S+", self.shell(re.search(r"quorid mfa reset olga.*", page)[0]))[0]
        self.operator.open("/mail")
        self.operator.click("button", "Log in with a passkey")
        self.operator.shows("This passkey is not recognized")
        self.operator = self.reader.browser("new laptop")
        self.operator.open_link(link)
        self.operator.click("button", CREATE_PASSKEY)
        expect(self.operator.open("/mail").ok, "the operator is not back")
        report("the mailbox alone replaces no passkey; the only operator is back after one command")

    def change_the_name(self):
        operator = self.operator
        operator.open("/public-name")
        operator.fill("New URL", f"https://{NEW_NAME}")
        operator.press("Preview changes")
        operator.shows("locks out 2 users: ana, olga")
        self.check_page(operator, "public-name-consequences")
        operator.press("Change the domain")
        operator.shows("cannot reach the new URL")

        self.reader.internet.point(NEW_NAME, FLOATING)
        self.shell(f"quorid sso init https://{NEW_NAME} --replace")
        wait_for(lambda: self.reader.status("/readyz", NEW_NAME) == 200, "the new certificate")
        operator.open("/public-name")
        self.check_page(operator, "public-name-locked-out")
        operator.press("Invite them again")
        operator.shows("Invitations being sent: 1")
        operator.shows("quorid mfa reset olga --link")

        thief = self.reader.browsers["thief"]
        thief.page.goto(f"https://{NEW_NAME}/console")
        thief.page.get_by_label("Username").fill("ana")
        thief.page.get_by_label("Password", exact=True).fill(PASSWORD)
        thief.press("Log in")
        thief.shows("Wrong username or password")
        self.check_page(thief, "refusal")
        (link,) = [link for link in self.mailed_link("ana@example.org", 2) if NEW_NAME in link]
        self.ana.open_link(link)
        self.ana.click("button", CREATE_PASSKEY)
        self.ana.shows("Welcome, Ana")
        report("a new name invites again whom it locks out, and their old password opens nothing")


if __name__ == "__main__":
    main()
