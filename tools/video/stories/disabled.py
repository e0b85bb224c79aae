#!/usr/bin/env -S PYTHONPATH=tests python3
"""A user tries all her credentials on every server, before and after an admin disables her account.

    disabled.py FILE     prints the answers, and writes their counts as JSON
    disabled.py --can    only checks whether it can run here: exit code 77 if not

The program is $QUORID, or target/debug/quorid. Needs `ldapwhoami`. Caddy is installed as for `make sso-test`.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import show

from testkit import Cluster, Processes, environment, find_program, programs
from testkit.apps.forward_auth import Caddy
from testkit.oidc_client import PASSWORD, LoginClient, Response, set_up

# Uses a credential at the server with this index. Returns whether it is accepted.
Attempt = Callable[[int], bool]
ANSWERS = {True: "\x1b[32maccepted\x1b[0m    ", False: "\x1b[31mdenied\x1b[0m      "}
# Exit code of `ldapwhoami` for invalid credentials (RFC 4511).
INVALID_CREDENTIALS = 49


def main() -> None:
    programs.install()
    if Caddy.missing() or not shutil.which("ldapwhoami"):
        environment.fail("Caddy or ldapwhoami is not installed", "micromamba, and apt-get install ldap-utils", code=77)
    if "--can" in sys.argv:
        return
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(find_program(), processes) as cluster,
    ):
        attempts = log_in(cluster)
        caddy = Caddy(cluster, Path(folder))
        caddy.start()
        caddy.begin()
        caddy.browser.submit(name="ana", password=PASSWORD)
        before = try_all("ana is logged in", cluster, attempts, caddy)
        show.command("quorid user disable ana")
        for line in cluster.run("user", "disable", "ana").splitlines():
            show.text(line)
        after = try_all("The next requests", cluster, attempts, caddy)
    figures = {"attempts": len(before), "accepted_before": sum(before), "accepted_after": sum(after)}
    Path(sys.argv[1]).write_text(json.dumps(figures))


def log_in(cluster: Cluster) -> dict[str, Attempt]:
    """Creates ana and her credentials. Returns a use of each."""
    provider = set_up(cluster, "wiki")
    cluster.run("create", "ana", "Ana Lima", "--password-stdin", typed=PASSWORD)
    cluster.run("group", "create", "engineers")
    cluster.run("group", "add", "engineers", "ana")
    token = cluster.run("token", "create", "ana").strip()
    clients = [LoginClient(provider, index) for index in range(len(provider.ports))]
    session = clients[0].log_in("ana")
    tokens = clients[0].open_app(session)

    def get(path: str, header: str, value: str) -> Attempt:
        return lambda index: is_accepted(clients[index].send("GET", path, headers={header: value}))

    return {
        "her password, via LDAP": lambda index: binds(cluster, index),
        "her console session": get("/console", "Cookie", session),
        "her personal access token": get("/scim/v2/Users?count=1", "Authorization", f"Bearer {token}"),
        "an app's access token": get(provider.userinfo_path, "Authorization", f"Bearer {tokens['access_token']}"),
        "an app's refresh token": lambda index: is_accepted(clients[index].refresh(tokens)),
    }


def is_accepted(response: Response) -> bool:
    # A refusal is a redirect to the login page, OAuth's `invalid_grant`, or a request for other credentials.
    if response.status not in (200, 303, 400, 401):
        sys.exit(f"error: unexpected answer {response.status}: {response.text}")
    return bool(response.status == 200)


def binds(cluster: Cluster, index: int) -> bool:
    name = "uid=ana,ou=people,dc=example,dc=org"
    command = ["ldapwhoami", "-x", "-H", f"ldaps://{cluster.ldap_addresses[index]}", "-D", name, "-w", PASSWORD]
    variables = {**os.environ, "LDAPTLS_CACERT": str(cluster.authority)}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False)
    if done.returncode not in (0, INVALID_CREDENTIALS):
        sys.exit(f"error: {done.stderr}")
    return done.returncode == 0


def try_all(title: str, cluster: Cluster, attempts: dict[str, Attempt], caddy: Caddy) -> list[bool]:
    """Prints a table with the answer of each server to each attempt, and returns the answers."""
    print(f"\n{show.INDENT}{show.BOLD}{title:36}{''.join(f'{name:12}' for name in cluster.ports)}{show.PLAIN}")
    answers: list[bool] = []

    def add_row(name: str, row: list[bool]) -> None:
        print(f"{show.INDENT}{name:36}{''.join(ANSWERS[it] for it in row)}", flush=True)
        answers.extend(row)

    for name, attempt in attempts.items():
        add_row(name, [attempt(index) for index in range(len(cluster.ports))])
    # Caddy asks any of the servers.
    add_row("a website behind Caddy", [caddy.refresh()])
    return answers


if __name__ == "__main__":
    main()
