"""Parsing of the arguments of `Client`: server addresses, certificates and credentials."""

from __future__ import annotations

import base64
import codecs
import os
import ssl
from collections.abc import Iterable
from pathlib import Path

import grpc

File = str | os.PathLike[str]


def addresses(servers: str | Iterable[str]) -> list[str]:
    """Splits and checks server addresses."""
    given = [text.strip() for text in (servers.split(",") if isinstance(servers, str) else servers)]
    for text in given:
        host, _, port = text.rpartition(":")
        if not host or not port.isdigit() or "/" in host:
            raise ValueError(f"`{text}` is not a server address: it must be host:port, such as 10.0.0.1:7400")
    if not given:
        raise ValueError("no server configured")
    return given


def authorization(user: str | None, password: str | None, token: str | None) -> str | None:
    """The value of the header `authorization`; None if the client has no login."""
    if (user is None) != (password is None) or (user is not None and token is not None):
        raise ValueError("give either user and password, or token")
    if token is not None:
        return f"Bearer {token}"
    if user is None:
        return None
    return f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"


def credentials(ca: File, cert: File | None, key: File | None) -> grpc.ChannelCredentials:
    """Reads the TLS credentials from PEM files.

    Invalid files raise an error here, because the gRPC library would accept them and then fail at each connection.
    """
    authority = Path(ca).read_bytes().removeprefix(codecs.BOM_UTF8)
    try:
        context = ssl.create_default_context(cadata=authority.decode(errors="replace"))
    except ssl.SSLError as error:
        raise ValueError(f"{ca} has no certificate in PEM format: {error}") from error
    if cert is None and key is None:
        return grpc.ssl_channel_credentials(authority)
    if cert is None or key is None:
        raise ValueError("a client certificate needs its private key: give both cert and key, or neither")
    chain, private = Path(cert).read_bytes(), Path(key).read_bytes()
    try:
        context.load_cert_chain(cert, key, password="")  # Without a password, Python asks on the terminal.
    except ssl.SSLError as error:
        raise ValueError(f"{cert} and {key} are not a certificate and its private key: {error}") from error
    return grpc.ssl_channel_credentials(authority, private, chain)
