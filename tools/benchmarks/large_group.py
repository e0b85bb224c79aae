#!/usr/bin/env python3
"""How long other clients wait while a group of all accounts is read, deleted, restored and purged.

    large_group.py PROGRAM... [--accounts 100000]

For each program in turn, three servers with TLS run as `quorid demo` starts them. During each step, another client
looks up one account at the leader without a pause.
"""

from __future__ import annotations

import argparse
import http.client
import re
import signal
import ssl
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / "integrations/sso"))
from cluster import Cluster  # noqa: E402
from processes import Processes  # noqa: E402

# The largest page that SCIM returns.
PAGE = 200


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--accounts", type=int, default=100_000, help="number of accounts (100000)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for program in arguments.programs:
        with (
            tempfile.TemporaryDirectory() as folder,
            Processes(Path(folder)) as processes,
            Cluster(program.resolve(), processes) as cluster,
        ):
            fill(cluster, Path(folder), arguments.accounts)
            print(f"\n{program}\n\n| step | takes, ms | others wait at most, ms | elections | peak memory, MiB |")
            print("| --- | --- | --- | --- | --- |")
            for name, step in steps(cluster, arguments.accounts):
                print(f"| {name} | {measure(cluster, step)} |", flush=True)


def fill(cluster: Cluster, folder: Path, accounts: int) -> None:
    """Creates the accounts, and the group `all` with all of them."""
    names = [f"u{number:07}" for number in range(accounts)]
    (folder / "accounts.csv").write_text("login_name,real_name\n" + "".join(f"{name},Person\n" for name in names))
    cluster.run("import", str(folder / "accounts.csv"))
    cluster.run("group", "create", "all")
    for start in range(0, accounts, 1_000):
        cluster.run("group", "add", "all", *names[start : start + 1_000])


def steps(cluster: Cluster, accounts: int) -> list[tuple[str, Callable[[], object]]]:
    def read_last_pages() -> None:
        client = ScimClient(cluster)
        for start in range(max(accounts - 20 * PAGE, 0), accounts, PAGE):
            client.get(f"/Users?count={PAGE}&startIndex={start + 1}")

    def delete_and_purge() -> None:
        cluster.run("group", "delete", "all")
        cluster.run("purge", "group:all", "--yes")

    return [
        ("list the members", lambda: cluster.run("group", "show", "all")),
        ("read the group by SCIM", lambda: ScimClient(cluster).get("/Groups")),
        ("read its history", lambda: cluster.run("history", "group:all")),
        ("search for `u00099*`", lambda: cluster.run("get", "users", "--where", "login_name=u00099*")),
        ("read 20 pages by `startIndex`", read_last_pages),
        ("delete the group", lambda: cluster.run("group", "delete", "all")),
        ("restore it", lambda: cluster.run("restore", "group:all")),
        ("delete and purge it", delete_and_purge),
    ]


def measure(cluster: Cluster, step: Callable[[], object]) -> str:
    """Runs a step while another client looks up an account. Returns the cells of its row."""
    term = cluster.run_json("cluster", "leader")["term"]
    for pid in cluster.pids.values():
        # This resets the peak of the process's memory to its current memory.
        Path(f"/proc/{pid}/clear_refs").write_text("5")
    has_ended = threading.Event()
    with ThreadPoolExecutor() as pool:
        longest_wait = pool.submit(look_up_until, ScimClient(cluster), has_ended)
        began = time.monotonic()
        try:
            step()
            duration = f"{1000 * (time.monotonic() - began):,.0f}"
        except RuntimeError as error:
            print(error, file=sys.stderr)
            duration = "fails"
        finally:
            has_ended.set()
    elections = cluster.run_json("cluster", "leader")["term"] - term
    memory = max(peak_memory_mib(pid) for pid in cluster.pids.values())
    return f"{duration} | {1000 * longest_wait.result():,.0f} | {elections} | {memory}"


def look_up_until(client: ScimClient, has_ended: threading.Event) -> float:
    """Returns the longest time between two successful lookups, in seconds."""
    longest, last = 0.0, time.monotonic()
    while True:
        is_last = has_ended.is_set()
        try:
            client.get("/Users?filter=userName%20eq%20%22u0000000%22")
        except RuntimeError:
            # A server without a leader refuses the lookup, which is a part of the wait.
            continue
        now = time.monotonic()
        longest, last = max(longest, now - last), now
        if is_last:
            return longest


def peak_memory_mib(pid: int) -> int:
    found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())
    if found is None:
        sys.exit("error: a server has ended")
    return int(found[1]) // 1024


class ScimClient:
    """An operator's connection to the leader."""

    def __init__(self, cluster: Cluster) -> None:
        tls = ssl.create_default_context(cafile=cluster.authority)
        tls.load_cert_chain(cluster.environment["QUORID_CERT"], cluster.environment["QUORID_KEY"])
        self.connection = http.client.HTTPSConnection("localhost", cluster.ports[cluster.leader()], context=tls)
        self.connection.connect()

    def get(self, path: str) -> bytes:
        """Returns the body unparsed, because parsing a large one would delay the other thread of this program."""
        self.connection.request("GET", f"/scim/v2{path}")
        response = self.connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise RuntimeError(f"GET {path}: {response.status} {body.decode()}")
        return body


if __name__ == "__main__":
    main()
