#!/usr/bin/env python3
"""Takes the picture of the web console, docs/figures/console.png, from a run of its own with the accounts of samples/.

    console.py [FILE]

The program is $QUORID, or target/debug/quorid. Needs `chromium`, and what the tests of the console need.
"""

import csv
import importlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unicodedata
from pathlib import Path

sys.dont_write_bytecode = True

TOP = Path(__file__).resolve().parents[2]
TESTS = TOP / "crates/web/tests/browser"

sys.path[:0] = [str(TOP / "tools"), str(TESTS)]
import environment  # noqa: E402

BYTES_MAX = 150_000


def people():
    """Some of the samples, whose names have mail addresses that any font shows."""
    with open(TOP / "samples/accounts.csv", encoding="utf-8") as file:
        samples = list(csv.DictReader(file))
    found = []
    for sample in samples[400::7]:
        name = unicodedata.normalize("NFD", sample["login_name"]).encode("ascii", "ignore").decode().lower()
        letters = [it for it in sample["login_name"] if unicodedata.category(it) != "Mn"]
        if len(name) == len(letters) and " " in sample["real_name"] and name[:1].isalpha():
            found.append((sample["login_name"], sample["real_name"], f"{name}@example.org", "a word and a number"))
    return found[:12]


def main():
    environment.enter(environment.target() / "console-venv", TESTS / "requirements.txt", (3, 10))
    from playwright.sync_api import sync_playwright  # noqa: PLC0415 (was installed just now)

    picture = Path(sys.argv[1]) if len(sys.argv) > 1 else TOP / "docs/figures/console.png"
    console = importlib.import_module("try")
    program = Path(os.environ.get("QUORID", environment.target() / "debug/quorid"))
    demo = subprocess.Popen([program, "demo", "--output", "json"], stdout=subprocess.PIPE)
    try:
        cluster = console.Cluster(program, json.loads(demo.stdout.readline()))
        cluster.run("create", "operator", "Who takes pictures", "--password-stdin", typed=console.PASSWORD)
        cluster.run("group", "create", "admins", "--set", "role=operator")
        cluster.run("group", "add", "admins", "operator")
        with tempfile.NamedTemporaryFile("w", suffix=".csv", encoding="utf-8") as file:
            csv.writer(file).writerows([("login_name", "real_name", "mail", "password"), *people()])
            file.flush()
            cluster.run("import", file.name)
        with sync_playwright() as playwright:
            options = ["--no-sandbox"] if os.geteuid() == 0 else []
            chromium = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=options)
            size = {"width": 1120, "height": 780}
            browser = console.Browser(chromium, cluster.followers[0], color_scheme="light", viewport=size)
            browser.log_in("operator", path="/accounts?q=example.org")
            browser.page.get_by_role("link", name="Accounts").wait_for()
            browser.page.screenshot(path=picture)
            chromium.close()
    finally:
        demo.send_signal(signal.SIGINT)
        demo.wait()
    if picture.stat().st_size > BYTES_MAX:
        sys.exit(f"error: {picture} has {picture.stat().st_size} bytes, and {BYTES_MAX} at most are wanted")


if __name__ == "__main__":
    main()
