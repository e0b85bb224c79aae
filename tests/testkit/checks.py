"""Checks that print a line when they pass."""

from __future__ import annotations

import time

BEGAN = time.monotonic()


def expect(what: str, found: object, expected: object) -> None:
    """Raises `AssertionError` unless the values are equal."""
    if found != expected:
        raise AssertionError(f"{what}: expected {expected!r}, but got {found!r}")
    report(what)


def report(text: str) -> None:
    """Prints a passed step, with the seconds since the script began."""
    print(f"ok, {time.monotonic() - BEGAN:3.0f} s: {text}", flush=True)
