"""Steers schemathesis to existing objects, and keeps it from ending its own run. `openapi.py` loads it."""

from __future__ import annotations

import json
import os
import random
import re
from typing import Any

import schemathesis

# Names of existing objects: by the first segment of a path, and by the name of a later parameter or of a field.
NAMES: dict[str, list[Any]] = json.loads(os.environ["EXISTING_NAMES"])
# Writes below these paths could revoke the token, remove the server, or block later calls.
ONLY_DRY_RUNS = ("/servers", "/sso/rekey", "/sso/issuer", "/revocations", "/settings", "/policies", "/changes")
CONDITIONS = ("If-Match", "Idempotency-Key")

chance = random.Random(0)


def before_call(_context: object, case: Any, _kwargs: dict[str, Any]) -> None:
    path: str = case.operation.path
    segments = path.split("/")[1:]
    for name in case.path_parameters or {}:
        key = segments[0] if segments.index(f"{{{name}}}") == 1 and segments[0] in NAMES else name
        if key in NAMES and chance.random() < 0.8:
            case.path_parameters[name] = chance.choice(NAMES[key])
    # One wrong value keeps a request from its handler, so most requests keep only a few.
    if chance.random() < 0.8:
        case.query = thin_out(case.query or {}, [])
        for name in CONDITIONS:
            case.headers.pop(name, None)
        if isinstance(case.body, dict):
            case.body = thin_out(case.body, required_fields(case.operation))
    if isinstance(case.body, dict):
        for key in sorted(case.body.keys() & NAMES.keys()):
            if chance.random() < 0.5:
                name = chance.choice(NAMES[key])
                case.body[key] = [name] if isinstance(case.body[key], list) else name
    # The paused targets never confirm an offboarding.
    if case.query:
        case.query.pop("wait", None)
    # The existing objects have to outlive the run.
    deletes_object = case.method.upper() == "DELETE" and len(segments) <= (3 if "targets" in path else 2)
    if case.method.upper() != "GET" and (deletes_object or path.startswith(ONLY_DRY_RUNS)):
        case.query = {**(case.query or {}), "dry_run": "true"}


def thin_out(values: dict[str, Any], required: list[str]) -> dict[str, Any]:
    """Keeps the required keys, and two others that look like fields."""
    optional = sorted(key for key in values if re.fullmatch("[a-z_]{3,}", key) and key != "cursor")
    kept = required + chance.sample(optional, min(2, len(optional)))
    return {key: value for key, value in values.items() if key in kept}


def required_fields(operation: Any) -> list[str]:
    content = operation.definition.raw.get("requestBody", {}).get("content", {})
    name = content.get("application/json", {}).get("schema", {}).get("$ref", "").rpartition("/")[2]
    return list(operation.schema.raw_schema["components"]["schemas"].get(name, {}).get("required", []))


schemathesis.hook(before_call)
