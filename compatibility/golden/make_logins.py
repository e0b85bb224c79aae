#!/usr/bin/env -S PYTHONPATH=tests python3
"""Makes data/logins-VERSION.tar.xz with a released program: stopped servers at which people are logged in.

Then run `check.py QUORID --record logins-VERSION`. Needs age-keygen, openssl, tar and xz, and the ports 27964 to 27966
of 127.67.10.1 to .5.
"""

import argparse
import contextlib
import json
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

from authenticators import ALGORITHMS, ISSUER, Passkey
from browser import PASSWORD, REDIRECTS, SCOPES, Browser
from check import DATA
from cluster import Cluster
from logins import HASHED, HASHES

from testkit import wait_for

SERVERS = ("s1", "s2", "s3", "s4")
FOREVER = "36500"
CROWD = 1_010
LOGO = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="3" fill="#1f5fa8"/></svg>\n'


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="QUORID")
    parser.add_argument("version", metavar="VERSION")
    arguments = parser.parse_args()
    program, archive = arguments.program.resolve(), DATA / f"logins-{arguments.version}.tar.xz"
    if archive.exists():
        parser.error(f"{archive} exists already")
    for needed in (program, "age-keygen", "openssl", "tar", "xz"):
        if not shutil.which(needed):
            parser.error(f"there is no program {needed}")
    with tempfile.TemporaryDirectory() as directory:
        with contextlib.closing(Cluster(program, Path(directory))) as cluster:
            make(cluster)
        subprocess.run(
            ["tar", "-cJf", archive, "--sort=name", "--owner=0", "--group=0", "."], cwd=directory, check=True
        )
    print(archive)


def make(cluster: Cluster) -> None:
    """Fills a new cluster. s4 is a learner, the log of s2 is cut, and s3 is killed with entries to apply."""
    q, kept = cluster.json, cluster.kept
    q("cert", "ca", "--out", "certs", "--days", FOREVER)
    q("cert", "operator", "admin", "--ca", "certs", "--days", FOREVER)
    for name in (*SERVERS, "s5"):
        hosts = ["--host", address_of(name), "--host", "127.0.0.1"]
        q("cert", "server", name, *hosts, "--ca", "certs", "--days", FOREVER)
        cluster.write(f"{name}.toml", configuration(name))
    servers = json.dumps([f"{address_of(name)}:27964" for name in SERVERS[:3]])
    cluster.write(
        "client.toml", f'servers = {servers}\nca = "certs/ca.crt"\ncert = "certs/admin.crt"\nkey = "certs/admin.key"\n'
    )
    cluster.serve("s1")
    cluster.serve("s2", "--log-keep-entries", "20", "--snapshot-after-entries", "20")
    cluster.serve("s3")
    cluster.wait_ready()
    wait_for(lambda: cluster.run("cluster", "transfer", "s1").returncode == 0, "s1 to lead")
    settings = [f"{name}={FOREVER}d" for name in ("history", "tombstones", "reserved_names")]
    settings += ["visible_attributes=mail,title", "session_idle=2h", "session_lifetime=3d", "remembered_devices=45d"]
    settings += ["fresh_login=7m", "lockout=1d", "lockout_failures=3"]
    q("cluster", "settings", *(word for setting in settings for word in ("--set", setting)))

    crowd = [f"m{number:04}" for number in range(CROWD)]
    cluster.write("input.csv", "login_name,real_name\n" + "".join(f"{name},M\n" for name in crowd))
    q("import", "input.csv")
    q("group", "create", "crowd")
    for first in range(0, CROWD, 505):
        q("group", "add", "crowd", *crowd[first : first + 505])

    # Changes of members: a learner that stays, and a voter that is removed again.
    for name, *options in (["s4", "--learner"], ["s5"]):
        cluster.serve(name)
        client, peer = f"{address_of(name)}:27964", f"{address_of(name)}:27965"
        q("cluster", "add", name, "--client-address", client, "--peer-address", peer, *options)
    q("cluster", "remove", "s5", "--yes")
    cluster.stop("s5")

    # From here on, s3 makes no checkpoint.
    cluster.stop("s3")
    cluster.serve("s3", "--checkpoint-interval-ms", "60000")
    cluster.wait_ready()
    make_people(cluster)
    make_apps(cluster)
    make_logins(cluster)
    q("group", "delete", "crowd")

    subprocess.run(["age-keygen", "-o", cluster.directory / "backup-key.txt"], check=True, capture_output=True)
    recipient = re.findall(r"age1\w+", (cluster.directory / "backup-key.txt").read_text())[0]
    q("backup", "encrypted.backup", "--recipient", recipient)
    q("backup", "plain.backup", "--unencrypted")
    wait_for(lambda: cluster.run("cluster", "verify").returncode == 0, "equal servers")
    cluster.stop("s3", signal.SIGKILL)
    q("modify", "bob", "--set", "title=Not on s3")
    for name in ("s4", "s2", "s1"):
        cluster.stop(name)
    cluster.write("kept.json", json.dumps(kept, indent=1))
    for name in ("xdg", "s5"):
        shutil.rmtree(cluster.directory / name, ignore_errors=True)
    for pattern in ("*.log", "s5.toml", "certs/s5.*", "input.*"):
        for path in cluster.directory.glob(pattern):
            path.unlink()


def address_of(name: str) -> str:
    return f"127.67.10.{name[1]}"


def configuration(name: str) -> str:
    at = address_of(name)
    initial = [f"{it}={address_of(it)}:27965,{address_of(it)}:27964" for it in SERVERS[:3]]
    members = f"initial_servers = {json.dumps(initial)}" if name in SERVERS[:3] else "join = true"
    return f"""name = "{name}"
data_dir = "{name}"
client_listen = "{at}:27964"
client_address = "{at}:27964"
peer_listen = "{at}:27965"
peer_address = "{at}:27965"
{members}
timing = "wan"
disk_reserve_bytes = 0

[tls]
ca = "certs/ca.crt"
cert = "certs/{name}.crt"
key = "certs/{name}.key"

[ldap]
listen = ["{at}:27966"]
base = "dc=example,dc=org"
"""


def make_people(cluster: Cluster) -> None:
    q = cluster.json
    people = [
        {
            "login_name": name,
            "real_name": f"{name.title()} Lima",
            "password": PASSWORD,
            "attributes": {
                "given_name": [name.title()],
                "family_name": ["Lima"],
                "mail": [f"{name}@example.org"],
                "phone": [f"+351 21 000 000{number}"],
                "title": ["Engineer"],
                "department": ["Sales"],
                "locale": ["pt-PT"],
                "zone": ["Europe/Lisbon"],
            },
        }
        for number, name in enumerate(("ana", "bob", "cleo", "dan", "eve", "fay", "gus"))
    ]
    people += [{"login_name": name, "real_name": "Hash", "password_hash": it[0]} for name, it in HASHES.items()]
    people += [{"login_name": "ida_example.com#EXT#@example.org", "real_name": "A guest"}]
    cluster.write("input.jsonl", "".join(json.dumps(it) + "\n" for it in people))
    q("import", "input.jsonl", "--in-flight", "1")
    q("check-password", "h.replaced", f"--password={HASHED}")
    q("group", "create", "R&D: Lisbon, floor 1/2", "--member", "ana", "--member", "cleo")
    q("group", "create", "engineers", "--member", "bob", "--member", "group:R&D: Lisbon, floor 1/2")
    q("group", "create", "finance", "--member", "dan")
    q("group", "add", "crowd", "ana", "--group", "finance")
    # A rename keeps the home directory; a history is purged.
    q("create", "hugo", "Hugo", "--posix")
    q("modify", "hugo", "hugo-braga")
    q("create", "purged", "Purged")
    for number in range(3):
        q("modify", "purged", "--set", f"title=Title {number}")
    q("delete", "purged")
    q("purge", "purged", "--yes")
    for number in range(3):
        cluster.run("check-password", "gus", f"--password=wrong number {number}")
    cluster.kept["link"] = urlsplit(q("password-link", "fay", "--expires", "7d")[0]["url"]).path
    cluster.kept["operator link"] = urlsplit(q("password-link", "--new-operator", "--expires", "7d")[0]["url"]).path


def make_apps(cluster: Cluster) -> None:
    q, secrets = cluster.json, cluster.kept.setdefault("secrets", {})
    cluster.write("logo.svg", LOGO)
    q("sso", "init", ISSUER, "--name", "Example Ltd", "--accent", "#1f5fa8", "--logo", "logo.svg")
    apps = {
        "gitea": ["--url", "https://git.example.org", "--group", "engineers"],
        "kubelogin": [],
        "wiki": ["--preset", "caddy", "--url", "https://wiki.example.org"],
        "notes": [
            *("--redirect-uri", REDIRECTS["notes"], "--consent", "--display-name", "Our notes"),
            *("--signing-algorithm", "ES256", "--id-token-lifetime", "8h"),
            *("--logout-uri", "https://notes.example.org/bye"),
        ],
        "payroll": ["--redirect-uri", REDIRECTS["payroll"]],
        # Nobody opens this one, so no notice is ever sent.
        "unused": [
            "--redirect-uri",
            "https://unused.example.org/in",
            "--logout-notice",
            "https://unused.example.org/out",
        ],
    }
    for name, options in apps.items():
        secrets[name] = q("app", "add", name, *options)[0].get("client_secret")
    second = q("app", "secret", "gitea", "--label", "second")[0]
    revoked = q("app", "secret", "gitea", "--label", "revoked")[0]
    q("app", "secret", "gitea", "--revoke", revoked["id"])
    secrets["gitea, second"], secrets["gitea, revoked"] = second["client_secret"], revoked["client_secret"]
    q("factor", "require", "--app", "payroll", "--yes")


def make_logins(cluster: Cluster) -> None:
    q, kept = cluster.json, cluster.kept
    # The seed of cleo is encrypted with a cluster secret that is replaced afterwards.
    kept["cleo"] = Browser(cluster).logged_in("cleo").add_totp()
    q("sso", "rekey", "--yes")

    ana = Browser(cluster).logged_in("ana")
    kept["ana"] = ana.add_totp()
    Browser(cluster).logged_in("ana", kept["ana"]["recovery"][0])
    remembered = Browser(cluster).logged_in("ana", kept["ana"]["recovery"][1], remember="yes")
    kept["remembered"] = {name: it for name, it in remembered.cookies.items() if "device" in name}

    dan = Browser(cluster).logged_in("dan")
    for algorithm in ALGORITHMS:
        dan.add_passkey(Passkey(cluster, algorithm).create())
    Browser(cluster).log_in_by_passkey(Passkey(cluster, "ES256"), count=5)
    q("factor", "require", "--group", "finance", "--yes")
    kept["token of dan"] = q("token", "create", "dan", "--label", "mail client")[0]["token"]

    bob = Browser(cluster).logged_in("bob")
    kept["gitea"] = ana.open_app("gitea", f"{SCOPES} offline_access")
    kept["notes"] = bob.open_app("notes", SCOPES)
    first = bob.open_app("kubelogin", f"{SCOPES} offline_access")
    kept["kubelogin"] = bob.refresh("kubelogin", first["refresh_token"]).json()
    kept["wiki"] = bob.open_behind_proxy()
    kept["session"] = bob.cookies
    # An offline grant whose session has ended.
    eve = Browser(cluster).logged_in("eve")
    kept["offline"] = eve.open_app("notes", "openid profile offline_access")
    eve.submit(eve.request("/console"), "/console/logout")


if __name__ == "__main__":
    main()
