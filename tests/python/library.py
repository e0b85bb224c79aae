#!/usr/bin/env -S PYTHONPATH=tests python3
"""Builds the Python package, checks style and types, and runs the tests against servers of the program $QUORID.

    library.py [OPTIONS OF PYTEST]
    library.py --install              installs the dependencies only, to find out whether the checks can run here

The first run installs the dependency group `library` of tests/pyproject.toml. The exit code is 77 if the checks cannot
run here, because there is no suitable Python or no package index.
"""

import os
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True

HERE = Path(__file__).resolve().parent
LIBRARY = HERE.parent.parent / "clients/python"

from testkit import environment  # noqa: E402

# Checks of the Python package, as commands that run with `python -m`, in this order.
STEPS = [
    # Install the package as a user would, so that the tests check the contents of the package.
    "pip install --quiet --no-index --no-deps --no-build-isolation --force-reinstall .",
    "ruff check --quiet --no-cache",
    "ruff format --check --quiet --no-cache",
    "mypy --no-error-summary src tests hatch_build.py",
    "pytest -p no:cacheprovider --disable-plugin-autoload -p asyncio",
]


def main():
    """Runs all checks of the package. Exits with the code of the first check that fails."""
    arguments = sys.argv[1:]
    work = environment.target() / "python"
    environment.enter("library", install_only=arguments == ["--install"])

    program = Path(os.environ.get("QUORID", environment.target() / "debug/quorid")).resolve()
    if not program.exists():
        environment.fail(f"there is no {program}", "make build")
    settings = {"QUORID": str(program), "MYPY_CACHE_DIR": str(work / "mypy"), "PYTHONDONTWRITEBYTECODE": "1"}
    for step in STEPS:
        print(f"python -m {step}", flush=True)
        command = [sys.executable, "-m", *step.split(), *(arguments if step.startswith("pytest") else [])]
        done = subprocess.run(command, cwd=LIBRARY, env=os.environ | settings, check=False)
        if done.returncode:
            sys.exit(done.returncode)


if __name__ == "__main__":
    main()
