"""Items of the archives `logins-*`: single sign-on, sessions, grants and second factors.

The parameter `at` is a prefix for the names of items that several parts have.
"""

import re
import shutil
import socket
from functools import partial

from answers import READ, Json, audit_log, digest
from authenticators import Passkey
from client import PASSWORD, REDIRECTS, Client
from differences import OLDEST_SERVED
from stored_cluster import StoredCluster

from testkit import totp
from testkit.processes import PATIENCE_S

DAY_S = 86_400
# Passwords of the users whose hashes were imported. A login has replaced the hash of `h.replaced`.
IMPORTED = {
    "h.sha256crypt": "Initial pw ü1",
    "h.yescrypt": "Initial pw ü1",
    "h.phpass": "Initial pw ü1",
    "h.wordpress": "Initial pw ü1",
    "h.django": "Initial pw ü1",
    "h.drupal": "hashcat",
    "h.replaced": "Initial pw ü1",
}


def whole(cluster: StoredCluster) -> None:
    """All four servers."""
    for name in cluster.names:
        cluster.item(f"check {name}", "check", name)
    cluster.item("verify plain backup", "backup", "verify", "plain.backup")
    cluster.item("verify encrypted backup", "backup", "verify", "encrypted.backup", "--identity", "backup-key.txt")
    cluster.move()
    cluster.start(*cluster.names)
    verify(cluster, "verify")
    contents(cluster)
    # Each server opens the keys with its own file of cluster secrets.
    for name in cluster.names:
        cluster.note(f"token at {name}", Client(cluster, name).refreshed, "gitea", "gitea")
    kept_logins(cluster, "")
    factors(cluster, "")
    apps(cluster)
    others(cluster)
    restore_crowd(cluster, "")
    verify(cluster, "verify at the end")
    for name in cluster.names:
        cluster.note(f"{name} stops", cluster.terminate, name)


def recovered(cluster: StoredCluster) -> None:
    alone(cluster, "s3 alone: ", "s3", "recover", "s3", "--yes")


def encrypted_backup(cluster: StoredCluster) -> None:
    shutil.rmtree(cluster.directory / "s1")
    restore = ["restore", "encrypted.backup", "--identity", "backup-key.txt", "--server-config", "s1.toml"]
    alone(cluster, "encrypted backup: ", "s1", *restore)


def plain_backup(cluster: StoredCluster) -> None:
    shutil.rmtree(cluster.directory / "s1")
    alone(cluster, "plain backup: ", "s1", "restore", "plain.backup", "--server-config", "s1.toml", rekey=True)


def later(cluster: StoredCluster) -> None:
    """Sessions, grants and signing keys have expired; second factors have not."""
    cluster.advance_clock(400 * DAY_S)
    cluster.move()
    cluster.start(*cluster.names)
    at = "400 days later: "
    browser = Client(cluster)
    cluster.note(f"{at}session", lambda: Client(cluster, cookies=cluster.kept["session"]).who())
    cluster.note(f"{at}refresh token", lambda: browser.refreshed("gitea", "gitea"))
    factors(cluster, at)
    cluster.note(f"{at}login at gitea", lambda: Client(cluster).logged_in("bob").claims_at("gitea"))
    restore_crowd(cluster, at)
    verify(cluster, f"{at}verify")


PARTS = [whole, later, recovered, encrypted_backup, plain_backup]


def alone(cluster: StoredCluster, at: str, name: str, *command: str, rekey: bool = False) -> None:
    """A new cluster of one server, which has nothing but its own data or a backup."""
    cluster.move()
    cluster.note(f"{at}made", lambda: cluster.attempt(*command).returncode)
    cluster.start(name)
    cluster.expect(f"{at}level", OLDEST_SERVED, cluster.level)
    cluster.note(f"{at}accounts", lambda: digest(cluster.json("get", "all"), "id", "login_name", "attributes", "etag"))
    cluster.item(f"{at}sso", "sso", "show", run_keys=READ)
    cluster.item(f"{at}apps", "app", "list")
    if rekey:
        cluster.note(f"{at}rekey", lambda: cluster.attempt("sso", "rekey", "--yes").returncode)
    else:
        kept_logins(cluster, at)
    factors(cluster, at)
    cluster.note(f"{at}login at gitea", lambda: Client(cluster).logged_in("bob").claims_at("gitea"))
    restore_crowd(cluster, at)


def contents(cluster: StoredCluster) -> None:
    """All that the directory has, before anything is changed."""
    item, q = cluster.item, cluster.json
    status = q("cluster", "status")[0]
    cluster.note("cluster", lambda: {key: status.get(key) for key in ("cluster_id", "level")})
    cluster.note("members", lambda: {it["name"]: it["role"] == "learner" for it in status["servers"]})
    settings = q("cluster", "settings")[0]
    cluster.note("settings", lambda: {it["name"]: it["value"] for it in settings})
    accounts, changes = q("get", "all"), q("changes")
    in_crowd = re.compile(r"m\d{4}").fullmatch
    crowd = [it for it in accounts if in_crowd(it["login_name"])]
    cluster.note("crowd", lambda: digest(crowd, "id", "login_name", "real_name", "create_time", "etag"))
    for name in [it["login_name"] for it in accounts if not in_crowd(it["login_name"])]:
        item(f"lookup {name}", "lookup", name, run_keys=READ)
    cluster.note("changes", lambda: audit_log(changes, "revision", "time", "actor", "done", "id", "display_name"))
    for what in ("groups", "deleted", "reserved"):
        item(f"get {what}", "get", what)
    for group in ("engineers", "finance", "R&D: Lisbon, floor 1/2"):
        item(f"group show {group}", "group", "show", group, run_keys=READ)
    for name in ("ana", "dan", "gitea", "hugo-braga"):
        item(f"history {name}", "history", name)
    for condition in ("second_factors=passkey", "second_factors=totp", "last_login>=2026-01-01", "locked_until=*"):
        item(f"where {condition}", "get", "users", "--where", condition)
    item("sso", "sso", "show", run_keys=READ)
    item("apps", "app", "list")
    for name in ("gitea", "kubelogin", "wiki", "notes", "payroll", "unused"):
        item(f"app {name}", "app", "show", name, run_keys=READ)
    for name in ("ana", "bob", "cleo", "dan"):
        item(f"factors of {name}", "mfa", "list", name, run_keys=READ)
    item("tokens of dan", "token", "list", "dan")
    item("requirements", "mfa", "require", "--group", "finance", "--dry-run", run_keys=READ)
    browser = Client(cluster)
    cluster.note("discovery", lambda: browser.get("/.well-known/openid-configuration").json())
    cluster.note("logo", lambda: browser.get("/login/logo").text)
    cluster.note("colour", lambda: "#1f5fa8" in browser.get("/login/color.css").text)
    cluster.note("name", lambda: "Example Ltd" in browser.get("/console/login").text)


def kept_logins(cluster: StoredCluster, at: str) -> None:
    """Tokens and cookies that the released program gave out."""
    kept, note, browser = cluster.kept, cluster.note, Client(cluster)
    note(f"{at}public keys", lambda: {it["kid"]: it for it in browser.get("/oauth2/jwks").json()["keys"]})
    for app in ("gitea", "notes"):
        note(f"{at}ID token of {app}", browser.claims, kept[app]["id_token"])
        note(f"{at}userinfo of {app}", browser.user_info, kept[app]["access_token"])
        note(f"{at}introspection of {app}", browser.introspect, app, kept[app]["access_token"])
    for grant, app in (("gitea", "gitea"), ("notes", "notes"), ("offline", "notes"), ("kubelogin", "kubelogin")):
        note(f"{at}refresh token {grant}", browser.refreshed, app, grant)
    for secret in ("gitea, second", "gitea, revoked"):
        note(
            f"{at}secret {secret}",
            lambda it: browser.refresh("gitea", kept["gitea"]["refresh_token"], it).status,
            secret,
        )
    note(f"{at}session", lambda: Client(cluster, cookies=kept["session"]).who())
    note(f"{at}cookie of the proxy", lambda: Client(cluster, cookies=kept["wiki"]).ask_as_proxy())
    note(f"{at}remembered device", lambda: Client(cluster, cookies=kept["remembered"]).log_in("ana").who())


def factors(cluster: StoredCluster, at: str) -> None:
    """Logins with each kind of second factor. The value is who is logged in afterwards."""
    kept, note, new = cluster.kept, cluster.note, partial(Client, cluster)
    note(f"{at}password alone", lambda: new().log_in("ana").who())
    for name in ("ana", "cleo"):
        note(f"{at}code of {name}", lambda it: new().log_in(it, totp(kept[it]["seed"], cluster.now())).who(), name)
    note(f"{at}used recovery code", lambda: new().log_in("ana", kept["ana"]["recovery"][0]).who())
    note(f"{at}recovery code", lambda: new().log_in("ana", kept["ana"]["recovery"][2]).who())
    note(f"{at}passkey with its last count", lambda: new().log_in_by_passkey(Passkey(cluster, "ES256"), 5).who())
    note(f"{at}passkey", lambda: new().log_in_by_passkey(Passkey(cluster, "ES256"), 6).who())
    note(f"{at}synced passkey", lambda: new().log_in_by_passkey(Passkey(cluster, "Ed25519"), 0).who())
    note(f"{at}key without PIN, alone", lambda: new().log_in_by_passkey(Passkey(cluster, "RS256"), 1).who())
    note(f"{at}key without PIN", lambda: new().log_in_by_passkey(Passkey(cluster, "RS256"), 2, after="dan").who())


def apps(cluster: StoredCluster) -> None:
    """New logins at the stored apps."""
    note, new = cluster.note, partial(Client, cluster)
    bob = new().log_in("bob")
    for app in REDIRECTS:
        note(f"login of bob at {app}", bob.claims_at, app)
    note("login of eve at gitea", lambda: new().logged_in("eve").claims_at("gitea"))
    note("login of dan at payroll", lambda: new().log_in_by_passkey(Passkey(cluster, "ES256"), 7).claims_at("payroll"))


def others(cluster: StoredCluster) -> None:
    """Passwords, tokens, links and settings."""
    kept, note, item = cluster.kept, cluster.note, cluster.item
    for name, password in IMPORTED.items():
        checked = cluster.attempt("check-password", name, f"--password={password}")
        cluster.items[f"password of {name}"] = checked.returncode
    item("locked account", "check-password", "gus", f"--password={PASSWORD}", run_keys=READ)
    cluster.write("password", PASSWORD)
    cluster.write("token", kept["token of dan"])
    as_eve = ("--user", "eve", "--user-password-file", "password")
    note("what eve sees of bob", lambda: sorted(cluster.json("lookup", "bob", *as_eve)[0]["attributes"]))
    for secret in ("password", "token"):
        as_dan = ("--user", "dan", "--user-password-file", secret)
        cluster.items[f"{secret} of dan"] = cluster.attempt("lookup", "dan", *as_dan).returncode
    for name in ("bob", "dan"):
        note(f"LDAP bind of {name}", ldap_bind, cluster, name, PASSWORD)
    for link in ("link", "operator link"):
        note(link, lambda it: Client(cluster).visit(it).status, kept[link])
    item("confirmations", "sso", "rekey")


def restore_crowd(cluster: StoredCluster, at: str) -> None:
    def members() -> Json:
        cluster.json("restore", "group:crowd")
        return digest(sorted(cluster.json("group", "show", "crowd")[0]["members"], key=lambda it: it["id"]), "id")

    cluster.note(f"{at}members of the restored group", members)
    cluster.note(f"{at}groups of dan", lambda: cluster.json("lookup", "dan")[0]["groups"])


def verify(cluster: StoredCluster, name: str) -> None:
    cluster.wait_comparable()
    cluster.note(name, lambda: [[it["equal"], sorted(it["servers"])] for it in cluster.json("cluster", "verify")])


def ldap_bind(cluster: StoredCluster, name: str, password: str) -> int:
    """The result code of a simple bind."""

    def tagged(tag: int, content: bytes) -> bytes:
        return bytes([tag, len(content)]) + content

    dn = f"uid={name},ou=people,dc=example,dc=org"
    bind = tagged(0x60, b"\x02\x01\x03" + tagged(0x04, dn.encode()) + tagged(0x80, password.encode()))
    address = ("127.0.0.1", cluster.port("s3", "listen"))
    with cluster.trust().wrap_socket(socket.create_connection(address, PATIENCE_S), server_hostname=address[0]) as tls:
        tls.sendall(tagged(0x30, b"\x02\x01\x01" + bind))
        answer = tls.recv(4096)
    return answer[answer.index(b"\x0a\x01") + 2]
