#!/usr/bin/env -S PYTHONPATH=tests python3
"""Whether three servers with little memory survive logins, a backup and work on a large group.

    small_machines.py PROGRAM... [--megabytes 64] [--accounts 100000]

Each server runs in a control group of its own with a limit for its memory. Needs root, and the memory controller in
the control group of this process. Ends with exit code 1 if a step fails or a server dies.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from large_group import ScimClient, empty_group_by_scim, fill

from testkit import Cluster, Process, Processes

PASSWORD = "violet-ladder-orbit-17"
LOGINS = 20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--megabytes", type=int, default=64, help="memory of each server (64)")
    parser.add_argument("--accounts", type=int, default=100_000, help="number of accounts (100000)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    has_failed = False
    for program in arguments.programs:
        with (
            tempfile.TemporaryDirectory() as folder,
            control_groups(arguments.megabytes) as groups,
            Processes(Path(folder)) as processes,
            LimitedCluster(program.resolve(), processes, groups) as cluster,
        ):
            fill(cluster, Path(folder), arguments.accounts)
            for number in range(LOGINS):
                cluster.run("create", f"login{number}", "Person", "--password-stdin", typed=PASSWORD)
            cluster.restart()
            print(f"\n{program}\n\n| step | result | servers alive |\n| --- | --- | --- |")
            for name, step in steps(cluster, Path(folder)):
                try:
                    step()
                    result = "done"
                except (RuntimeError, OSError) as error:
                    print(error, file=sys.stderr)
                    result = "fails"
                alive = sum(process.popen.poll() is None for process in cluster.restarted)
                print(f"| {name} | {result} | {alive} |", flush=True)
                has_failed |= result != "done" or alive < len(groups)
    sys.exit(int(has_failed))


def steps(cluster: Cluster, folder: Path) -> list[tuple[str, Callable[[], object]]]:
    def at_once(count: int, work: Callable[[int], object]) -> None:
        with ThreadPoolExecutor(count) as pool:
            list(pool.map(work, range(count)))

    def log_in(number: int) -> None:
        cluster.run("check-password", f"login{number}", "--password-stdin", typed=PASSWORD)

    return [
        (f"{LOGINS} logins at once", lambda: at_once(LOGINS, log_in)),
        ("a backup", lambda: cluster.run("backup", str(folder / "backup"), "--unencrypted")),
        ("5 reads of the group by SCIM at once", lambda: at_once(5, lambda _: ScimClient(cluster).get("/Groups"))),
        ("delete the group of all accounts", lambda: cluster.run("group", "delete", "all")),
        ("restore it", lambda: cluster.run("restore", "group:all")),
        ("empty it by SCIM", lambda: empty_group_by_scim(cluster)),
        ("compare the servers", lambda: cluster.run("cluster", "verify", "--timeout", "60s")),
    ]


class LimitedCluster(Cluster):
    """A cluster that starts each server in the next of some control groups when it restarts."""

    def __init__(self, program: Path, processes: Processes, groups: list[Path]) -> None:
        super().__init__(program, processes)
        self.groups = iter(groups)

    def launch(self, server: str) -> Process:
        # A server reads its limit when it starts, so it must inherit the group from this process.
        group = next(self.groups)
        (group / "cgroup.procs").write_text(str(os.getpid()))
        try:
            return super().launch(server)
        finally:
            (group.parent / "cgroup.procs").write_text(str(os.getpid()))


@contextlib.contextmanager
def control_groups(megabytes: int) -> Iterator[list[Path]]:
    """Creates three control groups below that of this process, and removes them at the end."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in own:
        parent, limit = Path(f"/sys/fs/cgroup/memory{own['memory']}"), "memory.limit_in_bytes"
    else:
        parent, limit = Path(f"/sys/fs/cgroup{own['']}"), "memory.max"
    with contextlib.ExitStack() as stack:
        groups = [parent / f"quorid-{os.getpid()}-{number}" for number in range(3)]
        for group in groups:
            group.mkdir()
            stack.callback(group.rmdir)
            if not (group / limit).exists():
                sys.exit(f"error: the control groups below {parent} have no memory controller")
            (group / limit).write_text(str(megabytes << 20))
        yield groups


if __name__ == "__main__":
    main()
