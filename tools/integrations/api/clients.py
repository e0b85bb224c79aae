"""Machines and apps that get tokens by Authlib, and what the trials expect of them."""

from __future__ import annotations

import html
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qs, urlsplit

import jwt
import requests
from authlib.integrations.requests_client import OAuth2Session, OAuthError
from authlib.oauth2.rfc7523 import PrivateKeyJWT
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from testkit import Browser, Cluster
from testkit.browser import Page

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


@dataclass(frozen=True)
class Client:
    """Machine, app or API. Its methods raise `OAuthError` if Quorid refuses a token."""

    cluster: Cluster
    name: str
    credential: str | Key

    @classmethod
    def add(cls, cluster: Cluster, name: str, *options: str, group: str = "", key: Key | None = None) -> Client:
        """Registers a client, with a client secret unless it has a key."""
        if key:
            file = cluster.directory / f"{name}.pem"
            file.write_text(key.public)
            options += ("--client-key", str(file))
        added = cluster.run_json("app", "add", name, *options)
        if group:
            cluster.run("group", "add", group, name)
        return cls(cluster, name, key or added["client_secret"])

    def token(self, **parameters: str) -> str:
        """Returns an access token of the client itself."""
        return str(self._fetch(grant_type="client_credentials", **parameters)["access_token"])

    def exchange(self, token: str, **parameters: str) -> str:
        answer = self._fetch(grant_type=EXCHANGE, subject_token=token, subject_token_type=ACCESS_TOKEN, **parameters)
        return str(answer["access_token"])

    def log_in(self, person: str, scope: str) -> dict[str, Any]:
        """Has a person log in to the app, and returns its tokens."""
        with OAuth2Session(self.name, scope=scope, redirect_uri=REDIRECT_URI) as session:
            url, state = session.create_authorization_url(f"{self.cluster.issuer}/oauth2/authorize")
        browser = Browser(self.cluster.authority)
        browser.open(url)
        returning = browser.follow_until(REDIRECT_URI, browser.filled(name=person, password=PASSWORD))
        response = returning.url if returning else refusal_link(browser.page)
        if response is None:
            raise RuntimeError(f"the login does not lead back to {self.name}: {browser.page}")
        if error := parse_qs(urlsplit(response).query).get("error"):
            raise OAuthError(error[0])
        return self._fetch(authorization_response=response, state=state, redirect_uri=REDIRECT_URI)

    def _fetch(self, **parameters: str) -> dict[str, Any]:
        if isinstance(self.credential, Key):
            method = PrivateKeyJWT(self.cluster.issuer, alg=self.credential.algorithm)
            session = OAuth2Session(self.name, self.credential.private, token_endpoint_auth_method=method)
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
