#!/usr/bin/env -S PYTHONPATH=tests python3
"""Starts a program on the data of released versions, and compares its answers with those of the released programs.

The exit code is 1 if a value differs or a JSON key is missing. Keys and items that are new are no difference.
differences.py lists the values that differ on purpose.

Sessions, tokens and keys expire, so a preloaded library sets the program's clock to a minute after the data was made.
The program must be linked dynamically for that.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import differences
import directory
import governance
import integrations
import logins
import recovery
import upgrade
from answers import compare
from stored_cluster import Failed, StoredCluster

from testkit import Processes
from testkit.browser import BrowserError

HERE = Path(__file__).resolve().parent
DATA = HERE.parent / "data"
# Parts of the check, by the first word of an archive's name. Each gets its own copy of the data.
PARTS = {module.__name__: module.PARTS for module in (directory, governance, integrations, logins, recovery)}
# Parts mostly wait for their servers.
PARTS_AT_ONCE = 3
AGE_S = 60

Part = Callable[[StoredCluster], None]


def main() -> None:
    """Checks each archive in data/."""
    names = sorted(path.name.removesuffix(".tar.xz") for path in DATA.glob("*.tar.xz"))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="QUORID")
    parser.add_argument("--only", choices=names, action="append", help="check only this archive")
    parser.add_argument("--record", choices=names, help="write the answers of the program that made this archive")
    parser.add_argument("--keep", action="store_true", help="leave the unpacked directories there")
    arguments = parser.parse_args()
    program = arguments.program.resolve()
    for needed in (program, "cc", "curl", "openssl"):
        if not shutil.which(needed):
            parser.error(f"there is no program {needed}")
    if arguments.record and (DATA / f"{arguments.record}.json").exists():
        parser.error(f"the answers of {arguments.record} are recorded already")

    work = Path(tempfile.mkdtemp(prefix="quorid-golden-"))
    try:
        clusters = run_parts(program, [arguments.record] if arguments.record else arguments.only or names, work)
    except Failed as error:
        sys.exit(f"error: {error}")
    finally:
        if arguments.keep:
            print(f"kept: {work}")
        else:
            shutil.rmtree(work)
    if arguments.record:
        record(arguments.record, clusters[arguments.record])
    else:
        sys.exit(sum(report(name, parts) for name, parts in clusters.items()) > 0)


def run_parts(program: Path, names: list[str], work: Path) -> dict[str, list[StoredCluster]]:
    """The stopped cluster of each part, by archive."""
    clock = work / "clock.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", clock, HERE / "clock.c", HERE / "redirect.c", "-ldl"], check=True)

    def run(job: tuple[str, str, Part]) -> tuple[str, StoredCluster]:
        name, part_name, part = job
        copy = work / f"{name}-{part_name}"
        with tarfile.open(DATA / f"{name}.tar.xz") as archive:
            archive.extractall(copy)
            made = max(member.mtime for member in archive)
        with Processes(copy) as processes:
            cluster = StoredCluster(program, processes)
            if (recorded := DATA / f"{name}.json").exists():
                cluster.expected = differences.expected(name, json.loads(recorded.read_text()))
            cluster.set_clock(clock, made + AGE_S)
            try:
                part(cluster)
            except (BrowserError, RuntimeError, TimeoutError, subprocess.TimeoutExpired) as error:
                raise Failed(f"{copy.name}: {error}") from error
            finally:
                cluster.stop()
        return name, cluster

    jobs = [(name, *part) for name in names for part in parts_of(name).items()]
    clusters: dict[str, list[StoredCluster]] = {name: [] for name in names}
    with ThreadPoolExecutor(PARTS_AT_ONCE) as pool:
        for name, cluster in pool.map(run, jobs):
            clusters[name].append(cluster)
    return clusters


def parts_of(name: str) -> dict[str, Part]:
    """The parts for an archive. The program that records the answers has nothing to upgrade."""
    kind = name.split("-")[0]
    parts: dict[str, Part] = {part.__name__: part for part in PARTS[kind]}
    if (DATA / f"{name}.json").exists():
        parts["upgraded"] = partial(upgrade.upgraded, kind)
    return parts


def record(name: str, parts: list[StoredCluster]) -> None:
    items = {item: value for part in parts for item, value in part.items.items()}
    if failed := [f"{item}: {it}" for item, it in items.items() if str(it).startswith("failed")]:
        sys.exit("\n".join([*failed, "error: nothing is recorded"]))
    (DATA / f"{name}.json").write_text(json.dumps(items, indent=1, ensure_ascii=False, sort_keys=True) + "\n")
    print(f"{name}: {len(items)} items recorded")


def report(name: str, parts: list[StoredCluster]) -> int:
    """Prints the differences from the expected answers, and returns their number."""
    items = {item: value for part in parts for item, value in part.items.items()}
    expected = {item: value for part in parts for item, value in part.expected.items()}
    found = list(compare(expected, items, ""))
    for line in found:
        print(line.removeprefix("."))
    print(f"{name}: {len(expected)} items compared, {len(found)} differences")
    return len(found)


if __name__ == "__main__":
    main()
