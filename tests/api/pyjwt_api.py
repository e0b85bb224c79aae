"""The page's API, which checks tokens by PyJWT. It is called by curl, and with tokens that Authlib gets."""

from __future__ import annotations

import json
from dataclasses import replace

import jwt
from guide import Guide

from clients import BILLING, REDIRECT_URI, Client, Key, Person, account_id, add_person, call, claims, refusal
from testkit.checks import expect


def test(guide: Guide) -> None:
    url = f"http://127.0.0.1:{guide.api_port}/invoices"
    test_machines(guide, url)
    test_keys(guide, url)
    test_persons(guide, url)
    test_exchange(guide, url)


def test_machines(guide: Guide, url: str) -> None:
    cluster = guide.cluster
    caller = {"subject": account_id(cluster, "reports"), "client": "reports"}
    expect("curl opens the API", json.loads(guide.follow("call")), caller)
    reports = Client(cluster, "reports", guide.secret("reports"))
    token = reports.token()
    expect("Authlib opens it by a client secret", call(url, token).json(), caller)
    expect("no token does not", call(url, "").status_code, 401)
    expect("a token for reading does not write", call(url, token, "POST").status_code, 403)
    unsigned = jwt.encode(
        claims(token), None, "none", {"typ": "at+jwt", "kid": jwt.get_unverified_header(token)["kid"]}
    )
    expect("its claims without a signature do not open the API", call(url, unsigned).status_code, 401)
    expect(
        "a scope of another group is refused", refusal(lambda: reports.token(scope="billing:write")), "invalid_scope"
    )
    expect("a wrong secret is refused", refusal(replace(reports, credential="wrong").token), "invalid_client")

    Client.add(cluster, "archive", "--api", "https://archive.example.org", "--scope", "billing:read=staff")
    archiver = Client.add(cluster, "archiver", "--calls", "archive", group="staff")
    foreign = archiver.token()
    expect("another API has a scope of the same name", claims(foreign)["scope"], "billing:read")
    expect("its token does not open this one", call(url, foreign).status_code, 401)
    expect("its machine gets none for this one", refusal(lambda: archiver.token(resource=BILLING)), "invalid_target")


def test_keys(guide: Guide, url: str) -> None:
    for algorithm in ("RS256", "ES256"):
        name, key = f"signer-{algorithm.lower()}", Key.generate(algorithm)
        signer = Client.add(guide.cluster, name, "--calls", "billing", group="accounting", key=key)
        token = signer.token()
        expect(f"Authlib writes by private_key_jwt with {algorithm}", call(url, token, "POST").json()["client"], name)
        expect("a token for writing does not read", call(url, token).status_code, 403)
        stranger = replace(signer, credential=Key.generate(algorithm))
        expect("another key is refused", refusal(stranger.token), "invalid_client")


def test_persons(guide: Guide, url: str) -> None:
    cluster = guide.cluster
    portal = Client(cluster, "portal", guide.secret("portal"))
    tokens = portal.log_in(Person(cluster, "ana"), "openid billing:read billing:write")
    caller = {"subject": account_id(cluster, "ana"), "client": "portal"}
    expect("an app opens the API for a person", call(url, tokens["access_token"]).json(), caller)
    expect("she does not write, although the app asked", call(url, tokens["access_token"], "POST").status_code, 403)
    expect("her ID token does not open the API", call(url, tokens["id_token"]).status_code, 401)

    wiki = Client.add(cluster, "wiki", "--redirect-uri", REDIRECT_URI, "--signing-algorithm", "ES256")
    foreign = wiki.log_in(Person(cluster, "ana"), "openid billing:read")["access_token"]
    expect("her token of another app does not", call(url, foreign).status_code, 401)

    add_person(cluster, "outsider")
    own = portal.log_in(Person(cluster, "outsider"), "openid")["access_token"]
    expect("the token of a person outside the groups does not", call(url, own).status_code, 401)
    denied = refusal(lambda: portal.log_in(Person(cluster, "outsider"), "openid billing:read"))
    expect("that person gets no token with the API's scope", denied, "access_denied")


def test_exchange(guide: Guide, url: str) -> None:
    """An app calls the API `orders`, which calls the page's API for the same person."""
    cluster = guide.cluster
    scopes = ("--scope", "orders:read=staff", "--scope", "orders:write=accounting")
    orders = Client.add(cluster, "orders", "--api", "https://orders.example.org", *scopes, "--calls", "billing")
    shop = Client.add(cluster, "shop", "--redirect-uri", REDIRECT_URI, "--calls", "orders")
    caller = {"subject": add_person(cluster, "clerk", "staff", "accounting"), "client": "orders"}
    token = shop.log_in(Person(cluster, "clerk"), "openid orders:read")["access_token"]
    expect("a token for another API does not open this one", call(url, token).status_code, 401)

    exchanged = orders.exchange(token, resource=BILLING)
    expect("it does after an exchange", call(url, exchanged).json(), caller)
    expect("the new token names the actor", claims(exchanged)["act"]["client_id"], "orders")
    expect("it expires with the old one", claims(exchanged)["exp"], claims(token)["exp"])
    expect("it does not write, although the person may", call(url, exchanged, "POST").status_code, 403)
    expect("a wider scope is refused", refusal(lambda: orders.exchange(token, scope="billing:write")), "invalid_scope")
    foreign = Client(cluster, "reports", guide.secret("reports")).token()
    expect("an API exchanges no token of another API", refusal(lambda: orders.exchange(foreign)), "invalid_request")
