"""Translates the JSON API's objects, which commands print, to the keys and values that releases up to 0.5 recorded.

Every value comes from the output. grpc_reads.py adds the recorded facts that commands do not print.
"""

import base64
import re
from collections.abc import Callable, Sequence

from answers import Json

# Recorded keys by today's, at any depth of a translated object.
KEYS = {
    "actor_username": "actor_login_name",
    "denial": "refusal",
    "denial_text": "refusal_text",
    "full_name": "real_name",
    "has_email": "has_mail",
    "has_mfa": "has_second_factor",
    "is_preview": "dry_run",
    "needs_mfa": "needs_second_factor",
    "owner_username": "owner_login_name",
    "user_id": "account_id",
    "username": "login_name",
}
ACTOR_KEYS = ("actor", "create_actor", "delete_actor", "invited")
ATTRIBUTES = {"username": "login_name", "full_name": "real_name", "email": "mail"}
ROLES = {"admin": "operator"}
KINDS = {"user": "account", "service_account": "account", "group": "group"}
# Kinds of the changes to the whole directory, by the start of their name. The others add an attribute.
DIRECTORY_KINDS = {
    "certificates of ": "certificates",
    "directory": "restore",
    "feature level": "level",
    "reserved name": "reserved name",
    "settings": "settings",
    "single sign-on": "account",
}
APP_TEXTS = """access_token_lifetime api display_name id_token_lifetime keys_url logout_notice_address
    refresh_token_lifetime saml_entity saml_key saml_relay_state saml_scope settings signing_algorithm"""
MINUTES = {"d": 1440, "h": 60, "m": 1}


def as_recorded(command: Sequence[str], line: Json) -> Json:
    """Adds the recorded keys to one line of a command's output."""
    translate = TRANSLATIONS.get(" ".join(command[:2])) or TRANSLATIONS.get(command[0])
    if translate:
        return translate(with_recorded_terms(line))
    return with_recorded_keys(line) if isinstance(line, dict) else line


def with_recorded_terms(value: Json, key: str = "") -> Json:
    """Renames keys and actors, and turns null into an empty string. Attributes stay as they are."""
    if key == "attributes":
        return value
    if isinstance(value, dict):
        return {KEYS.get(name, name): with_recorded_terms(member, name) for name, member in value.items()}
    if isinstance(value, list):
        return [with_recorded_terms(item, key) for item in value]
    if value and key in ACTOR_KEYS:
        return re.sub("^admin ", "operator ", value)
    return "" if value is None else value


def aliased(line: Json, **keys: str) -> Json:
    """Adds each keyword with the value of the key that it names. The comparison reports a missing one."""
    return line | {recorded: line[key] for recorded, key in keys.items() if key in line}


def inactive_users(line: Json) -> Json:
    after = line["after"]
    return aliased(line, accounts="users") | {"after_ms": int(after[:-1]) * MINUTES[after[-1]] * 60_000 if after else 0}


def account(line: Json) -> Json:
    attributes = string_lists(line["attributes"])
    if line["disabled"]:
        attributes["disabled"] = ["true"]
    if "login_name" not in line:
        line = line | {"kind": "service", "login_name": line["name"], "real_name": ""}
    return line | {"attributes": attributes}


def group(line: Json) -> Json:
    line = line | {"group_name": line["name"], "attributes": string_lists(line["attributes"])}
    return line | {"members": [member(row) for row in line["members"]]} if "members" in line else line


def member(row: Json) -> Json:
    name_key = "group_name" if row["kind"] == "group" else "login_name"
    return aliased(row, end_time="expire_time") | {name_key: row["name"]}


def restored(line: Json) -> Json:
    """`quorid restore` prints an account, a group or a data directory."""
    if "attributes" not in line:
        return line
    return account(line) if "has_password" in line else group(line)


def string_lists(attributes: dict[str, Json]) -> dict[str, list[str]]:
    return {ATTRIBUTES.get(name, name): strings(name, value) for name, value in attributes.items()}


def strings(attribute: str, value: Json) -> list[str]:
    values = value if isinstance(value, list) else [value]
    texts = [str(item).lower() if isinstance(item, bool) else str(item) for item in values]
    terms = {"role": ROLES, "settings": ATTRIBUTES}.get(attribute, {})
    return [terms.get(text, text) for text in texts]


def deleted(line: Json) -> Json:
    name_key = "group_name" if line["kind"] == "group" else "login_name"
    return line | {"object_kind": KINDS[line["kind"]], name_key: line["name"]}


def change(line: Json) -> Json:
    kinds = (kind for start, kind in DIRECTORY_KINDS.items() if line["display_name"].startswith(start))
    is_revocation = line["kind"] == "directory" and line["display_name"].startswith("certificates of ")
    return line | {
        "display_name": line["display_name"].replace(" admin ", " operator ", int(is_revocation)),
        "kind": next(kinds, "attribute") if line["kind"] == "directory" else KINDS[line["kind"]],
        "attributes": [attribute_change(row) for row in line["attributes"]],
        "members": [row | {"kind": KINDS[row["kind"]]} for row in line["members"]],
    }


def attribute_change(row: Json) -> Json:
    name = row["attribute"]
    return {"attribute": ATTRIBUTES.get(name, name)} | {key: strings(name, row[key]) for key in ("before", "after")}


def imported(line: Json) -> Json:
    return line | {"fields": [ATTRIBUTES.get(name, name) for name in line["fields"]]} if "fields" in line else line


def with_recorded_keys(line: Json) -> Json:
    """Translates a line of a command that prints no API object, or of standard error."""
    line = aliased(line, login_name="username", has_mail="has_email", operator="admin", operator_link="admin_link")
    is_error = "exit_code" in line
    return line | {"metadata": with_recorded_keys(line["metadata"])} if is_error else line


def attribute(line: Json) -> Json:
    return aliased(line, values_max="multi", indexed="index") | {
        "name": ATTRIBUTES.get(line["name"], line["name"]),
        "changed_by": ROLES.get(line["changed_by"], line["changed_by"]),
    }


def app(line: Json) -> Json:
    attributes = line["attributes"]
    return (
        dict.fromkeys(APP_TEXTS.split(), "")
        | line
        | {
            "address": f"{line['url']}/" if line["url"] else attributes.get("app_address", ""),
            "api_scopes": grants(line["scopes"]),
            "roles": grants(line["roles"]),
            "claims": stored_claims(line["claims"]),
            "staff_claims": stored_claims(line["staff_claims"]),
            "subject": ATTRIBUTES.get(line["subject"], line["subject"] or ""),
            "disabled": attributes.get("disabled", False),
            "everybody": bool(line["everybody"]),
            "flows": line["allowed_flows"],
            "kinds": app_kinds(line),
            "pkce": line["pkce"] or (line["public"] and not attributes.get("pkce_optional", False)),
            "saml_requested_attributes": attributes.get("saml_requested_attribute", []),
            "secrets": sorted(line.get("secrets", []), key=lambda secret: secret["id"]),
            "token_format": attributes.get("token_format", ""),
        }
    )


def stored_claims(claims: dict[str, str]) -> dict[str, str]:
    return {name: ATTRIBUTES.get(source, source) for name, source in claims.items()}


def grants(groups: dict[str, list[str]]) -> Json:
    return [{"name": name, "groups": groups[name]} for name in sorted(groups)]


def app_kinds(line: Json) -> list[str]:
    is_agent = line["registration"] or any(alias.startswith("https://") for alias in line["client_ids"])
    applies = {
        "app": bool(line["redirect_uris"] or line["redirect_patterns"]),
        "agent": is_agent and bool(line["redirect_uris"]),
        "api": bool(line["api"]),
        "machine": line["kind"] == "m2m" or "client_credentials" in line["allowed_flows"],
    }
    return [kind for kind in applies if applies[kind]]


def provider(line: Json) -> Json:
    line = aliased(line, label="display_name", creates="create_accounts", links_by="link_by")
    return aliased(
        line, allows_guests="allow_guests", allows_local_logins="allow_local_logins", confirms_names="confirm_names"
    )


def sso(line: Json) -> Json:
    appearance = line["appearance"]
    sizes = {f"{key}_bytes": len(base64.b64decode(appearance[key])) for key in ("logo", "dark_logo")}
    return line | sizes | {"name": appearance["name"], "color": appearance["accent"], "texts": appearance}


def policy(line: Json) -> Json:
    requirement = {"mfa": "second_factor", "reauthentication": "fresh_login"}[line["requirement"]]
    return aliased(line | line["impact"], of="scope", persons="users") | {"requirement": requirement}


def access(line: Json) -> Json:
    kind = {"user": "person", "service_account": "service"}[line["account"]["kind"]]
    paths = [path["groups"] for path in line["paths"]]
    return aliased(line, end_time="expire_time") | {"account": line["account"] | {"kind": kind}, "paths": paths}


def logins(line: Json) -> Json:
    return line | {"logins": [aliased(row, address="ip_address", way="method") for row in line["logins"]]}


def target(line: Json) -> Json:
    lacks = [feature["name"] for feature in line["unsupported_features"]]
    return aliased(line, address="url", cursor="confirmed_revision", held="held_deactivations") | {"lacks": lacks}


def offboarding(line: Json) -> Json:
    def tasks(key: str) -> Json:
        return [aliased(row, ticked_by="done_by", tick_time="done_time") for row in line[key]]

    return line | {"receipt": tasks("confirmations"), "by_hand": tasks("manual_tasks")}


def source(line: Json) -> Json:
    return line | {
        "every_minutes": sum(int(count) * MINUTES[unit] for count, unit in re.findall(r"(\d+)(\D+)", line["interval"])),
        "last_run": line["last_sync"] or None,
        "preview": line["preview"] or None,
        "ldap": line if line["urls"] else None,
    }


def acme(line: Json) -> Json:
    return aliased(line, pending="is_pending", expires="expire_time") | {"enabled": bool(line["directory"])}


def for_each(translate: Callable[[Json], Json], commands: str) -> dict[str, Callable[[Json], Json]]:
    return dict.fromkeys(commands.split(", "), translate)


# By the first two words of a command, or else by the first. Other commands only have some keys renamed.
TRANSLATIONS: dict[str, Callable[[Json], Json]] = {
    **for_each(account, "create, lookup, reverse-lookup, modify, check-password, get users, get services, get all"),
    **for_each(account, "service create, service list, service show, service disable, service enable"),
    **for_each(group, "get groups, group create, group show, group add, group remove, group modify, group rename"),
    **for_each(change, "changes, history, revert"),
    **for_each(app, "app list, app show"),
    **for_each(target, "provisioning list, provisioning show"),
    **for_each(lambda line: line, "group requests, token create, token list"),
    "access": access,
    "acme show": acme,
    "admin invite": with_recorded_keys,
    "backup show": lambda line: line | {"settings": line},
    "cluster revoke": lambda rows: [row | {"role": ROLES.get(row["role"], row["role"])} for row in rows],
    "email show": lambda line: aliased(line, servers_with_own_mail="overridden_by") | {"mail": line},
    "get deleted": deleted,
    "get reserved": lambda line: aliased(line, owner_id="owner"),
    "import": imported,
    "invitation list": lambda line: aliased(line, mail_address="email"),
    "logins": logins,
    "mfa list": lambda line: aliased(line, factors="methods"),
    "mfa require": policy,
    "provider list": provider,
    "provisioning status": offboarding,
    "restore": restored,
    "schema": attribute,
    "source list": source,
    "sso show": sso,
    "user inactive": inactive_users,
}
