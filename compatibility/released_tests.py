#!/usr/bin/env python3
"""Runs the last release's own integration tests against a newer binary. Only reworded.patch changes them.

The exit code is 1 if a failure is not listed in accepted-differences.toml, or if a listed one does not occur.
"""

import argparse
import os
import re
import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or HERE.parent / "target").resolve()
# Each script counts as one test. Paths are relative to the released source, whose layout may differ from today's.
SCRIPTS = {
    "api-test": "tools/integrations/api/try.py",
    "deliveries-test": "tools/integrations/deliveries/try.py page quorid",
    "providers-test": "tools/integrations/providers/try.py",
    "python-test": "clients/python/check.py",
    "saml-test": "tools/integrations/saml/try.py",
    "scim-test": "tools/integrations/scim.py",
    "sso-test": "tools/integrations/sso/try.py",
}
CANNOT_RUN = 77
# CLI tests mostly wait for their servers.
PARALLEL_TESTS = 4


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="QUORID")
    parser.add_argument("filters", nargs="*", default=[""], metavar="FILTER", help="part of a test's name")
    arguments = parser.parse_args()
    program = arguments.program.resolve(strict=True)
    accepted = tomllib.loads((HERE / "accepted-differences.toml").read_text())
    source = Path(subprocess.check_output([HERE / "released.sh", "--tests"], text=True).strip())
    # The path that is compiled into the CLI tests.
    link = source / "target/debug/quorid"
    link.unlink(missing_ok=True)
    link.symlink_to(program)
    # The released scripts must import their own testkit, not today's.
    variables = {"QUORID": program, "CARGO_TARGET_DIR": TARGET, "PYTHONPATH": source / "tests"}
    environment = os.environ | {name: str(path) for name, path in variables.items()}
    # Their requirements are complete. An older pip would resolve extras again, and then miss their hashes.
    environment["PIP_NO_DEPS"] = "1"

    scripts = {name: [sys.executable, *line.split()] for name, line in SCRIPTS.items()}
    tests = cli_tests(source / "target/debug/commands") | scripts
    if unknown := accepted.keys() - tests.keys():
        sys.exit(f"error: accepted-differences.toml lists unknown tests: {', '.join(unknown)}")
    selected = [name for name in tests if any(part in name for part in arguments.filters)]
    if not selected:
        parser.error("no test matches")

    def run(name: str) -> str:
        directory = source if name in scripts else source / "crates/cli"
        result = subprocess.run(
            tests[name], cwd=directory, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=False
        )
        output = (result.stdout + result.stderr).decode(errors="replace")
        status, details = classify(result.returncode, output, accepted.get(name))
        print(f"{status}: {name}\n{details}".rstrip(), flush=True)
        return status

    with ThreadPoolExecutor(PARALLEL_TESTS) as pool:
        statuses = list(pool.map(run, [name for name in selected if name not in scripts]))
    statuses += [run(name) for name in selected if name in scripts]
    print(", ".join(f"{statuses.count(status)} {status}" for status in ("passed", "accepted", "skipped", "failed")))
    sys.exit("failed" in statuses)


def cli_tests(binary: Path) -> dict[str, list[str]]:
    """The command for each test. Surface tests reject additions, and today's check the same lines."""

    def names(*options: str) -> set[str]:
        listing = subprocess.check_output([binary, "--list", *options], text=True)
        return set(re.findall(r"^(\S+): test$", listing, re.M))

    return {name: [str(binary), "--exact", name] for name in sorted(names("--skip", "surface::") - names("--ignored"))}


def classify(exit_code: int, output: str, difference: dict[str, str] | None) -> tuple[str, str]:
    """A test's status, and the details to print."""
    if exit_code == CANNOT_RUN:
        return "skipped", output
    if exit_code == 0:
        return ("failed", "It passes, so remove it from accepted-differences.toml.") if difference else ("passed", "")
    if difference and difference["output"] in output:
        return "accepted", difference["reason"]
    return "failed", output


if __name__ == "__main__":
    main()
