"""Passkeys in software."""

import hashlib
import json
import struct
import subprocess
import tempfile
from pathlib import Path

from answers import Json
from jose import encoded
from stored_cluster import StoredCluster

# This name is only sent in headers and signed, never looked up.
HOST = "id.example.org"
ISSUER = f"https://{HOST}"
# Flags of each stored passkey: present (1), verified (4), synced (24).
FLAGS = {"ES256": 1 | 4, "Ed25519": 1 | 4 | 24, "RS256": 1}


class Passkey:
    """An authenticator whose key is a file beside the data."""

    def __init__(self, cluster: StoredCluster, algorithm: str) -> None:
        self.cluster, self.algorithm = cluster, algorithm
        self.file = cluster.directory / f"passkey-{algorithm}.pem"
        self.id = hashlib.sha256(algorithm.encode()).digest()

    def assertion(self, options: Json, count: int) -> str:
        client = json.dumps({"type": "webauthn.get", "challenge": options["challenge"], "origin": ISSUER}).encode()
        data = hashlib.sha256(HOST.encode()).digest() + struct.pack(">BI", FLAGS[self.algorithm], count)
        with tempfile.NamedTemporaryFile() as signed:
            Path(signed.name).write_bytes(data + hashlib.sha256(client).digest())
            signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.file, "-in", signed.name)
        response = {
            "clientDataJSON": encoded(client),
            "authenticatorData": encoded(data),
            "signature": encoded(signature),
            "userHandle": self.cluster.kept["user handle"],
        }
        return json.dumps({"id": encoded(self.id), "type": "public-key", "response": response})


def openssl(*arguments: str | Path) -> bytes:
    return subprocess.run(["openssl", *arguments], capture_output=True, check=True).stdout
