#!/usr/bin/env python3
"""Prints the accounts of the benchmarks: about 250 bytes each, with login names and mail addresses in random order.

    accounts.py csv|ldif COUNT [--password-hash HASH]

They are like those of `quorid bench` (crates/lab/src/load/account.rs), but the same in each run.
"""

from __future__ import annotations

import argparse
import csv
import io
import sys

KEY_BITS = 40
DEPARTMENTS = 200
DESCRIPTION = "Created by a benchmark. This text gives the account the size of one in the directory of an organisation."
LDAP_NAMES = {
    "login_name": "uid",
    "real_name": "cn",
    "mail": "mail",
    "phone": "telephoneNumber",
    "department": "departmentNumber",
    "locale": "preferredLanguage",
    "description": "description",
    "password_hash": "userPassword",
}

# Values by the names of Quorid's attributes.
Account = dict[str, str]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("format", choices=["csv", "ldif"], help="for `quorid import`, or for slapadd below dc=bench")
    parser.add_argument("count", type=int, help="number of accounts")
    parser.add_argument("--password-hash", help="the hash that all accounts have")
    arguments = parser.parse_args()
    password = {"password_hash": arguments.password_hash} if arguments.password_hash else {}
    people = [account(number) | password for number in range(arguments.count)]
    if arguments.format == "csv":
        sys.stdout.write(to_csv(people))
    else:
        sys.stdout.writelines(f"{to_ldif(it, 'ou=people,dc=bench')}\n" for it in people)


def account(number: int) -> Account:
    key = scramble(number)
    return {
        "login_name": login_name(number),
        "real_name": f"Bench Person {key % 1_000_000}",
        "mail": f"{scramble(key):010x}@people.bench.example",
        "phone": f"+1 555 {1_000_000 + key % 9_000_000}",
        "department": f"Unit {key % DEPARTMENTS}",
        "locale": "en-GB",
        "description": DESCRIPTION,
    }


def login_name(number: int) -> str:
    return f"bench-{scramble(number):010x}"


def scramble(number: int) -> int:
    """Permutes the numbers of `KEY_BITS` bits."""
    for factor in (0x5BD1E9, 0x6C8E95, 0x4F1BBD):
        number = (number * factor + 1) % (1 << KEY_BITS)
        number ^= number >> (KEY_BITS // 2)
    return number


def to_csv(people: list[Account]) -> str:
    """Returns a file for `quorid import`. All accounts have the attributes of the first."""
    text = io.StringIO()
    writer = csv.DictWriter(text, list(people[0]), lineterminator="\n")
    writer.writeheader()
    writer.writerows(people)
    return text.getvalue()


def to_ldif(person: Account, parent: str) -> str:
    """Returns an entry without the empty line that ends it, so that the caller can add attributes."""
    lines = [f"dn: uid={person['login_name']},{parent}", "objectClass: inetOrgPerson"]
    lines += [f"{LDAP_NAMES[name]}: {value}" for name, value in person.items()]
    return "\n".join([*lines, f"sn: {person['real_name'].split()[-1]}", ""])


if __name__ == "__main__":
    main()
