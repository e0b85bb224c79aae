"""Notes the items of a running cluster, with commands written as in a shell."""

import shlex
from collections.abc import Callable

from answers import Json
from integrations import note_settled
from stored_cluster import StoredCluster


class Items:
    """Items whose names share a prefix."""

    def __init__(self, cluster: StoredCluster, prefix: str) -> None:
        self.cluster = cluster
        self.prefix = prefix

    def note(self, name: str, read: Callable[..., Json], *arguments: object) -> None:
        self.cluster.note(self.prefix + name, read, *arguments)

    def note_settled(self, name: str, read: Callable[..., Json], *arguments: object) -> None:
        note_settled(self.cluster, self.prefix + name, read, *arguments)

    def json(self, line: str, user: str | None = None) -> list[Json]:
        return self.cluster.json(*command(line, user))

    def exit_code(self, line: str, user: str | None = None) -> int:
        return self.cluster.attempt(*command(line, user)).returncode


def command(line: str, user: str | None) -> list[str]:
    """Arguments that run a command as this user, or with the admin certificate."""
    return shlex.split(line) + (["--user", user, "--user-password-file", "password"] if user else [])
