#!/usr/bin/env -S PYTHONPATH=tests python3
"""Has real programs log somebody in through Quorid, also while the leader of its three servers is killed.
For proxies, it first tests the table of who gets in (admission.py).

    app_logins.py                  tests all programs except openidconnect
    app_logins.py gitea            tests only this program, with the two commands of docs/operations/sso.md
    app_logins.py openidconnect    compiles a program with this Rust library, for minutes at first, and tests it
    app_logins.py --table          tests only the table
    app_logins.py --list           lists the programs, and what is missing for them
    app_logins.py --can            only installs what can be installed; exit code 77 if no program can be tested here

Quorid is the program $QUORID, or target/debug/quorid. The first run downloads programs from conda-forge by micromamba
(testkit/programs.txt, 360 MB), and libraries from PyPI, to target/. Apache, nginx, an older Caddy
and GitLab's library are Debian packages. What is not installed is listed and skipped.
"""

from __future__ import annotations

import os
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import admission
from apache import Apache
from authlib_client import Authlib
from gitlab import Gitlab
from minio import Minio
from openidconnect import Openidconnect
from vault import Vault

from testkit import Browser, Cluster, Processes, environment, find_program, programs, wait_for
from testkit.apps.app import ANA, PASSWORD, App
from testkit.apps.gitea import Gitea
from testkit.apps.kubernetes import Kubernetes
from testkit.browser import Navigation
from testkit.checks import BEGAN, report

APPS: list[type[App]] = [Gitea, Vault, Minio, Apache, Authlib, Gitlab, Kubernetes, *admission.GUARDS]
# Programs that take long to build, and so are tested only if they are named.
ON_REQUEST: list[type[App]] = [Openidconnect]


def main() -> None:
    arguments = sys.argv[1:]
    known = {app.name: app for app in APPS + ON_REQUEST}
    if unknown := [it for it in arguments if it not in known and it not in ("--can", "--list", "--table")]:
        sys.exit(f"error: unknown: {unknown[0]}\n\n{__doc__}")
    environment.enter("sso")
    chosen = [known[it] for it in arguments if it in known] or APPS
    if any(app in APPS for app in chosen):
        programs.install()
    os.environ["PATH"] = f"{os.environ['PATH']}:/usr/sbin"
    missing = {app.name: app.missing() for app in chosen}
    for name, lacks in missing.items():
        if "--list" in arguments or lacks:
            print(f"{name}: {'skipped, not installed: ' + ', '.join(lacks) if lacks else 'can be tested'}")
    apps = [app for app in chosen if not missing[app.name]]
    if not apps:
        environment.fail("none of the programs is installed", "micromamba, or the packages in .ci/packages", code=77)
    if "--can" in arguments or "--list" in arguments:
        return
    program = find_program()
    for app in apps:
        app.build()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with tempfile.TemporaryDirectory() as folder:
        # Apache reads its files as another user.
        os.chmod(folder, 0o755)
        if failures := admission.test(program, apps, Path(folder)):
            sys.exit("\n".join(failures))
        report(f"the table holds for {sum(it in apps for it in admission.GUARDS)} of {len(admission.GUARDS)} proxies")
        if "--table" in arguments:
            return
        with Processes(Path(folder)) as processes, Cluster(program, processes, "--timing", "busy") as cluster:
            test(cluster, apps, Path(folder))


def test(cluster: Cluster, classes: list[type[App]], folder: Path) -> None:
    cluster.follow_page("quorid sso init", {"https://id.example.org": cluster.issuer})
    cluster.run("create", "ana", ANA["name"], "--set", f"mail={ANA['mail']}", "--password-stdin", typed=PASSWORD)
    ANA["id"] = cluster.run_json("lookup", "ana")["id"]
    cluster.run("group", "create", "engineers")
    cluster.run("group", "add", "engineers", "ana")
    apps = [app(cluster, folder) for app in classes]
    with ThreadPoolExecutor() as pool:
        errors = dict(zip(apps, pool.map(lambda app: attempt(app, start), apps), strict=True))
    browser = log_in_to_console(cluster)
    for check in (check_login, check_killed_leaders, lambda app: check_single_login(app, browser)):
        for app in apps:
            errors[app] = errors[app] or attempt(app, check)
    cluster.run("modify", "ana", "--set", "disabled=true")
    for app in apps:
        if app.can_refresh:
            errors[app] = errors[app] or attempt(app, check_disabled_person)
    # Last, so that the end of the output shows them.
    if failed := [f"error: {app.name}: {error}" for app, error in errors.items() if error]:
        sys.exit("\n".join(failed))
    print(f"{len(apps)} programs log people in, {time.monotonic() - BEGAN:.0f} s")


def attempt(app: App, check: Callable[[App], None]) -> str | None:
    """Returns the reason if a check fails."""
    try:
        check(app)
    except Exception as error:
        traceback.print_exc()
        print(f"--- Output of {app.name}:\n{app.process.tail() if app.process else ''}", file=sys.stderr)
        return f"{type(error).__name__}: {error}"
    return None


def start(app: App) -> None:
    app.start()
    report(f"{app.name} has started")


def check_login(app: App) -> None:
    app.begin()
    app.browser.follow(send_password(app, is_first=True))
    report(f"{app.name} knows {', '.join(check_person(app))}")
    if app.log_out():
        if not asks_for_login(app):
            raise RuntimeError(f"{app.name} has not logged out: {app.browser.page}")
        report(f"{app.name} logs out")


def check_killed_leaders(app: App) -> None:
    """Kills the leader before the password is sent, before the app redeems the code, and before the app asks again."""
    app.browser = Browser(app.cluster.authority)
    app.begin()
    with app.cluster.killed_leader():
        returning = send_password(app)
    with app.cluster.killed_leader():
        app.browser.follow(returning)
        check_person(app)
    if app.can_refresh:
        with app.cluster.killed_leader():
            if not app.refresh():
                raise RuntimeError(f"{app.name} gets no second answer: {app.browser.page}")
    report(f"{app.name} logs in while leaders are killed")
    if app.gets_notices:
        app.log_out_of_quorid()
        with app.cluster.killed_leader():
            wait_for(lambda: asks_for_login(app), f"the end of the session at {app.name}")
        report(f"{app.name} is told of a logout by the next leader")


def log_in_to_console(cluster: Cluster) -> Browser:
    """Returns a browser that is logged in to Quorid's own web console."""
    browser = Browser(cluster.authority)
    browser.open(f"{cluster.issuer}/login")
    browser.submit(name="ana", password=PASSWORD)
    browser.open(f"{cluster.issuer}/console/account")
    if ANA["name"] not in browser.page.text:
        raise RuntimeError(f"the login to the console fails: {browser.page}")
    return browser


def check_single_login(app: App, browser: Browser) -> None:
    """Opens the app in a browser that is logged in to Quorid, so nobody is asked for a password."""
    app.browser = browser
    app.begin()
    check_person(app)
    report(f"{app.name} needs no other login")


def check_disabled_person(app: App) -> None:
    """Checks that the app cannot renew its access to the data of a disabled account."""
    if app.refresh():
        raise RuntimeError(f"{app.name} still has access to a disabled account")
    report(f"{app.name} has lost its access to a disabled account")


def send_password(app: App, *, is_first: bool = False) -> Navigation:
    """Logs in at Quorid, and allows the app to read the person's data if that is asked. Returns the request with the
    code, which the browser has not sent to the app yet."""
    browser = app.browser
    returning = browser.follow_until(app.callback(), browser.filled(name="ana", password=PASSWORD))
    if app.asks_consent:
        if returning and is_first:
            raise RuntimeError(f"{app.name} got a code without consent")
        returning = returning or browser.follow_until(app.callback(), browser.filled("answer"))
    if not returning:
        raise RuntimeError(f"the login does not lead back to {app.name}: {browser.page}")
    return returning


def check_person(app: App) -> list[str]:
    """Compares what the app knows of the person with Quorid's data. Returns the names of the known properties."""
    known = app.person()
    expected = {key: ANA[key] for key in known}
    if not known or known != expected:
        raise RuntimeError(f"{app.name} knows {known}, and should know {expected}")
    return list(known)


def asks_for_login(app: App) -> bool:
    """Whether the app leads to the login page of Quorid. It does not while its own session lasts."""
    app.begin()
    return app.browser.page.has_form("name", "password")


if __name__ == "__main__":
    main()
