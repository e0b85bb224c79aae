#!/usr/bin/env -S PYTHONPATH=tests python3
"""Measures the server CPU time of the LDAP queries that applications send, on Quorid and OpenLDAP in turns.

    ldap_queries.py PROGRAM [--users 100000] [--rounds 3] [--writes 0] [--only TEXT] [--alone] [--json FILE]

PROGRAM is an optimised build. Each is one server on loopback, with TLS, the same entries, and one connection of a
service account. OpenLDAP has equality and substring indexes. The script fails if the two return different entries.
With --writes, the cost of the writes themselves is measured in idle periods and subtracted. Needs slapd and ldap-utils.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from testkit import Process, Processes, free_port

BASE = "dc=example,dc=org"
PERSON = "(objectClass=inetOrgPerson)"
NAMES = ("uid", "cn", "mail")


@dataclass
class User:
    uid: str
    first: str
    last: str
    groups: list[int]

    @property
    def mail(self) -> str:
        return f"{self.uid}@example.org"

    @property
    def dn(self) -> str:
        return f"uid={self.uid},ou=people,{BASE}"


def group_dn(number: int) -> str:
    return f"cn=team{number},ou=groups,{BASE}"


@dataclass
class Query:
    name: str
    repetitions: int
    # The filter for a user, without its outer parentheses.
    text: Callable[[User], str]
    options: tuple[str, ...] = NAMES
    unit: str = "people"


def either(attributes: str, pattern: str) -> str:
    return "|" + "".join(f"({attribute}={pattern})" for attribute in attributes.split())


QUERIES = [
    Query("login: uid", 2000, lambda user: f"&{PERSON}(uid={user.uid})"),
    Query("login: uid or mail", 2000, lambda user: f"&{PERSON}({either('uid mail', user.mail)})", (*NAMES, "memberOf")),
    Query("login: uid, mail or cn", 500, lambda user: f"&{PERSON}({either('uid mail cn', user.uid)})"),
    Query(
        "login within a group",
        2000,
        lambda user: f"&(memberOf={group_dn(user.groups[0])})({either('uid mail', user.uid)})",
    ),
    Query("groups of a user", 1000, lambda user: f"&(objectClass=groupOfNames)(member={user.dn})", ("cn",), "groups"),
    Query("150 members of a group", 50, lambda user: f"&{PERSON}(memberOf={group_dn(user.groups[0])})"),
    Query("people picker: prefix", 200, lambda user: either("cn sn givenName mail", f"{user.last[:5]}*")),
    Query("people picker: substring", 200, lambda user: either("cn mail", f"*{user.last[1:7]}*")),
    Query(
        "people picker: two words",
        200,
        lambda user: "&" + "".join(f"({either('uid mail cn sn', f'{word[:4]}*')})" for word in (user.first, user.last)),
    ),
    Query("incremental sync, nothing new", 500, lambda _: f"&{PERSON}(modifyTimestamp>=20770101000000Z)"),
    Query("full sync, paged", 1, lambda _: PERSON[1:-1], ("-E", "pr=1000/noprompt", *NAMES, "memberOf")),
]


@dataclass
class Server:
    process: Process
    login: list[str]
    # Options with which `ldapmodify` may write.
    writer: list[str]

    def cpu_ms(self) -> float:
        return time.clock_gettime(~self.process.popen.pid << 3 | 2) * 1000

    def search(self, query: Query, filters: Path) -> list[str]:
        options = ["-x", "-LLL", "-o", "ldif-wrap=no", "-b", f"ou={query.unit},{BASE}", "-f", str(filters), "(%s)"]
        return sorted(re.findall(r"^dn: .*", run("ldapsearch", *self.login, *options, *query.options), re.MULTILINE))


def run(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def await_success(process: Process, *command: str | Path) -> None:
    process.wait_for(lambda: subprocess.run(command, capture_output=True, check=False).returncode == 0, "its start")


def make_users(count: int, chance: random.Random) -> list[User]:
    def word(syllables: int) -> str:
        return "".join(chance.choice("bdfgklmnprstvz") + chance.choice("aeou") for _ in range(syllables)).title()

    names = ((word(3), word(4), number) for number in range(count))
    groups = range(count // 50)
    return [User(f"{first}.{last}{n}".lower(), first, last, chance.sample(groups, 3)) for first, last, n in names]


def start_quorid(processes: Processes, program: Path, users: list[User]) -> Server:
    folder, client, peer, ldap = processes.folder, free_port(), free_port(), free_port()
    options = [f"--data-dir={folder}/data", "--name=s1", "--form-alone", f"--ldap-base={BASE}"]
    options += [f"--initial-servers=s1=127.0.0.1:{peer},127.0.0.1:{client}", f"--ldap-listen=127.0.0.1:{ldap}"]
    options += [f"--client-listen=127.0.0.1:{client}", f"--peer-listen=127.0.0.1:{peer}"]
    options += [f"--tls-ca={folder}/ca.crt", f"--tls-cert={folder}/s1.crt", f"--tls-key={folder}/s1.key"]
    process = processes.start("quorid", [program, "serve", *options])
    os.environ |= {"QUORID_SERVERS": f"127.0.0.1:{client}", "QUORID_CA": f"{folder}/ca.crt"}
    os.environ |= {"QUORID_CERT": f"{folder}/admin.crt", "QUORID_KEY": f"{folder}/admin.key"}
    await_success(process, program, "get", "users")
    with (folder / "users.csv").open("w") as file:
        file.write("login_name,real_name,given_name,family_name,mail,groups\n")
        for user in users:
            groups = ";".join(f"team{number}" for number in user.groups)
            file.write(f"{user.uid},{user.first} {user.last},{user.first},{user.last},{user.mail},{groups}\n")
    run(program, "import", folder / "users.csv")

    def service(name: str, scope: str) -> list[str]:
        run(program, "service", "create", name)
        token = run(program, "token", "create", name, f"--scope={scope}").strip()
        return ["-H", f"ldaps://127.0.0.1:{ldap}", "-D", f"uid={name},ou=services,{BASE}", "-w", token]

    server = Server(process, service("app", "read"), service("writer", "write"))
    run(program, "group", "create", "writers", "--set=role=user_manager", "--member=writer")
    return server


def start_openldap(processes: Processes, users: list[User]) -> Server:
    folder, port = processes.folder, free_port()
    (folder / "mdb").mkdir()
    lines = [f"include /etc/ldap/schema/{name}.schema" for name in ("core", "cosine", "inetorgperson")]
    lines += ["modulepath /usr/lib/ldap", "moduleload back_mdb", "moduleload memberof", "loglevel 0"]
    lines += ["sizelimit unlimited", f"TLSCertificateFile {folder}/s1.crt", f"TLSCertificateKeyFile {folder}/s1.key"]
    lines += ["database mdb", f'suffix "{BASE}"', f"directory {folder}/mdb", "maxsize 17179869184"]
    lines += [f'rootdn "cn=writer,{BASE}"', "rootpw writer"]
    lines += ["access to attrs=userPassword by * auth", "access to * by users read"]
    lines += ["index objectClass,member,memberOf,modifyTimestamp eq", "index uid,mail,cn,sn,givenName eq,sub"]
    (folder / "slapd.conf").write_text("\n".join(lines) + "\n")
    members = defaultdict(list)
    with (folder / "all.ldif").open("w") as file:
        file.write(f"dn: {BASE}\nobjectClass: domain\ndc: example\n\n")
        file.write(f"dn: cn=app,{BASE}\nobjectClass: person\ncn: app\nsn: app\nuserPassword: app\n\n")
        for unit in ("people", "groups"):
            file.write(f"dn: ou={unit},{BASE}\nobjectClass: organizationalUnit\nou: {unit}\n\n")
        for user in users:
            file.write(f"dn: {user.dn}\nobjectClass: inetOrgPerson\nuid: {user.uid}\ncn: {user.first} {user.last}\n")
            file.write(f"givenName: {user.first}\nsn: {user.last}\nmail: {user.mail}\n")
            file.write("".join(f"memberOf: {group_dn(number)}\n" for number in user.groups) + "\n")
            for number in user.groups:
                members[number].append(f"member: {user.dn}\n")
        for number, values in members.items():
            file.write(f"dn: {group_dn(number)}\nobjectClass: groupOfNames\ncn: team{number}\n{''.join(values)}\n")
    run("/usr/sbin/slapadd", "-q", "-f", folder / "slapd.conf", "-l", folder / "all.ldif")
    url = f"ldaps://127.0.0.1:{port}"
    process = processes.start("slapd", ["/usr/sbin/slapd", "-d", "0", "-f", folder / "slapd.conf", "-h", url])
    app, writer = (["-H", url, "-D", f"cn={name},{BASE}", "-w", name] for name in ("app", "writer"))
    await_success(process, "ldapwhoami", "-x", *app)
    return Server(process, app, writer)


def keep_writing(server: Server, users: list[User], per_second: int, stop: threading.Event) -> None:
    command = ["ldapmodify", "-x", *server.writer]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as client:
        assert client.stdin
        began = time.monotonic()
        for number in itertools.count():
            if stop.wait(began + number / per_second - time.monotonic()):
                break
            change = f"changetype: modify\nreplace: description\ndescription: change {number}\n\n"
            client.stdin.write(f"dn: {random.choice(users).dn}\n{change}")
            client.stdin.flush()
    assert client.returncode == 0, "a write failed"


@contextmanager
def writing(servers: list[Server], users: list[User], per_second: int) -> Iterator[None]:
    """Changes descriptions on each server during the block."""
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(keep_writing, server, users, per_second, stop) for server in servers if per_second]
        try:
            yield
        finally:
            stop.set()
    for writer in writers:
        writer.result()


def idle_share(server: Server) -> float:
    """Returns the CPU ms that the server takes in each second without queries."""
    before = server.cpu_ms()
    time.sleep(10)
    return (server.cpu_ms() - before) / 10


def anonymous_mib(server: Server) -> float:
    status = Path(f"/proc/{server.process.popen.pid}/status").read_text()
    return int(re.findall(r"RssAnon:\s*(\d+)", status)[0]) / 1024


def measure(servers: list[Server], users: list[User], arguments: argparse.Namespace, filters: Path) -> None:
    chance = random.Random(2)
    # A scan fills the storage cache, so that the growth below is the index alone.
    filters.write_text("title=*nobody*\n")
    servers[0].search(QUERIES[0], filters)
    filters.write_text("cn=*nobody*\n")
    before, began = anonymous_mib(servers[0]), time.monotonic()
    servers[0].search(QUERIES[0], filters)
    grown = anonymous_mib(servers[0]) - before
    print(f"The first substring search took {time.monotonic() - began:.2f} s, and the server grew by {grown:.1f} MiB.")
    idle = [idle_share(server) if arguments.writes else 0 for server in servers]

    print(f"| CPU ms per query, {len(users):,} users | entries | Quorid | OpenLDAP | ratio | Quorid, elapsed ms |")
    cpu_ms = {}
    for query in (query for query in QUERIES if arguments.only in query.name):
        costs: list[list[float]] = [[] for _ in servers]
        elapsed: list[list[float]] = [[] for _ in servers]
        for _ in range(arguments.rounds):
            filters.write_text("".join(f"{query.text(user)}\n" for user in chance.choices(users, k=query.repetitions)))
            found = []
            for at, server in enumerate(servers):
                before, began = server.cpu_ms(), time.monotonic()
                found.append(server.search(query, filters))
                seconds = time.monotonic() - began
                costs[at].append((server.cpu_ms() - before - idle[at] * seconds) / query.repetitions)
                elapsed[at].append(seconds * 1000 / query.repetitions)
            assert found[0] == found[-1], query.name
        ours, theirs = statistics.median(costs[0]), statistics.median(costs[-1])
        cpu_ms[query.name] = {"Quorid": ours} | ({"OpenLDAP": theirs} if len(servers) > 1 else {})
        other = f"{theirs:.3f} | {ours / theirs:.2f}" if len(servers) > 1 else "- | -"
        entries = len(found[0]) // query.repetitions
        print(
            f"| {query.name} | {entries:,} | {ours:.3f} | {other} | {statistics.median(elapsed[0]):.2f} |", flush=True
        )
    if arguments.json:
        arguments.json.write_text(json.dumps({"index_mib": grown, "cpu_ms": cpu_ms}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, metavar="PROGRAM", help="an optimised build of quorid")
    parser.add_argument("--users", type=int, default=100_000, help="size of the directory (%(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="how often each server has its turn (%(default)s)")
    parser.add_argument("--writes", type=int, default=0, help="changes per second during the queries (%(default)s)")
    parser.add_argument("--only", default="", metavar="TEXT", help="only the queries whose name has this text")
    parser.add_argument("--alone", action="store_true", help="measure only Quorid")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the results to this file")
    arguments = parser.parse_args()
    program, users = arguments.program.resolve(), make_users(arguments.users, random.Random(1))
    with tempfile.TemporaryDirectory() as folder, Processes(Path(folder)) as processes:
        os.environ |= {"XDG_CACHE_HOME": folder, "XDG_CONFIG_HOME": folder, "LDAPTLS_CACERT": f"{folder}/ca.crt"}
        run(program, "cert", "ca", "--out", folder)
        run(program, "cert", "admin", "admin", "--ca", folder)
        run(program, "cert", "server", "s1", "--host", "127.0.0.1", "--ca", folder)
        servers = [start_quorid(processes, program, users)]
        if not arguments.alone:
            servers.append(start_openldap(processes, users))
        with writing(servers, users, arguments.writes):
            measure(servers, users, arguments, Path(folder) / "filters")


if __name__ == "__main__":
    main()
