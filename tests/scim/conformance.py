#!/usr/bin/env -S PYTHONPATH=tests python3
"""Has three programs from PyPI test SCIM, as they know the standard: scim2-tester, scim-sanity and schemathesis.

    conformance.py          asks three servers of the program $QUORID, on this machine; takes about two minutes
    conformance.py --can    only installs what it needs, to see whether it can run here

What these programs object to has to be explained below, in EXPLAINED. The exit code is 1 if something is not, or is explained and
does not happen any more; and 77 if this cannot run here: no Python that fits, or no package index.
"""

import json
import os
import ssl
import subprocess
import sys
import tempfile
import time
import uuid
from datetime import datetime, timezone
from pathlib import Path

sys.dont_write_bytecode = True
from testkit import Cluster, Processes, environment, find_program  # noqa: E402

NAME, PASSWORD = "tester", "correct horse battery"
# For so long schemathesis makes up requests.
MADE_UP_S = 40

# By program and check, why it is right as it is.
EXPLAINED = {
    "scim2-tester: check_remove_attribute[User][displayName]": "everybody has a name to be shown: another one is made up",
    "scim2-tester: check_remove_attribute[User][active]": "who is not disabled is active",
    **{f"scim2-tester: check_add_attribute[{kind}][urn:ietf:params:scim:schemas:extension:quorid:2.0:{kind}:{name}]":
        "a value that is added to a list leaves the others there (RFC 7644, 3.5.2.1)"
        for kind, names in (("User", ["login_alias"]), ("Group", ["opens_app", "owned_by"]))
        for name in (*names, "source_attributes", "source_revocations")},
    **{f"scim2-tester: check_{verb}_attribute[Group][urn:ietf:params:scim:schemas:extension:quorid:2.0:Group:follows_claim]":
        "its group has a role, and so must not follow a claim" for verb in ("add", "replace")},
    **{f"scim2-tester: check_{verb}_attribute[Group][urn:ietf:params:scim:schemas:extension:quorid:2.0:Group:member_rule]":
        "its group has attributes that exclude a rule" for verb in ("add", "replace")},
    **{f"scim2-tester: check_{verb}_attribute[Group][urn:ietf:params:scim:schemas:extension:quorid:2.0:Group]":
        "apps are not SCIM resources, so opens_app has no $ref; each attribute has its own check" for verb in ("add", "replace")},
    "scim-sanity: PATCH /Groups/{id} add member": "it adds somebody who does not exist",
}

# What attributes take that are no text of any kind, by their names.
SAMPLES = {
    "preferredLanguage": lambda: "pt-BR",
    "timezone": lambda: "Europe/Lisbon",
    "home": lambda: "/home/ana",
    "shell": lambda: "/bin/sh",
    "valid_from": lambda: datetime(2020, 1, 1, tzinfo=timezone.utc),
    "expires": lambda: datetime(2099, 12, 31, 18, tzinfo=timezone.utc),
    "locked_until": lambda: datetime(2020, 1, 1, tzinfo=timezone.utc),
    "role": lambda: "reader",
    "grants": lambda: "billing:read",
    "longest_membership": lambda: "2h",
    "review_period": lambda: "90d",
    "follows_claim": lambda: "partner:groups=engineers",
    "ssh_public_key": lambda: "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBmfVkfhWcKcSlTT3RiCEPlHfcTTFaqGSGw1rNHUhAXX",
    # Who has a POSIX number has a name for POSIX, too; and what has the form of an id is no name.
    "userName": lambda: f"u{uuid.uuid4().hex[:24]}",
    "displayName": lambda: f"n{uuid.uuid4().hex[:24]}",
    # The only address of somebody is the main one.
    "primary": lambda: True,
    # An inactive user has the read-only attribute `holds`, which the tester takes for a wrong result of a later PATCH.
    "active": lambda: True,
}


def main():
    work = environment.target() / "scim"
    environment.enter("scim", "--can" in sys.argv[1:])
    work.mkdir(exist_ok=True)
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes, "--timing", "busy") as cluster,
    ):
        make_tester(cluster)
        # Any of them answers; this one does not lead.
        url, ca = f"{cluster.followers[0]}/scim/v2", str(cluster.authority)
        objections = {}
        for program in (tester, sanity, schemathesis):
            began = time.monotonic()
            found = program(url, ca, work)
            name = program.__doc__
            print(f"{name}: {len(found)} objections, {time.monotonic() - began:.0f} s", flush=True)
            objections |= {f"{name}: {check}": why for check, why in found.items()}
    judge(objections)


def make_tester(cluster):
    """An account that may do everything."""
    cluster.run("create", NAME, "--service", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "Testers", "--set", "role=operator")
    cluster.run("group", "add", "Testers", NAME)


def tester(url, ca, _work):
    """scim2-tester"""
    import httpx2
    from scim2_client.engines.httpx2 import SyncSCIMClient
    from scim2_tester import check_server, filling
    from scim2_tester.utils import Status

    usual = filling.get_random_example_value

    def example(context, path):
        name = str(path).rsplit(":", 1)[-1]
        value = SAMPLES[name]() if name in SAMPLES else usual(context, path)
        return "work" if value == "other" else value

    generate = filling.generate_random_value

    def fill(context, path, **limits):
        """Groups with all attributes have a role, and such a group must not follow a claim. Their members exclude a rule."""
        return None if str(path).endswith((":follows_claim", ":member_rule")) else generate(context, path, **limits)

    filling.get_random_example_value = example
    filling.generate_random_value = fill
    context = ssl.create_default_context(cafile=ca)
    with httpx2.Client(base_url=url, auth=(NAME, PASSWORD), verify=context, timeout=60) as client:
        testers = client.get("/Groups", params={"filter": 'displayName eq "Testers"'}).json()["Resources"][0]
        SAMPLES["may_join"] = SAMPLES["owned_by_group"] = lambda: testers["id"]
        results = check_server(SyncSCIMClient(client))
    if len(results) < 100:
        raise SystemExit(f"error: only {len(results)} checks were made: {results}")
    print(f"{len(results)} checks of scim2-tester", flush=True)
    return {it.id: it.reason for it in results if it.status in (Status.ERROR, Status.CRITICAL, Status.DEVIATION)}


def sanity(url, ca, _work):
    """scim-sanity"""
    from scim_sanity.probe.runner import run_probe_api

    report = run_probe_api(url, username=NAME, password=PASSWORD, ca_bundle=ca)
    print(f"{report['summary']['total']} checks of scim-sanity", flush=True)
    bad = [it for it in report["results"] if it["status"] in ("fail", "error", "warn")]
    return {it["name"]: it.get("message") for it in bad}


def schemathesis(url, ca, work):
    """schemathesis"""
    import requests

    session = requests.Session()
    # Whatever authorities and proxies this machine has for others.
    session.trust_env = False
    session.auth, session.verify = (NAME, PASSWORD), ca
    ids = {}
    for endpoint, name in (("Users", "userName"), ("Groups", "displayName")):
        made = session.post(f"{url}/{endpoint}", json={name: "somebody"})
        made.raise_for_status()
        ids[endpoint] = made.json()["id"]
    described = work / "openapi.json"
    described.write_text(json.dumps(openapi(session.get(f"{url}/Schemas").json()["Resources"], ids)))
    command = [
        *(Path(sys.executable).parent / "schemathesis", "run", described, "--url", url, "--tls-verify", ca),
        *("--auth", f"{NAME}:{PASSWORD}", "--checks", "not_a_server_error", "--max-time", str(MADE_UP_S)),
        # With more workers Python 3.11 may fail as it reads code (python/cpython#106905).
        *("--phases", "coverage,fuzzing", "--workers", "1", "--warnings", "off", "--no-color"),
        *("--suppress-health-check", "all", "--continue-on-failure"),
    ]
    environ = {name: value for name, value in os.environ.items() if name != "REQUESTS_CA_BUNDLE"}
    ended = subprocess.run(command, capture_output=True, text=True, cwd=work, env=environ)
    print("\n".join(ended.stdout.splitlines()[-12:]), flush=True)
    return {"not_a_server_error": ended.stdout + ended.stderr} if ended.returncode else {}


def openapi(schemas, ids):
    """The addresses of resources and what they take, as schemathesis reads it."""
    def kind(attribute):
        parts = attribute.get("subAttributes", [])
        simple = {"boolean": "boolean", "integer": "integer"}.get(attribute["type"], "string")
        value = {"type": "object", "properties": {it["name"]: kind(it) for it in parts}} if parts else {"type": simple}
        return {"type": "array", "items": value} if attribute["multiValued"] else value

    def resource(name):
        own = [it for it in schemas if it["id"].endswith(f":{name}")]
        properties = {}
        for schema in own:
            attributes = {it["name"]: kind(it) for it in schema["attributes"]}
            if ":core:" in schema["id"]:
                properties |= attributes
            else:
                properties[schema["id"]] = {"type": "object", "properties": attributes}
        return {"type": "object", "properties": properties}

    def takes(body):
        return {"requestBody": {"required": True, "content": {"application/scim+json": {"schema": body}}}}

    text, number = {"type": "string"}, {"type": "integer"}
    answer = {"responses": {"default": {"description": "whatever is no server's fault"}}}
    paths = {}
    for endpoint, of in (("Users", "User"), ("Groups", "Group")):
        names = sorted(resource(of)["properties"])
        operation = {
            "type": "object",
            "required": ["op"],
            "properties": {
                "op": {"enum": ["add", "replace", "remove", "Add"]},
                "path": {"enum": [*names, "emails[type eq \"work\"].value", "members[value eq \"x\"]", "name.givenName"]},
                "value": {"anyOf": [text, {"type": "boolean"}, resource(of), {"type": "array", "items": text}]},
            },
        }
        patch = {"type": "object", "properties": {"Operations": {"type": "array", "items": operation}}}
        filters = [f'{name} {by} "a"' for name in names for by in ("eq", "sw", "gt")]
        query = {
            "filter": {"anyOf": [text, {"enum": filters}]}, "sortBy": {"enum": names}, "sortOrder": text,
            "startIndex": number, "count": number, "cursor": text, "attributes": text, "excludedAttributes": text,
        }
        which = {"in": "path", "name": "id", "required": True, "schema": {"enum": [ids[endpoint], str(uuid.uuid4()), "x"]}}
        paths[f"/{endpoint}"] = {
            "get": {**answer, "parameters": [{"in": "query", "name": name, "schema": it} for name, it in query.items()]},
            "post": {**answer, **takes(resource(of))},
        }
        paths[f"/{endpoint}/{{id}}"] = {
            "parameters": [which], "get": answer,
            "put": {**answer, **takes(resource(of))}, "patch": {**answer, **takes(patch)},
        }
    return {"openapi": "3.0.2", "info": {"title": "SCIM", "version": "2.0"}, "paths": paths}


def judge(objections):
    for check, why in objections.items():
        print(f"\n{check}\n    {why}\n    " + (f"explained: {EXPLAINED[check]}" if check in EXPLAINED else "NOT EXPLAINED"))
    if bad := objections.keys() - EXPLAINED.keys():
        sys.exit(f"\nerror: without an explanation: {', '.join(sorted(bad))}")
    if idle := EXPLAINED.keys() - objections.keys():
        sys.exit(f"\nerror: explained, and not objected to any more: {', '.join(sorted(idle))}")
    print("\nok: nothing is left without an explanation")


if __name__ == "__main__":
    main()
