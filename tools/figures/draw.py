#!/usr/bin/env python3
"""Draws the figures of the documentation from the trace of a real run, and puts measured figures into its pages.

    draw.py                  from trace.json and measured.json beside this file, to docs
    draw.py TRACE OUTDIR     only the drawings, from another trace, to another directory
    draw.py --check          says whether drawings and pages are what it would write; writes nothing

measure.py makes both files, and `quorid demo --trace FILE` a trace alone. Nothing but Python's standard library is needed.
"""

import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True

import election  # noqa: E402
import failover  # noqa: E402
import pages  # noqa: E402
import run  # noqa: E402
import write  # noqa: E402

HERE = Path(__file__).resolve().parent
FIGURES = HERE.parents[1] / "docs/figures"


def figures(trace):
    """Every figure's text by its file name."""
    return {
        "election.svg": election.draw(trace),
        "write.svg": write.draw(trace),
        "failover.svg": failover.draw(trace),
    }


def differing(written):
    """Names of the files that are missing or have another text."""
    for path, text in written.items():
        if not path.is_file() or path.read_text(encoding="utf-8") != text:
            yield path.name


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("trace", nargs="?", type=Path, default=HERE / "trace.json")
    parser.add_argument("outdir", nargs="?", type=Path, default=FIGURES)
    parser.add_argument("--check", action="store_true", help="write nothing, compare")
    arguments = parser.parse_args()
    try:
        written = {arguments.outdir / name: text for name, text in figures(run.read(arguments.trace)).items()}
        if arguments.outdir == FIGURES:
            written |= pages.pages()
    except (run.TraceError, ValueError) as error:
        sys.exit(f"error: {error}")
    if arguments.check:
        others = list(differing(written))
        if others:
            sys.exit(f"not up to date: {', '.join(others)}; run: python3 tools/figures/draw.py")
        return
    arguments.outdir.mkdir(parents=True, exist_ok=True)
    for path, text in written.items():
        path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
