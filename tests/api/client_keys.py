"""Authlib's `PrivateKeyJWT()` without arguments, which names the token endpoint as the audience of its assertions."""

from __future__ import annotations

from dataclasses import replace

from authlib.oauth2.rfc7523 import PrivateKeyJWT
from journal import GROUP, NAME, Journal

from clients import Client, Key, expect_cause, refusal
from testkit.checks import expect


def test(journal: Journal) -> None:
    cluster = journal.cluster
    key = Key.generate("RS256")
    importer, exporter = (
        replace(Client.add(cluster, name, "--calls", NAME, group=GROUP, key=key), method=PrivateKeyJWT())
        for name in ("importer", "exporter")
    )
    expect_cause("Authlib's default assertion is refused", importer.token, "invalid_client", "--endpoint-audience")

    cluster.run("app", "modify", "importer", "--endpoint-audience")
    expect("it works with --endpoint-audience", journal.verify(importer.token())["client_id"], "importer")
    expect("another client with the same key is still refused", refusal(exporter.token), "invalid_client")
    stranger = replace(importer, credential=Key.generate("RS256"))
    expect("a foreign key is refused", refusal(stranger.token), "invalid_client")
    misdirected = replace(importer, method=PrivateKeyJWT("https://other.example.org/oauth2/token"))
    expect("an assertion for another server's endpoint is refused", refusal(misdirected.token), "invalid_client")
