#!/usr/bin/env -S PYTHONPATH=tests python3
"""Walks through the pages of ordinary people and of the help desk in Chromium, in the pseudo-language and in German.

    languages.py                       runs all tests
    languages.py --pictures FOLDER     also saves a screenshot of each German page
    languages.py --can                 only checks whether the tests can run: exit code 77 if not

The pseudo-language has no ASCII letters, so such a letter on a page is untranslated text, or else a name that is known
here. The German pages, whose words are the longest, must fit 360 px and pass axe.

The tests run $QUORID, or target/debug/quorid. They need what console.py needs.
"""

import html.parser
import re
import socket
import tempfile
import time
import urllib.parse
from pathlib import Path

import console
from relying_party import RelyingParty

from testkit import AuthenticatorApp, Cluster, Processes
from testkit.chromium import LAPTOP, VirtualAuthenticator, launch_chromium, without_suggestions

PASSWORD, expect, report = console.PASSWORD, console.expect, console.report

PSEUDO = "en-XA"
SITE, APP, REAL_NAME = "Lumen Health", "<b>Wiki</b>", "=1+1"
# Names and values that no language changes.
NAMES = re.compile(
    rf"{SITE}|{APP}|\b(?:person\d|closed|Chrome|Linux|UTC|https?://[\w.:/]+|localhost|[B-Z]{{4}}-[B-Z]{{4}})\b"
    r"|\b(?:colleague\d|colleague@example\.org|helpers|wiki|nobody)\b"
    "|Deutsch|English|Español|Français|Português"
)
# Attributes that people see or hear.
SPOKEN = {"alt", "aria-label", "data-name", "placeholder", "title"}


def main():
    program, pictures = console.prepare(__doc__)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        launch_chromium() as chromium,
        Cluster(program, processes, "--servers", "1") as cluster,
        # The page for forgotten passwords needs a mail server in the settings. This one accepts no connection.
        socket.socket() as mail,
    ):
        mail.bind(("127.0.0.1", 0))
        wiki = set_up(cluster, mail.getsockname()[1])
        for number, (language, scripts) in enumerate([(PSEUDO, False), (PSEUDO, True), ("de", True)]):
            walk = Walk(chromium, cluster, wiki, language, scripts, pictures)
            walk.run(f"person{number}")
            expect(not walk.faults, "\n".join(walk.faults))
            report(f"{walk.pages} pages in {language}, {'with' if scripts else 'without'} scripts")
    print(f"the pages are translated, {time.monotonic() - console.BEGAN:.0f} s")


def set_up(cluster, mail_port):
    with (cluster.directory / "s1.toml").open("a") as settings:
        settings.write(f'\n[mail]\nserver = "127.0.0.1:{mail_port}"\nfrom = "id@example.org"\n')
    cluster.restart()
    cluster.run("sso", "init", cluster.issuer, "--name", SITE)
    wiki = RelyingParty(cluster.issuer, cluster.issuer)
    callback = ["--redirect-uri", f"{wiki.address}/callback"]
    flows = [f"--flow={flow}" for flow in ("authorization_code", "refresh_token", "device_code")]
    added = cluster.run_json("app", "create", "wiki", "--everybody", *callback, *flows)
    wiki.client_id, wiki.client_secret = added["client_id"], added["client_secret"]
    cluster.run("modify", "wiki", "--set", f"app_name={APP}", "--set", f"app_address={wiki.address}/")
    cluster.run("app", "create", "closed", "--everybody", *callback)
    cluster.run("group", "create", "nobody", "--set", "opens_app=closed")
    cluster.run("group", "create", "helpers", "--set", "role=help_desk")
    cluster.run("mfa", "waive", "--roles")
    return wiki


class Texts(html.parser.HTMLParser):
    """Collects the texts of a page, without the values that it offers for copying or editing."""

    def __init__(self, page):
        super().__init__()
        self.texts, self.is_value = [], False
        self.feed(page)

    def handle_starttag(self, tag, attrs):
        attributes = dict(attrs)
        self.is_value = tag == "textarea" or "data-copy" in attributes or "aria-hidden" in attributes
        self.texts += [value for name, value in attrs if name in SPOKEN and value]

    def handle_endtag(self, _tag):
        self.is_value = False

    def handle_data(self, data):
        if not self.is_value:
            self.texts.append(data)


class Walk(console.Browser):
    """One person's way through all pages. It finds controls by their targets, because their labels differ."""

    def __init__(self, chromium, cluster, wiki, language, scripts, pictures):
        viewport = {"width": 360, "height": 720}
        options = {"java_script_enabled": scripts, "locale": language, "timezone_id": "UTC", "viewport": viewport}
        super().__init__(chromium, cluster.issuer, **options)
        self.cluster, self.wiki, self.language, self.pictures = cluster, wiki, language, pictures
        self.pages, self.faults = 0, []
        without_suggestions(self.page)

    def check(self, name, selector):
        """Waits for the page that has this element, and checks it."""
        from axe_playwright_python.sync_playwright import Axe

        self.page.locator(selector).first.wait_for(state="attached")
        self.page.wait_for_load_state()
        self.pages += 1
        language = self.page.locator("html").get_attribute("lang")
        expect(language == self.language, f"{name} is in {language}")
        expect(not self.page.locator("b").count(), f"{name} has taken a name for HTML")
        if self.language == PSEUDO:
            texts = Texts(self.page.content()).texts
            self.faults += [f"{name}: {it.strip()}" for it in texts if re.search("[A-Za-z]", NAMES.sub("", it))]
        else:
            console.check_page(self, Axe(), f"{self.language}-{name}", self.pictures)

    def send(self, form="main form", **fields):
        """Fills in a form, and presses its button."""
        form = self.page.locator(form).first
        for name, text in fields.items():
            form.locator(f"[name={name}]:visible, [name={name.replace('_', '-')}]:visible").fill(text)
        with self.page.expect_navigation():
            form.locator("button:not([type=button])").click()

    def go(self, path, **query):
        self.page.goto(f"{self.server}{path}?{urllib.parse.urlencode(query)}")

    def run(self, name):
        self.cluster.run("create", name, REAL_NAME, "--password-stdin", typed=PASSWORD)
        self.use_link(name)
        self.context.clear_cookies()
        self.open_app(name)
        self.visit_own_pages()
        self.allow_device()
        self.meet_refusals()
        codes = self.add_factors()
        self.log_out()
        self.open("/login")
        self.send(name=name, password=PASSWORD)
        self.send(code="wrong")
        self.check("second-factor", "[name=verified]")
        self.send(code=codes[0])
        self.check("home-again", ".tiles")
        self.help_colleague(name)
        self.context.close()

    def use_link(self, name):
        link = re.search(r"/console(/\S+)", self.cluster.run("password-link", name))[1]
        self.open(link)
        self.check("link", "[name=new-password]")
        self.send("form:has([name=new-password])", new_password="short" * 3, again="other" * 3)
        self.check("link-error", ".error")
        self.open("/new-password/unknown")
        self.check("link-invalid", ".error")

    def open_app(self, name):
        self.page.goto(f"{self.wiki.address}/login?prompt=consent&scope=openid+profile+email+phone+groups")
        self.check("login", "[name=password]")
        self.send(name=name, password="wrong")
        self.check("login-error", ".error")
        self.page.locator("a[href*=forgotten]").click()
        self.check("forgotten", "form[action$=forgotten]")
        self.send(name="unknown")
        self.check("forgotten-sent", ".notice")
        self.send(name=name, password=PASSWORD)
        self.check("consent", "form[action$=consent]")
        self.send()
        self.shows(f"Hello {name}")

    def visit_own_pages(self):
        self.open("?done=welcome")
        self.check("home", ".tiles")
        self.open("/account")
        self.check("my-account", "main section")
        self.open("/account/edit")
        self.check("my-account-edit", "main form")
        self.open("/access")
        self.check("access", "main section")
        self.open("/requests")
        self.check("requests", "main section")
        self.open("/links")
        self.check("links", "main section")
        self.open("/sessions")
        self.check("sessions", "table")
        self.open("/password")
        self.send(password=PASSWORD, new_password="password12345678")
        self.check("password-weak", ".error")
        self.send(password="wrong", new_password="four other words")
        self.page.locator("[name=new-password]").fill("some words")
        self.check("password-wrong", ".error")

    def allow_device(self):
        form = {"client_id": self.wiki.client_id, "client_secret": self.wiki.client_secret, "scope": "openid email"}
        code = self.context.request.post(f"{self.server}/oauth2/device", form=form).json()["user_code"]
        self.go("/device")
        self.send(user_code="1")
        self.check("device-error", ".error")
        self.send(user_code=code)
        self.check("device", "[name=answer]")
        self.send()
        self.check("device-done", ".lead")

    def meet_refusals(self):
        query = {"response_type": "code", "redirect_uri": f"{self.wiki.address}/callback", "scope": "openid"}
        self.go("/oauth2/authorize", client_id="closed", **query)
        self.check("no-access", ".error")
        self.go("/oauth2/authorize", client_id=self.wiki.client_id, acr_values="mfa", **query)
        self.check("factor-needed", ".error")
        self.go("/oauth2/resume", request="old")
        self.check("expired", ".error")
        self.open("/nothing")
        self.check("not-found", ".error")
        self.open("/changes")
        self.check("not-allowed", ".error")

    def add_factors(self):
        """Adds an authenticator app and, with scripts, a passkey. Returns the recovery codes."""
        self.open("/factors")
        self.check("factors-none", "a[href$=totp]")
        self.open("/factors/totp")
        app = AuthenticatorApp(self.page.locator(".app-key [data-copy]").inner_text())
        self.send(code=app.wrong_code())
        self.check("add-app", ".wrong")
        self.send(code=app.next_code())
        self.check("recovery-codes", ".recovery-codes")
        codes = self.page.locator(".recovery-codes [data-copy]").inner_text().split()
        if self.has_scripts:
            with self.page.expect_download() as download:
                self.page.locator(".recovery-codes dd button").last.click()
            expect(download.value.path().read_text().split() == codes, "the downloaded codes are not the shown ones")
            VirtualAuthenticator(self.page, LAPTOP)
        self.open("/factors/passkey")
        self.check("add-passkey", "[data-passkey]")
        self.send()
        self.check("passkey-sent", ".notice")
        return codes

    def help_colleague(self, name):
        self.cluster.run("group", "add", "helpers", name)
        address = "mail=colleague@example.org"
        colleague = self.cluster.run_json("create", name.replace("person", "colleague"), REAL_NAME, "--set", address)
        account = f"/accounts/{colleague['id']}"
        helper = f"/accounts/{self.cluster.run_json('lookup', name)['id']}"
        group = f"/groups/{self.cluster.run_json('group', 'show', 'helpers')['id']}"
        for title, path in [
            ("overview", ""),
            ("accounts", "/accounts"),
            ("groups", "/groups"),
            ("group", group),
            ("helper", helper),
            ("account", account),
            ("account-edit", f"{account}/edit"),
            ("reset-factors", f"{helper}/factors"),
            ("invitations", "/invitations"),
            ("invite-all", "/invitations?do=everybody"),
            ("new-password", f"{account}/password"),
        ]:
            self.open(path)
            self.check(f"desk-{title}", "main h1")
        self.send()
        self.check("desk-link", "[data-copy]")
        self.cluster.run("modify", colleague["username"], "--clear", "mail")

    def log_out(self):
        self.go("/oauth2/logout")
        self.check("logout", "main form")
        self.send()
        self.check("logged-out", "main a")


if __name__ == "__main__":
    main()
