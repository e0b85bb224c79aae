"""Compares the result codes and effects of modify requests in Quorid with those in OpenLDAP, by three libraries."""

from __future__ import annotations

import re
import shlex
import ssl
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from string import Template
from typing import Any

import ldap
import ldap3
from filters import BASE, OPENLDAP, REFERENCE, as_operator, openldap
from libraries import JAVA_TRUST, output

from testkit.ldap import page
from testkit.ldap.cluster import PASSWORD, quorid

HERE = Path(__file__).parent
AUTHORITY = "/etc/ssl/quorid-ca.crt"
PEOPLE = {name.upper(): f"uid={name},ou=people,{BASE}" for name in ("ana", "ben", "cleo")}
# Kind of entry: its DN below the base, and its attributes before the change.
ENTRIES = {
    "person": (
        "uid=$NAME,ou=people",
        "objectClass inetOrgPerson; uid $NAME; cn 'Finn Berg'; displayName 'Finn Berg'; sn Berg; title Engineer; "
        "mail a-$NAME@example.org b-$NAME@example.org",
    ),
    "group": ("cn=$NAME,ou=groups", "objectClass groupOfNames; cn $NAME; member $ANA $BEN"),
    "posixGroup": ("cn=$NAME,ou=groups", "objectClass posixGroup; cn $NAME; gidNumber $NUMBER; memberUid ana ben"),
}
# Attributes that are not compared after a change, because Quorid computes more values than were given.
COMPUTED = {"objectClass", "createTimestamp"}
ROW = re.compile(r"^\| `(?P<change>\w+: .*?)` \| (?P<ours>\d+) \| (?P<theirs>\d+) \|", re.MULTILINE)
NUMBERS = count(40_000)


@dataclass
class Server:
    """An LDAP server, with a login that may change everything."""

    url: str
    bind_dn: str
    password: str
    connection: Any


@dataclass
class Request:
    """A modify request. Each modification is an action, an attribute and values."""

    dn: str
    modifications: list[list[str]]


Library = Callable[[Server, list[Request]], list[int]]


def modifications(_cluster: Any, ended: Any) -> None:
    """The reference gives a reason for every difference."""
    page.follow("java")
    quorid("service", "create", "writer")
    quorid("group", "create", "writers", "--set", "role=operator")
    quorid("group", "add", "writers", "writer")
    token = page.run("quorid token create writer --scope write").split()[-1]
    operator = as_operator()
    ours = Server("ldaps://10.0.0.1", f"uid=writer,ou=services,{BASE}", token, operator)
    theirs = Server(OPENLDAP, f"cn=root,{BASE}", PASSWORD, openldap(operator, ended))
    changes = [it for it in (HERE / "modifications.txt").read_text().splitlines() if it and not it.startswith("#")]
    explained = {(change, int(here), int(there)) for change, here, there in ROW.findall(REFERENCE.read_text())}
    for library in (by_python_ldap, by_ldap3, by_jndi):
        numbers = [next(NUMBERS) for _ in changes]
        differ = set()
        results = (outcomes(library, server, changes, numbers) for server in (ours, theirs))
        for change, here, there in zip(changes, *results, strict=True):
            if here != there:
                differ.add((change, here[0], there[0]))
                if (change, here[0], there[0]) not in explained:
                    print(f"{change}\n    Quorid: {here}\n    OpenLDAP: {there}")
        if differ != explained:
            without, idle = sorted(differ - explained), sorted(explained - differ)
            raise AssertionError(f"{library.__name__}: without a reason in the page: {without}; no longer so: {idle}")
        print(f"ok: {library.__name__}: {len(changes)} changes, of which {len(differ)} differ as the page says")


def outcomes(library: Library, server: Server, changes: list[str], numbers: list[int]) -> list[tuple[int, object]]:
    """Makes each change to a new entry. Returns the result codes, and the values of the attributes afterwards."""
    requests = []
    for change, number in zip(changes, numbers, strict=True):
        kind, text = change.split(": ")
        names = {**PEOPLE, "NAME": f"entry{number}", "NUMBER": str(number)}
        rdns, attributes, text = (Template(it).substitute(names) for it in (*ENTRIES[kind], text))
        dn = f"{rdns},{BASE}"
        server.connection.add_s(dn, [(name, encoded(values)) for name, *values in split(attributes)])
        requests.append(Request(dn, split(text)))
    return list(zip(library(server, requests), (values_after(server, it) for it in requests), strict=True))


def values_after(server: Server, request: Request) -> object:
    names = {name for _, name, *_ in request.modifications} - COMPUTED
    [(_, entry)] = server.connection.search_s(request.dn, ldap.SCOPE_BASE, attrlist=[*names, "1.1"])
    return {name: sorted(values) for name, values in entry.items()}


def split(text: str) -> list[list[str]]:
    return [shlex.split(part) for part in text.split(";")]


def encoded(values: list[str]) -> list[bytes]:
    return [it.encode() for it in values]


def by_python_ldap(server: Server, requests: list[Request]) -> list[int]:
    actions = {"add": ldap.MOD_ADD, "delete": ldap.MOD_DELETE, "replace": ldap.MOD_REPLACE}
    connection = ldap.initialize(server.url)
    connection.set_option(ldap.OPT_X_TLS_CACERTFILE, AUTHORITY)
    connection.set_option(ldap.OPT_X_TLS_NEWCTX, 0)
    connection.simple_bind_s(server.bind_dn, server.password)

    def code(request: Request) -> int:
        items = [(actions[action], name, encoded(values) or None) for action, name, *values in request.modifications]
        try:
            connection.modify_s(request.dn, items)
        except ldap.LDAPError as error:
            return int(error.args[0]["result"])
        return 0

    return [code(it) for it in requests]


def by_ldap3(server: Server, requests: list[Request]) -> list[int]:
    actions = {"add": ldap3.MODIFY_ADD, "delete": ldap3.MODIFY_DELETE, "replace": ldap3.MODIFY_REPLACE}
    tls = ldap3.Tls(validate=ssl.CERT_REQUIRED, ca_certs_file=AUTHORITY)
    # Without `check_names`, the library leaves unknown attributes to the server.
    connection = ldap3.Connection(
        ldap3.Server(server.url, tls=tls), server.bind_dn, server.password, auto_bind=True, check_names=False
    )

    def code(request: Request) -> int:
        items: dict[str, list[object]] = {}
        for action, name, *values in request.modifications:
            items.setdefault(name, []).append((actions[action], values))
        connection.modify(request.dn, items)
        return int(connection.result["result"])

    return [code(it) for it in requests]


def by_jndi(server: Server, requests: list[Request]) -> list[int]:
    lines = (";".join([it.dn, *("\t".join(words) for words in it.modifications)]) for it in requests)
    command = ["java", *JAVA_TRUST, HERE / "Modify.java", server.url, server.bind_dn, server.password]
    return [int(code) for code in output(command, "\n".join(lines)).split()]
