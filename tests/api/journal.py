"""The API that the trials of keys, agents and DPoP share, with one person who may call it and one who may not."""

from __future__ import annotations

from typing import Any

import jwt

from clients import Person, add_person
from testkit import Cluster

NAME = "journal"
ADDRESS = "https://journal.example.org/mcp"
SCOPE = "journal:read"
GROUP = "auditors"


class Journal:
    """Registers the API. Its persons keep their sessions, so each types a password once."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        cluster.run("group", "create", GROUP)
        cluster.run("app", "create", NAME, "--api", ADDRESS, "--scope", f"{SCOPE}={GROUP}")
        self.member_id = add_person(cluster, "mia", GROUP)
        self.member = Person(cluster, "mia")
        add_person(cluster, "otto")
        self.outsider = Person(cluster, "otto")
        self._keys = jwt.PyJWKClient(f"{cluster.issuer}/oauth2/jwks")

    def verify(self, token: str) -> dict[str, Any]:
        """Returns the claims of an access token for this API. Raises `jwt.PyJWTError` for any other."""
        key = self._keys.get_signing_key_from_jwt(token)
        return dict(jwt.decode(token, key, ["ES256"], issuer=self.cluster.issuer, audience=ADDRESS, leeway=10))
