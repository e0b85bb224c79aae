#!/usr/bin/env -S PYTHONPATH=tests python3
"""Lints the tracked Python and shell files that are not listed in older-files.txt.

    check.py shell     with shellcheck
    check.py python    with ruff, and with mypy unless they are unit or browser tests

Ruff and mypy are the dependency group `lint` of tests/pyproject.toml, and use its settings. The exit code is 77
if the checks cannot run here, because a program or a package index is missing.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True

from testkit import TOP, environment  # noqa: E402

HERE = Path(__file__).resolve().parent
CLIENT = Path("clients/python")
SETTINGS = Path("tests/pyproject.toml")
EXTENSIONS = {".py": "python", ".pyi": "python", ".sh": "shell", ".bash": "shell"}
SHEBANG = re.compile(rb"#! */.*\b(?:(python)[0-9.]*|(?:ba|da|k)?sh)\b")


def main() -> None:
    """Lints the files of one language. Exits with 1 if a linter rejects any."""
    if sys.argv[1:] not in (["shell"], ["python"]):
        sys.exit(__doc__)
    language = sys.argv[1]
    if language == "python":
        environment.enter("lint")
    os.chdir(TOP)
    files = newer_files(language)
    if not files:
        print(f"No {language} files to lint: tools/lint/older-files.txt lists all of them")
        return
    passed = lint_shell(files) if language == "shell" else lint_python(files)
    sys.exit(0 if passed else 1)


def newer_files(language: str) -> list[Path]:
    """Tracked files in this language that are neither links nor listed in older-files.txt."""
    if not Path(".git").exists() or not shutil.which("git"):
        environment.fail("git cannot list the files to lint", "git, and a clone of the repository", code=77)
    listed = subprocess.run(["git", "ls-files", "-z"], check=False, stdout=subprocess.PIPE, text=True)
    if listed.returncode:
        environment.fail("git could not list the files to lint (see above)")
    older = set((HERE / "older-files.txt").read_text().splitlines())
    tracked = [Path(name) for name in listed.stdout.split("\0") if name and name not in older]
    return [path for path in tracked if path.is_file() and not path.is_symlink() and language_of(path) == language]


def language_of(path: Path) -> str | None:
    """The language by the file's extension, or else by its first line."""
    if path.suffix in EXTENSIONS:
        return EXTENSIONS[path.suffix]
    with path.open("rb") as file:
        shebang = SHEBANG.match(file.readline(200))
    if not shebang:
        return None
    return "python" if shebang[1] else "shell"


def lint_shell(files: list[Path]) -> bool:
    if not shutil.which("shellcheck"):
        environment.fail("shellcheck is not installed", "apt-get install shellcheck", code=77)
    return run("shellcheck", "-x", "-P", "SCRIPTDIR", "--", *files)


def lint_python(files: list[Path]) -> bool:
    venv = Path(os.path.relpath(sys.prefix))
    ruff, mypy = venv / "bin/ruff", venv / "bin/mypy"
    passed = [
        run(ruff, "check", "--no-cache", "--config", SETTINGS, "--", *files),
        run(ruff, "format", "--check", "--no-cache", "--config", SETTINGS, "--", *files),
    ]
    # `make python-test` checks the types of the client, for which it installs what the client imports.
    typed = [path for path in files if not path.is_relative_to(CLIENT) and not is_untyped_test(path)]
    mypy_options = ["--config-file", str(SETTINGS), "--cache-dir", str(environment.target() / "python/lint")]
    # Scripts in different folders may have the same name, which mypy rejects in one run.
    for folder in sorted({path.parent for path in typed}):
        scripts = [path for path in typed if path.parent == folder]
        passed.append(run(mypy, *mypy_options, "--", *scripts))
    return all(passed)


def is_untyped_test(path: Path) -> bool:
    return path.is_relative_to("tests/browser") or path.stem == "tests"


def run(*command: str | Path) -> bool:
    """Prints and runs a command. Returns whether it succeeded."""
    print(*command, flush=True)
    return subprocess.run(command, check=False).returncode == 0


if __name__ == "__main__":
    main()
