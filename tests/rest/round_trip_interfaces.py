"""The interfaces that change a resource: the JSON API, the CLI, `quorid apply` and the console."""

# Each interface needs only some arguments of the methods that they share.
# ruff: noqa: ARG002

from __future__ import annotations

import base64
import dataclasses
import json
import re
import textwrap
import uuid
from abc import ABC, abstractmethod
from html.parser import HTMLParser
from urllib.parse import urlencode

from populated import PASSWORD, Api, Json, Site
from round_trip_cases import APP, APPEARANCE, BACKUPS, GROUP, SERVICE, SOURCE, TARGET, USER, Resource
from round_trip_fields import ui_options

from testkit import AuthenticatorApp, Browser

# The keys of a group's members, and how the API and the CLI name their kind.
MEMBERS = {"members": ("user", ""), "member_services": ("service_account", ""), "member_groups": ("group", "group:")}
# Keys in a file that name the file with a secret.
SECRET_FILES = {
    "secret": "secret_file",
    "client_secret": "secret_file",
    "bind_password": "secret_file",
    "header": "header_file",
}
IMAGES = ("logo", "dark_logo")


def nested(values: Json) -> Json:
    """Moves the keys `attributes.NAME` into an object."""
    result: Json = {}
    for key, value in values.items():
        parent, dot, name = key.partition(".")
        if dot:
            result.setdefault(parent, {})[name] = value
        else:
            result[key] = value
    return result


def texts(value: object) -> list[str]:
    """Returns a value as users type it, with an entry for each flag or line."""
    if value is None:
        return []
    if isinstance(value, dict):
        return [text for key, item in value.items() for text in [f"{key}={part}" for part in texts(item)] or [key]]
    if isinstance(value, list):
        return value
    return [value if isinstance(value, str) else json.dumps(value)]


def members(api: Api, path: str) -> Json:
    listed = api.get(f"{path}/members")["members"]
    return {key: [member["name"] for member in listed if member["kind"] == kind] for key, (kind, _) in MEMBERS.items()}


def save(site: Site, key: str, value: str) -> str:
    """Writes the value of a field as the file that users have, and returns its path."""
    if key == "keys" and not value.startswith("{"):
        value = "\n".join(["-----BEGIN PUBLIC KEY-----", *textwrap.wrap(value, 64), "-----END PUBLIC KEY-----"])
    path = site.folder / uuid.uuid4().hex
    path.write_bytes(base64.b64decode(value) if key in IMAGES else value.encode())
    return str(path)


def secret_files(site: Site, values: Json) -> Json:
    return {SECRET_FILES[key]: save(site, key, value) for key, value in values.items() if key in SECRET_FILES}


def apply(site: Site, document: Json) -> None:
    site.cluster.run("apply", save(site, "document", json.dumps(document)))


class Interface(ABC):
    name: str

    def __init__(self, site: Site) -> None:
        self.site = site

    def offers(self, resource: Resource, key: str) -> bool:
        """Whether the interface is meant to have a field."""
        return True

    @abstractmethod
    def write(self, resource: Resource, changes: Json, whole: Json) -> None:
        """Makes the `changes`, in which `None` clears a field. `whole` has all fields that are set afterward."""


class Rest(Interface):
    name = "REST"

    def write(self, resource: Resource, changes: Json, whole: Json) -> None:
        api = self.site.api
        api.call("PATCH", resource.path, nested({key: value for key, value in changes.items() if key not in MEMBERS}))
        for key in changes.keys() & MEMBERS:
            for name in members(api, resource.path)[key]:
                api.call("DELETE", f"{resource.path}/members/{name}?kind={MEMBERS[key][0]}")
            if changes[key]:
                api.call("POST", f"{resource.path}/members", {key: changes[key]})


class Cli(Interface):
    name = "CLI"

    def write(self, resource: Resource, changes: Json, whole: Json) -> None:
        arguments = [*resource.kind.command.split(), *list(resource.identity.values())[:1]]
        if resource.kind is TARGET:
            arguments.append(f"--protocol={resource.identity['protocol']}")
        # The attributes of an app are those of its service account.
        attributes = {key: changes[key] for key in changes if resource.kind is APP and key.startswith("attributes.")}
        if attributes:
            self.write(dataclasses.replace(resource, kind=SERVICE), attributes, whole)
        flags = [flag for key in changes if key not in attributes for flag in self._flags(resource, key, changes[key])]
        if flags:
            self.site.cluster.run(*arguments, *flags)

    def _flags(self, resource: Resource, key: str, value: object) -> list[str]:
        kind = resource.kind
        values = texts(value)
        ui = ui_options(kind.message).get(key) if kind.message else None
        if ui and ui.flag:
            if ui.is_file or (kind is APP and key == "keys"):
                values = [save(self.site, key, text) for text in values]
            return [f"--{ui.flag}={text}" for text in values or [""]]
        # The other flags are handwritten.
        if kind is GROUP and key in MEMBERS:
            old = members(self.site.api, resource.path)[key]
            prefix = MEMBERS[key][1]
            return [
                *(f"--remove-member={prefix}{name}" for name in old),
                *(f"--add-member={prefix}{name}" for name in values),
            ]
        if kind is USER and key == "full_name":
            return [f"--full-name={value}"]
        if kind is SOURCE and key == "paused":
            return ["--pause" if value else "--resume"]
        if kind is SOURCE and key == "bind_password":
            return [f"--bind-password-file={save(self.site, key, text)}" for text in values]
        if (kind is SOURCE and key == "urls") or (kind is TARGET and key == "url"):
            return [f"--url={text}" for text in values]
        if kind is BACKUPS and key == "recipients":
            return [f"--recipient={text}" for text in values] or ["--no-recipients"]
        assert not kind.message, f"`{key}` has no flag"
        name = key.removeprefix("attributes.")
        return [f"--set={name}={text}" for text in values] or [f"--clear={name}"]


class Apply(Interface):
    name = "apply"

    def offers(self, resource: Resource, key: str) -> bool:
        return resource.kind.table is not None

    def write(self, resource: Resource, changes: Json, whole: Json) -> None:
        kind = resource.kind
        entry = resource.identity | {key: value for key, value in whole.items() if key not in SECRET_FILES}
        entry |= secret_files(self.site, whole)
        if kind is TARGET:
            protocol = entry.pop("protocol")
            entry[protocol] = entry.pop("url")
        if kind is APP and "keys" in entry:
            entry["keys"] = [save(self.site, "keys", key) for key in entry["keys"]]
        if kind is SERVICE and "disabled" in changes:
            entry["attributes.disabled"] = entry.pop("disabled", False)
        if kind is APPEARANCE:
            entry |= {key: save(self.site, key, entry[key]) for key in IMAGES if key in entry}
            entry |= {key: "" for key, value in changes.items() if value is None}
        # Even a whole file keeps these unless it lists them.
        entry |= {key: [] for key in ("members", "attributes.posix_number") if key in changes and key not in whole}
        assert kind.table
        apply(self.site, {"whole": "entries", kind.table: [nested(entry)] if resource.identity else entry})


class Console(Interface):
    name = "console"

    def __init__(self, site: Site) -> None:
        super().__init__(site)
        site.api.call("POST", "/groups/admins/members", {"members": ["ana"]})
        self.browser = Browser(site.cluster.authority)
        self.browser.open(f"{site.api.origin}/console")
        self.browser.submit(name="ana", password=PASSWORD)
        (key,) = re.findall(
            r'data-copy="Key">([^<]*)', self.browser.open(f"{site.api.origin}/console/factors/totp").text
        )
        self.browser.submit(code=AuthenticatorApp(key).next_code())

    def offers(self, resource: Resource, key: str) -> bool:
        kind = resource.kind
        ui = ui_options(kind.message).get(key) if kind.message and kind.form else None
        return ui is not None and ui.in_form

    def write(self, resource: Resource, changes: Json, whole: Json) -> None:
        assert resource.kind.form
        page = self.browser.open(f"{self.site.api.origin}/console/{resource.kind.form.format(**resource.identity)}")
        reader = _FormReader()
        reader.feed(page.text)
        form = next((form for form in reader.forms if "password" in form.values), None)
        assert form, f"no form in {page}"
        # This box would add a random key to the backups' recipients.
        form.values.pop("new-key", None)
        for key, value in (changes | {"password": PASSWORD}).items():
            assert key in form.values, f"the form has no input for `{key}`"
            if key not in form.boxes:
                form.values[key] = ["\n".join(texts(value)).replace("\n", "\r\n")]
            elif isinstance(value, list):
                form.values[key] = value
            else:
                form.values[key] = form.boxes[key] if value else []
        request = dataclasses.replace(self.browser.filled("password"), body=urlencode(form.values, doseq=True))
        page = self.browser.follow(request)
        assert "done=" in page.url, page


@dataclasses.dataclass
class _Form:
    # The values that a browser would send for each input.
    values: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    # The values of all checkboxes, by name.
    boxes: dict[str, list[str]] = dataclasses.field(default_factory=dict)


class _FormReader(HTMLParser):
    """Unlike `Browser`, it reads text areas, selections and checkboxes that share a name."""

    def __init__(self) -> None:
        super().__init__()
        self.forms: list[_Form] = []
        self.name = ""
        # Whether the next text is the value of the input `name`.
        self.awaits_text = False

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        has = {name: value or "" for name, value in attrs}
        if tag == "form":
            self.forms.append(_Form())
        elif tag in ("input", "select", "textarea") and "name" in has:
            self.name = has["name"]
            values = self.forms[-1].values.setdefault(self.name, [])
            self.awaits_text = tag == "textarea"
            if has.get("type") == "checkbox":
                self.forms[-1].boxes.setdefault(self.name, []).append(has["value"])
            if tag == "input" and (has.get("type") != "checkbox" or "checked" in has):
                values.append(has.get("value", ""))
        elif tag == "option" and ("selected" in has or not self.forms[-1].values[self.name]):
            self.forms[-1].values[self.name] = [has.get("value", "")]
            self.awaits_text = "value" not in has

    def handle_data(self, data: str) -> None:
        if self.awaits_text:
            self.forms[-1].values[self.name] = [data.removeprefix("\n").replace("\n", "\r\n")]
        self.awaits_text = False
