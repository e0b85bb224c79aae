#!/usr/bin/env -S PYTHONPATH=tests python3
"""Sets and clears every field of every resource through each interface, and applies exports to new clusters.

    round_trips.py                         all resources, with a fixed seed
    round_trips.py --seed random           a new seed, which is printed
    round_trips.py --seed 7 /apps /email   only the resources whose paths begin like this

A new field of the API fails the test until round_trip_cases.py has values for it, or a reason why it has none.
Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import argparse
import csv
import io
import json
import random
import sys
import tempfile
import tomllib
from pathlib import Path

import populated
import round_trip_peers
from conventions import check, fail, failures, without
from populated import APPS, Api, Json
from round_trip_cases import APP, GROUP, USER, Case, Kind, Resource, Values
from round_trip_fields import Fields, fields
from round_trip_interfaces import MEMBERS, Apply, Cli, Console, Interface, Rest, apply, members, nested, secret_files

from testkit.checks import report


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", default="1", help="any text, or `random`")
    parser.add_argument("--rounds", type=int, default=4, help="minimum number of exports")
    parser.add_argument("--only-exports", action="store_true", help="do not test each field on its own")
    parser.add_argument("paths", nargs="*", default=["/"], metavar="PATH")
    arguments = parser.parse_args()
    seed = str(random.randrange(1 << 32)) if arguments.seed == "random" else arguments.seed
    print(f"seed {seed}", flush=True)
    with (
        tempfile.TemporaryDirectory() as folder,
        round_trip_peers.start(Path(folder)) as peers,
        populated.start(peers.environment) as site,
    ):
        test = Test(Values(random.Random(seed), site, peers), tuple(arguments.paths))
        if not test.resources():
            parser.error("no resource has such a path")
        test.check_coverage()
        test.create_resources()
        if not arguments.only_exports:
            test.set_and_clear()
        test.round_trips(arguments.rounds)
    if failures:
        sys.exit(f"error: {len(failures)} checks failed with the seed {seed}")


class Test:
    def __init__(self, values: Values, paths: tuple[str, ...]) -> None:
        self.values = values
        self.paths = paths
        self.rng = values.rng
        self.site = values.site
        self.document = self.site.api.get("/openapi.json")
        self.rest = Rest(self.site)
        self.interfaces = [self.rest, Cli(self.site), Apply(self.site), Console(self.site)]
        # The stored fields of each resource while it has only its base, by path.
        self.bases: dict[str, Json] = {}

    def resources(self) -> list[Resource]:
        return [resource for resource in self.values.resources() if resource.path.startswith(self.paths)]

    def fields(self, kind: Kind) -> Fields:
        found = fields(self.document, kind.collection, kind.template)
        return Fields(found.writable, found.stored.union(MEMBERS)) if kind is GROUP else found

    def check_coverage(self) -> None:
        """Checks that each field is set by a case and cleared by one, unless there is a reason."""
        resources = self.values.resources()
        for kind in {resource.kind.template: resource.kind for resource in resources}.values():
            known = self.fields(kind)
            given: set[str] = set()
            cleared: set[str] = set()
            for resource in resources:
                for case in resource.cases if resource.kind is kind else []:
                    base = nested(resource.base)
                    given |= nested(case.given).keys() | (base.keys() - known.stored)
                    cleared |= {key for key, value in nested(case.given).items() if not (value and base.get(key))}
            check(f"{kind.template}: fields without values", sorted(known.writable - given), sorted(kind.unset))
            check(f"{kind.template}: unknown fields", sorted(given - known.writable), [])
            check(
                f"{kind.template}: fields never cleared", sorted(known.stored & given - cleared), sorted(kind.required)
            )
        report("the cases were compared with the OpenAPI document")

    def create_resources(self) -> None:
        api = self.site.api
        # `quorid apply` would test these, but their servers do not exist.
        for path in (
            "/sources/corp",
            "/email",
            "/provisioning-targets/wiki/scim",
            "/provisioning-targets/wiki/webhook",
        ):
            api.call("DELETE", path)
        api.call("PATCH", "/sso/appearance", dict.fromkeys(without(api.get("/sso/appearance"), "etag")))
        for resource in self.resources():
            if resource.kind.collection:
                api.call("POST", resource.kind.collection, resource.identity | resource.base)
            else:
                api.call("PATCH", resource.path, resource.base)
            found = self.bases[resource.path] = self.read(api, resource)
            check(f"{resource.path}: new", found, self.expected(resource, Case(resource.base)))

    def set_and_clear(self) -> None:
        """Sets and clears each case on its own, through each interface that is meant to have its fields."""
        for resource in self.resources():
            failed_before = len(failures)
            used = set()
            for case in resource.cases:
                for interface in self.interfaces_for(resource, case):
                    self.set(interface, resource, case)
                    self.clear(interface, resource, case)
                    used.add(interface.name)
            if len(failures) == failed_before:
                report(
                    f"{resource.path}: {len(resource.cases)} cases are set and cleared via {', '.join(sorted(used))}"
                )

    def round_trips(self, rounds: int) -> None:
        """Copies random combinations to new clusters, until each case has been in one."""
        pending = {resource.path: set(range(len(resource.cases))) for resource in self.resources()}
        number = 0
        while number < rounds or any(pending.values()):
            number += 1
            failed_before = len(failures)
            chosen = [(resource, self.combine(resource, pending[resource.path])) for resource in self.resources()]
            for resource, case in chosen:
                self.set(self.rng.choice(self.interfaces_for(resource, case)), resource, case)
            try:
                self.copy(chosen, number)
            except (AssertionError, RuntimeError) as error:
                fail(f"export {number}: {error}")
            for resource, case in chosen:
                self.clear(self.rng.choice(self.interfaces_for(resource, case)), resource, case)
            if len(failures) == failed_before:
                report(f"export {number}: a new cluster gets the same resources")

    def combine(self, resource: Resource, pending: set[int]) -> Case:
        """Merges random cases that do not conflict, and removes their indexes from `pending`, which come first."""
        indexes = self.rng.sample(range(len(resource.cases)), len(resource.cases))
        indexes.sort(key=lambda index: index not in pending)
        merged = Case({})
        for index in indexes:
            case = resource.cases[index]
            if (not merged.given or self.rng.random() < (0.8 if index in pending else 0.5)) and not merged.conflicts(
                case
            ):
                merged = Case(merged.given | case.given, merged.implied | case.implied, merged.excludes + case.excludes)
                pending.discard(index)
        return merged

    def copy(self, chosen: list[tuple[Resource, Case]], number: int) -> None:
        """Exports the cluster, and compares it with a new one that gets the export. Odd rounds use the CLI."""
        api = self.site.api
        if number % 2:
            document = tomllib.loads(self.site.cluster.run("export", "--format", "toml"))
            users = users_in_csv(self.site.cluster.run("export", "--format", "csv"))
        else:
            document = api.get("/export?format=json")
            users = users_in_jsonl(api.send("GET", "/export/users?format=jsonl").body.decode())
        # The manual asks for these edits.
        del document["sso"]["issuer"]
        for resource, case in chosen:
            if files := secret_files(self.site, resource.base | case.given):
                find_entry(document, resource).update(files)
            if "saml_key" in case.given:
                exported = find_entry(document, resource).pop("saml_key", None)
                check(f"{resource.path}: exported saml_key", exported, case.given["saml_key"])

        resources = [resource for resource, _ in chosen]
        resources += [Resource(APP, {"name": app["name"]}, {}, []) for app in APPS]
        resources += [Resource(USER, {"username": name}, {}, []) for name in ("bo", "eli")]
        with populated.start_empty(self.values.peers.environment) as new:
            for resource in resources:
                if resource.identity:
                    check(f"{resource.path}: status before the copy", new.api.send("GET", resource.path).status, 404)
            imported = new.api.call("POST", "/imports", users.encode())
            assert not imported["rejected_count"], imported
            apply(new, document)
            for resource in resources:
                found, expected = (
                    without(self.read(site.api, resource), *resource.kind.uncopied) for site in (new, self.site)
                )
                check(f"{resource.path}: export {number}", found, expected)

    def interfaces_for(self, resource: Resource, case: Case) -> list[Interface]:
        return [
            interface for interface in self.interfaces if all(interface.offers(resource, key) for key in case.given)
        ]

    def set(self, interface: Interface, resource: Resource, case: Case) -> None:
        expected = self.expected(resource, case)
        if expected == self.bases[resource.path]:
            fail(f"{resource.path}: {case.given} changes nothing")
        whole = resource.base | case.given
        if not self.write(interface, resource, case.given, whole, expected):
            self.write(self.rest, resource, case.given, whole, expected)

    def clear(self, interface: Interface, resource: Resource, case: Case) -> None:
        stored = self.fields(resource.kind).stored
        keys = [key for key in case.given | case.implied if key.partition(".")[0] in stored]
        switches = {key: False for key in keys if case.given.get(key) is True and key in stored}
        changes = {key: resource.base.get(key, switches.get(key)) for key in keys}
        expected = self.bases[resource.path]
        if not self.write(interface, resource, changes, resource.base, expected):
            self.write(self.rest, resource, changes, resource.base, expected)
            # Later checks must not fail because of this one.
            self.bases[resource.path] = self.read(self.site.api, resource)

    def write(self, interface: Interface, resource: Resource, changes: Json, whole: Json, expected: Json) -> bool:
        """Makes a change, and returns whether the API then shows the expected fields."""
        what = f"{resource.path}: {interface.name}: {changes}"
        # A secret must be repeated whenever its destination changes.
        secrets = {key: value for key, value in resource.base.items() if key not in self.fields(resource.kind).stored}
        try:
            interface.write(resource, secrets | changes, whole)
        except (AssertionError, RuntimeError) as error:
            fail(f"{what}: {str(error).strip()}")
            return False
        found = self.read(self.site.api, resource)
        check(what, found, expected)
        return found == expected

    def read(self, api: Api, resource: Resource) -> Json:
        """Returns the stored fields, with a key `attributes.NAME` for each attribute."""
        # The server closes a connection that was idle during a slow command.
        api.connection.close()
        shown = api.get(resource.path) | (members(api, resource.path) if resource.kind is GROUP else {})
        found = {key: shown[key] for key in self.fields(resource.kind).stored}
        found |= {f"attributes.{name}": value for name, value in found.pop("attributes", {}).items()}
        return normalized(found)

    def expected(self, resource: Resource, case: Case) -> Json:
        stored = self.fields(resource.kind).stored
        values = {key: value for key, value in (case.given | case.implied).items() if key.partition(".")[0] in stored}
        return normalized(self.bases[resource.path] | values)


def normalized(values: Json) -> Json:
    """Sorts the lists that are sets, and trims the CA's PEM text as a form does."""
    result = dict(values)
    for key in values.keys() & {"groups", "roles", "scopes", "quirks", "lacks", *MEMBERS}:
        value = values[key]
        result[key] = {name: sorted(value[name]) for name in value} if isinstance(value, dict) else sorted(value)
    if values.get("ca"):
        result["ca"] = values["ca"].strip()
    return result


def find_entry(document: Json, resource: Resource) -> Json:
    assert resource.kind.table
    found = document[resource.kind.table]
    identity = resource.identity
    if "protocol" in identity:
        (found,) = [entry for entry in found if entry["app"] == identity["app"] and identity["protocol"] in entry]
    elif identity:
        (found,) = [entry for entry in found if entry["name"] == identity["name"]]
    entry: Json = found
    return entry


def users_in_csv(export: str) -> str:
    """Removes the service accounts, whose import would create apps and providers before `quorid apply` does."""
    reader = csv.DictReader(io.StringIO(export))
    output = io.StringIO()
    writer = csv.DictWriter(output, reader.fieldnames or [])
    writer.writeheader()
    writer.writerows(row for row in reader if row["kind"] != "service")
    return output.getvalue()


def users_in_jsonl(export: str) -> str:
    """Like `users_in_csv`, for JSON Lines."""
    return "\n".join(line for line in export.splitlines() if json.loads(line).get("kind") != "service")


if __name__ == "__main__":
    main()
