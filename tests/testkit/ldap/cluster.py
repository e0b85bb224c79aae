"""Three servers with LDAP, and the accounts and groups for the trials."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from testkit.ldap.stage import ADDRESSES, MEMORY
from testkit.paths import QUORID, TOP

# Built by `make ldap-test`, from tests/ldap/rust.
WITH_LDAP3 = TOP / "target/debug/with-ldap3"
HOME = MEMORY / "home"
# The password of every account but those that the pages name.
PASSWORD = "correct horse battery"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBmfVkfhWcKcSlTT3RiCEPlHfcTTFaqGSGw1rNHUhAXX"


class LdapCluster:
    """Three servers at the fixed addresses and ports that the pages name. They start only after `stage.enter`."""

    def __init__(self) -> None:
        self.servers: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> LdapCluster:
        certs = HOME / "certs"
        client = HOME / ".config/quorid"
        client.mkdir(parents=True)
        quorid("cert", "ca", "--out", certs)
        quorid("cert", "admin", "admin", "--ca", certs)
        for name, address in ADDRESSES.items():
            quorid("cert", "server", name, "--host", address, "--ca", certs)
        servers = ", ".join(f'"{address}:7400"' for address in ADDRESSES.values())
        (client / "client.toml").write_text(
            f'servers = [{servers}]\nca = "{certs}/ca.crt"\ncert = "{certs}/admin.crt"\nkey = "{certs}/admin.key"\n'
        )
        for name in ADDRESSES:
            self.start(name)
        return self

    def __exit__(self, *_: object) -> None:
        for server in self.servers.values():
            server.kill()
            server.wait()

    def start(self, name: str, join: bool = False) -> None:
        """Starts a server, also one that was killed; with `join`, an empty one that waits to be added."""
        address = ADDRESSES[name]
        peers = ", ".join(f'"{peer}={at}:7401,{at}:7400"' for peer, at in ADDRESSES.items())
        members = f"initial_servers = [{peers}]"
        if join:
            members = f'join = true\nclient_address = "{address}:7400"\npeer_address = "{address}:7401"'
        config = HOME / f"{name}.toml"
        config.write_text(f"""\
name = "{name}"
data_dir = "{HOME}/{name}"
client_listen = "{address}:7400"
peer_listen = "{address}:7401"
timing = "busy"
{members}

[tls]
ca = "certs/ca.crt"
cert = "certs/{name}.crt"
key = "certs/{name}.key"

[ldap]
listen = ["{address}:636", "{address}:389"]
base = "dc=example,dc=org"
""")
        with open(HOME / f"{name}.log", "a") as log:
            self.servers[name] = subprocess.Popen([QUORID, "serve", "--config", config], stderr=log, stdout=log)

    def kill(self, name: str) -> None:
        self.servers[name].kill()
        self.servers[name].wait()

    def lead(self, name: str) -> None:
        """Makes this server the leader."""
        if f'"{name}"' not in quorid("cluster", "leader", "--output", "json"):
            quorid("cluster", "transfer", name)

    def fill(self) -> None:
        """Creates the engineers ana, ben and dora, cleo, who is in no group, and eve, who is disabled."""
        person = ["--posix", "--password-stdin"]
        key = ["--set", f"ssh_public_key={KEY}"]
        quorid("create", "ana", "Ana Lima", *person, "--set", "mail=ana@example.org", *key, input=PASSWORD)
        quorid("create", "ben", "Ben Okri", *person, "--set", "mail=ben@example.org", input=PASSWORD)
        quorid("create", "cleo", "Cleo Moss", *person, "--set", "mail=cleo@example.org", input=PASSWORD)
        quorid("create", "dora", "Dora Lund", "--posix")
        quorid("create", "eve", "Eve Adler", *person, "--set", "disabled=true", input=PASSWORD)
        quorid("group", "create", "engineers", "--posix")
        quorid("group", "create", "developers", "--posix")
        # Whoever is a developer is an engineer.
        quorid("group", "add", "developers", "ben", "dora")
        quorid("group", "add", "engineers", "ana", "eve", "--group", "developers")


def quorid(*arguments: str | Path, input: str | None = None) -> str:
    """Runs a command as an operator, and returns its output."""
    env = {**os.environ, "HOME": str(HOME)}
    ended = subprocess.run([QUORID, *arguments], input=input, capture_output=True, text=True, env=env)
    if ended.returncode != 0:
        raise AssertionError(f"quorid {' '.join(map(str, arguments))}: {ended.stderr.strip()}")
    return ended.stdout
