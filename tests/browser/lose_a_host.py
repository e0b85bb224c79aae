#!/usr/bin/env -S PYTHONPATH=tests python3
"""Follows the manual from the binary to three servers with a floating IP, then loses and isolates each host in turn.

    lose_a_host.py           runs all of it, and prints the time to the next login after each failure
    lose_a_host.py --can     only checks whether the test can run: exit code 77 if not

It needs root: the machines are hosts of deploy/hosts/lab.sh. keepalived and Chromium are real, Pebble replaces
Let's Encrypt, and no systemd runs. The host that fails is the leader, and has the floating IP.
"""

import contextlib
import json
import math
import re
import subprocess
import time

import first_day
from first_day import FLOATING, MANUAL, NAME, SERVERS, expect, report
from pages import run

from testkit import wait_for

LOGIN_MAX_S = 5
# The user reloads an error page after `RELOAD_S`, and a page that does not load after `HANG_S`.
RELOAD_S, HANG_S, GIVE_UP_S = 0.25, 30, 60


def main():
    with first_day.enter_lab(__doc__, first_day.LAB_PACKAGES) as reader:
        site = Site(reader)
        site.install()
        times = [lose(site, host) for host in SERVERS]
        times += [isolate(site, host, cut) for cut in [site.partitioned, site.unplugged] for host in SERVERS]
        expect(max(times) <= LOGIN_MAX_S, f"a login took {max(times):.1f} s")
    print(f"any host can be lost: the next login takes {min(times):.1f} to {max(times):.1f} s")


def lose(site, host):
    reader = site.reader
    survivor = SERVERS[(SERVERS.index(host) + 1) % len(SERVERS)]
    site.attract(host)
    began = time.monotonic()
    reader.destroy(host)
    seconds = log_in_again(site.browser, began, f"{host} is destroyed")

    before = reader.commands
    if site.admin == host:
        recover = re.search(r"    quorid admin recover\n", (MANUAL / "certificates.md").read_text())[0]
        reader.run(f"\n<!-- run: {survivor} types AGE-SECRET-KEY-... -->\n{recover}")
        site.admin = survivor
    code, findings = site.doctor()
    expect(code == 1 and host in findings.get("quorum", ""), f"doctor misses the loss: {code}, {findings}")

    subprocess.run([run.LAB, "--create", host], check=True)
    reader.lab.put_program(host)
    reader.prepare(host)
    reader.arrange(host, "install -m 0755 quorid /usr/local/bin/")
    invite = re.search(r"    quorid cluster invite .*\n", (MANUAL / "lost-server.md").read_text())[0]
    reader.run(
        f"\n<!-- run: {site.admin} & types AGE-SECRET-KEY-... -->\n{invite.replace('s3', host)}"
        f"<!-- run: {host} -->\n    quorid join quorid1-...\n"
    )
    typed = reader.commands - before
    expect(typed <= 3, f"{typed} commands replace {host}")
    site.quorid("cluster verify")
    code, findings = site.doctor()
    expect(code == 0, f"doctor, after {host} was replaced: {findings}")
    report(f"doctor reports the loss, and {typed} commands replace {host}")
    return seconds


def isolate(site, host, cut):
    site.attract(host)
    with cut(host) as began:
        seconds = log_in_again(site.browser, began, f"{host} is {cut.__name__}")
    site.wait_until_ready()
    wait_for(lambda: len(site.holders()) == 1, "one host has the floating IP")
    log_in(site.browser)
    return seconds


def log_in(browser):
    """Logs in with a passkey. Raises an error at the first step that a user would see fail.

    Returns the response with the login page.
    """
    browser.context.clear_cookies()
    response = browser.open()
    expect(response.ok, f"status {response.status} for the login page")
    with browser.page.expect_navigation() as navigation:
        browser.page.get_by_role("button", name="Log in with a passkey").click()
    if not browser.page.get_by_role("button", name="Log out", include_hidden=True).count():
        text = " ".join(browser.page.inner_text("body").split())
        raise AssertionError(f"status {navigation.value.status} after the passkey: {text[:150]}")
    return response


def log_in_again(browser, began, failure):
    """Logs in like a user who reloads after an error, and after waiting in vain for `HANG_S`.

    Returns the seconds since `began`, or infinity if the user gives up.
    """
    from playwright.sync_api import Error

    browser.context.set_default_timeout(HANG_S * 1000)
    errors = []
    while (seconds := time.monotonic() - began) < GIVE_UP_S:
        try:
            log_in(browser)
        except (AssertionError, Error) as error:
            errors.append(f"{time.monotonic() - began:.1f} s: {str(error).splitlines()[0]}")
            time.sleep(RELOAD_S)
        else:
            seconds = time.monotonic() - began
            print(
                f"{failure}: next login after {seconds:.1f} s, {len(errors)} reloads", *errors, sep="\n    ", flush=True
            )
            return seconds
    print(f"{failure}: no login in {seconds:.0f} s, {len(errors)} reloads", *errors[-3:], sep="\n    ", flush=True)
    return math.inf


class Site:
    """Three servers, and a browser that stays open."""

    def __init__(self, reader):
        self.reader, self.addresses = reader, reader.lab.addresses
        # The host with an admin certificate.
        self.admin = "s1"
        self.browser = None

    def install(self):
        reader = self.reader
        installed = reader.run_with_floating_ip(reader.sections["1. Start the server"])
        # The first command copies the binary.
        expect((reader.commands - 1, reader.files) == (1, 0), f"{reader.commands} commands, {reader.files} files")
        self.browser = first_day.create_admin(reader, installed)
        expect(self.browser.page.goto(f"http://{NAME}/console").url.startswith("https://"), "port 80 does not redirect")
        report("1 command leads from the binary to an HTTPS login page, and no file is edited")
        reader.follow("Make backups")
        reader.follow("Grow to three servers")
        report("doctor finds three servers healthy")

    def new_browser(self):
        """Replaces the browser with one that has the same passkey, but no connections and no cached DNS records."""
        old, self.browser = self.browser, self.reader.browser("user")
        self.browser.take_passkeys(old)
        old.context.close()
        return self.browser

    def quorid(self, command):
        return self.reader.arrange(self.admin, f"quorid {command}")

    def doctor(self):
        """Returns the exit code, and the summaries of the checks that cause it."""
        *lines, code = self.quorid("doctor --output json && echo 0 || echo $?").splitlines()
        result = json.loads("".join(lines))
        bad = [check for check in result["checks"] if check["status"] in ("warning", "failed")]
        expect(bool(bad) == (code != "0"), f"exit code {code} for {result}")
        return int(code), {check["id"]: check["summary"] for check in bad}

    def holders(self):
        return [host for host in SERVERS if f"{FLOATING}/" in self.reader.arrange(host, "ip address")]

    def with_addresses(self, text):
        """Replaces the manual's addresses with those of the lab. Its proxy, 10.0.0.5, is s4."""
        return re.sub(r"10\.0\.0\.(\d)\b", lambda found: self.addresses[f"s{min(found[1], '4')}"], text)

    def is_ready(self, host):
        return self.reader.arrange(host, "quorid health --config /etc/quorid/quorid.toml >&2 && echo yes || true")

    def wait_until_ready(self):
        wait_for(lambda: all(map(self.is_ready, SERVERS)), "all servers are ready")

    def attract(self, host):
        """Makes a host's loss as bad as possible: it leads, has the floating IP, and the browser's connection."""
        if self.holders() != [host]:
            self.hand_over(host)
        self.quorid(f"cluster transfer {host}")
        log_in(self.browser)
        expect(self.holders() == [host], f"the floating IP has left {host}")

    def hand_over(self, host):
        """Moves the floating IP by restarting keepalived on the other hosts."""
        others = [other for other in SERVERS if other != host]
        for other in others:
            self.reader.stop(other, "/run/keepalived.pid")
        wait_for(lambda: self.holders() == [host], f"{host} takes the floating IP")
        for other in others:
            self.reader.arrange(
                other, ": >/run/vrrp.log; keepalived --dont-fork --log-console </dev/null >/run/vrrp.log 2>&1 &"
            )
        is_backup = "grep 'Entering BACKUP' /run/vrrp.log || true"
        wait_for(lambda: all(self.reader.arrange(other, is_backup) for other in others), "the others can take over")

    @contextlib.contextmanager
    def partitioned(self, host):
        """Cuts a server off from the other servers' ports, while browsers and VRRP get through. Returns the time."""
        others = ", ".join(self.addresses[other] for other in SERVERS if other != host)
        chains = "".join(
            f"chain {hook} {{ type filter hook {hook} priority 0\n"
            + "".join(f"ip {side} {{ {others} }} tcp {end} {{ 7400, 7401 }} drop\n" for end in ["sport", "dport"])
            + "}\n"
            for hook, side in [("input", "saddr"), ("output", "daddr")]
        )
        self.reader.arrange(host, "nft -f -", f"table inet cut {{\n{chains}}}\n")
        yield time.monotonic()
        self.reader.arrange(host, "nft delete table inet cut")

    @contextlib.contextmanager
    def unplugged(self, host):
        """Drops all packets of a host at the switch. Its link stays up, so it cannot tell. Returns the time."""
        subprocess.run(["bridge", "link", "set", "dev", host, "state", "disabled"], check=True)
        yield time.monotonic()
        subprocess.run(["bridge", "link", "set", "dev", host, "state", "forwarding"], check=True)


if __name__ == "__main__":
    main()
