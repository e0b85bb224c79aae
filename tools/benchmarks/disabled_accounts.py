#!/usr/bin/env -S PYTHONPATH=tests python3
"""Whether a disabled account still gets tokens of an app, if the leader is killed right after it was disabled.

    disabled_accounts.py PROGRAM [--kills 100]

Three servers with TLS run as `quorid demo` starts them. Before each kill, a new person logs in to an app and is
disabled. Then their session, authorization code, refresh token and access token are tried at each remaining server.
The exit code is 1 if a server does not refuse one of them.
"""

from __future__ import annotations

import argparse
import signal
import sys
import tempfile
from pathlib import Path

from testkit import Cluster, Processes
from testkit.oidc_client import PASSWORD, REDIRECT_URI, LoginClient, Provider, Response, set_up


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="a build of quorid")
    parser.add_argument("--kills", type=int, default=100, help="how often the leader is killed (100)")
    arguments = parser.parse_args()
    # End the processes also if this one is asked to end.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with (
        tempfile.TemporaryDirectory() as folder,
        Processes(Path(folder)) as processes,
        Cluster(arguments.program.resolve(), processes) as cluster,
    ):
        provider = set_up(cluster)
        refused = sum(disable_and_kill(cluster, provider, f"person-{number}") for number in range(arguments.kills))
    print(f"{arguments.kills} leaders were killed. All {refused} requests for disabled accounts were refused.")


def disable_and_kill(cluster: Cluster, provider: Provider, person: str) -> int:
    """Disables a person who is logged in, and kills the leader. Returns the number of requests that were refused."""
    cluster.run("create", person, "Person", "--password-stdin", typed=PASSWORD)
    client = LoginClient(provider, 0)
    # This login shows that a code, a refresh token and an access token work while the account is enabled.
    session = client.log_in(person)
    tokens, address_with_code = client.open_app(session), client.authorize(session)
    bearer = {"Authorization": f"Bearer {tokens['access_token']}"}
    cluster.run("modify", person, "--set", "disabled=true")
    refused = 0
    with cluster.killed_leader():
        # Each client begins at another server. The one of the killed leader moves on to the next server.
        for client in [LoginClient(provider, number) for number in range(len(provider.ports))]:
            is_refused = {
                "refresh token": is_invalid_grant(client.refresh(tokens)),
                "authorization code": is_invalid_grant(client.redeem(address_with_code)),
                "access token": client.send("GET", provider.userinfo_path, headers=bearer).status == 401,
                "session": not client.authorize(session).startswith(REDIRECT_URI),
            }
            if accepted := [what for what, it in is_refused.items() if not it]:
                sys.exit(f"error: {person} is disabled, but a server did not refuse: {', '.join(accepted)}")
            refused += len(is_refused)
    return refused


def is_invalid_grant(response: Response) -> bool:
    return response.status == 400 and "invalid_grant" in response.text


if __name__ == "__main__":
    main()
