#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests that the event log survives lost hosts, failovers, floods and restores.

    evidence.py                    runs all trials
    evidence.py hosts              deletes and replaces each host under load
    evidence.py feed --kills 20    two readers follow the feed while so many leaders are killed
    evidence.py writes             an idle cluster writes nothing, and a login takes one log entry
    evidence.py flood              strangers send thousands of wrong passwords
    evidence.py restore            restores a backup, and the archive up to a revision
    evidence.py purge              purges a user

Quorid is the program $QUORID, or target/debug/quorid. Everything listens on loopback.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

sys.dont_write_bytecode = True

from event_clients import APP, LOAD_USERS, Event, Site, load, log_in, repeating, session_id  # noqa: E402

from testkit import Cluster, Processes, find_program, free_port, wait_for  # noqa: E402
from testkit.checks import expect, report  # noqa: E402

# The promise: a lost host takes no older event with it.
LOSS_MAX_S = 2
# A time that exceeds the interval of every periodic task for events.
IDLE_S = 35
# A time in which a server has replicated its buffer.
SETTLED_S = 4
# More than twice the failures of strangers that three servers may record.
FLOOD = 5_000
TYPED_PASSWORD = "vq7-xylem-typed-as-a-username"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("trials", nargs="*", metavar="TRIAL", help="trials to run (all)")
    parser.add_argument("--kills", type=int, default=20, help="number of leaders to kill in the trial `feed` (20)")
    arguments = parser.parse_args()
    trials: dict[str, Callable[[], None]] = {
        "hosts": hosts,
        "feed": lambda: feed(arguments.kills),
        "writes": writes,
        "flood": flood,
        "restore": restore,
        "purge": purge,
    }
    if unknown := [trial for trial in arguments.trials if trial not in trials]:
        parser.error(f"unknown trial: {unknown[0]}")
    # End the servers also if this process is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    for name in arguments.trials or trials:
        trials[name]()


@contextlib.contextmanager
def new_cluster(*options: str) -> Iterator[Cluster]:
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy", *options) as cluster,
    ):
        yield cluster


def hosts() -> None:
    with new_cluster() as cluster:
        site = Site(cluster, *LOAD_USERS)
        # The periods in which buffered events may have been lost.
        periods = []
        with load(site) as acknowledged:
            for name in cluster.names:
                # The requests take longer than `LOSS_MAX_S`, so that most of them must survive.
                acknowledged.wait_for_more(40)
                before = time.monotonic()
                cluster.kill(name)
                # A client may read a response some time after the server has sent it.
                periods.append((before - LOSS_MAX_S, time.monotonic() + 0.5))
                shutil.rmtree(cluster.directory / name)
                acknowledged.wait_for_more(3)
                replace(cluster, name)
            acknowledged.wait_for_more(3)

        events = [event for event in site.events(user="ana") if event["outcome"] == "success"]
        logins = Counter(event["session"] for event in events if event["type"] == "login")
        opened = Counter(event["session"] for event in events if (event["type"], event["app"]) == ("app_login", APP))
        for what, sessions, counts in [
            ("browser logins", acknowledged.logins, logins),
            (f"logins to {APP}", acknowledged.app_logins, opened),
        ]:
            wrong = {session: counts[session] for session in sessions if counts[session] != 1}
            expect(f"each of {len(sessions)} {what} has one event", wrong, {})
        check_buffered(site, "LDAP binds", acknowledged.binds, periods, user="ben", outcome="success")
        check_buffered(site, "failed logins", acknowledged.failures, periods, outcome="failure")


def replace(cluster: Cluster, name: str) -> None:
    """Starts a server with an empty data directory in the place of the lost one."""
    server = cluster.launch(name)
    server.wait_for(lambda: f"quorid cluster replace {name}" in server.tail(), "the hint to replace it")
    cluster.run("cluster", "replace", name, "--timeout=120s")
    wait_for(lambda: cluster.attempt("cluster", "verify").returncode == 0, f"equal states with the new {name}")
    report(f"{name} was deleted and replaced")


def check_buffered(
    site: Site, what: str, requests: list[tuple[str, float]], periods: list[tuple[float, float]], **filters: str
) -> None:
    """Checks that each request is counted once, unless it was answered in one of the periods."""
    kept = {address for address, at in requests if not any(start <= at <= end for start, end in periods)}
    assert len(kept) > len(requests) / 3, f"too few {what} are outside of the periods of loss"

    def counted() -> Counter[str]:
        counts: Counter[str] = Counter()
        for event in site.events(type="login", **filters):
            counts[event["ip_address"]] += event["count"]
        return counts

    # The last requests may still be in a buffer.
    with contextlib.suppress(TimeoutError):
        wait_for(lambda: kept <= counted().keys(), what, patience_s=30)
    counts = counted()
    lost = sum(address not in counts for address, _ in requests)
    expect(f"{lost} of {len(requests)} {what} are lost, none older than {LOSS_MAX_S} s", kept - counts.keys(), set())
    expect(f"no {what} are counted twice", [address for address, count in counts.items() if count > 1], [])


def feed(kills: int) -> None:
    with new_cluster() as cluster:
        site = Site(cluster, *LOAD_USERS)
        received: list[Event] = []
        cursor = "start"

        def read_page() -> None:
            nonlocal cursor
            # Small pages end in the middle of a batch.
            page = site.get("/events", after=cursor, limit=7, wait="1s")
            received.extend(page["events"])
            cursor = page["cursor"]

        with repeating(read_page, pause_s=0), following(cluster) as printed:
            with load(site) as acknowledged:
                for _ in range(kills):
                    acknowledged.wait_for_more(5)
                    with cluster.killed_leader():
                        acknowledged.wait_for_more(2)
            cluster.run("create", "last", "The Last One")
            last = site.wait_for_event(user="last")
            stored = up_to(last, site.events())
            assert len(stored) > sum(acknowledged.counts()) / 2
            readers = {"the JSON API": received.copy, "events --follow": printed}
            for name, events in readers.items():
                check_reader(f"{name}, through {kills} leader kills", events, stored)


def check_reader(name: str, events: Callable[[], list[Event]], stored: list[Event]) -> None:
    found = wait_for(lambda: up_to(stored[-1], events()), f"the last event at {name}")
    ids = [event["id"] for event in found]
    expect(f"{name}: each of {len(stored)} events once, in order", ids, [event["id"] for event in stored])


def up_to(last: Event, events: list[Event]) -> list[Event]:
    """Returns the events up to and including `last`; none if it is not among them."""
    ids = [event["id"] for event in events]
    return events[: ids.index(last["id"]) + 1] if last["id"] in ids else []


@contextlib.contextmanager
def following(cluster: Cluster) -> Iterator[Callable[[], list[Event]]]:
    """Runs `quorid events --follow`. Yields a function that returns what it has printed."""
    path = cluster.processes.folder / "followed.jsonl"
    command: list[str | Path] = [cluster.program, "events", "--follow", "--after", "start", "--output", "json"]
    with path.open("w") as output, subprocess.Popen(command, env=cluster.environment, stdout=output) as process:

        def printed() -> list[Event]:
            assert process.poll() is None, "`quorid events --follow` has ended"
            # The last line may be incomplete.
            return [json.loads(line) for line in path.read_text().split("\n")[:-1]]

        try:
            wait_for(printed, "the first events")
            yield printed
        finally:
            process.kill()


def writes() -> None:
    with new_cluster() as cluster:
        site = Site(cluster, "ana")
        site.browser().open_app(log_in(site.browser(), "ana"))
        site.mistype("ana")
        with following(cluster):
            before = settled_revision(site, IDLE_S)
            report(f"an idle cluster with a reader of the feed writes nothing for {IDLE_S} s")
            session = session_id(log_in(site.browser(), "ana"))
            expect("a browser login takes one log entry", settled_revision(site, SETTLED_S) - before, 1)
        event = site.events(type="login")[-1]
        expect("that entry has the event", (event["id"], event["session"]), (f"{before + 1}-0", session))


def settled_revision(site: Site, seconds: float) -> int:
    """Waits until the cluster has written nothing for so long, and returns its revision."""
    revision = site.revision()
    since = time.monotonic()

    def is_settled() -> bool:
        nonlocal revision, since
        if (now := site.revision()) != revision:
            revision = now
            since = time.monotonic()
        return time.monotonic() - since > seconds

    wait_for(is_settled, f"{seconds} s without a write")
    return revision


def flood() -> None:
    with new_cluster() as cluster:
        for name in cluster.names:
            config = cluster.directory / f"{name}.toml"
            audit_log = f'audit_log = "{cluster.directory / name}/audit.log"'
            # With real hashes, the flood would take minutes.
            config.write_text(f"{audit_log}\n{config.read_text()}\n[password]\nmemory_kib = 8\niterations = 1\n")
        cluster.restart()
        site = Site(cluster, "ana")

        web, ldap = site.new_address(), site.new_address()
        assert site.send_password(TYPED_PASSWORD, "ana", web)
        assert site.bind(TYPED_PASSWORD, "ana", ldap) == 49
        for address in (web, ldap):
            event = site.wait_for_event(ip_address=address)
            expect(f"an unknown username via {event['interface']} has no user", bool(event["username"]), False)

        sent: list[str] = []

        def guess() -> None:
            address = site.new_address()
            if site.send_password(f"{TYPED_PASSWORD}-{address}", "guess", address):
                sent.append(address)

        with repeating(*[guess] * 4, pause_s=0):
            wait_for(lambda: len(sent) >= FLOOD, f"{FLOOD} wrong passwords", patience_s=600)
            gap = site.wait_for_event(type="gap")
            expect("the flood leaves a gap with a count", gap["count"] > 0, True)
            session = session_id(log_in(site.browser(), "ana"))
            failure = site.mistype("ana")
        expect("ana's failure in the flood", (failure["username"], failure["reason"]), ("ana", "wrong_password"))
        expect("ana's login in the flood", session in {event["session"] for event in site.events(user="ana")}, True)
        recorded = len(site.events(outcome="failure"))
        expect(f"{len(sent)} wrong passwords leave {recorded} events", recorded < FLOOD / 2, True)

        cluster.stop()
        folders = (cluster.directory, cluster.processes.folder)
        files = {path: path.read_bytes() for folder in folders for path in folder.rglob("*") if path.is_file()}
        assert any(b"ana" in data for path, data in files.items() if path.name == "audit.log")
        typed = [path for path, data in files.items() if TYPED_PASSWORD.encode() in data]
        expect(f"none of {len(files)} files has the password that was typed as a username", typed, [])


def restore() -> None:
    with new_cluster("--servers", "1") as cluster:
        folder = cluster.processes.folder
        archive = folder / "archive"
        archive.mkdir()
        config = cluster.directory / "s1.toml"
        config.write_text(f'{config.read_text()}\n[backup]\ndirectory = "{archive}"\n')
        cluster.restart()
        site = Site(cluster, "ana")
        (folder / "key.txt").write_text(cluster.run_json("backup", "set", "--new-key")["backup_key"])
        browser = site.browser()
        log_in(browser, "ana")
        cluster.run("backup", "now")

        # Only the archive has these events.
        browser.open_app(log_in(browser, "ana"))
        revision = site.mistype("ana")["id"].partition("-")[0]
        earlier = summary(site.events())
        log_in(browser, "ana")
        everything = summary(site.events())
        assert (len(earlier), len(everything)) == (4, 5), everything
        cluster.run("backup", str(folder / "last.backup"))
        latest = site.revision()

        def is_archived() -> bool:
            places = cluster.run_json("backup", "show")["locations"]
            return any(place["archive"] and place["archive"]["revision"] >= latest for place in places)

        wait_for(is_archived, f"revision {latest} in the archive")
        cluster.stop()
        expect("a backup has all events", summary(restored(cluster, folder / "last.backup")), everything)
        found = summary(restored(cluster, archive, "--until", revision))
        expect("a point-in-time recovery has the events up to its revision", found, earlier)


def logins(events: list[Event]) -> list[Event]:
    return [event for event in events if event["type"] in ("login", "app_login") and event["method"] != "client_secret"]


def summary(events: list[Event]) -> list[list[str]]:
    return [[event[field] for field in ("id", "type", "outcome", "username", "ip_address")] for event in logins(events)]


def restored(cluster: Cluster, source: Path, *options: str) -> list[Event]:
    """Restores on a new host, and returns its events, the oldest first."""
    folder = cluster.processes.folder
    host = folder / f"from-{source.name}"
    variables = {name: value for name, value in os.environ.items() if not name.startswith("QUORID_")}
    variables |= {"XDG_CONFIG_HOME": str(host / "config"), "XDG_CACHE_HOME": str(host / "cache")}

    def run(*arguments: str | Path) -> str:
        return subprocess.check_output([cluster.program, *arguments, "--output", "json"], env=variables, text=True)

    place = ["--host", "127.0.0.1", "--dir", str(host / "etc"), "--data-dir", str(host / "data")]
    place += [f"--{kind}-port={free_port()}" for kind in ["client", "peer", "proxy"]]
    server = json.loads(run("init", "--from-backup", source, "--identity", folder / "key.txt", *place, *options))
    try:
        return [json.loads(line) for line in reversed(run("events").splitlines())]
    finally:
        os.kill(server["process"], signal.SIGKILL)


def purge() -> None:
    with new_cluster() as cluster:
        site = Site(cluster, "ana", "ben")
        browser = site.browser()
        for user in ("ana", "ben"):
            browser.open_app(log_in(browser, user))
            site.mistype(user)
        of_ana = site.events(user="ana")
        of_ben = logins(site.events(user="ben"))
        assert len(of_ben) == 3, of_ben
        ben = of_ben[0]["user_id"]

        cluster.run("delete", "ben")
        expect("a deleted user's logins stay", len(logins(site.events(user=ben))), 3)
        cluster.run("purge", "ben", "--yes")
        for moment in ("at once", "after a restart"):
            left = [(event["type"], event["action"]) for event in site.events(user=ben)]
            expect(f"{moment}, only the purge names the user's ID", left, [("change", "purge")])
            text = json.dumps(site.events())
            traces = ['"ben"', f'"{of_ben[0]["session"]}"', f'"{of_ben[-1]["ip_address"]}"']
            expect(f"{moment}, no event has his name, session or address", [t for t in traces if t in text], [])
            expect(f"{moment}, other users' events stay", site.events(user="ana"), of_ana)
            settled_revision(site, SETTLED_S)
            cluster.restart()


if __name__ == "__main__":
    main()
