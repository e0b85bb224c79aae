#!/usr/bin/env -S PYTHONPATH=tests python3
"""How long other clients wait while a group of all accounts is read, emptied, deleted, restored and purged.

    large_group.py PROGRAM... [--accounts 100000]

For each program in turn, three servers with TLS run as `quorid demo` starts them. During each step, another client
looks up one account at the leader without a pause. Needs Debian's package ldap-utils. Ends with exit code 1 if a step
fails or causes an election.
"""

from __future__ import annotations

import argparse
import http.client
import json
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from accounts import account, login_name, to_csv

from testkit import Cluster, Processes

# The largest page that SCIM returns.
PAGE = 200
GROUP_DN = "cn=all,ou=groups,dc=example,dc=org"
LDAP_READERS = 20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, nargs="+", metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--accounts", type=int, default=100_000, help="number of accounts (100000)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    has_failed = False
    for program in arguments.programs:
        with (
            tempfile.TemporaryDirectory() as folder,
            Processes(Path(folder)) as processes,
            Cluster(program.resolve(), processes) as cluster,
        ):
            fill(cluster, Path(folder), arguments.accounts)
            print(f"\n{program}\n\n| step | takes, ms | others wait at most, ms | elections | peak memory, MiB |")
            print("| --- | --- | --- | --- | --- |")
            for name, step in steps(cluster, Path(folder), arguments.accounts):
                cells, has_passed = measure(cluster, step)
                print(f"| {name} | {cells} |", flush=True)
                has_failed |= not has_passed
    sys.exit(int(has_failed))


def fill(cluster: Cluster, folder: Path, accounts: int) -> None:
    """Creates the accounts, and the group `all` with all of them."""
    people = [account(number) for number in range(accounts)]
    names = [person["login_name"] for person in people]
    (folder / "accounts.csv").write_text(to_csv(people))
    cluster.run("import", str(folder / "accounts.csv"))
    (folder / "group.jsonl").write_text(json.dumps({"group_name": "all", "members": names}) + "\n")
    fill_group(cluster, folder)


def fill_group(cluster: Cluster, folder: Path) -> None:
    cluster.run("group", "import", str(folder / "group.jsonl"))


def empty_group_by_scim(cluster: Cluster) -> None:
    path = f"/Groups/{cluster.run_json('get', 'groups')['id']}"
    ScimClient(cluster).request("PATCH", path, json.dumps({"Operations": [{"op": "remove", "path": "members"}]}))


def run_ldap_tool(cluster: Cluster, tool: str, *arguments: str, typed: str = "") -> None:
    """Runs a program of ldap-utils as an operator."""
    files = {"LDAPTLS_CACERT": "QUORID_CA", "LDAPTLS_CERT": "QUORID_CERT", "LDAPTLS_KEY": "QUORID_KEY"}
    environment = cluster.environment | {name: cluster.environment[own] for name, own in files.items()}
    address = cluster.ldap_addresses[list(cluster.ports).index(cluster.leader())]
    command = [tool, "-Q", "-Y", "EXTERNAL", "-H", f"ldaps://{address}", *arguments]
    done = subprocess.run(command, env=environment, input=typed.encode(), stdout=subprocess.DEVNULL, check=False)
    if done.returncode:
        raise RuntimeError(f"{tool} has failed")


def steps(cluster: Cluster, folder: Path, accounts: int) -> list[tuple[str, Callable[[], object]]]:
    def read_last_pages() -> None:
        client = ScimClient(cluster)
        for start in range(max(accounts - 20 * PAGE, 0), accounts, PAGE):
            client.get(f"/Users?count={PAGE}&startIndex={start + 1}")

    def read_by_ldap() -> None:
        def read(_: int) -> None:
            run_ldap_tool(cluster, "ldapsearch", "-b", GROUP_DN, "-s", "base", "member")

        with ThreadPoolExecutor(LDAP_READERS) as pool:
            list(pool.map(read, range(LDAP_READERS)))

    def empty_by_ldap() -> None:
        run_ldap_tool(cluster, "ldapmodify", typed=f"dn: {GROUP_DN}\nchangetype: modify\ndelete: member\n")

    def empty_while_read() -> None:
        reader = ScimClient(cluster)
        path = f"/Groups/{cluster.run_json('get', 'groups')['id']}"
        with ThreadPoolExecutor() as pool:
            emptying = pool.submit(empty_group_by_scim, cluster)
            while not emptying.done():
                members = reader.get(path).count(b'"value"')
                if members not in (0, accounts):
                    raise RuntimeError(f"a reader has seen {members} of {accounts} members")
            emptying.result()

    def delete_and_purge() -> None:
        cluster.run("group", "delete", "all")
        cluster.run("purge", "group:all", "--yes")

    return [
        ("list the members", lambda: cluster.run("group", "show", "all")),
        ("read the group by SCIM", lambda: ScimClient(cluster).get("/Groups")),
        (f"read it by LDAP, {LDAP_READERS} clients at once", read_by_ldap),
        ("read its history", lambda: cluster.run("history", "group:all")),
        ("search for `bench-a0*`", lambda: cluster.run("get", "users", "--where", "login_name=bench-a0*")),
        ("read 20 pages by `startIndex`", read_last_pages),
        ("empty the group by SCIM", lambda: empty_group_by_scim(cluster)),
        ("fill it by `group import`", lambda: fill_group(cluster, folder)),
        ("empty it by LDAP", empty_by_ldap),
        ("fill it again", lambda: fill_group(cluster, folder)),
        ("empty it by SCIM while it is read", empty_while_read),
        ("fill it once more", lambda: fill_group(cluster, folder)),
        ("delete the group", lambda: cluster.run("group", "delete", "all")),
        ("restore it", lambda: cluster.run("restore", "group:all")),
        ("delete and purge it", delete_and_purge),
    ]


def measure(cluster: Cluster, step: Callable[[], object]) -> tuple[str, bool]:
    """Runs a step while another client looks up an account. Returns the cells of its row, and whether it has passed."""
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
    cells = f"{duration} | {1000 * longest_wait.result():,.0f} | {elections} | {memory}"
    return cells, duration != "fails" and not elections


def look_up_until(client: ScimClient, has_ended: threading.Event) -> float:
    """Returns the longest time between two successful lookups, in seconds."""
    longest, last = 0.0, time.monotonic()
    while True:
        is_last = has_ended.is_set()
        try:
            client.get(f"/Users?filter=userName%20eq%20%22{login_name(0)}%22")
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
        return self.request("GET", path)

    def request(self, method: str, path: str, content: str | None = None) -> bytes:
        """Returns the body unparsed, because parsing a large one would delay the other thread of this program."""
        self.connection.request(method, f"/scim/v2{path}", content, {"Content-Type": "application/scim+json"})
        response = self.connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise RuntimeError(f"{method} {path}: {response.status} {body.decode()}")
        return body


if __name__ == "__main__":
    main()
