#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows docs/operations/one-server.md word for word, and counts its commands and clicks.

    first_day.py                       one server behind Caddy, 300 invitations, a passkey, an app, then three servers
    first_day.py --pictures FOLDER     also saves a screenshot of each page on the way
    first_day.py --can                 only checks whether the test can run: exit code 77 if not

It needs root: the machines are hosts of deploy/hosts/lab.sh, and all their processes end with the lab. The app is
Apache with mod_auth_openidc, and the mail relay is aiosmtpd. Caddy signs its own certificate, and no systemd runs.
"""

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
from pages import run

from testkit import TOP, wait_for
from testkit.chromium import LAPTOP, VirtualAuthenticator, launch_chromium, without_suggestions

expect, report = console.expect, console.report

PAGE = TOP / "docs/operations/one-server.md"
# Texts that a reader copies from the output of an earlier command.
COPIED = r"<!-- page: copied quorid1-[.\w-]+ -->"
PACKAGES = {
    "caddy": "caddy",
    "nginx": "nginx-light",
    "apache2": "apache2 libapache2-mod-auth-openidc",
    "aiosmtpd": "python3-aiosmtpd",
    "openssl": "openssl",
}
PEOPLE = 300
CREATE_PASSKEY = "Create a passkey and log in"
NAME, WIKI = "id.example.org", "wiki.example.org"
# The name leads to this floating address, which one server has at a time.
FLOATING = "10.77.0.100"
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
SSLCertificateFile /run/wiki.crt
SSLCertificateKeyFile /run/wiki.key
OIDCCABundlePath /run/caddy-root.crt
<Directory /run/site>
    Options +Includes
    SetOutputFilter INCLUDES
    ForceType text/html
</Directory>
{settings}
"""
APACHE_MODULES = ["mpm_event", "authn_core", "authz_core", "authz_user", "dir", "include", "ssl", "auth_openidc"]


def main():
    if "--can" in sys.argv and (code := subprocess.run([run.LAB, "--", "true"], check=False).returncode):
        sys.exit(code)
    program, pictures = console.prepare(__doc__, PACKAGES)
    if "LAB_INVENTORY" not in os.environ:
        command = [run.LAB, "--hosts", "4", "--", sys.executable, "-s", "-B", __file__, *sys.argv[1:]]
        sys.exit(subprocess.run(command, env=dict(os.environ, QUORID=str(program)), check=False).returncode)

    with tempfile.TemporaryDirectory() as home:
        reader = Reader(run.Lab(os.environ["LAB_INVENTORY"], home), pictures)
        names = f"MAP {NAME} {FLOATING}, MAP {WIKI} {reader.lab.addresses[WIKI_HOST]}"
        with launch_chromium("--no-proxy-server", f"--host-resolver-rules={names}") as chromium:
            installed = set_up(reader, chromium)
            ana = accept_invitation(reader, chromium)
            counted = reader.summary()
            reader.follow("Make backups")
            grow(reader, installed, ana)
    print(f"the first day works, {time.monotonic() - console.BEGAN:.0f} s\n{counted}")


class Reader:
    """Follows the page section by section, and counts what the page asks for."""

    def __init__(self, lab, pictures):
        self.lab, self.pictures = lab, pictures
        self.sections = dict(part.split("\n", 1) for part in PAGE.read_text().split("\n## ")[1:])
        self.commands, self.files, self.browsers = 0, 0, {}

    def follow(self, heading):
        """Runs the marked blocks of a section, and returns their output."""
        section = run.Section(heading, PAGE.parent, COPIED + self.sections[heading])
        expect(section.blocks, f"no commands under {heading}")
        earlier = len(self.lab.said)
        self.lab.run(section)
        self.commands += sum(block.count() for block in section.blocks)
        self.files += sum(not block.is_typed for block in section.blocks)
        return "".join(line for running in self.lab.said[earlier:] for line in running.output)

    def arrange(self, host, script, given=""):
        """Prepares the surroundings, which is no part of the page. Returns the output."""
        command = [run.STAND_INS / "ssh", self.lab.addresses[host], f"set -e; {script}"]
        done = subprocess.run(command, env=self.lab.env, input=given, text=True, capture_output=True, check=False)
        expect(done.returncode == 0, f"on {host}: {script}\n{done.stdout}{done.stderr}")
        return done.stdout

    def write(self, host, path, text):
        self.arrange(host, f"mkdir -p $(dirname {path}); cat >{path}", text)

    def start_relay(self, host):
        handler = f"aiosmtpd.handlers.Mailbox {self.lab.home}/mail-{host}"
        self.arrange(host, f"setsid aiosmtpd -n -l 127.0.0.1:25 -c {handler} </dev/null >/var/log/relay.log 2>&1 &")
        wait_for(lambda: self.arrange(host, "ss -Hltn sport = 25"), f"the relay on {host}")

    def mails(self, host):
        files = Path(self.lab.home, f"mail-{host}/new").iterdir()
        return [email.message_from_bytes(file.read_bytes(), policy=email.policy.default) for file in files]

    def browser(self, chromium, whose):
        self.browsers[whose] = CountingBrowser(chromium, whose, self.pictures)
        return self.browsers[whose]

    def summary(self):
        lines = [f"up to a login to the app: {self.commands} commands, {self.files} edited files"]
        lines += [f"{whose}: {it.clicks} clicks, {it.fields} fields" for whose, it in self.browsers.items()]
        return "\n".join(lines)


class CountingBrowser(console.Browser):
    def __init__(self, chromium, whose, pictures):
        super().__init__(chromium, f"https://{NAME}")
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

    def count_click(self):
        self.clicks += 1
        self.page.wait_for_load_state()
        if self.pictures:
            self.page.screenshot(path=self.pictures / f"first-day-{self.whose}-{self.clicks}.png", full_page=True)


def set_up(reader, chromium):
    """The operator's steps. Returns the output of `quorid init`."""
    reader.arrange("s1", f"ip address add {FLOATING}/32 dev eth0")
    reader.start_relay("s1")
    installed = reader.follow("1. Start the server")
    caddy_lines = pasted(installed, "For Caddy", "Or for nginx")
    on_page = reader.sections["2. Start the proxy"].replace("\n    ", "\n")
    expect(caddy_lines in on_page, f"the page lacks the printed lines:\n{caddy_lines}")
    reader.follow("2. Start the proxy")
    wait_for(lambda: caddy_file(reader, f"{NAME}.crt"), "Caddy's certificate")

    operator = reader.browser(chromium, "operator")
    operator.open_link(re.search(rf"https://{NAME}/console/\S+", installed)[0])
    operator.fill("Login name", "olga")
    operator.fill("Real name", "Olga Berg")
    operator.click("button", CREATE_PASSKEY)
    expect(operator.open("/mail").ok, "the link made no operator")
    operator.shows("localhost:25")
    report("the printed link makes an operator, behind the printed lines")

    added = reader.follow("4. Add the first app")
    start_wiki(reader, pasted(added, "In the configuration of the site", "the client secret is"))
    reader.files += 1
    reader.write("s1", "people.csv", spreadsheet(reader))
    reader.follow("5. Import people")
    reader.follow("6. Invite them")
    recipients = sorted(mail["to"] for mail in reader.mails("s1"))
    expected = ["you@example.org", "ana@example.org", *(f"person{n}@example.org" for n in range(1, PEOPLE))]
    expect(recipients == sorted(expected), f"{len(recipients)} mails, and not one for each")
    report(f"{PEOPLE} people have one invitation each")
    return installed


def pasted(output, heading, end):
    """The lines that a reader copies: those between two lines of a command's output."""
    return re.search(rf"{heading}[^\n]*\n(.*?)\n[^\n]*{end}", output, re.S)[1].strip()


def caddy_file(reader, name):
    return reader.arrange("s1", f"find /var/lib -name {name} -exec cat {{}} +")


def spreadsheet(reader):
    """The page's example and further people, as Excel saves them."""
    example = [line.strip() for line in reader.sections["5. Import people"].splitlines() if line.count(",") == 3]
    rows = list(csv.reader(example[:2]))
    rows += [[f"person{n}", f"Pérson {n}", f"person{n}@example.org", f"team{n % 7}"] for n in range(1, PEOPLE)]
    return "\ufeff" + "".join(",".join(row) + "\r\n" for row in rows)


def start_wiki(reader, settings):
    modules = "\n".join(f"LoadModule {it}_module modules/mod_{it}.so" for it in APACHE_MODULES)
    for path, text in [
        ("/run/apache.conf", APACHE.format(wiki=WIKI, modules=modules, settings=settings)),
        ("/run/site/index.html", '<title>Wiki</title><h1>Hello <!--#echo var="OIDC_CLAIM_name" --></h1>'),
        ("/run/caddy-root.crt", caddy_file(reader, "root.crt")),
    ]:
        reader.write(WIKI_HOST, path, text)
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /run/wiki.key"
    reader.arrange(WIKI_HOST, f"openssl req -x509 {key} -subj /CN={WIKI} -out /run/wiki.crt")
    reader.arrange(WIKI_HOST, f"echo {FLOATING} {NAME} >>/etc/hosts; apache2 -f /run/apache.conf")


def accept_invitation(reader, chromium):
    (mail,) = [mail for mail in reader.mails("s1") if mail["to"] == "ana@example.org"]
    expect("Example Ltd" in mail["subject"], f"the subject does not name the site: {mail['subject']}")
    link = re.search(rf"https://{NAME}/\S+", mail.get_content())[0]
    ana = reader.browser(chromium, "ana")
    ana.open_link(link)
    ana.click("button", CREATE_PASSKEY)
    ana.click("link", "wiki")
    ana.shows("Hello Ana Lima")
    expect(len(ana.authenticator.send("getCredentials")["credentials"]) == 1, "no passkey was made")
    report("one of them gets from the mail into the app, by a passkey")
    return ana


def grow(reader, installed, ana):
    """Adds two servers and loses the first. The second has nginx, with the lines that `init` has printed."""
    for host in ["s2", "s3"]:
        reader.start_relay(host)
    reader.follow("Grow to three servers")
    expect(all(len(reader.mails(host)) == 1 for host in ["s2", "s3"]), "a new server sends no mail")
    for path, text in [
        ("/etc/nginx/conf.d/quorid.conf", pasted(installed, "Or for nginx", "server     s1")),
        (f"/etc/letsencrypt/live/{NAME}/fullchain.pem", caddy_file(reader, f"{NAME}.crt")),
        (f"/etc/letsencrypt/live/{NAME}/privkey.pem", caddy_file(reader, f"{NAME}.key")),
    ]:
        reader.write("s2", path, text)
    reader.arrange("s2", "mkdir -p /var/log/nginx /var/lib/nginx; nginx")

    process = re.search(r"as process (\d+)", installed)[1]
    reader.arrange("s1", f"kill -KILL {process} $(cat /run/caddy.pid); ip address del {FLOATING}/32 dev eth0")
    reader.arrange("s2", f"ip address add {FLOATING}/32 dev eth0")
    reader.arrange(WIKI_HOST, "ip neighbour flush all")
    subprocess.run(["ip", "neighbour", "flush", "all"], check=True)
    # This read ends when the two servers have a leader.
    reader.arrange("s1", "quorid lookup ana")
    ana.context.clear_cookies()
    ana.page.goto(f"https://{WIKI}/")
    ana.click("button", "Log in with a passkey")
    ana.shows("Hello Ana Lima")
    expect(ana.page.goto(f"https://{NAME}/metrics").status == 404, "the proxy shows the metrics")
    report("with three servers, the passkey opens the app after the first is lost")


if __name__ == "__main__":
    main()
