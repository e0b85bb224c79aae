#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/one-server.md word for word, and counts its commands and clicks.

    first_day.py                       one server with HTTPS, 300 invitations, a passkey, an app, then three servers
    first_day.py --pictures FOLDER     also saves a screenshot of each page on the way
    first_day.py --can                 only checks whether the test can run: exit code 77 if not

It needs root: the machines are hosts of deploy/hosts/lab.sh, and all their processes end with the lab. The app is
Apache with mod_auth_openidc, and the mail relay is aiosmtpd. Pebble replaces Let's Encrypt, and no systemd runs.
"""

import contextlib
import csv
import email
import email.policy
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import console
import internet
from pages import run

from testkit import TOP, Processes, wait_for
from testkit.chromium import LAPTOP, VirtualAuthenticator, launch_chromium, without_suggestions

expect, report = console.expect, console.report

MANUAL = TOP / "docs/operations"
# Texts that a reader copies from the output of an earlier command.
COPIED = r"<!-- page: copied quorid1-[.\w-]+ AGE-SECRET-KEY-[.\w]+ -->"
LAB_PACKAGES = {**internet.PACKAGES, "keepalived": "keepalived", "aiosmtpd": "python3-aiosmtpd"}
PACKAGES = {**LAB_PACKAGES, "apache2": "apache2 libapache2-mod-auth-openidc"}
PEOPLE = 300
CREATE_PASSKEY = "Create a passkey and log in"
NAME, WIKI = "id.example.org", "wiki.example.org"
SERVERS = ["s1", "s2", "s3"]
# The floating IP in the lab, and in the manual.
FLOATING, DOCUMENTED_FLOATING = "10.77.0.100", "10.0.0.100"
WIKI_HOST = "s4"
APACHE = """\
ServerRoot /usr/lib/apache2
ServerName {wiki}
Listen 443
PidFile /run/apache.pid
DefaultRuntimeDir /run
ErrorLog /var/log/apache.log
DocumentRoot /run/site
User www-data
Group www-data
{modules}
SSLEngine on
SSLCertificateFile /run/wiki.pem
<Directory /run/site>
    Options +Includes
    SetOutputFilter INCLUDES
    ForceType text/html
</Directory>
{settings}
"""
APACHE_MODULES = ["mpm_event", "authn_core", "authz_core", "authz_user", "dir", "include", "ssl", "auth_openidc"]


def main():
    with enter_lab(__doc__, PACKAGES) as reader:
        reader.internet.point(NAME, reader.lab.addresses["s1"])
        set_up(reader, reader.follow("1. Start the server"))
        ana = accept_invitation(reader)
        counted = reader.summary()
        reader.follow("Make backups")
        grow(reader, ana)
    print(f"the first day works, {time.monotonic() - console.BEGAN:.0f} s\n{counted}")


@contextlib.contextmanager
def enter_lab(description, packages):
    """Restarts the script in a lab of four hosts with DNS, a CA and Chromium. Returns a `Reader`."""
    if "--can" in sys.argv and (code := subprocess.run([run.LAB, "--", "true"], check=False).returncode):
        sys.exit(code)
    program, pictures = console.prepare(description, packages)
    if "LAB_INVENTORY" not in os.environ:
        command = [run.LAB, "--hosts", "4", "--", sys.executable, "-s", "-B", *sys.argv]
        sys.exit(subprocess.run(command, env=dict(os.environ, QUORID=str(program)), check=False).returncode)

    with tempfile.TemporaryDirectory() as home, Processes(Path(home)) as processes:
        world = internet.Internet(processes)
        with launch_chromium("--no-proxy-server", home=world.folder) as chromium:
            reader = Reader(run.Lab(os.environ["LAB_INVENTORY"], home), world, chromium, pictures)
            try:
                yield reader
            except (Exception, SystemExit):
                for log in sorted(Path(os.environ["LAB_INVENTORY"]).parent.glob("*/var/lib/quorid.log")):
                    lines = log.read_text().splitlines()[-25:]
                    print(f"\nThe log of {log.parents[2].name} ends with:", *lines, sep="\n")
                raise


def sections(page):
    return dict(part.split("\n", 1) for part in (MANUAL / page).read_text().split("\n## ")[1:])


class Reader:
    """Follows the manual section by section, and counts what it asks for."""

    def __init__(self, lab, world, chromium, pictures):
        self.lab, self.internet, self.chromium, self.pictures = lab, world, chromium, pictures
        self.sections = sections("one-server.md")
        self.commands, self.files, self.browsers = 0, 0, {}
        for host in [*SERVERS, WIKI_HOST]:
            self.prepare(host)

    def prepare(self, host):
        """Gives a host what every host has: DNS, the public CAs and a mail relay."""
        self.arrange(host, f"rm /etc/resolv.conf; echo nameserver {internet.ADDRESS} >/etc/resolv.conf")
        self.arrange(host, "cat >>/etc/ssl/certs/ca-certificates.crt", self.internet.trusted)
        handler = f"aiosmtpd.handlers.Mailbox {self.lab.home}/mail-{host}"
        self.arrange(host, f"setsid aiosmtpd -n -l 127.0.0.1:25 -c {handler} </dev/null >/var/log/relay.log 2>&1 &")
        wait_for(lambda: self.arrange(host, "ss -Hltn sport = 25"), f"the relay on {host}")

    def follow(self, heading):
        """Runs the marked blocks of a section of the quick start, and returns their output."""
        return self.run(self.sections[heading])

    def run(self, text):
        section = run.Section("", MANUAL, COPIED + text.replace(DOCUMENTED_FLOATING, FLOATING))
        expect(section.blocks, f"no commands in:\n{text}")
        earlier = len(self.lab.said)
        self.lab.run(section)
        self.commands += sum(block.count() for block in section.blocks)
        self.files += sum(not block.is_typed for block in section.blocks)
        return "".join(line for running in self.lab.said[earlier:] for line in running.output)

    def run_with_floating_ip(self, text):
        """Like `run`, but points DNS to the floating IP, and adds it to `quorid init`."""
        self.internet.point(NAME, FLOATING)
        return self.run(text.replace("    quorid init ", f"    quorid init --floating-ip {FLOATING} "))

    def arrange(self, host, script, given=""):
        """Prepares the surroundings, which is no part of the page. Returns the output."""
        command = [run.STAND_INS / "ssh", self.lab.addresses[host], f"set -e; {script}"]
        done = subprocess.run(command, env=self.lab.env, input=given, text=True, capture_output=True, check=False)
        expect(done.returncode == 0, f"on {host}: {script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def write(self, host, path, text):
        self.arrange(host, f"mkdir -p $(dirname {path}); cat >{path}", text)

    def status(self, path, name=NAME):
        """Returns the HTTP status of a public page, or 0 without a verified connection."""
        return int(self.arrange(WIKI_HOST, f"curl -so /dev/null -w '%{{http_code}}' https://{name}{path} || true"))

    def stop(self, host, pid_file):
        self.arrange(host, f"pid=$(cat {pid_file}); kill $pid; tail --pid=$pid --sleep-interval=0.02 -f /dev/null")

    def destroy(self, host):
        """Unplugs a host, kills its processes, and deletes its files."""
        subprocess.run([run.LAB, "--destroy", host], check=True)

    def mails(self, host):
        files = Path(self.lab.home, f"mail-{host}/new").iterdir()
        # Notifications for admins arrive at any time.
        texts = [text for file in files if b"because you are an admin" not in (text := file.read_bytes())]
        return [email.message_from_bytes(text, policy=email.policy.default) for text in texts]

    def browser(self, whose):
        self.browsers[whose] = CountingBrowser(self.chromium, whose, self.pictures)
        return self.browsers[whose]

    def summary(self):
        lines = [f"up to a login to the app: {self.commands} commands, {self.files} edited files"]
        lines += [f"{whose}: {it.clicks} clicks, {it.fields} fields" for whose, it in self.browsers.items()]
        return "\n".join(lines)


class CountingBrowser(console.Browser):
    def __init__(self, chromium, whose, pictures):
        super().__init__(chromium, f"https://{NAME}", ignore_https_errors=False)
        self.whose, self.pictures, self.clicks, self.fields = whose, pictures, 0, 0
        without_suggestions(self.page)
        self.authenticator = VirtualAuthenticator(self.page, LAPTOP)

    def open_link(self, url):
        self.page.goto(url)
        self.count_click()

    def click(self, role, name):
        with self.page.expect_navigation():
            self.page.get_by_role(role, name=name).click()
        self.count_click()

    def fill(self, label, text):
        self.page.get_by_label(label, exact=True).fill(text)
        self.fields += 1

    def take_passkeys(self, other):
        for credential in other.authenticator.send("getCredentials")["credentials"]:
            self.authenticator.send("addCredential", credential=credential)

    def count_click(self):
        self.clicks += 1
        self.page.wait_for_load_state()
        if self.pictures:
            self.page.screenshot(path=self.pictures / f"first-day-{self.whose}-{self.clicks}.png", full_page=True)


def create_admin(reader, installed):
    """Opens the link in the output of `quorid init`."""
    operator = reader.browser("operator")
    operator.open_link(re.search(rf"https://{NAME}/console/\S+", installed)[0])
    operator.fill("Username", "olga")
    operator.fill("Full name", "Olga Berg")
    operator.click("button", CREATE_PASSKEY)
    expect(operator.open("/mail").ok, "the link made no operator")
    operator.shows("localhost:25")
    report("the printed link makes an admin, and the browser trusts the certificate")
    return operator


def set_up(reader, installed):
    """The admin's steps after `quorid init`, which printed `installed`."""
    create_admin(reader, installed)
    added = reader.follow("4. Add the first app")
    start_wiki(reader, pasted(added, "In the site's configuration", "the client secret is"))
    reader.files += 1
    reader.write("s1", "people.csv", spreadsheet(reader))
    reader.follow("5. Import users")
    reader.follow("6. Invite users")
    recipients = sorted(mail["to"] for mail in reader.mails("s1"))
    expected = ["you@example.org", "ana@example.org", *(f"person{n}@example.org" for n in range(1, PEOPLE))]
    expect(recipients == sorted(expected), f"{len(recipients)} mails, and not one for each")
    report(f"{PEOPLE} people have one invitation each")


def pasted(output, heading, end):
    """The lines that a reader copies: those between two lines of a command's output."""
    return re.search(rf"{heading}[^\n]*\n(.*?)\n[^\n]*{end}", output, re.S)[1].strip()


def spreadsheet(reader):
    """The page's example and further people, as Excel saves them."""
    example = [line.strip() for line in reader.sections["5. Import users"].splitlines() if line.count(",") == 3]
    rows = list(csv.reader(example[:2]))
    rows += [[f"person{n}", f"Pérson {n}", f"person{n}@example.org", f"team{n % 7}"] for n in range(1, PEOPLE)]
    return "\ufeff" + "".join(",".join(row) + "\r\n" for row in rows)


def start_wiki(reader, settings):
    modules = "\n".join(f"LoadModule {it}_module modules/mod_{it}.so" for it in APACHE_MODULES)
    for path, text in [
        ("/run/apache.conf", APACHE.format(wiki=WIKI, modules=modules, settings=settings)),
        ("/run/site/index.html", '<title>Wiki</title><h1>Hello <!--#echo var="OIDC_CLAIM_name" --></h1>'),
    ]:
        reader.write(WIKI_HOST, path, text)
    reader.internet.point(WIKI, reader.lab.addresses[WIKI_HOST])
    reader.write(WIKI_HOST, "/run/wiki.pem", reader.internet.issue(WIKI))
    reader.arrange(WIKI_HOST, "apache2 -f /run/apache.conf")


def accept_invitation(reader):
    (mail,) = [mail for mail in reader.mails("s1") if mail["to"] == "ana@example.org"]
    expect("Example Ltd" in mail["subject"], f"the subject does not name the site: {mail['subject']}")
    link = re.search(rf"https://{NAME}/\S+", mail.get_body(("plain",)).get_content())[0]
    ana = reader.browser("ana")
    ana.open_link(link)
    ana.click("button", CREATE_PASSKEY)
    ana.click("link", "wiki")
    ana.shows("Hello Ana Lima")
    expect(len(ana.authenticator.send("getCredentials")["credentials"]) == 1, "no passkey was made")
    report("one of them gets from the mail into the app, by a passkey")
    return ana


def grow(reader, ana):
    """Adds two servers and a floating IP, and loses the first host."""
    joining, checking = reader.sections["Grow to three servers"].split("If you have no floating IP yet")
    reader.run(joining)
    expect(all(len(reader.mails(host)) == 1 for host in ["s2", "s3"]), "a new server sends no mail")
    reader.internet.point(NAME, FLOATING)
    reader.run(sections("failover.md")["Floating IP"])
    reader.run(checking)

    reader.destroy("s1")
    wait_for(lambda: any(FLOATING in reader.arrange(host, "ip address") for host in ["s2", "s3"]), "the floating IP")
    # Her first browser has cached the old DNS record.
    laptop = reader.browser("ana later")
    laptop.take_passkeys(ana)
    laptop.page.goto(f"https://{WIKI}/")
    laptop.click("button", "Log in with a passkey")
    laptop.shows("Hello Ana Lima")
    expect(reader.status("/metrics") == 404, "the public URL shows the metrics")
    report("with three servers, the passkey opens the app after the first is lost")


if __name__ == "__main__":
    main()
