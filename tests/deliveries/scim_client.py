"""A small SCIM client, which changes Quorid and reads what receivers have."""

from __future__ import annotations

import http.client
import json
import ssl
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

Json = dict[str, Any]
TIMEOUT_S = 60


class RefusedError(Exception):
    """An answer that is no success."""


class Scim:
    """One SCIM server. Each request has a connection of its own."""

    def __init__(self, url: str, token: str, authority: Path | None = None) -> None:
        self.url, self.token = url, token
        self._tls = ssl.create_default_context(cafile=authority) if authority else None

    def send(self, method: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
        url = urlsplit(self.url)
        if self._tls:
            connection: http.client.HTTPConnection = http.client.HTTPSConnection(
                url.netloc, timeout=TIMEOUT_S, context=self._tls
            )
        else:
            connection = http.client.HTTPConnection(url.netloc, timeout=TIMEOUT_S)
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/scim+json"}
        try:
            connection.request(method, url.path + path, body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def ask(self, method: str, path: str, body: Json | None = None) -> Json:
        status, text = self.send(method, path, json.dumps(body).encode() if body else None)
        if status >= 300:
            raise RefusedError(f"{method} {path}: {status} {text!r}")
        answer: Json = json.loads(text or "{}")
        return answer

    def create(self, kind: str, **attributes: object) -> str:
        """Creates a `User` or a `Group`, and returns its id."""
        resource = {"schemas": [f"urn:ietf:params:scim:schemas:core:2.0:{kind}"], **attributes}
        return str(self.ask("POST", f"/{kind}s", resource)["id"])

    def patch(self, resource: str, op: str, path: str, value: object = None) -> None:
        operation = {"op": op, "path": path} | ({} if value is None else {"value": value})
        body = {"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [operation]}
        self.ask("PATCH", resource, body)

    def resources(self, kind: str) -> list[Json]:
        found: list[Json] = []
        while True:
            page = self.ask("GET", f"/{kind}s?startIndex={len(found) + 1}&count=200")
            found += page.get("Resources", [])
            if len(found) >= page["totalResults"]:
                return found

    def user(self, name: str) -> Json:
        [user] = [it for it in self.resources("User") if it["userName"] == name]
        return user

    def active(self) -> set[str]:
        return {it["userName"] for it in self.resources("User") if it["active"]}

    def groups(self) -> dict[str, set[str]]:
        """The user names of each group's members."""
        groups = self.resources("Group")
        names = {it["id"]: it["userName"] for it in self.resources("User")}
        return {it["displayName"]: {names[member["value"]] for member in it.get("members", [])} for it in groups}
