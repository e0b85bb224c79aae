#!/usr/bin/env -S PYTHONPATH=tests python3
"""Writes a lock file for each virtual environment. It keeps the pinned versions, and passes its arguments to uv."""

import subprocess
import sys
import tomllib

from testkit import environment

groups: list[str] = list(tomllib.loads((environment.PROJECT / "pyproject.toml").read_text())["dependency-groups"])
for name in sorted({environment.name_of(group) for group in groups}):
    command = ["uv", "pip", "compile", "--quiet", "--universal", "--python-version=3.11", "--generate-hashes"]
    # testkit/environment.py reads these annotations to select the packages of one group.
    command += ["--annotation-style=line", "--custom-compile-command=tests/locks/update.py"]
    command += [f"--group={group}" for group in groups if environment.name_of(group) == name]
    subprocess.run([*command, f"--output-file=locks/{name}.txt", *sys.argv[1:]], cwd=environment.PROJECT, check=True)
