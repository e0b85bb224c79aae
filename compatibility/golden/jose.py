"""Encoding and signatures of JSON web tokens. The program `openssl` makes and verifies them."""

import base64
import json
import subprocess
import tempfile
from pathlib import Path


def is_signed(key: dict[str, str], message: bytes, signature: bytes) -> bool:
    """Whether a JSON web key of RS256 or ES256 has signed the message."""

    def der(tag: int, content: bytes) -> bytes:
        size = len(content)
        return bytes([tag]) + (bytes([size]) if size < 128 else b"\x82" + size.to_bytes(2, "big")) + content

    def numbers(*values: bytes) -> bytes:
        short = [it.lstrip(b"\0") for it in values]
        return der(0x30, b"".join(der(2, b"\0" * (it[0] >> 7) + it) for it in short))

    if key["kty"] == "RSA":
        kind, public = "06092a864886f70d0101010500", numbers(decoded(key["n"]), decoded(key["e"]))
    else:
        kind, public = "06072a8648ce3d020106082a8648ce3d030107", b"\4" + decoded(key["x"]) + decoded(key["y"])
        signature = numbers(signature[:32], signature[32:])
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "key").write_bytes(der(0x30, der(0x30, bytes.fromhex(kind)) + der(3, b"\0" + public)))
        Path(directory, "signature").write_bytes(signature)
        command = ["openssl", "dgst", "-sha256", "-keyform", "DER", "-verify", "key", "-signature", "signature"]
        return subprocess.run(command, input=message, cwd=directory, capture_output=True, check=False).returncode == 0


def signed(key: Path, algorithm: str, claims: object, **header: object) -> str:
    """A token that the private key in this file has signed, by RS256 or ES256."""
    header |= {"alg": algorithm, "kid": "1"}
    text = ".".join(encoded(json.dumps(part).encode()) for part in (header, claims))
    signature = subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode())
    if algorithm == "ES256":
        numbers = signature[4 : 4 + signature[3]], signature[6 + signature[3] :]
        signature = b"".join(number.lstrip(b"\0").rjust(32, b"\0") for number in numbers)
    return f"{text}.{encoded(signature)}"


def key_set(key: Path) -> object:
    """The public key set for the private RSA key of 2,048 bits in this file."""
    der = subprocess.check_output(["openssl", "pkey", "-in", key, "-pubout", "-outform", "DER"])
    return {"keys": [{"kty": "RSA", "kid": "1", "alg": "RS256", "n": encoded(der[-261:-5]), "e": "AQAB"}]}


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
