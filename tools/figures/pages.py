"""Puts the figures of measured.json into the documentation: its table, and the sentences that quote the table."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
BEGIN, END = "<!-- `make figures` writes from here -->\n", "<!-- to here -->\n"

# Headings of the table. Each has its rows: the name of a figure, and its description.
TABLE = {
    "Logins and tokens": {
        "password_ms": "password check on the login page, median, ms",
        "app_logins_1": "single sign-on logins per second, 1 client",
        "app_logins_16": "single sign-on logins per second, 16 clients",
        "app_refreshes_1": "token refreshes per second, 1 client",
        "app_refreshes_16": "token refreshes per second, 16 clients",
        "machine_tokens": "client credentials tokens per second, one server, 32 connections",
        "ldap_binds_64": "repeated LDAP binds per second, 100 users, 64 clients",
    },
    "Searches among 100,000 users": {
        "ldap_lookups_1": "LDAP searches by `uid` per second, 1 client",
        "ldap_lookups_64": "LDAP searches by `uid` per second, 64 clients",
        "console_ms": "slowest console page, p99, ms",
    },
    "Server CPU time per LDAP query, ms": {
        "query login: uid": "login filter on `uid`",
        "query login: uid or mail": "login filter on `uid` or `mail`, returning `memberOf`",
        "query login: uid, mail or cn": "login filter on `uid`, `mail` or `cn`",
        "query login within a group": "login filter that requires a group",
        "query groups of a user": "a user's groups",
        "query 150 members of a group": "a group's 150 members",
        "query people picker: prefix": "people picker, prefix",
        "query people picker: substring": "people picker, substring",
        "query people picker: two words": "people picker, two words",
        "query incremental sync, nothing new": "incremental sync without changes",
        "query full sync, paged": "full sync",
    },
    "Logins while leaders are killed": {
        "login_kills": "leaders killed",
        "logins_during_kills": "password logins",
        "failed_logins": "failed logins",
        "login_step_ms": "slowest login request, ms",
    },
    "Failover, ms: median of 5 (worst)": {
        "election_elected_ms": "T1: time until three new servers have a leader",
        "leader_killed_pause_ms": "T2: write pause after `kill -9` of the leader",
        "caught_up_kill_ms": "T2 under full load from 64 clients",
        "loaded_kill_ms": "T2 under full load, while a follower is catching up",
        "leader_cut_off_pause_ms": "T3: write pause after the leader is partitioned",
        "leader_cut_off_caught_up_ms": "T3: time to catch up after the partition heals",
        "leader_back_caught_up_ms": "T4: time for a killed leader to restart and catch up",
        "follower_away_caught_up_ms": "T5: time for a follower to restart and catch up from a snapshot",
        "follower_cut_off_pause_ms": "T5: longest write pause while a follower is partitioned",
        "follower_cut_off_caught_up_ms": "T5: time to catch up after the partition heals",
        "restart_ms": "time from restart to the first read after `kill -9` of all servers, measured once",
    },
    "Memory and disk with 100,000 users, MiB": {
        "memory_mib": "memory of all three servers under load",
        "search_index_mib": "search index on each server, built by the first search that needs it",
        "disk_mib": "allocated disk space on each server, including the log",
    },
    "gRPC, starting with 100,000 users": {
        "creates_1": "creates per second, 1 client",
        "creates_64": "creates per second, 64 clients",
        "create_ms": "p99 create latency with 64 clients, ms",
        "create_kib": "disk writes per create on all servers, KiB",
        "lookups_1": "lookups per second, 1 client",
        "lookups_64": "lookups per second, 64 clients",
        "stale_lookups": "stale lookups per second, 64 clients, in a separate run",
    },
    "Replication lag on a follower, ms": {
        "stale_p50_ms": "median",
        "stale_p99_ms": "p99",
        "stale_max_ms": "worst",
    },
}
# Figures that measured.json may lack. The table has no row for a missing one.
OPTIONAL = {"create_kib"}

# Passages of other pages. The braces have the names of their figures; a dot selects a part of a figure.
PASSAGES = {
    "README.md": [
        "**{leader_killed_pause_ms} ms** without writes after `kill -9` of the leader (median)",
        "**{failed_logins} of {logins_during_kills} logins failed** while {login_kills} leaders were killed",
        "**{memory_mib} MiB** of memory for all three servers",
    ],
    "docs/whitepaper.md": [
        "{stale_p50_ms} ms (median), {stale_p99_ms} ms (p99) and {stale_max_ms} ms (maximum)",
        "100,000 accounts take {disk_mib} MiB on disk",
        "a leader after {election_elected_ms} ms",
        "no writes for {leader_killed_pause_ms} ms |",
        "no writes for {leader_cut_off_pause_ms} ms; in sync {leader_cut_off_caught_up_ms} ms after it is back",
        "in sync {leader_back_caught_up_ms} ms after its start |",
        "in sync {follower_away_caught_up_ms} ms after its start, by snapshot",
    ],
}


def pages() -> dict[Path, str]:
    """Returns the text of each page, with the measured figures in it."""
    measured = json.loads((HERE / "measured.json").read_text())
    overview = TOP / "docs/benchmarks.md"
    before, _, rest = overview.read_text().partition(BEGIN)
    written = {overview: before + BEGIN + table(measured) + END + rest.partition(END)[2]}
    for name, passages in PASSAGES.items():
        text = (TOP / name).read_text()
        for passage in passages:
            text = quote(text, passage, measured["figures"])
        written[TOP / name] = text
    return written


def table(measured: dict[str, Any]) -> str:
    lines = [f"| On {measured['cores']} cores | Quorid | Others (ratio) |", "| --- | ---: | --- |"]
    for heading, rows in TABLE.items():
        lines.append(f"| **{heading}** | | |")
        for name, description in rows.items():
            if name in OPTIONAL and name not in measured["figures"]:
                continue
            figure = measured["figures"][name]
            worst = f" ({number(figure['worst'])})" if "worst" in figure else ""
            others = [
                f"{name} {number(it['value'])} ({it['ratio']:.2f})" for name, it in figure.get("others", {}).items()
            ]
            lines.append(f"| {description} | {number(figure['value'])}{worst} | {', '.join(others)} |")
    return "\n" + "\n".join(lines) + "\n\n"


def quote(text: str, passage: str, figures: dict[str, Any]) -> str:
    """Replaces the numbers in the only place of the text that reads like the passage. Its line breaks stay."""
    parts = re.split(r"{([\w.]+)}", passage)
    words, paths = parts[::2], parts[1::2]
    pattern = r"([\d,.]*\d)".join(re.escape(it).replace(r"\ ", r"\s+") for it in words)
    places = list(re.finditer(pattern, text))
    if len(places) != 1:
        raise ValueError(
            f"a page has {len(places)} passages like `{passage}`; adapt PASSAGES in tools/figures/pages.py"
        )
    for group, path in reversed(list(enumerate(paths, 1))):
        figure = figures
        for key in path.split("."):
            figure = figure[key]
        text = text[: places[0].start(group)] + number(figure["value"]) + text[places[0].end(group) :]
    return text


def number(value: float) -> str:
    """Writes a figure without decimals, or with two significant digits if it is a fraction below 10."""
    return f"{value:.2g}" if isinstance(value, float) and value < 9.95 else f"{value:,.0f}"
