#!/usr/bin/env python3
"""Tests of the accounts and the table of tools/benchmarks."""

import unittest

import accounts
import table

TITLES = {"quorid": "Quorid", "postgres": "PostgreSQL"}
TURNS = [
    line.split()
    for line in """\
memory before quorid 600 100
memory before postgres 300 100
rate lookup 64 1 quorid 1000 0
rate lookup 64 1 postgres 2000 0
rate lookup 64 2 postgres 4000 1
rate lookup 64 2 quorid 1000 0
rate lookup 64 3 quorid 3000 2
rate lookup 64 3 postgres 3000 0
rate create 1 1 quorid 90 0
rate create 1 1 postgres 60 0
memory after quorid 660 1234
memory after postgres 330 2345""".splitlines()
]


class Accounts(unittest.TestCase):
    def test_accounts_are_those_of_quorid_bench(self) -> None:
        """crates/lab/src/load/account.rs expects the same values."""
        account = accounts.account(1)
        self.assertEqual(account["login_name"], "bench-30a7a78846")
        self.assertEqual(account["mail"], "a924461730@people.bench.example")

    def test_names_and_mail_addresses_are_unique_and_in_random_order(self) -> None:
        for attribute in ("login_name", "mail"):
            values = [accounts.account(number)[attribute] for number in range(10_000)]
            self.assertEqual(len(set(values)), 10_000)
            self.assertAlmostEqual(sum(one < other for one, other in zip(values, values[1:])), 5_000, delta=200)


class Tables(unittest.TestCase):
    def test_ratio_is_the_median_of_the_rounds_and_rates_are_too(self):
        _, lookup = table.cells(TITLES, TURNS)
        self.assertEqual(lookup["rounds"], [[1000, 2000], [1000, 4000], [3000, 3000]])
        self.assertEqual(lookup["medians"], [1000, 3000])
        self.assertEqual(lookup["ratios"], [0.5])
        self.assertEqual(lookup["failed"], [2, 1])

    def test_creates_come_first_and_everything_has_a_row(self):
        found = {
            "date": "2026-01-01", "cores": 2, "rounds": 3, "seconds": 4, "accounts": 100,
            "names": list(TITLES.values()),
            "cells": table.cells(TITLES, TURNS),
            "memory": table.memory(TITLES, TURNS),
        }
        self.assertEqual(table.table(found).splitlines()[:8], [
            "| a second | Quorid | PostgreSQL (ratio) |",
            "| --- | --- | --- |",
            "| creates, 1 client | 90 | 60 (1.50) |",
            "| lookups, linearizable, 64 clients | 1,000 | 3,000 (0.50) |",
            "| memory of all servers, MiB, 100 accounts | 600 | 300 (2.00) |",
            "| memory of all servers, MiB, in the end | 660 | 330 (2.00) |",
            "| accounts in the end | 1,234 | 2,345 |",
            "| failed requests | 2 | 1 |",
        ])

    def test_costs_are_for_one_create_and_missing_where_unknown(self):
        lines = ["rate create 64 1 quorid 100 0 2500", "bytes 64 1 quorid 8000"]
        lines += ["rate create 64 1 postgres 50 0", "bytes 64 1 postgres 0"]
        self.assertEqual(table.costs(TITLES, [line.split() for line in lines], 2), {
            "bytes written for a create, 64 clients": [40, None],
            "p99 of creates, ms, 64 clients": [2.5, None],
        })


if __name__ == "__main__":
    unittest.main()
