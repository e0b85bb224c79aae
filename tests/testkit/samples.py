"""People of samples/accounts.csv, for pictures of the console."""

from __future__ import annotations

import csv
import unicodedata

from testkit.paths import TOP


def people() -> list[tuple[str, str, str, str]]:
    """Returns login name, real name, mail address and password of twelve people. Their mail addresses are ASCII."""
    with (TOP / "samples/accounts.csv").open(encoding="utf-8") as file:
        samples = list(csv.DictReader(file))
    found = []
    for sample in samples[400::7]:
        name = unicodedata.normalize("NFD", sample["login_name"]).encode("ascii", "ignore").decode().lower()
        letters = [letter for letter in sample["login_name"] if unicodedata.category(letter) != "Mn"]
        if len(name) == len(letters) and " " in sample["real_name"] and name[:1].isalpha():
            found.append((sample["login_name"], sample["real_name"], f"{name}@example.org", "a word and a number"))
    return found[:12]
