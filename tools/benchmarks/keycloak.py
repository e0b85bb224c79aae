#!/usr/bin/env -S PYTHONPATH=tests python3
"""Time, peak memory and elections of `quorid migrate keycloak` for realms of several sizes.

    keycloak.py PROGRAM [--people 100000 1000000] [--again] [--cache-bytes BYTES]

The export is one file. Its people have random names and ids, a mail address, a password hash, one of 100 groups and a
role; every fifth has an authenticator app. For each size, three servers run as `quorid demo` starts them.
"""

from __future__ import annotations

import argparse
import base64
import json
import random
import signal
import sys
import tempfile
import time
import uuid
from pathlib import Path

from accounts import account
from import_memory import peak_memory_mib

from testkit import Cluster, Processes

GROUPS = 100


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="a build of quorid")
    parser.add_argument("--people", type=int, nargs="+", default=[100_000, 1_000_000], help="the sizes")
    parser.add_argument("--again", action="store_true", help="also measure a second run, which finds no change")
    parser.add_argument("--cache-bytes", type=int, help="the servers' setting `cache_bytes` (its default)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print("| people | run | seconds | MiB | elections |\n| --- | --- | --- | --- | --- |")
    for people in arguments.people:
        with (
            tempfile.TemporaryDirectory() as name,
            Processes(Path(name)) as processes,
            Cluster(arguments.program.resolve(), processes) as cluster,
        ):
            if arguments.cache_bytes:
                cluster.restart_with("cache_bytes", arguments.cache_bytes)
            cluster.run("sso", "init", cluster.issuer)
            export = Path(name) / "realm.json"
            write_realm(export, people)
            for run in ["first", "second"][: 1 + arguments.again]:
                cluster.leader()
                term = cluster.run_json("cluster", "leader")["term"]
                start = time.monotonic()
                peak = peak_memory_mib(cluster, ["migrate", "keycloak", str(export)])
                seconds = time.monotonic() - start
                elections = cluster.run_json("cluster", "leader")["term"] - term
                print(f"| {people:,} | {run} | {seconds:.0f} | {peak} | {elections} |", flush=True)


def write_realm(path: Path, people: int) -> None:
    realm = {
        "realm": "office",
        "roles": {"realm": [{"name": "employee"}]},
        "groups": [{"name": f"unit-{it}", "path": f"/unit-{it}"} for it in range(GROUPS)],
    }
    with path.open("w") as file:
        file.write(json.dumps(realm).removesuffix("}") + ', "users": [\n')
        for number in range(people):
            file.write(",\n" * bool(number) + json.dumps(user(number)))
        file.write("\n]}\n")


def user(number: int) -> dict[str, object]:
    person = account(number)
    value, salt, seed = (base64.b64encode(random.randbytes(it)).decode() for it in (64, 16, 15))
    password = credential(
        "password", {"value": value, "salt": salt}, {"hashIterations": 27_500, "algorithm": "pbkdf2-sha256"}
    )
    app = credential("otp", {"value": seed}, {"subType": "totp", "digits": 6, "period": 30})
    first, _, last = person["real_name"].partition(" ")
    return {
        "id": str(uuid.uuid4()),
        "username": person["login_name"],
        "enabled": True,
        "firstName": first,
        "lastName": last,
        "email": person["mail"],
        "emailVerified": True,
        "credentials": [password] if number % 5 else [password, app],
        "realmRoles": ["employee"],
        "groups": [f"/unit-{number % GROUPS}"],
    }


def credential(kind: str, secret: dict[str, str], data: dict[str, object]) -> dict[str, str]:
    return {"type": kind, "secretData": json.dumps(secret), "credentialData": json.dumps(data)}


if __name__ == "__main__":
    main()
