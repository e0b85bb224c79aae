"""Machines and apps that get tokens by Authlib, and what the trials expect of them."""

from __future__ import annotations

import contextlib
import hashlib
import html
import re
import secrets
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any
from urllib.parse import parse_qs, urlsplit

import jwt
import requests
from authlib.integrations.requests_client import OAuth2Session, OAuthError
from authlib.oauth2.rfc7523 import PrivateKeyJWT
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from joserfc.jwk import ECKey, RSAKey, import_key

from testkit import Browser, Cluster
from testkit.browser import Navigation, Page
from testkit.checks import expect

PASSWORD = "four words of a person"
# Browsers stop before they open it.
REDIRECT_URI = "https://portal.example.org/callback"
BILLING = "https://billing.example.org"
EXCHANGE = "urn:ietf:params:oauth:grant-type:token-exchange"
ACCESS_TOKEN = "urn:ietf:params:oauth:token-type:access_token"
TIMEOUT_S = 30


@dataclass(frozen=True)
class Key:
    """Key pair for `private_key_jwt`, in PEM."""

    algorithm: str
    private: str
    public: str

    @classmethod
    def generate(cls, algorithm: str) -> Key:
        key = rsa.generate_private_key(65537, 2048) if algorithm == "RS256" else ec.generate_private_key(ec.SECP256R1())
        pem = serialization.Encoding.PEM
        private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        public = key.public_key().public_bytes(pem, serialization.PublicFormat.SubjectPublicKeyInfo)
        return cls(algorithm, private.decode(), public.decode())

    @cached_property
    def parsed(self) -> RSAKey | ECKey:
        """The private key for Authlib, which would spend 0.1 s on checking an RSA key in PEM for each assertion."""
        return import_key(self.private, "RSA" if self.algorithm == "RS256" else "EC")

    @property
    def id(self) -> str:
        return hashlib.sha256(self.public.encode()).hexdigest()[:16]

    def jwk(self) -> dict[str, str]:
        """Returns the public key as a client publishes it."""
        algorithm = jwt.get_algorithm_by_name(self.algorithm)
        numbers = algorithm.to_jwk(algorithm.prepare_key(self.public), as_dict=True)
        return {**numbers, "kid": self.id, "alg": self.algorithm, "use": "sig"}


class Person:
    """Person at a browser, who logs in and gives consent when asked."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.name = name
        self.browser = Browser(cluster.authority)
        # Text of the page that asked for consent in the last login.
        self.consent = ""

    def authorize(self, url: str, redirect_uri: str = REDIRECT_URI) -> str | None:
        """Opens an app's request. Returns the address that leads back to the app, or None if a page ends the login.

        The browser stops before the redirect URI, unless that is empty.
        """
        browser = self.browser
        self.consent = ""
        returning = browser.follow_until(redirect_uri, Navigation(url))
        if not returning and browser.page.has_form("name", "password"):
            returning = browser.follow_until(redirect_uri, browser.filled(name=self.name, password=PASSWORD))
        if not returning and browser.page.has_form("answer"):
            self.consent = str(browser.page).partition("): ")[2]
            returning = browser.follow_until(redirect_uri, browser.filled("answer"))
        return returning.url if returning else refusal_link(browser.page)


@dataclass(frozen=True)
class Client:
    """Machine, app or API. Its methods raise `OAuthError` if Quorid refuses a token."""

    cluster: Cluster
    name: str
    # None for a public app.
    credential: str | Key | None
    redirect_uri: str = REDIRECT_URI
    # How it signs with its key. By default, the audience is the issuer.
    method: PrivateKeyJWT | None = None

    @classmethod
    def add(cls, cluster: Cluster, name: str, *options: str, group: str = "", key: Key | None = None) -> Client:
        """Registers a client, with a client secret unless it has a key."""
        if key:
            file = cluster.directory / f"{name}.pem"
            file.write_text(key.public)
            options += ("--client-key", str(file))
        if "--redirect-uri" in options and "--group" not in options:
            options += ("--everybody",)
        added = cluster.run_json("app", "create", name, *options)
        if group:
            cluster.run("group", "add", group, name)
        return cls(cluster, name, key or added.get("client_secret"))

    def token(self, **parameters: str) -> str:
        """Returns an access token of the client itself."""
        return str(self._fetch(grant_type="client_credentials", **parameters)["access_token"])

    def exchange(self, token: str, **parameters: str) -> str:
        answer = self._fetch(grant_type=EXCHANGE, subject_token=token, subject_token_type=ACCESS_TOKEN, **parameters)
        return str(answer["access_token"])

    def log_in(self, person: Person, scope: str, **parameters: str) -> dict[str, Any]:
        """Has a person log in to the app, and returns its tokens. Both requests get the parameters."""
        verifier = secrets.token_urlsafe(32)
        parameters |= {"redirect_uri": self.redirect_uri, "code_verifier": verifier}
        with OAuth2Session(self.name, scope=scope, code_challenge_method="S256") as session:
            url, state = session.create_authorization_url(f"{self.cluster.issuer}/oauth2/authorize", **parameters)
        response = person.authorize(url, self.redirect_uri)
        if response is None:
            raise OAuthError(f"status {person.browser.page.status}", str(person.browser.page))
        if error := parse_qs(urlsplit(response).query).get("error"):
            raise OAuthError(error[0])
        return self._fetch(authorization_response=response, state=state, **parameters)

    def refresh(self, tokens: dict[str, Any], **parameters: str) -> dict[str, Any]:
        return self._fetch(grant_type="refresh_token", refresh_token=tokens["refresh_token"], **parameters)

    def _fetch(self, **parameters: str) -> dict[str, Any]:
        if isinstance(self.credential, Key):
            method = self.method or PrivateKeyJWT(self.cluster.issuer, alg=self.credential.algorithm)
            session = OAuth2Session(self.name, self.credential.parsed, token_endpoint_auth_method=method)
        else:
            session = OAuth2Session(self.name, self.credential)
        with session:
            return dict(session.fetch_token(f"{self.cluster.issuer}/oauth2/token", timeout=TIMEOUT_S, **parameters))


def refusal_link(page: Page) -> str | None:
    """Returns the link that leads back to the app with an error, if the page refuses a person."""
    link = re.search(r'href="([^"]*[?&;]error=[^"]*)"', page.text)
    return html.unescape(link[1]) if link else None


def add_person(cluster: Cluster, name: str, *groups: str) -> str:
    """Creates an account, and returns its id."""
    cluster.run("create", name, name.title(), "--password-stdin", typed=PASSWORD)
    for group in groups:
        cluster.run("group", "add", group, name)
    return account_id(cluster, name)


def account_id(cluster: Cluster, name: str) -> str:
    return str(cluster.run_json("lookup", name)["id"])


def revoke_secret(cluster: Cluster, name: str, secret: str) -> None:
    cluster.run("app", "secret", name, "--revoke", secret.split("_")[1])


@contextlib.contextmanager
def only_at(cluster: Cluster, server: str) -> Iterator[None]:
    """Has the balancer send all new connections to one server."""
    ports = cluster.balancer.server_ports
    cluster.balancer.server_ports = [cluster.ports[server]]
    try:
        yield
    finally:
        cluster.balancer.server_ports = ports


def call(url: str, token: str, method: str = "GET") -> requests.Response:
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    return requests.request(method, url, headers=headers, timeout=TIMEOUT_S)


def claims(token: str) -> dict[str, Any]:
    """Reads a token without checking it."""
    return dict(jwt.decode(token, options={"verify_signature": False}))


def refusal(ask: Callable[[], object]) -> str | None:
    """Returns the error code with which Quorid refuses a token, or None if it issues one."""
    try:
        ask()
    except OAuthError as error:
        return str(error.error)
    return None


def expect_cause(what: str, ask: Callable[[], object], *words: str) -> None:
    """Expects that a token request or a command fails with an error that has these words."""
    try:
        ask()
    except requests.HTTPError as error:
        # Authlib does not read an answer with a status from 500.
        text = error.response.text
    except (OAuthError, RuntimeError) as error:
        text = str(error)
    else:
        raise AssertionError(f"{what}: there was no error")
    expect(what, [f"`{word}` is not in: {text}" for word in words if word not in text], [])
