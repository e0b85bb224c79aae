"""Compares the results of filters in Quorid with those in OpenLDAP, which has the same entries."""

import re
import subprocess
import tempfile
from pathlib import Path
from string import Template

import ldap
import ldif
from ldap.dn import dn2str, str2dn

from testkit.ldap import page
from testkit import wait_for
from checks import check
from testkit.ldap.cluster import HOME, PASSWORD, quorid

REFERENCE = page.PAGES.parent / "reference/ldap.md"
BASE = "dc=example,dc=org"
OPENLDAP = "ldap://127.0.0.1:3389"
# What OpenLDAP works out by itself.
COMPUTED = {"entryDN", "hasSubordinates", "pwdAccountLockedTime", "subschemaSubentry"}
ROW = re.compile(r"^\| `(?P<filter>\(.*?\))` \|", re.M)


def filters(cluster, ended):
    """The reference explains every difference, and the filters on the pages find only people who may log in."""
    people()
    ours = as_operator()
    may_log_in(ours)
    theirs = openldap(ours, ended)

    ana = found(ours, "(uid=ana)", ["*", "+"])[0]
    engineers = found(ours, "(cn=engineers)", ["*", "+"])[0]
    names = {
        "BASE": BASE,
        "ANA": ana[0],
        "BEN": ana[0].replace("ana", "ben"),
        "ENGINEERS": engineers[0],
        "NUMBER": ana[1]["uidNumber"][0].decode(),
        "GROUP": engineers[1]["gidNumber"][0].decode(),
        "UUID": ana[1]["entryUUID"][0].decode(),
        "CREATED": ana[1]["createTimestamp"][0].decode(),
    }
    lines = (Path(__file__).parent / "filters.txt").read_text().splitlines()
    asked = [line for line in lines if line.startswith("(")]
    differ = set()
    for line in asked:
        text = Template(line).substitute(names)
        here, there = answer(ours, text), answer(theirs, text)
        if here != there:
            differ.add(line)
            print(f"{line}\n    only Quorid: {sorted(here - there)}\n    only OpenLDAP: {sorted(there - here)}")
    explained = set(ROW.findall(REFERENCE.read_text()))
    if differ != explained:
        without, idle = sorted(differ - explained), sorted(explained - differ)
        raise AssertionError(f"without a reason in the page: {without}; no difference any more: {idle}")
    print(f"ok: {len(asked)} filters, of which {len(differ)} differ as the page says")


def as_operator():
    """A connection to the first server, with the certificate of an operator."""
    ours = ldap.initialize("ldaps://10.0.0.1")
    ours.set_option(ldap.OPT_X_TLS_CACERTFILE, f"{HOME}/certs/ca.crt")
    ours.set_option(ldap.OPT_X_TLS_CERTFILE, f"{HOME}/certs/admin.crt")
    ours.set_option(ldap.OPT_X_TLS_KEYFILE, f"{HOME}/certs/admin.key")
    ours.set_option(ldap.OPT_X_TLS_NEWCTX, 0)
    ours.sasl_external_bind_s()
    return ours


def may_log_in(connection):
    """Of ana and ben in the group, cleo outside it, and eve, who is disabled."""
    names = {"ana", "ben", "cleo", "eve"}
    for _, text in page.blocks("filters"):
        seen = set()
        for name in names:
            entries = found(connection, text.strip().replace("NAME", name), ["uid"])
            seen |= {values["uid"][0].decode() for _, values in entries}
        check(f"people who are found by {text.strip()}", sorted(seen & names), ["ana", "ben"])


def people():
    """Values that the filters look for."""
    quorid("modify", "ana", "--set", "phone=+351 21 000 0001", "--set", "shell=/bin/zsh", "--set", "title=Head of *")
    attributes = ("manager=ana", "family_name=Álvares", "mail=jose@example.org", "department=Außendienst  Nord")
    quorid("create", "jose+test", "José Álvares", *(word for it in attributes for word in ("--set", it)))
    quorid("group", "create", "R+D (old)", "--set", "description=Nobody is in it")


def found(connection, text, attributes):
    return connection.search_s(BASE, ldap.SCOPE_SUBTREE, text, attributes)


def answer(connection, text):
    """The names of the entries that are found, or why there are none."""
    try:
        # Both escape special characters, each in its own way.
        return {dn2str(str2dn(dn.lower())) for dn, _ in found(connection, text, ["1.1"])}
    except ldap.LDAPError as error:
        return {type(error).__name__}


def openldap(ours, ended):
    """OpenLDAP with the entries that are found here."""
    folder = Path(tempfile.mkdtemp(dir=HOME))
    (folder / "data").mkdir()
    _, schema = ours.search_s("cn=Subschema", ldap.SCOPE_BASE, attrlist=["attributeTypes"])[0]
    own = [it.decode() for it in schema["attributeTypes"] if b"-oid" in it or b"sshPublicKey" in it]
    numbered = (re.sub(r"^\( \S+", f"( 1.1.2.{number}", it) for number, it in enumerate(own))
    # Its configuration takes no operational attributes.
    numbered = (re.sub(r"NO-USER-MODIFICATION|USAGE \w+", "", it) for it in numbered)
    includes = (f"include /etc/ldap/schema/{it}.schema" for it in ("core", "cosine", "inetorgperson", "nis"))
    (folder / "slapd.conf").write_text("\n".join([
        "modulepath /usr/lib/ldap", "moduleload back_mdb", "moduleload memberof", *includes,
        *(f"attributetype {it}" for it in numbered),
        "database mdb", f"suffix {BASE}", f"directory {folder}/data",
        f"rootdn cn=root,{BASE}", f'rootpw "{PASSWORD}"', "",
    ]))
    with open(folder / "entries.ldif", "w") as file:
        writer = ldif.LDIFWriter(file)
        for dn, values in found(ours, "(objectClass=*)", ["*", "+"]):
            writer.unparse(dn, {name: them for name, them in values.items() if name not in COMPUTED})
    # Without checks: a group is of more classes here than OpenLDAP would allow.
    command = ["slapadd", "-s", "-f", folder / "slapd.conf", "-l", folder / "entries.ldif"]
    loaded = subprocess.run(command, capture_output=True, text=True)
    if loaded.returncode != 0:
        raise AssertionError(f"slapadd: {loaded.stderr}")
    ended.later(["slapd", "-f", folder / "slapd.conf", "-h", OPENLDAP, "-d", "0"])

    def connected():
        connection = ldap.initialize(OPENLDAP)
        try:
            connection.simple_bind_s(f"cn=root,{BASE}", PASSWORD)
            return connection
        except ldap.SERVER_DOWN:
            return None

    return wait_for(connected, "OpenLDAP answers", patience_s=30)
