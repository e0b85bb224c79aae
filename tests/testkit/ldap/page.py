"""Follows the pages of docs/integrations: writes the files that they show and runs their commands, unchanged."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

from testkit.ldap.cluster import HOME
from testkit.paths import QUORID, TOP

PAGES = TOP / "docs/integrations"
# Placeholder in the pages for the token that a program binds with.
TOKEN = "TOKEN"
BLOCK = re.compile(
    r"^<!-- try (?P<program>\w+): (?P<action>file|run|filter)"
    r"(?: (?P<path>\S+)(?: (?P<mode>\d+))?(?: (?P<owner>\S+))?)? -->\n"
    r"(?:<!-- .* -->\n)*\n+"
    r"(?P<code>(?: {4}[^\n]*\n|\n)+)",
    re.M,
)


def blocks(program: str) -> list[tuple[re.Match[str], str]]:
    """The code blocks for a program, as pairs of their comment's fields and their text."""
    found = []
    for page in sorted(PAGES.glob("*.md")):
        for block in BLOCK.finditer(page.read_text()):
            if block["program"] == program:
                lines = block["code"].strip("\n").splitlines()
                found.append((block, "\n".join(line[4:] for line in lines) + "\n"))
    if not found:
        raise AssertionError(f"no page has a code block for {program}")
    return found


def follow(program: str) -> None:
    """Writes all files and runs all commands for a program."""
    for block, code in blocks(program):
        if TOKEN in code:
            code = code.replace(TOKEN, new_token(program))
        if block["action"] == "run":
            run(code)
            continue
        written = Path(block["path"])
        written.write_text(code)
        written.chmod(int(block["mode"] or "644", 8))
        if block["owner"]:
            user, _, group = block["owner"].partition(":")
            shutil.chown(written, user, group or None)


def new_token(program: str) -> str:
    """Creates the program's account as the pages do for Gitea, and returns its token."""
    [(_, code)] = blocks("account")
    return run(code.replace("gitea", program)).split()[-1]


def run(code: str) -> str:
    print("$ " + code.strip().replace("\n", "\n$ "), flush=True)
    env = {**os.environ, "HOME": str(HOME), "PATH": f"{QUORID.parent}:{os.environ['PATH']}"}
    return subprocess.run(["sh", "-ec", code], check=True, stdout=subprocess.PIPE, text=True, env=env, cwd=HOME).stdout
