#!/usr/bin/env python3
"""How long the pages of the web console take in a large directory, and how large they are.

    console.py PROGRAM [--accounts 100000] [--requests 300] [--json]

PROGRAM is a release build. Three servers with TLS run as `quorid demo` starts them. An operator asks a server that does not lead for
each page again and again, on one connection. The time is that from the request to the first byte of its answer. Needs only Python.
"""

import argparse
import http.client
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import time
from urllib.parse import urlencode

sys.dont_write_bytecode = True
from accounts import account, to_csv  # noqa: E402

PASSWORD = "four words of ana"
# What a page may take: 99 of 100 requests, ms, and its bytes.
P99_MS, BYTES = 50, 100_000
OTHER_PAGES = """
    access account accounts/new appearance apps apps/all apps/new backups deleted deliveries dormant factors import logins
    mail offboardings providers public-name requests roles rules service-accounts sessions sources
"""


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="a release build of quorid")
    parser.add_argument("--accounts", type=int, default=100_000, help="how many there are (100000)")
    parser.add_argument("--requests", type=int, default=300, help="how many for each page (300)")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    arguments = parser.parse_args()
    demo = subprocess.Popen([arguments.program, "demo", "--output", "json"], stdout=subprocess.PIPE)
    try:
        said = json.loads(demo.stdout.readline())
        issuer = "https://" + said["servers"][0]["client_address"]
        fill(arguments.program, {**os.environ, **said["environment"]}, issuer, arguments.accounts)
        follower = next(it for it in said["servers"] if it["name"] != said["leader"])
        console = Console(follower["client_address"], said["environment"]["QUORID_CA"])
        found = [measure(console, name, path, arguments.requests) for name, path in console.pages()]
    finally:
        demo.send_signal(signal.SIGINT)
        demo.wait()
    if arguments.json:
        print(json.dumps({"accounts": arguments.accounts, "requests": arguments.requests, "pages": found}))
        return
    print(f"| page, {arguments.accounts:,} accounts | p50 ms | p99 ms | max ms | KB | requests, the first time |")
    print("| --- | --- | --- | --- | --- | --- |")
    for it in found:
        numbers = [f"{it[key]:.1f}" for key in ("p50_ms", "p99_ms", "max_ms")]
        print(f"| {it['page']} | {' | '.join(numbers)} | {it['bytes'] / 1000:.1f} | {it['requests']} |")
    for it in found:
        if it["p99_ms"] > P99_MS or it["bytes"] > BYTES:
            print(f"above the goal of {P99_MS} ms and {BYTES // 1000} KB: {it['page']}", file=sys.stderr)


def fill(program, environment, issuer, accounts):
    def run(*command, typed=None):
        subprocess.run([program, *command], env=environment, input=typed, text=True, check=True, stdout=subprocess.DEVNULL)

    run("create", "ana", "Ana Lima", "--password-stdin", typed=PASSWORD)
    run("group", "create", "admins", "--set", "role=operator")
    run("group", "add", "admins", "ana")
    run("mfa", "waive", "--roles")
    people = [account(number) for number in range(accounts)]
    names = [person["login_name"] for person in people]
    run("import", "-", typed=to_csv(people))
    run("group", "create", "all")
    for start in range(0, accounts, 1_000):
        run("group", "add", "all", *names[start : start + 1_000])
    run("sso", "init", issuer)
    run("app", "create", "wiki", "--redirect-uri", "https://wiki.example.org/callback", "--group=all", "--group=admins")


class Console:
    """An operator who has logged in, on one connection."""

    def __init__(self, address, ca):
        self.connection = http.client.HTTPSConnection(address, context=ssl.create_default_context(cafile=ca))
        self.headers = {}
        form = urlencode({"name": "ana", "password": PASSWORD, "next": "/console"})
        kind = "application/x-www-form-urlencoded"
        answer, _, _ = self.ask("POST", "/login", form, {"Content-Type": kind, "Sec-Fetch-Site": "same-origin"})
        cookie = answer.getheader("Set-Cookie")
        if answer.status != 303 or not cookie:
            sys.exit(f"error: the login was answered with {answer.status}")
        self.headers["Cookie"] = cookie.split(";")[0]

    def ask(self, method, path, body=None, headers=None):
        """The answer, its text, and the time to its first byte, ms."""
        began = time.perf_counter()
        self.connection.request(method, f"/console{path}", body, {**self.headers, **(headers or {})})
        answer = self.connection.getresponse()
        took = (time.perf_counter() - began) * 1000
        return answer, answer.read().decode(), took

    def pages(self):
        _, listed, _ = self.ask("GET", "/accounts")
        path, name = re.findall(r'href="/console(/accounts/[0-9a-f-]{36})"><bdi>([^<]+)', listed)[-1]
        _, groups, _ = self.ask("GET", "/groups?q=all")
        group = re.findall(r'href="/console(/groups/[0-9a-f-]{36})"', groups)[0]
        _, apps, _ = self.ask("GET", "/apps/all")
        app = re.findall(r'href="/console(/apps/[0-9a-f-]{36})"', apps)[0]
        return [
            ("list of accounts", "/accounts"),
            ("search by a whole login name", f"/accounts?{urlencode({'q': name})}"),
            ("search by the beginning of one", f"/accounts?{urlencode({'q': name[:3]})}"),
            ("search for what nobody has", "/accounts?q=xyzzy"),
            ("sorted by login name", "/accounts?sort=login_name"),
            ("sorted by name", "/accounts?sort=real_name"),
            ("sorted by last login", "/accounts?sort=last_login&order=descending"),
            ("of one department, sorted by name", "/accounts?department=Unit+7&sort=real_name"),
            ("of the group with all accounts", "/accounts?group=all"),
            ("disabled ones, of which there are none", "/accounts?state=disabled"),
            ("logged in within 7 days", "/accounts?login=7"),
            ("suggestions for a name", "/suggestions?kind=members&q=ben"),
            ("suggestions for what nobody has", "/suggestions?kind=members&q=xyzzy"),
            ("one account", path),
            ("the group with all accounts", group),
            ("changes", "/changes"),
            ("changes by somebody who made none", "/changes?by=xyzzy"),
            ("changes before a time", "/changes?before=2020-01-01T00:00"),
            ("dashboard", ""),
            ("search in the top bar", f"/search?{urlencode({'q': name[:3]})}"),
            ("list of groups", "/groups"),
            ("effects of disabling a user", f"{path}/disable"),
            ("access report", "/report"),
            ("invitations", "/invitations"),
            ("whom a login rule for all accounts affects", "/rules?scope=group&name=all"),
            ("cluster", "/cluster"),
            ("an app for all users", app),
            ("access report of that app", "/report?app=wiki"),
            ("access report, all rows", "/report?offset=0"),
            ("effects of deleting that app", f"{app}/delete"),
            ("effects of deleting the group with all users", f"{group}/delete"),
            *((f"/{page} of a user", f"{path}/{page}") for page in ("edit", "history", "receipt", "delete")),
            *((f"/{page} of that group", f"{group}/{page}") for page in ("edit", "history", "rule")),
            *((f"/{page}", f"/{page}") for page in OTHER_PAGES.split()),
        ]


def measure(console, name, path, requests):
    times = []
    for _ in range(requests):
        answer, text, took = console.ask("GET", path)
        if answer.status != 200:
            sys.exit(f"error: {path} was answered with {answer.status}")
        times.append(took)
    times.sort()
    beside = re.findall(r'(?:src|rel="stylesheet" href)="(/console/[^"]+)"', text)
    return {
        "page": name, "p50_ms": times[len(times) // 2], "p99_ms": times[len(times) * 99 // 100], "max_ms": times[-1],
        "bytes": len(text.encode()), "requests": 1 + len(beside),
    }


if __name__ == "__main__":
    main()
