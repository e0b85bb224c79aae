"""Second factors in software: passkeys, and the codes of an authenticator app."""

import hashlib
import json
import struct
import subprocess
import tempfile
from pathlib import Path
from typing import Self

from answers import Json
from cluster import Cluster
from jose import decoded, encoded

# This name is only sent in headers and signed, never looked up.
HOST = "id.example.org"
ISSUER = f"https://{HOST}"
# Options of `openssl genpkey`, and flags: present (1), verified (4), synced (24).
ALGORITHMS = {
    "ES256": (["EC", "-pkeyopt", "ec_paramgen_curve:P-256"], 1 | 4),
    "Ed25519": (["ED25519"], 1 | 4 | 24),
    "RS256": (["RSA", "-pkeyopt", "rsa_keygen_bits:2048"], 1),
}


class Passkey:
    """An authenticator whose key is a file beside the data."""

    def __init__(self, cluster: Cluster, algorithm: str) -> None:
        self.cluster, self.algorithm = cluster, algorithm
        self.file = cluster.directory / f"passkey-{algorithm}.pem"
        self.id = hashlib.sha256(algorithm.encode()).digest()

    def create(self) -> Self:
        openssl("genpkey", "-algorithm", *ALGORITHMS[self.algorithm][0], "-out", self.file)
        return self

    def attestation(self, options: Json) -> str:
        self.cluster.kept["user handle"] = options["user"]["id"]
        der = openssl("pkey", "-in", self.file, "-pubout", "-outform", "DER")
        key = {
            "ES256": {1: 2, 3: -7, -1: 1, -2: der[-64:-32], -3: der[-32:]},
            "Ed25519": {1: 1, 3: -8, -1: 6, -2: der[-32:]},
            "RS256": {1: 3, 3: -257, -1: der[-261:-5], -2: der[-3:]},
        }[self.algorithm]
        data = self.data(0, 64) + bytes(16) + struct.pack(">H", len(self.id)) + self.id + cbor(key)
        attestation = cbor({"fmt": "none", "attStmt": {}, "authData": data})
        return self.response(clientDataJSON=self.client_data("create", options), attestationObject=attestation)

    def assertion(self, options: Json, count: int) -> str:
        client, data = self.client_data("get", options), self.data(count)
        with tempfile.NamedTemporaryFile() as signed:
            Path(signed.name).write_bytes(data + hashlib.sha256(client).digest())
            signature = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.file, "-in", signed.name)
        handle = decoded(self.cluster.kept["user handle"])
        return self.response(clientDataJSON=client, authenticatorData=data, signature=signature, userHandle=handle)

    def data(self, count: int, more_flags: int = 0) -> bytes:
        flags = ALGORITHMS[self.algorithm][1] | more_flags
        return hashlib.sha256(HOST.encode()).digest() + struct.pack(">BI", flags, count)

    def client_data(self, action: str, options: Json) -> bytes:
        return json.dumps({"type": f"webauthn.{action}", "challenge": options["challenge"], "origin": ISSUER}).encode()

    def response(self, **parts: bytes) -> str:
        texts = {name: encoded(it) for name, it in parts.items()}
        return json.dumps({"id": encoded(self.id), "type": "public-key", "response": texts})


def cbor(value: int | str | bytes | dict[Json, Json]) -> bytes:
    def head(major: int, number: int) -> bytes:
        if number < 24:
            return bytes([major << 5 | number])
        return bytes([major << 5 | 24, number]) if number < 256 else struct.pack(">BH", major << 5 | 25, number)

    if isinstance(value, int):
        return head(0, value) if value >= 0 else head(1, -1 - value)
    if isinstance(value, dict):
        return head(5, len(value)) + b"".join(cbor(key) + cbor(it) for key, it in value.items())
    return head(2, len(value)) + value if isinstance(value, bytes) else head(3, len(value)) + value.encode()


def openssl(*arguments: str | Path) -> bytes:
    return subprocess.run(["openssl", *arguments], capture_output=True, check=True).stdout
