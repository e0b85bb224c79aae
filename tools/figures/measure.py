#!/usr/bin/env -S PYTHONPATH=tests python3
"""Runs the benchmarks for the table in docs/benchmarks.md, one after the other, in about 25 minutes.

    measure.py PROGRAM           writes measured.json and trace.json beside this file; draw.py makes the pages of them
    measure.py PROGRAM --again   continues a run that has failed: keeps the results of the benchmarks that have ended

PROGRAM is a release build. The machine must be idle. This needs root, the programs that Quorid is compared with, and
the load generator of tools/benchmarks/compare.sh. The complete results of each benchmark are kept in target/figures.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from typing import Any

from testkit import TOP, environment

HERE = Path(__file__).resolve().parent
# The result of a benchmark, as it writes it.
Result = dict[str, Any]
# A row of the table: `value`, and where it has them `worst` and `others`, the values and ratios of other programs.
Figure = dict[str, Any]
Figures = Iterator[tuple[str, Figure]]

# Runs of the demonstration on three hosts. Each gives one time for each failure.
TOURS = [f"tour-{number}" for number in range(1, 6)]
TURNS = "--rounds 3 --seconds 5 --json $RESULT"
# Shell commands that write their results to the file $RESULT.
BENCHMARKS = {
    "trace": "$QUORID demo --trace $RESULT",
    "bench": "$QUORID demo --bench --output json >$RESULT",
    "databases": "tools/benchmarks/compare.sh --tls-only --peers postgres,etcd,openldap"
    f" --cells create:1,create:64,lookup:1,lookup:64 {TURNS}",
    "ldap": f"tools/benchmarks/ldap.sh --tls-only --cells lookup:1,lookup:64,bind:64 {TURNS}",
    "queries": "tools/benchmarks/ldap_queries.py $QUORID --rounds 7 --json $RESULT",
    "sso": "tools/benchmarks/sso.py $QUORID --seconds 20 --rounds 3 --turn 5 --json >$RESULT",
    "tokens": "tools/benchmarks/tokens.py $QUORID --kinds client-credentials --json >$RESULT",
    "console": "tools/benchmarks/console.py $QUORID --requests 200 --json >$RESULT",
    **dict.fromkeys(TOURS, "deploy/hosts/demo.sh --record $RESULT"),
}
# Programs that Quorid is compared with or measured by, and their Debian packages.
PROGRAMS = {
    "pg_lsclusters": "postgresql",
    "etcd": "etcd-server",
    "etcdctl": "etcd-client",
    "slapd": "slapd",
    "ldapsearch": "ldap-utils",
    "glewlwyd": "glewlwyd",
    "wrk": "wrk",
}
# Largest share of the processors' time that other programs may use before a benchmark begins.
BUSY_MAX = 0.1
KIB, MIB = 1 << 10, 1 << 20


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="a release build of quorid")
    parser.add_argument("--again", action="store_true", help="keep the results of benchmarks that have ended")
    arguments = parser.parse_args()
    check_machine()
    program, folder = arguments.program.resolve(), environment.target() / "figures"
    if not arguments.again:
        shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True, exist_ok=True)
    results = {name: run(name, program, folder) for name in BENCHMARKS}
    measured = {
        "date": datetime.now(UTC).date().isoformat(),
        "version": subprocess.check_output([program, "--version"], text=True).strip(),
        "cores": len(os.sched_getaffinity(0)),
        "figures": figures(results),
    }
    (HERE / "measured.json").write_text(json.dumps(measured, indent=1) + "\n")
    shutil.copyfile(folder / "trace.json", HERE / "trace.json")


def check_machine() -> None:
    """Ends with 77 if a benchmark cannot run here."""
    path = f"{os.environ['PATH']}:/usr/sbin"
    if packages := [package for name, package in PROGRAMS.items() if not shutil.which(name, path=path)]:
        environment.fail("programs for the benchmarks are missing", f"apt-get install {' '.join(packages)}", code=77)
    if code := subprocess.run([TOP / "deploy/hosts/lab.sh", "--", "true"], check=False).returncode:
        sys.exit(code)


def run(name: str, program: Path, folder: Path) -> Result:
    """Returns the result of a benchmark. Runs it, unless the folder has its result."""
    file, unfinished = folder / f"{name}.json", folder / "unfinished"
    if not file.exists():
        wait_until_idle()
        print(f"=== {name}", flush=True)
        variables = {"PEERS": str(environment.target() / "release/examples/peers"), **os.environ}
        variables |= {"QUORID": str(program), "RESULT": str(unfinished)}
        # With an empty IFS, the shell does not split paths at spaces.
        if subprocess.run(["sh", "-c", f"IFS=; {BENCHMARKS[name]}"], cwd=TOP, env=variables, check=False).returncode:
            environment.fail(f"the benchmark `{name}` failed (see above); --again continues with it")
        unfinished.rename(file)
    result: Result = json.loads(file.read_text())
    return result


def wait_until_idle() -> None:
    """Waits up to a minute, because the system still writes the files of the previous benchmark."""
    for _ in range(30):
        busy_before, total_before = processor_ticks()
        time.sleep(2)
        busy, total = processor_ticks()
        share = (busy - busy_before) / (total - total_before)
        if share <= BUSY_MAX:
            return
    environment.fail(f"other programs use {share:.0%} of the processors", "an idle machine; then continue by --again")


def processor_ticks() -> tuple[int, int]:
    """Returns the time for which the processors were not idle since the system started, and the whole time."""
    ticks = [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]
    return sum(ticks) - ticks[3], sum(ticks)


def figures(results: dict[str, Result]) -> dict[str, Figure]:
    return {
        **dict(of_databases(results["databases"])),
        **dict(of_bench(results["bench"])),
        **dict(of_ldap(results["ldap"])),
        **dict(of_queries(results["queries"])),
        **dict(of_sso(results["sso"])),
        "machine_tokens": {"value": results["tokens"]["client-credentials"]["per_second"]},
        "console_ms": {"value": max(page["p99_ms"] for page in results["console"]["pages"])},
        **dict(of_tours([results[name] for name in TOURS])),
        **{
            f"stale_{name}_ms": {"value": us / 1000}
            for name, us in results["trace"]["write"]["follower_lag_us"].items()
        },
    }


def of_databases(result: Result) -> Figures:
    shown = {"PostgreSQL with TLS": "PostgreSQL", "etcd": "etcd", "OpenLDAP": "OpenLDAP"}
    for cell in result["cells"]:
        yield f"{cell['kind']}s_{cell['clients']}", of_cell(cell, shown)
    yield "create_ms", {"value": result["costs"]["p99 of creates, ms, 64 clients"][0]}
    written = dict(zip(result["names"], result["costs"]["bytes written for a create, 64 clients"], strict=True))
    # Only a block device counts its bytes.
    if all(written.values()):
        yield "create_kib", beside(written["Quorid"] / KIB, {shown[name]: written[name] / KIB for name in shown})
    memory = {name: used["mib"] for name, used in result["memory"]["before"].items()}
    yield "memory_mib", beside(memory["Quorid"], {shown[name]: memory[name] for name in shown})


def of_ldap(result: Result) -> Figures:
    for cell in result["cells"]:
        yield f"ldap_{cell['kind']}s_{cell['clients']}", of_cell(cell, {"OpenLDAP with TLS": "OpenLDAP"})


def of_queries(result: Result) -> Figures:
    yield "search_index_mib", {"value": result["index_mib"]}
    for name, cpu_ms in result["cpu_ms"].items():
        yield f"query {name}", beside(cpu_ms["Quorid"], {"OpenLDAP": cpu_ms["OpenLDAP"]})


def of_cell(cell: Result, shown: dict[str, str]) -> Figure:
    """Returns the rates of one load. `shown` has the programs to compare with, and their names in the table."""
    if any(cell["failed"]):
        environment.fail(f"requests failed: {cell}")
    others = zip(cell["names"][1:], cell["medians"][1:], cell["ratios"], strict=True)
    compared = {shown[name]: {"value": rate, "ratio": ratio} for name, rate, ratio in others if name in shown}
    return {"value": cell["medians"][0], "others": compared}


def beside(value: float, others: dict[str, float]) -> Figure:
    return {"value": value, "others": {name: {"value": it, "ratio": value / it} for name, it in others.items()}}


def of_bench(result: Result) -> Figures:
    loads = [(run["what"], run["found"]) for run in result["runs"]]
    rates = {what: it["per_second"] for what, it in loads if (it["clients"], it["connections"]) == (64, 4)}
    yield "stale_lookups", beside(rates["lookups, stale, any server"], {"linearizable": rates["lookups, linearizable"]})
    server = next(it for it in result["servers"] if it["leads"])
    yield "disk_mib", {"value": server["disk_bytes"] / MIB}
    yield "restart_ms", {"value": result["serves_after_kill_of_all_ms"]}
    yield "caught_up_kill_ms", median_and_worst(result["failover_ms"])
    yield "loaded_kill_ms", median_and_worst(result["failover_behind_ms"])


def of_sso(result: Result) -> Figures:
    for load in result["loads"]:
        own, other = load["providers"]["Quorid"], load["providers"]["Glewlwyd"]
        if own["failed"] or other["failed"]:
            environment.fail(f"requests failed: {load}")
        compared = {"Glewlwyd": {"value": other["per_second"], "ratio": other["ratio"]}}
        yield f"app_{load['load']}_{load['clients']}", {"value": own["per_second"], "others": compared}
    password = next(step for step in result["steps"] if step["step"] == "password")
    yield "password_ms", {"value": password["normal"]["p50_ms"]}
    yield "login_kills", {"value": result["kills"]}
    yield "logins_during_kills", {"value": result["logins_with_kills"]}
    yield "failed_logins", {"value": len(result["errors"])}
    yield "login_step_ms", {"value": max(step["with_kills"]["max_ms"] for step in result["steps"])}


def of_tours(tours: list[Result]) -> Figures:
    runs = [{chapter["name"]: chapter["figures"] for chapter in tour["chapters"]} for tour in tours]
    for chapter, name in [
        ("election", "elected_ms"),
        ("leader_killed", "pause_ms"),
        ("leader_cut_off", "pause_ms"),
        ("leader_cut_off", "caught_up_ms"),
        ("leader_back", "caught_up_ms"),
        ("follower_away", "caught_up_ms"),
        ("follower_cut_off", "pause_ms"),
        ("follower_cut_off", "caught_up_ms"),
    ]:
        yield f"{chapter}_{name}", median_and_worst([run[chapter][name] for run in runs])


def median_and_worst(times_ms: list[float]) -> Figure:
    return {"value": median(times_ms), "worst": max(times_ms)}


if __name__ == "__main__":
    main()
