"""Reads the program's answers, and compares them with recorded ones."""

import csv
import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

# Keys whose values differ by run. Such a value is compared by its type; attributes of accounts and groups never are.
NO_KEY = re.compile("(?!)")
READ = re.compile("^revision$")
CHANGED = re.compile("^(revision|etag|update_.*)$")
CREATED = re.compile(
    "^(revision|etag|id|account_id|(create|update)_.*|time|address|actor|expire_time|expires|last_use_day|issued_until"
    "|token|revoked|url|seconds|next)$"
)
EVERY_KEY = re.compile("")
ALL_BUT_EQUAL = re.compile("^(?!equal$)")


# Items with lists of named objects to which later versions may add.
GROWING = re.compile(r"\.(settings|schema|cluster settings)")

Json = Any


def parsed(text: str, command: Sequence[str]) -> list[Json]:
    """Output as JSON lines, as the rows of a CSV export, or as lines of text."""
    if "csv" in command:
        return list(csv.DictReader(text.splitlines()))
    lines = [line for line in text.splitlines() if line]
    try:
        return [json.loads(line) for line in lines]
    except json.JSONDecodeError:
        return lines


def without_run_values(value: Json, run_keys: re.Pattern[str], key: str | None = None) -> Json:
    """The value with types such as `<text>` in the place of what stands under `run_keys`."""
    if isinstance(value, dict):
        return {
            name: it if name == "attributes" else without_run_values(it, run_keys, name) for name, it in value.items()
        }
    if isinstance(value, list):
        return [without_run_values(it, run_keys, key) for it in value]
    return type_name(value) if key is not None and run_keys.search(key) else value


def type_name(value: Json) -> str:
    """The JSON type of a value that is neither an object nor an array."""
    if isinstance(value, bool):
        return "<flag>"
    if isinstance(value, int | float):
        return "<number>"
    return "<text>" if isinstance(value, str) else "<null>"


def compare(expected: Json, found: Json, at: str) -> Iterator[str]:
    """What `found` lacks or has otherwise. New keys are fine, and so is null for a value of the run."""
    if isinstance(expected, dict) and isinstance(found, dict):
        for key, value in expected.items():
            if key in found:
                yield from compare(value, found[key], f"{at}.{key}")
            else:
                yield f"{at}.{key}: missing; expected {shown(value)}"
    elif at.startswith(".discovery") and isinstance(expected, list) and isinstance(found, list):
        # The discovery document may offer more.
        yield from (f"{at}: {it} is missing" for it in expected if it not in found)
    elif at.startswith(".discovery") and expected is False:
        return
    elif at == ".schema.output.role.values_max" and isinstance(found, int) and found >= expected:
        # This is the number of roles, to which later versions may add.
        return
    elif GROWING.match(at) and (named := by_name(expected)) and (named_found := by_name(found)):
        yield from compare(named, named_found, at)
    elif isinstance(expected, list) and isinstance(found, list) and len(expected) == len(found):
        for number, (one, other) in enumerate(zip(expected, found, strict=True)):
            yield from compare(one, other, f"{at}[{number}]")
    elif expected != found and not (is_type(expected) and is_type(found) and "<null>" in (expected, found)):
        yield f"{at}: expected {shown(expected)}, found {shown(found)}"


def is_type(value: Json) -> bool:
    """Whether a value is what `type_name` gives."""
    return value in ("<flag>", "<number>", "<text>", "<null>")


def by_name(value: Json) -> dict[str, Json]:
    """A list of objects with names of their own, such as settings, to which later versions add; else nothing."""
    if not isinstance(value, list) or not all(isinstance(it, dict) and "name" in it for it in value):
        return {}
    named = {it["name"]: it for it in value}
    return named if len(named) == len(value) else {}


def shown(value: Json) -> str:
    """A value, cut to the length of a line or two."""
    return json.dumps(value, ensure_ascii=False)[:300]


def digest(rows: list[Json], *keys: str) -> Json:
    """Stands for a long list. Only these keys count, so that later versions may add others."""
    text = json.dumps([[row.get(key) for key in keys] for row in rows], sort_keys=True)
    return {"count": len(rows), "sha256": hashlib.sha256(text.encode()).hexdigest()}


def audit_log(changes: list[Json], *keys: str) -> Json:
    """The digest of the stored changes. A raise of the feature level after them is listed in full."""
    if changes[-1]["kind"] == "level":
        return digest(changes[:-1], *keys) | {"raise": changes[-1]}
    return digest(changes, *keys) | {"raise": None}
