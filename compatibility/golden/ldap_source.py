"""An LDAP server with simple binds, and searches by `and`, `or`, `not`, equality and presence."""

import uuid
from collections.abc import Iterator
from typing import BinaryIO

BASE = "dc=corp,dc=example"
READER = f"cn=reader,{BASE}"
READER_PASSWORD = "the-secret-of-the-reader-0123456789"
USER_PASSWORD = "known only at the source"

# BER tags, and result codes.
INTEGER, STRING, ENUMERATED, SEQUENCE, SET = 0x02, 0x04, 0x0A, 0x30, 0x31
BIND, BIND_DONE, SEARCH, SEARCH_ENTRY, SEARCH_DONE = 0x60, 0x61, 0x63, 0x64, 0x65
AND, OR, NOT, EQUAL, PRESENT = 0xA0, 0xA1, 0xA2, 0xA3, 0x87
SUCCESS, INVALID_CREDENTIALS = 0, 49

Entry = dict[str, list[str]]


class LdapSource:
    """Only the reader may search."""

    def __init__(self, entries: dict[str, Entry]) -> None:
        self._entries = entries

    def add_user(self, name: str, **attributes: list[str]) -> None:
        entry = {"objectClass": ["person", "inetOrgPerson"], "uid": [name], "sn": ["Corp"], "cn": [name]}
        self._add(user_dn(name), entry | attributes)

    def rename_user(self, name: str, new_name: str) -> None:
        self._entries[user_dn(new_name)] = self._entries.pop(user_dn(name)) | {"uid": [new_name]}

    def set_group(self, name: str, *members: str) -> None:
        entry = {"objectClass": ["groupOfNames"], "cn": [name], "member": list(map(user_dn, members))}
        self._add(f"cn={name},{BASE}", entry)

    def responses(self, connection: BinaryIO) -> Iterator[bytes]:
        """The messages that answer the requests of one connection."""
        is_reader = False
        while head := connection.read(2):
            head += connection.read(head[1] & 0x7F if head[1] & 0x80 else 0)
            (_, message_id), (operation, request), *_ = elements(connection.read(lengths(head)[1]))
            responses = []
            if operation == BIND:
                dn, password = (content.decode() for _, content in elements(request)[1:])
                is_reader = (dn, password) == (READER, READER_PASSWORD)
                is_user = dn in self._entries and password == USER_PASSWORD
                responses = [result(BIND_DONE, SUCCESS if is_reader or is_user else INVALID_CREDENTIALS)]
            elif operation == SEARCH:
                found = self._search(request, is_reader=is_reader)
                responses = [*map(search_entry, found, found.values()), result(SEARCH_DONE, SUCCESS)]
            yield b"".join(ber(SEQUENCE, ber(INTEGER, message_id), response) for response in responses)

    def _add(self, dn: str, entry: Entry) -> None:
        self._entries[dn] = entry | {"entryUUID": [str(uuid.uuid5(uuid.NAMESPACE_X500, dn))]}

    def _search(self, request: bytes, *, is_reader: bool) -> dict[str, Entry]:
        (_, base), *_, condition, _ = elements(request)
        if not base:
            return {"": {"namingContexts": [BASE]}}
        return {dn: entry for dn, entry in list(self._entries.items()) if is_reader and matches(entry, *condition)}


def user_dn(name: str) -> str:
    return f"uid={name},{BASE}"


def matches(entry: Entry, tag: int, content: bytes) -> bool:
    attributes = {name.lower(): [value.lower() for value in values] for name, values in entry.items()}
    if tag == PRESENT:
        return content.decode().lower() in attributes
    if tag == EQUAL:
        name, value = (text.decode().lower() for _, text in elements(content))
        return value in attributes.get(name, [])
    inner = [matches(entry, *condition) for condition in elements(content)]
    return {AND: all(inner), OR: any(inner), NOT: not any(inner)}[tag]


def search_entry(dn: str, entry: Entry) -> bytes:
    attributes = [ber(SEQUENCE, string(name), ber(SET, *map(string, values))) for name, values in entry.items()]
    return ber(SEARCH_ENTRY, string(dn), ber(SEQUENCE, *attributes))


def result(tag: int, code: int) -> bytes:
    return ber(tag, ber(ENUMERATED, bytes([code])), string(""), string(""))


def string(text: str) -> bytes:
    return ber(STRING, text.encode())


def ber(tag: int, *contents: bytes) -> bytes:
    content = b"".join(contents)
    length = bytes([len(content)]) if len(content) < 128 else b"\x82" + len(content).to_bytes(2, "big")
    return bytes([tag]) + length + content


def lengths(data: bytes) -> tuple[int, int]:
    """The lengths of the first element's head and content."""
    if not data[1] & 0x80:
        return 2, data[1]
    head = 2 + (data[1] & 0x7F)
    return head, int.from_bytes(data[2:head], "big")


def elements(data: bytes) -> list[tuple[int, bytes]]:
    """The tag and the content of each element."""
    found = []
    while data:
        head, length = lengths(data)
        found.append((data[0], data[head : head + length]))
        data = data[head + length :]
    return found
