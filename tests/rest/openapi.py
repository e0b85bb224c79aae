#!/usr/bin/env -S PYTHONPATH=tests python3
"""Tests the server against its OpenAPI document, with a generated client and with schemathesis.

    openapi.py                              runs both tests
    openapi.py client                       runs only the generated client
    openapi.py fuzz --examples 5            runs only schemathesis, with fewer requests per operation
    openapi.py fuzz --paths '^/apps'        tests only these operations
    openapi.py --can                        only installs the tools; exit code 77 if the tests cannot run here

Generated values become host names and URLs that the server contacts. So everything runs in a network namespace that
has only loopback, which needs root or user namespaces. Quorid is the program $QUORID, or target/debug/quorid.
"""

from __future__ import annotations

import argparse
import importlib
import json
import os
import shutil
import ssl
import subprocess
import sys
from pathlib import Path

import populated
from populated import APPS, PREFIX, Site

from testkit import environment, find_program
from testkit.checks import expect, report

UNSHARE = [
    *("setpriv", "--pdeathsig", "KILL", "unshare", *(["--map-root-user"] if os.geteuid() else [])),
    *("--net", "--pid", "--fork", "--kill-child", "--mount-proc"),
]
CHECKS = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance"
TOOLS = Path(sys.executable).parent


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("test", nargs="?", choices=["client", "fuzz"], help="test to run (both)")
    parser.add_argument("--examples", type=int, default=30, help="random requests per operation (30)")
    parser.add_argument("--paths", default=".", metavar="REGEX", help="paths that schemathesis tests (all)")
    parser.add_argument("--phases", default="coverage,fuzzing", help="phases of schemathesis (coverage,fuzzing)")
    parser.add_argument("--can", action="store_true", help="only check whether the tests can run")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.isolated:
        check_host()
        environment.enter("rest", install_only=arguments.can)
        variables = {name: value for name, value in os.environ.items() if not name.upper().endswith("_PROXY")}
        variables["QUORID"] = str(find_program())
        os.execvpe(UNSHARE[0], [*UNSHARE, sys.executable, "-sB", __file__, "--isolated", *sys.argv[1:]], variables)

    set_up_namespaces()
    with populated.start({}) as site:
        document = site.folder / "openapi.json"
        document.write_bytes(site.api.send("GET", "/openapi.json").body)
        if arguments.test != "fuzz":
            use_generated_client(site, document)
        if arguments.test != "client":
            options = ["--max-examples", str(arguments.examples), "--include-path-regex", arguments.paths]
            fuzz(site, document, [*options, "--phases", arguments.phases])


def check_host() -> None:
    if missing := [tool for tool in ("setpriv", "unshare", "mount", "ip") if not shutil.which(tool)]:
        environment.fail(f"not installed: {', '.join(missing)}", "apt-get install iproute2 util-linux", code=77)
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode:
        environment.fail("it needs root or user namespaces, for a network that has only loopback", code=77)


def set_up_namespaces() -> None:
    if os.getpid() != 1 or subprocess.check_output(["ip", "link", "show", "up"]).strip():
        environment.fail("this process is not in new namespaces; run it without --isolated")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # The host's resolvers, such as nscd, are reachable from any network namespace through their sockets.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)


def use_generated_client(site: Site, document: Path) -> None:
    package = site.folder / "generated"
    command: list[str | Path] = [TOOLS / "openapi-python-client", "generate", "--path", document, "--meta", "none"]
    settings = site.folder / "generator.json"
    # The default hooks only format the code.
    settings.write_text(json.dumps({"post_hooks": []}))
    subprocess.run([*command, "--output-path", package, "--config", settings, "--fail-on-warning"], check=True)
    report("openapi-python-client generates a client without warnings")

    sys.path.insert(0, str(site.folder))
    models = importlib.import_module("generated.models")
    client = importlib.import_module("generated").AuthenticatedClient(
        site.api.origin + PREFIX,
        token=site.api.token,
        verify_ssl=ssl.create_default_context(cafile=site.cluster.authority),
    )
    user = models.CreateUserRequest(username="generated", full_name="Before", email="generated@corp.test")
    app = models.AppInput(name="generated-app", preset="grafana", url="https://generated.test", groups=["staff"])
    for kind, new, patch, field, kept in [
        ("user", user, models.UserPatch(full_name="After"), "full_name", "email"),
        ("app", app, models.AppPatch(display_name="After"), "display_name", "url"),
    ]:
        create, get, update, delete = (
            importlib.import_module(f"generated.api.{kind}s.{verb}_{kind}").sync_detailed
            for verb in ("create", "get", "update", "delete")
        )
        created = create(client=client, body=new, idempotency_key=f"create {kind}")
        assert created.status_code == 201, created.content
        report(f"the client creates the {kind}")
        name = created.parsed.id
        read = get(name, client=client).parsed
        expect("it reads it", getattr(read, kept), getattr(new, kept))
        updated = update(name, client=client, body=patch, if_match=read.etag).parsed
        expect("it patches it", (getattr(updated, field), getattr(updated, kept)), ("After", getattr(new, kept)))
        expect("it parses an error", delete(name, client=client, if_match=read.etag).parsed.reason, "ETAG_MISMATCH")
        expect("it deletes it", delete(name, client=client).status_code, 204)
        expect("it finds it gone", get(name, client=client).parsed.status, 404)


def fuzz(site: Site, document: Path, options: list[str]) -> None:
    variables = os.environ | {
        "SCHEMATHESIS_HOOKS": str(Path(__file__).resolve().with_name("schemathesis_hooks.py")),
        "EXISTING_NAMES": json.dumps(existing_names(site)),
    }
    command: list[str | Path] = [
        *(TOOLS / "schemathesis", "run", document, "--url", site.api.origin + PREFIX, "--checks", CHECKS),
        *("--tls-verify", site.cluster.authority, "--header", f"Authorization: Bearer {site.api.token}"),
        # With more workers, Python 3.11 may fail as it reads code (python/cpython#106905).
        *("--workers", "1", "--request-timeout", "60", "--no-shrink", "--continue-on-failure"),
        *("--generation-with-security-parameters", "false", "--suppress-health-check", "all"),
        *("--warnings", "off", "--no-color", *options),
    ]
    variables.pop("REQUESTS_CA_BUNDLE", None)
    result = subprocess.run(command, cwd=site.folder, env=variables, check=False)
    expect("schemathesis finds no 5xx and no response outside the document", result.returncode, 0)
    # Otherwise, every request from some point on was merely denied.
    site.api.connection.close()
    expect("the token is still an admin's", site.api.send("GET", "/providers").status, 200)


def existing_names(site: Site) -> dict[str, list[str] | list[int]]:
    """Returns what schemathesis should aim at. The token's own account and group are not among it."""
    api = site.api
    api.call("POST", "/users", {"username": "gone", "full_name": "Gone"})
    api.call("POST", "/groups", {"name": "gone"})
    deleted_user, deleted_group = api.get("/users/gone")["id"], api.get("/groups/gone")["id"]
    api.call("DELETE", "/users/gone")
    api.call("DELETE", "/groups/gone")
    token = api.call("POST", "/service-accounts/backup/tokens", {})
    secret = api.call("POST", "/apps/wiki/secrets", {})
    # IDs still work after a PATCH has renamed the object.
    users = [user["id"] for user in api.get("/users")["users"]]
    groups = [api.get(f"/groups/{name}")["id"] for name in ("staff", "engineers", "sales")]
    apps = [app["name"] for app in APPS]
    return {
        "users": users,
        "user": users,
        "member": users,
        "members": users,
        "service-accounts": [api.get("/service-accounts/backup")["id"], "reports"],
        "groups": groups,
        "apps": apps,
        "app": apps,
        "providers": ["k8s"],
        "provider": ["k8s"],
        "sources": ["hr", "corp"],
        "provisioning-targets": ["wiki"],
        "protocol": ["scim", "webhook"],
        "deleted-accounts": [deleted_user],
        "deleted-groups": [deleted_group],
        "reserved-names": ["gone"],
        "servers": list(site.cluster.ports),
        "changes": [change["revision"] for change in api.get("/changes")["changes"]],
        "id": [token["id"], secret["id"]],
    }


if __name__ == "__main__":
    main()
