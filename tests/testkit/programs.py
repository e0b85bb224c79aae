"""Provides the programs in programs.txt, from conda-forge."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from testkit import environment

LIST = Path(__file__).resolve().parent / "programs.txt"
FOLDER: Path = environment.target() / "programs"


def install() -> None:
    """Downloads the programs, once, and puts them on the PATH. Without micromamba, only installed ones are tested."""
    os.environ["PATH"] = f"{FOLDER / 'bin'}:{os.environ['PATH']}"
    wanted = LIST.read_text()
    stamp = FOLDER / "installed"
    if not shutil.which("micromamba") or (stamp.exists() and stamp.read_text() == wanted):
        return
    print(f"Downloading programs to {os.path.relpath(FOLDER)}, once", file=sys.stderr)
    shutil.rmtree(FOLDER, ignore_errors=True)
    cache = FOLDER.with_name("programs-download")
    command = ["micromamba", "create", "--yes", "--quiet", "--no-rc", "--root-prefix", str(cache)]
    command += ["--prefix", str(FOLDER), "--channel", "conda-forge", "--no-deps", "--file", str(LIST)]
    if subprocess.run(command, check=False).returncode == 0:
        stamp.write_text(wanted)
    shutil.rmtree(cache, ignore_errors=True)
