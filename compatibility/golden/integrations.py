"""Items of the archives `integrations-*`: APIs, SAML, providers, deliveries, invitations, migrations and deferred rows.

The parameter `at` is a prefix for the names of items that several parts have.
"""

import base64
import json
import re
import shutil
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from answers import Json, audit_log, compare, digest
from authenticators import Passkey
from client import Client, Fields
from differences import OLDEST_SERVED
from integrations_client import AGENT, IntegrationsClient
from jose import encoded
from logins import DAY_S, verify
from peers import Peers
from stored_cluster import Failed, StoredCluster

from testkit import totp, wait_for

CROWD = 2_000
# Number of persons whose removal from the app `hr` waits for an approval.
HELD = 14
APPS = "billing orders portal grafana desktop assistant agents reports signer pod crm aws wiki gitea team-wiki"
POD = "system:serviceaccount:shop:reports"
KEYCLOAK_SEED = b"k7Qw2LxP9aRt5ZbN3mVc"
KEYCLOAK_ID_OF_KIM = b"6f1d2c3b-4a59-4e68-9b77-000000000002"


def whole(cluster: StoredCluster) -> None:
    """All three servers. Two receivers and the mail server are still down at first."""
    for name in cluster.names:
        cluster.item(f"check {name}", "check", name)
    cluster.item("verify plain backup", "backup", "verify", "plain.backup")
    cluster.item("verify encrypted backup", "backup", "verify", "encrypted.backup", "--identity", "backup-key.txt")
    with Peers(cluster, "wiki", "audit", "mail") as peers:
        cluster.move()
        cluster.start(*cluster.names)
        verify(cluster, "verify")
        contents(cluster)
        # The raise reopens the confirmations of level 13, until the app responds again.
        cluster.expect("reopened confirmation", "open", lambda: deprovisioning(cluster)["wiki"])
        peers.down.clear()
        kept_tokens(cluster, "")
        indexes(cluster, "")
        deliveries(cluster, peers, "")
        new_logins(cluster)
        for section in (saml, providers, keycloak, site):
            section(cluster, "")
        invitations(cluster, peers, "")
        verify(cluster, "verify at the end")
        for name in cluster.names:
            cluster.note(f"{name} stops", cluster.terminate, name)


def recovered(cluster: StoredCluster) -> None:
    """The killed server, whose journal of deferred rows is full."""
    at = "s3 alone: "
    with Peers(cluster) as peers:
        alone(cluster, at, "s3", "recover", "s3", "--yes")
        deliveries(cluster, peers, at)
        for section in (saml, providers, keycloak, site):
            section(cluster, at)
        invitations(cluster, peers, at)


def encrypted_backup(cluster: StoredCluster) -> None:
    at = "encrypted backup: "
    shutil.rmtree(cluster.directory / "s1")
    restore = ["restore", "encrypted.backup", "--identity", "backup-key.txt", "--server-config", "s1.toml"]
    with Peers(cluster) as peers:
        alone(cluster, at, "s1", *restore)
        cluster.note(f"{at}receivers", receivers, cluster)
        item_without(cluster, f"{at}invitations", ["invitation", "list"], "update_time", "reason")
        cluster.json("provisioning", "resume", "hr")
        deliveries(cluster, peers, at)
        for section in (saml, providers, keycloak, site):
            section(cluster, at)


def later(cluster: StoredCluster) -> None:
    """Memberships, an account and a link have ended; keys of machines and of SAML have not."""
    at = "400 days later: "
    cluster.advance_clock(400 * DAY_S)
    with Peers(cluster) as peers:
        cluster.move()
        cluster.start(*cluster.names)
        wait_for(lambda: len(members(cluster, "admins")) < 2, "the end of two memberships")
        cluster.note(f"{at}members of admins", members, cluster, "admins")
        wait_for(lambda: len(cluster.json("history", "guest")) > 1, "the end of an account")
        cluster.note(f"{at}changes of guest", lambda: len(cluster.json("history", "guest")))
        cluster.note(f"{at}link of ida", lambda: Client(cluster).get(cluster.kept["link of ida"]).status)
        deliveries(cluster, peers, at)
        for section in (machines, saml, providers):
            section(cluster, at)
        verify(cluster, f"{at}verify")


PARTS = [whole, later, recovered, encrypted_backup]


def alone(cluster: StoredCluster, at: str, name: str, *command: str) -> None:
    """A new cluster of one server, which has nothing but its own data or a backup."""
    cluster.move()
    cluster.json(*command)
    cluster.start(name)
    cluster.expect(f"{at}level", OLDEST_SERVED, cluster.level)
    cluster.note(f"{at}accounts", lambda: digest(cluster.json("get", "all"), "id", "login_name", "attributes", "etag"))
    item_without(cluster, f"{at}admins", ["group", "show", "admins"], "revision")
    kept_tokens(cluster, at)
    indexes(cluster, at)


def contents(cluster: StoredCluster) -> None:
    """All that the directory has, before anything is changed."""
    item = partial(item_without, cluster)
    note = cluster.note
    status = cluster.json("cluster", "status")[0]
    note("cluster", lambda: {key: status.get(key) for key in ("cluster_id", "level")})
    accounts = cluster.accounts()
    crowd = [accounts.pop(name) for name in list(accounts) if re.fullmatch(r"m\d{4}", name)]
    note("crowd", digest, crowd, "id", "login_name", "attributes", "create_time", "etag")
    cluster.items["accounts"] = accounts
    note("changes", audit_log, cluster.json("changes"), "revision", "time", "done", "id", "display_name")
    note("schema", lambda: {row["name"]: row["number"] for row in cluster.json("schema", "list")})
    for what in ("groups", "deleted"):
        item(f"get {what}", ["get", what])
    for group in ("admins", "guests", "committers", "role:author"):
        item(f"group show {group}", ["group", "show", group], "revision")
    for name in ("group:guests", "kai", "ivo"):
        item(f"history {name}", ["history", name])
    # Version 0.3.0 names a stranger as the author of the end of a membership.
    item("history group:admins", ["history", "group:admins"], "actor", "address")
    item("sso", ["sso", "show"], "revision")
    for name in APPS.split():
        item(f"app {name}", ["app", "show", name], "revision", "settings", "notes", "presets")
    item("providers", ["provider", "list"], "revision", "explanation")
    for name in ("pia", "dan", "cleo", "kurt"):
        item(f"links of {name}", ["provider", "links", name], "revision")
    for name in ("bob", "ines", "ivo", "kai", "kim"):
        item(f"factors of {name}", ["mfa", "list", name], "revision")
    item("invitations", ["invitation", "list"], "update_time", "reason")
    for name in ("hr", "idle"):
        steps = cluster.json("provisioning", "plan", name)
        cluster.items[f"plan of {name}"] = sorted([step["action"], step["name"]] for step in steps)
    states = {"hr": "held", "idle": "paused", "audit": "failing", "gone": "paused"}
    note_settled(cluster, "receivers", lambda: wait_for_receivers(cluster, **states))
    note("cursor of audit", lambda: cluster.json("provisioning", "show", "audit")[0]["cursor"])
    note("discovery", lambda: Client(cluster).get("/.well-known/openid-configuration").json())
    note("icon", IntegrationsClient(cluster, cookies=cluster.kept["session"]).icons)
    note("language of the server", language, cluster, "/console/login", {})
    note("language of ana", language, cluster, "/console/sessions", cluster.kept["session"])


def indexes(cluster: StoredCluster, at: str) -> None:
    """Finds accounts by each index. At s3, most of their rows are in the journal."""
    here = ("--servers", f"127.0.0.1:{cluster.port(Client(cluster).server)}", "--any-server", "--consistency", "stale")
    addresses = ("mail=m*", "mail=m7919@example.org", "mail=ismail@xn--bcher-kva.example")
    for condition in ("login_name=m*", "icon=owl", *addresses):
        found = cluster.json("get", "users", "--where", condition, *here)
        # The released program printed no IDs here, so the recorded digests have null for them.
        names = [{"login_name": user["login_name"]} for user in found]
        cluster.items[f"{at}where {condition}"] = digest(names, "id", "login_name")
    # While their rows were deferred, number 100 was renamed, 101 was deleted, and 102 got another address.
    for name in (crowd_name(100), crowd_name(101), crowd_name(CROWD - 1), "renamed", "ismail", "jo.lima"):
        lines = cluster.attempt("lookup", name, *here).stdout.splitlines()
        cluster.items[f"{at}lookup {name}"] = [json.loads(line)["id"] for line in lines]
    for number in (101, 102):
        condition = f"mail={crowd_name(number)}@example.org"
        cluster.items[f"{at}where {condition}"] = len(cluster.json("get", "users", "--where", condition, *here))
    cluster.item(f"{at}taken address", "create", "twin", "Twin", "--set", f"mail={crowd_name(CROWD - 2)}@example.org")


def kept_tokens(cluster: StoredCluster, at: str) -> None:
    """Tokens, cookies and an assertion from the time of the released program."""
    kept = cluster.kept
    note = cluster.note
    client = IntegrationsClient(cluster)
    for name in ("portal", AGENT, "exchanged", "reports", "signer", "pod"):
        note(f"{at}access token of {name}", client.claims, kept[name]["access_token"])
        note(f"{at}introspection of {name}", client.introspect, "billing", kept[name]["access_token"])
    note(f"{at}exchange", client.by_exchange, kept["for orders"]["access_token"])
    note(f"{at}used assertion", client.by_assertion, "signer", kept["used assertion"])
    note(f"{at}refresh token of grafana", client.refreshed, "grafana", "grafana")
    for app, grant in (("portal", "portal"), (AGENT, AGENT), (AGENT, "replaced")):
        note(f"{at}refresh token {grant}", client.by_refresh_token, app, grant)
    note(f"{at}session of pia", IntegrationsClient(cluster, cookies=kept["session of pia"]).login_at, "grafana")
    machines(cluster, at)


def machines(cluster: StoredCluster, at: str) -> None:
    client = IntegrationsClient(cluster)
    for secret in ("reports", "reports, revoked"):
        cluster.note(f"{at}secret {secret}", client.by_secret, secret)
    for algorithm in ("ES256", "RS256"):
        cluster.note(f"{at}key {algorithm}", client.by_key, algorithm)
    for subject in (POD, f"{POD}-2"):
        cluster.note(f"{at}workload {subject}", client.by_workload, subject)


def deliveries(cluster: StoredCluster, peers: Peers, at: str) -> None:
    """The receivers are back, and get what they lack and no more."""
    note = partial(note_settled, cluster)
    cluster.json("provisioning", "resume", "audit")
    # Resuming a receiver that runs would interrupt its requests, and this app cannot find what they have created.
    if receivers(cluster)["wiki"]["state"] == "paused":
        cluster.json("provisioning", "resume", "wiki")
    note(
        f"{at}receivers that are back", lambda: wait_for_receivers(cluster, wiki="current", hr="held", audit="current")
    )

    def failures() -> list[str]:
        return sorted({failure["name"] for failure in cluster.json("provisioning", "show", "wiki")[0]["failures"]})

    # Whoever has failed while the app was down stays listed until the next attempt.
    note(f"{at}failures of wiki", failures)
    note(f"{at}at wiki", peers.at_app, "wiki")
    note(f"{at}at hr while held", peers.at_app, "hr")
    note(f"{at}at idle while paused", peers.at_app, "idle")
    note(f"{at}first webhooks", lambda: list(peers.webhooks.values())[:4])

    cluster.json("provisioning", "approve", "hr", str(HELD))
    cluster.json("provisioning", "resume", "idle")
    wait_for(lambda: len(peers.at_app("hr")["inactive"]) == HELD, "the approved removals")
    note(f"{at}receivers at the end", lambda: wait_for_receivers(cluster, hr="current", idle="current"))
    note(f"{at}at hr", peers.at_app, "hr")
    note(f"{at}at idle", peers.at_app, "idle")

    # After a restore, an app confirms nothing until its lists are read.
    receipt = partial(deprovisioning, cluster)
    note(f"{at}receipt for eve", settled, "the receipt", receipt, lambda apps: "open" not in apps.values())
    if needless := peers.needless_changes():
        raise Failed(f"the directory has no change for {needless}")


def invitations(cluster: StoredCluster, peers: Peers, at: str) -> None:
    cluster.note(f"{at}link of ida", lambda: Client(cluster).set_password(cluster.kept["link of ida"]).who())
    wait_for(lambda: "late" in peers.links(), "the deferred mail")
    cluster.note(f"{at}deferred mail", lambda: Client(cluster).set_password(peers.links()["late"]).who())
    cluster.items[f"{at}mails"] = sorted(peers.links())
    rows = cluster.json("invitation", "list")
    cluster.items[f"{at}open invitations"] = [[row["login_name"], row["state"]] for row in rows]


def new_logins(cluster: StoredCluster) -> None:
    note = cluster.note
    new = partial(IntegrationsClient, cluster)
    ana = new().logged_in("ana")
    for app in ("grafana", "CloudDesktop"):
        note(f"login of ana at {app}", ana.login_at, app)
    for app in ("portal", "agents", AGENT):
        note(f"ana calls billing by {app}", ana.call_billing, app)
    note("registration", ana.register, "agents")
    bob = new().logged_in("bob", totp(cluster.kept["bob"]["seed"], cluster.now()))
    note("bob calls billing", bob.call_billing, "portal")
    note("unconfirmed factor", bob.login_at, "gitea")
    note("confirmed factor", lambda: new().logged_in("ines", cluster.kept["ines"]["recovery"][1]).login_at("grafana"))
    note("first passkey", lambda: new().log_in_by_passkey(Passkey(cluster, "Ed25519"), 0).login_at("grafana"))


def saml(cluster: StoredCluster, at: str) -> None:
    ana = IntegrationsClient(cluster).logged_in("ana")
    cluster.note(f"{at}SAML certificates", ana.saml_certificates)
    for entity in ("https://crm.example.org/sp", "urn:amazon:webservices"):
        cluster.note(f"{at}SAML for {entity}", ana.saml_login, entity)


def providers(cluster: StoredCluster, at: str) -> None:
    def log_in(provider: str, person: str, **claims: Json) -> IntegrationsClient:
        return IntegrationsClient(cluster).log_in_by_provider(provider, person, **claims)

    note = cluster.note
    note(f"{at}created by a provider", lambda: log_in("partner", "pia", groups=[]).login_at("grafana"))
    note(f"{at}group that follows a claim", members, cluster, "guests")
    note(f"{at}linked by the person", lambda: log_in("partner", "dan.there").login_at("grafana"))
    note(f"{at}removed link", lambda: log_in("partner", "cleo.there").who())
    note(f"{at}other domain", lambda: log_in("partner", "pia", email="pia@other.example").who())
    note(f"{at}link from Keycloak", lambda: log_in("parent", "kurt").login_at("Team-Wiki"))


def keycloak(cluster: StoredCluster, at: str) -> None:
    """Migrated credentials work, and a later export changes only what has changed in the realm."""
    note = cluster.note
    new = partial(IntegrationsClient, cluster)
    code = totp(base64.b32encode(KEYCLOAK_SEED).decode(), cluster.now())
    note(f"{at}password and code from Keycloak", lambda: new().logged_in("kai", code).login_at("Team-Wiki"))
    cluster.kept["user handle"] = encoded(KEYCLOAK_ID_OF_KIM)
    passkey = Passkey(cluster, "ES256")
    note(f"{at}passkey from Keycloak", lambda: new().log_in_by_passkey(passkey, 4).login_at("Team-Wiki"))
    realm = json.loads((cluster.directory / "realm.json").read_text())
    realm["users"][0]["firstName"] = "Kay"
    del realm["users"][3]
    cluster.write("realm.json", json.dumps(realm))
    cluster.items[f"{at}later export"] = cluster.attempt("migrate", "keycloak", "realm.json", "--delete").returncode
    names = sorted(person["login_name"] for person in cluster.json("get", "users", "--where", "former_subject=*"))
    persons = [cluster.json("lookup", name)[0] for name in names]
    cluster.items[f"{at}after the later export"] = [person["attributes"]["given_name"] for person in persons]


def site(cluster: StoredCluster, at: str) -> None:
    """The objects of a file still belong to it."""
    cluster.item(f"{at}same file", "apply", "site.toml", "--check", "--prune")
    shorter = (cluster.directory / "site.toml").read_text().partition("[[service]]")[0]
    cluster.write("site.toml", shorter)
    cluster.item(f"{at}shorter file", "apply", "site.toml", "--prune", "--dry-run")
    cluster.write("site.toml", shorter.replace('"git"', '"other"'))
    cluster.items[f"{at}file of another owner"] = cluster.attempt("apply", "site.toml", "--dry-run").returncode != 0


def item_without(cluster: StoredCluster, name: str, command: list[str], *keys: str) -> None:
    """Notes the answer to a command, except for these keys."""
    cluster.item(name, *command)
    for line in cluster.items[name]["output"]:
        for key in keys:
            line.pop(key, None)


def crowd_name(number: int) -> str:
    return f"m{number * 7919 % 10_000:04}"


def language(cluster: StoredCluster, path: str, cookies: Fields) -> Json:
    browser = Client(cluster, cookies=cookies)
    del browser.headers["Accept-Language"]
    return re.findall(r'<html[^>]* lang="([\w-]+)', browser.visit(path).text)[0]


def members(cluster: StoredCluster, group: str) -> list[str]:
    found = cluster.json("group", "show", group)[0]["members"]
    return sorted(member.get("login_name") or member["group_name"] for member in found)


def receivers(cluster: StoredCluster) -> dict[str, Json]:
    keys = ("protocol", "address", "state", "accounts", "failed", "held")
    return {row["app"]: {key: row[key] for key in keys} for row in cluster.json("provisioning", "list")}


def wait_for_receivers(cluster: StoredCluster, **states: str) -> dict[str, Json]:
    """These receivers, once they have these states."""

    def is_final(name: str, receiver: Json) -> bool:
        # The counts may follow the state. The app wiki refuses one person.
        counts = {"held": HELD if states[name] == "held" else 0, "failed": 1 if name == "wiki" else 0}
        return all(receiver[key] == value for key, value in {"state": states[name], **counts}.items())

    def read() -> dict[str, Json]:
        # After an interrupted round, the membership of the refused person counts as a second failure.
        return {name: row | {"failed": min(row["failed"], 1)} for name, row in receivers(cluster).items()}

    found = settled(
        f"the receivers {states}",
        read,
        lambda found: all(is_final(name, found[name]) for name in states),
    )
    return {name: found[name] for name in states}


def note_settled(cluster: StoredCluster, name: str, read: Callable[..., Json], *arguments: object) -> None:
    """Waits for the expected value, and notes the last one. A receiver is also `current` while a round is under way."""
    expected = cluster.expected

    def is_expected() -> bool:
        cluster.note(name, read, *arguments)
        return name not in expected or not any(compare(expected[name], cluster.items[name], name))

    with suppress(TimeoutError):
        wait_for(is_expected, name)


def deprovisioning(cluster: StoredCluster) -> dict[str, str]:
    """The status of the leaver eve at each SCIM target."""
    _, [offboarding] = cluster.outcome("provisioning", "status", "eve")
    return {row["app"]: task_status(row) for row in offboarding["receipt"] if row["protocol"] == "scim"}


def task_status(row: Json) -> str:
    """The status of an offboarding task. Whether an app that has not confirmed still may depends on the moment."""
    return "open" if row["status"] in ("pending", "not_confirmed") else str(row["status"])


def settled(what: str, read: Callable[[], Json], is_final: Callable[[Json], bool]) -> Json:
    """The first final reading of a value that work in the background changes."""
    value = None

    def holds() -> bool:
        nonlocal value
        value = read()
        return is_final(value)

    wait_for(holds, what)
    return value
