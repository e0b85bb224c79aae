#!/usr/bin/env python3
"""Installs the program by cargo and the Python library by pip, from this repository's last commit, and uses both.

    install_from_git.py [OPTION...]      options are passed to `cargo install`, such as --debug

The commands are those of docs/operations/packages.md and clients/python/README.md, with this clone as the repository.
Everything is installed and run in a temporary directory. An optimised build takes as long as `make`.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import venv
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
REPOSITORY = "https://github.com/quorid/quorid"
PYTHON_PAGE = TOP / "clients/python/README.md"


def main() -> None:
    if "--help" in sys.argv:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        venv.create(folder, with_pip=True)
        os.chdir(folder)
        os.environ["PATH"] = f"{folder / 'bin'}:{os.environ['PATH']}"
        run([*documented(TOP / "docs/operations/packages.md", "cargo install"), "--root", name, *sys.argv[1:]])
        run(["quorid", "demo", "--tour"])
        run(documented(PYTHON_PAGE, "pip install 'git"))
        check_python_example()
        os.chdir(TOP)
    print("the program and the Python library work outside of the clone")


def documented(page: Path, begin: str) -> list[str]:
    """Returns the page's command that begins with this text, with this clone as the repository."""
    line = next(line for line in page.read_text().splitlines() if line.startswith(f"    {begin}"))
    return [word.replace(REPOSITORY, TOP.as_uri()) for word in shlex.split(line)]


def run(command: list[str]) -> None:
    print(f"$ {shlex.join(command)}", flush=True)
    if subprocess.run(command, check=False).returncode:
        sys.exit(f"error: {command[0]} failed (see above)")


def check_python_example() -> None:
    """Runs the first example of the library's README against three servers."""
    example = re.findall(r"```python\n(.*?)```", PYTHON_PAGE.read_text(), re.DOTALL)[0]
    with subprocess.Popen(["quorid", "demo", "--output", "json"], stdout=subprocess.PIPE) as demo:
        try:
            assert demo.stdout
            variables = {**os.environ, **json.loads(demo.stdout.readline())["environment"]}
            output = subprocess.check_output([Path("bin/python"), "-c", example], env=variables, text=True)
        finally:
            demo.terminate()
    print(output, end="")
    if not output.startswith("ana is Ana Lima, id "):
        sys.exit("error: the example does not print the account that it has created")


if __name__ == "__main__":
    main()
