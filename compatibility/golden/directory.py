"""Items of the archives `directory-*`: every kind of object, and the JSON of the commands for them."""

import re
import shutil

from answers import ALL_BUT_EQUAL, CHANGED, EVERY_KEY, READ, without_run_values
from client import PASSWORD, Client
from stored_cluster import StoredCluster

from testkit import free_port


def whole(cluster: StoredCluster) -> None:
    """All items, in one run of the three servers."""
    stored_data(cluster)
    cluster.move()
    for name in cluster.names:
        valid = cluster.attempt("serve", "--config", f"{name}.toml", "--check-config")
        cluster.items[f"check-config {name}"] = {"exit": valid.returncode}
    cluster.start(*cluster.names)
    directory_contents(cluster)
    logins(cluster)
    changes(cluster)
    commands(cluster)
    cluster_commands(cluster)
    for name in cluster.names:
        cluster.items[f"{name} stops"] = {"exit": cluster.terminate(name)}
    stopped_servers(cluster)
    local_commands(cluster)


PARTS = [whole]


def stored_data(cluster: StoredCluster) -> None:
    """The data directories and the backup, before any server starts."""
    for name in ("s1", "s2", "s3"):
        cluster.item(f"check {name}", "check", name)
    cluster.item("backup verify", "backup", "verify", "golden.backup")


def directory_contents(cluster: StoredCluster) -> None:
    """All that the directory has, before anything is changed."""
    item = cluster.item
    cluster.wait_comparable()
    item("verify", "cluster", "verify", run_keys=ALL_BUT_EQUAL)
    item("level", "cluster", "status", run_keys=re.compile("^(?!(cluster_id|level)$)"))
    item("settings", "cluster", "settings")
    item("schema", "schema", "list")
    item("revoked", "cluster", "revoke")
    for what in ("users", "services", "uuids", "all", "groups", "deleted", "reserved"):
        item(f"get {what}", "get", what)
    for form in ("csv", "jsonl", "ldif"):
        item(f"export {form}", "export", "--format", form, "--base", "dc=example,dc=org")
    for form in ("csv", "jsonl"):
        item(f"group export {form}", "group", "export", "--format", form)
    for user in cluster.json("get", "users"):
        item(f"lookup {user['login_name']}", "lookup", user["login_name"], run_keys=READ)
    for group in ("staff", "developers", "Übersee", "User management"):
        item(f"group show {group}", "group", "show", group, run_keys=READ)
    for condition in (
        "mail=a.lima@example.org",
        "employee_number=0042",
        "skill=rust",
        "badge_number=b-1",
        "department=Sales",
        "manager=ana",
        "external_id=okta:00u1a2b3",
    ):
        item(f"where {condition}", "get", "users", "--where", condition)
    item("tokens", "token", "list", "gitea")
    item("tokens of ana", "token", "list", "ana")
    item("changes", "changes")
    for name in ("ana", "eva.costa", "max", "group:staff"):
        item(f"history {name}", "history", name)
    item("ssh-keys", "ssh-keys", "ana")


def logins(cluster: StoredCluster) -> None:
    """Passwords, tokens and certificates that are accepted, and those that are not."""
    item = cluster.item

    def password(login_name: str, password: str) -> None:
        item(f"password of {login_name}", "check-password", login_name, f"--password={password}", run_keys=CHANGED)

    password("ana", "quiet harbour 41")
    password("josé", "grüner Baum 17")
    item("a wrong password", "check-password", "ana", "--password=wrong one")
    for scheme in ("bcrypt", "crypt", "pbkdf2", "scrypt", "ssha"):
        password(f"h.{scheme}", "Initial pw ü1")
    for token in ("gitea", "gitea-write", "revoked"):
        login = ("--user", "gitea", "--user-password-file", f"{token}.token")
        item(f"token {token}", "lookup", "ana", *login, run_keys=READ)
    revoked = ("--cert", "certs/gone.crt", "--key", "certs/gone.key", "--timeout", "5s")
    item("revoked certificate", "lookup", "ana", *revoked)
    browser = Client(cluster, "s1")
    browser.visit("/console/login")
    status = browser.send(browser.filled(name="ana", password=PASSWORD)).status
    cluster.items["console"] = {"exit": 0, "output": [status]}


def changes(cluster: StoredCluster) -> None:
    """Changes whose outcome follows from the stored data."""
    item = cluster.change
    cluster.write("ana.password", "quiet harbour 41")
    ana = ("--user", "ana", "--user-password-file", "ana.password")
    item("a user manager creates", "create", "by.ana", "By Ana", *ana)
    item("a reserved name", "create", "eva", "Another Eva")
    item("a freed name", "create", "eva.braga", "Another Eva")
    item("a deleted one's address", "create", "other", "Other", "--set", "mail=tom@example.org")
    item("a purged one's address", "create", "other", "Other", "--set", "mail=ida@example.org")
    item("a unique value", "create", "third", "Third", "--set", "badge_number=b-1")
    item("a cycle", "group", "add", "Übersee", "--group", "staff")
    item("the next number", "modify", "max", "--posix", run_keys=CHANGED)
    item("restore", "restore", "tom", run_keys=CHANGED)
    item("password of tom", "check-password", "tom", "--password=copper lantern 9", run_keys=CHANGED)
    item("restore a group", "restore", "group:old-team", run_keys=CHANGED)
    item("its members", "group", "show", "old-team", run_keys=CHANGED)
    item("groups of the restored", "lookup", "tom", run_keys=CHANGED)
    title = next(
        change["revision"]
        for change in cluster.json("history", "ana", "--limit", "50")
        if any(it["attribute"] == "title" for it in change["attributes"])
    )
    item("revert", "revert", str(title))
    item("title after it", "lookup", "ana", run_keys=CHANGED)
    item("verify after it", "cluster", "verify", run_keys=ALL_BUT_EQUAL)


def commands(cluster: StoredCluster) -> None:
    """The other commands of clients, for the keys of their output."""
    item = cluster.change
    cluster.write("noa.password", "green lantern 5")
    new = ("--set", "mail=noa@example.org", "--password-file", "noa.password")
    noa = item("create", "create", "noa", "Noa Levi", *new)
    item("reverse-lookup", "reverse-lookup", noa["id"])
    item("modify", "modify", "noa", "noa.levi", "--add", "phone=112", "--clear", "mail")
    item("an old etag", "modify", "noa.levi", "--set", "title=CEO", "--etag", noa["etag"])
    item("password-link", "password-link", "noa.levi")
    item("password-link --new-operator", "password-link", "--new-admin")
    item("free-name", "free-name", "noa")
    item("delete", "delete", "noa.levi")
    item("purge", "purge", "noa.levi", "--yes")
    item("lookup of nobody", "lookup", "noa.levi")

    item("schema add", "schema", "create", "shoe_size", "--multi", "2", "--index")
    item("group create", "group", "create", "night shift", "--set", "description=Until six")
    item("group add", "group", "add", "night shift", "ana", "--group", "developers")
    item("group show", "group", "show", "night shift")
    item("group remove", "group", "remove", "night shift", "ana")
    item("group modify", "group", "modify", "night shift", "--clear", "description")
    item("group rename", "group", "rename", "night shift", "early shift")
    item("group delete", "group", "delete", "early shift")
    cluster.write("groups.jsonl", '{"group_name": "morning", "members": ["ana", "nobody"]}\n')
    item("group import", "group", "import", "groups.jsonl")

    item("service create", "service", "create", "ci", "--set", "description=Tests")
    item("service list", "service", "list")
    item("service show", "service", "show", "ci")
    item("service disable", "service", "disable", "ci")
    item("service enable", "service", "enable", "ci")
    token = item("token create", "token", "create", "ci", "--scope", "write", "--expires", "90d", "--label", "web1")
    item("token list", "token", "list", "ci")
    item("token revoke", "token", "revoke", token["id"])
    item("token revoke --all", "token", "revoke", "--all", "ci")
    item("service delete", "service", "delete", "ci")

    cluster.write("people.csv", "login_name,real_name,title\nana,Ana Lima,Captain\nleo,Leo,Pilot\n#,Nobody,None\n")
    item("import --dry-run", "import", "people.csv", "--update", "--dry-run")
    item("import", "import", "people.csv", "--update")
    item("import without changes", "import", "people.csv", "--update", "--rejected", "rejected.csv")
    item("backup", "backup", "new.backup", "--unencrypted", run_keys=EVERY_KEY)

    for workload in ("create", "lookup", "mixed"):
        load = ("--count", "20", "--clients", "2", "--names", "10")
        item(f"bench {workload}", "bench", workload, *load, run_keys=EVERY_KEY)
    item("bench title", "bench", "title", "--count", "5", "--rounds", "1", "--names", "5", run_keys=EVERY_KEY)


def cluster_commands(cluster: StoredCluster) -> None:
    """Commands about the cluster and its members."""
    item = cluster.change
    item("cluster status", "cluster", "status", run_keys=EVERY_KEY)
    item("cluster status --digest", "cluster", "status", "--digest", run_keys=EVERY_KEY)
    item("cluster leader", "cluster", "leader", run_keys=EVERY_KEY)
    item("cluster settings", "cluster", "settings", "--set", "lockout=10m")
    item("cluster settings --reset", "cluster", "settings", "--reset", "lockout")
    item("cluster revoke", "cluster", "revoke", "admin", "gone", "--yes")
    item("cluster transfer", "cluster", "transfer", run_keys=EVERY_KEY)
    item("health", "health", "--config", "s1.toml")

    client = ("--client-dir", "invited")
    with cluster.invitation("operator invite", "admin", "invite", "ben") as token:
        item("join as an operator", "join", token, *client, run_keys=EVERY_KEY)

    client_port, peer_port = free_port(), free_port()
    config = cluster.directory / "s4.etc/quorid.toml"
    place = ("--dir", "s4.etc", "--data-dir", "s4", "--client-port", str(client_port), "--peer-port", str(peer_port))
    with cluster.invitation("cluster invite", "cluster", "invite", "s4") as token:
        item("join as a server", "join", token, "--host", "127.0.0.1", *place, "--no-start", run_keys=EVERY_KEY)
    cluster.serve("s4", config).wait_for_port(client_port)
    addresses = (f"--client-address=127.0.0.1:{client_port}", f"--peer-address=127.0.0.1:{peer_port}")
    item("cluster add", "cluster", "add", "s4", *addresses, run_keys=EVERY_KEY)
    item("cluster move", "cluster", "move", "s4", *addresses, run_keys=EVERY_KEY)
    cluster.terminate("s4")
    shutil.rmtree(cluster.directory / "s4")
    cluster.serve("s4", config).wait_for_port(client_port)
    item("cluster replace", "cluster", "replace", "s4", run_keys=EVERY_KEY)
    item("cluster remove", "cluster", "remove", "s4", "--yes", run_keys=EVERY_KEY)
    cluster.terminate("s4")
    item("cluster raise-level", "cluster", "raise-level", "--yes", run_keys=EVERY_KEY)


def stopped_servers(cluster: StoredCluster) -> None:
    """Commands on the data of stopped servers, and on a backup."""
    item = cluster.change
    restored = ("--name", "s1", "--client-address", "127.0.0.1:27964", "--peer-address", "127.0.0.1:27965")
    item("restore a backup", "restore", "golden.backup", "--data-dir", "restored", *restored, run_keys=EVERY_KEY)
    item("its state", "check", "restored", run_keys=re.compile("^(?!(state|accounts|groups|digest|revision|whole)$)"))
    item("recover --addresses", "recover", "s2", "--addresses", *cluster.addresses(), run_keys=EVERY_KEY)
    item("recover", "recover", "s1", "--yes", run_keys=EVERY_KEY)


def local_commands(cluster: StoredCluster) -> None:
    """Commands that need no cluster."""
    item = cluster.change
    item("cert ca", "cert", "ca", "--out", "authority")
    item("cert server", "cert", "server", "s9", "--host", "s9.example.org", "--ca", "authority")
    item("cert operator", "cert", "admin", "ben", "--ca", "authority")
    item("cert show", "cert", "show", "authority/s9.crt", run_keys=EVERY_KEY)
    place = ("--dir", "s9.etc", "--data-dir", "s9", "--client-dir", "s9.client")
    item("init", "init", "s9", "--host", "127.0.0.1", *place, "--no-start", run_keys=EVERY_KEY)
    line = cluster.first_line("demo", "--servers", "1")
    cluster.items["demo"] = {"exit": 0, "output": [without_run_values(line, EVERY_KEY)]}
