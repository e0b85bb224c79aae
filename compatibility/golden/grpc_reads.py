"""Reads the recorded facts that commands do not print via gRPC: actors, their addresses, and deleted objects."""

import base64
import subprocess
import tomllib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from answers import Json

from testkit import wait_for
from testkit.processes import PATIENCE_S

# The values of a protobuf message, by field number.
Message = defaultdict[int, list[Json]]

# Field numbers of `Account` and `Group`.
ID = 2
ACCOUNT_ACTORS = {"create_address": 6, "update_address": 8, "create_actor": 13, "update_actor": 14}
GROUP_ACTORS = {"create_address": 5, "update_address": 7, "create_actor": 11, "update_actor": 12}


class GrpcReads:
    """Calls with the credentials of a command, because only admins see addresses."""

    def __init__(self, ports: list[int], environment: dict[str, str], command: Sequence[str]) -> None:
        self.ports = ports
        self.environment = environment
        path = Path(environment["QUORID_CONFIG"])
        config = tomllib.loads(path.read_text())
        self.options = ["--cacert", path.parent / config["ca"]]
        if "--user" in command:
            user = command[command.index("--user") + 1]
            secret = Path(environment["HOME"], command[command.index("--user-password-file") + 1]).read_text()
            credentials = base64.b64encode(f"{user}:{secret.strip()}".encode()).decode()
            self.options += ["--header", f"authorization: Basic {credentials}"]
        else:
            self.options += ["--cert", path.parent / config["cert"], "--key", path.parent / config["key"]]

    def complete(self, lines: list[Json]) -> list[Json]:
        """Adds the facts to translated lines, if these are accounts, groups or deleted objects."""
        first = lines[0] if lines and isinstance(lines[0], dict) else {}
        if "object_kind" in first:
            facts = dict(map(deleted_object, self.pages("Deleted/ListDeleted")))
        elif "has_password" in first and "create_actor" not in first:
            facts = self.actors("Account", ACCOUNT_ACTORS, lines)
        elif "group_name" in first and "etag" in first:
            facts = self.actors("Group", GROUP_ACTORS, lines)
        else:
            return lines
        return [line | facts.get(line["id"], {}) for line in lines]

    def actors(self, kind: str, fields: dict[str, int], lines: list[Json]) -> dict[str, Json]:
        if len(lines) == 1:
            name = f"{kind.lower()}s/{lines[0]['id']}"
            objects = [self.call(f"{kind}s/Get{kind}", string_field(1, name))]
        else:
            objects = list(self.pages(f"{kind}s/List{kind}s"))
        return {text(found, ID): texts(found, fields) for found in objects}

    def pages(self, method: str) -> Iterator[Message]:
        page_token = ""
        while True:
            # Field 1 is the page size, 1,000.
            page = self.call(method, b"\x08" + varint(1000) + string_field(2, page_token))
            yield from map(decode, page[1])
            if not (page_token := text(page, 2)):
                return

    def call(self, method: str, request: bytes) -> Message:
        """Tries each server, because only the leader responds with a message. curl runs on the program's clock."""
        curl = ["curl", "--disable", "--silent", "--http2", "--noproxy", "*", "--data-binary", "@-", *self.options]
        curl += ["--header", "content-type: application/grpc"]
        frame = b"\0" + len(request).to_bytes(4) + request
        response = b""

        def responds(port: int) -> bool:
            nonlocal response
            command = [*curl, f"https://127.0.0.1:{port}/quorid.v1.{method}"]
            response = subprocess.run(
                command, input=frame, env=self.environment, capture_output=True, timeout=PATIENCE_S, check=False
            ).stdout
            return bool(response)

        wait_for(lambda: any(map(responds, self.ports)), f"a response to {method}")
        return decode(response[5:])


def deleted_object(deleted: Message) -> tuple[str, Json]:
    """The ID and the fields of the account or group in a `DeletedObject`."""
    if deleted[1]:
        found = decode(deleted[1][0])
        facts = texts(found, ACCOUNT_ACTORS | {"real_name": 4, "etag": 10}) | {"has_password": bool(found[9])}
        facts |= {"create_time": time(found, 5), "update_time": time(found, 7), "attributes": attributes(found[11])}
    else:
        found = decode(deleted[2][0])
        facts = texts(found, GROUP_ACTORS | {"etag": 8})
        facts |= {"create_time": time(found, 4), "update_time": time(found, 6), "attributes": attributes(found[9])}
    return text(found, ID), facts


def attributes(encoded: list[bytes]) -> dict[str, list[str]]:
    return {text(row, 1): [value.decode() for value in row[2]] for row in map(decode, encoded)}


def texts(message: Message, fields: dict[str, int]) -> dict[str, Json]:
    return {key: text(message, number) for key, number in fields.items()}


def text(message: Message, number: int) -> str:
    return b"".join(message[number]).decode()


def time(message: Message, number: int) -> str:
    stamp = decode(message[number][0])
    return timestamp(sum(stamp[1]) * 1000 + sum(stamp[2]) // 1_000_000)


def timestamp(time_ms: int) -> str:
    """Formats a time as commands do."""
    seconds = datetime.fromtimestamp(time_ms // 1000, UTC).strftime("%Y-%m-%dT%H:%M:%S")
    return f"{seconds}.{time_ms % 1000:03}Z".replace(".000", "")


def decode(encoded: bytes) -> Message:
    """Decodes a message that has only varints and length-delimited fields."""
    stream = iter(encoded)

    def read_varint(byte: int) -> int:
        return byte if byte < 0x80 else byte & 0x7F | read_varint(next(stream)) << 7

    message: Message = defaultdict(list)
    for first in stream:
        number, wire_type = divmod(read_varint(first), 8)
        assert wire_type in (0, 2), f"field {number} has wire type {wire_type}"
        value = read_varint(next(stream))
        message[number].append(bytes(next(stream) for _ in range(value)) if wire_type else value)
    return message


def string_field(number: int, value: str) -> bytes:
    return varint(number << 3 | 2) + varint(len(value.encode())) + value.encode()


def varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)
