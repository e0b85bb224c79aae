"""Paths of the repository and of the program under test."""

from __future__ import annotations

import os
from pathlib import Path

from testkit import environment

TOP = Path(__file__).resolve().parents[2]
QUORID = Path(os.environ.get("QUORID", environment.target() / "debug/quorid")).resolve()


def find_program() -> Path:
    """Returns the program $QUORID, or else the debug build. Ends the script if it does not exist."""
    if not QUORID.exists():
        environment.fail(f"there is no {QUORID}", "make build")
    return QUORID
