"""The fields of a resource, from the OpenAPI document and from the options `ui` of the API's messages."""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass

from populated import Json

from testkit.paths import TOP

FIELD = re.compile(r"^ *(?:repeated |optional )?(map<.*?>|[\w.]+) (\w+) = \d+\b([^;]*);", re.MULTILINE)
# Names that JSON replaces without an option.
RENAMED = {"login_name": "username", "real_name": "full_name", "mail_address": "email"}


@dataclass(frozen=True)
class Ui:
    """The option `ui` of a field."""

    flag: str | None
    in_form: bool
    is_file: bool


@dataclass(frozen=True)
class Fields:
    # Keys that a request can set.
    writable: frozenset[str]
    # Those of them that responses have too.
    stored: frozenset[str]


def fields(document: Json, collection: str | None, template: str) -> Fields:
    """Returns the fields of the resource at the path `template`, which a POST to `collection` creates."""

    def properties(message: Json) -> Json:
        name = message["content"]["application/json"]["schema"]["$ref"].rpartition("/")[2]
        found: Json = document["components"]["schemas"][name]["properties"]
        return found

    operations = document["paths"][template]
    request = properties(operations["patch"]["requestBody"])
    if collection:
        request = request | properties(document["paths"][collection]["post"]["requestBody"])
    writable = frozenset(key for key, schema in request.items() if not schema.get("readOnly")) - {"etag"}
    response = properties(operations["get"]["responses"]["200"])
    return Fields(writable, frozenset(key for key in writable & set(response) if not response[key].get("writeOnly")))


@functools.cache
def ui_options(message: str) -> dict[str, Ui]:
    """Returns the options of a message and of the messages that it flattens, by key in JSON."""
    found: dict[str, Ui] = {}
    for kind, name, options in FIELD.findall(_messages()[message]):
        if re.search(r"\bflatten( =|:) true", options):
            found |= ui_options(kind)
        elif "(ui)" in options:
            renamed = re.search(r'\bname(?: =|:) "(\w+)"', options)
            key = renamed[1] if renamed else RENAMED.get(name, name)
            named = re.search(r'\bflag: "([\w-]+)"', options)
            flag = named[1] if named else key.replace("_", "-")
            found[key] = Ui(None if "no_flag" in options else flag, "no_form" not in options, "SOURCE_" in options)
    return found


@functools.cache
def _messages() -> dict[str, str]:
    """Returns the body of each message, without comments."""
    text = "".join(path.read_text() for path in (TOP / "crates/api/proto/quorid/v1").glob("*.proto"))
    text = re.sub(r"^ *//.*", "", text, flags=re.MULTILINE)
    return dict(re.findall(r"^message (\w+) \{\n(.*?)^\}", text, re.MULTILINE | re.DOTALL))
