"""The arguments of `Client`, also from the environment: server addresses, certificates and credentials."""

from __future__ import annotations

import base64
import codecs
import os
import ssl
import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import grpc

File = str | os.PathLike[str]


def environment_arguments() -> dict[str, Any]:
    """Returns the arguments of `Client` that the environment variables and `client.toml` give."""
    variables = {
        name.removeprefix("QUORID_").lower(): value
        for name, value in os.environ.items()
        if name.startswith("QUORID_") and value
    }
    # A program that names its servers must not get the credentials of the user who runs it.
    in_file = {} if "servers" in variables else _read_config(variables.get("config"))
    if variables.keys() & {"token", "user", "cert"}:
        in_file = {name: value for name, value in in_file.items() if name in ("servers", "ca", "any_server")}
    settings = in_file | variables
    if "servers" not in settings:
        raise ValueError("set QUORID_SERVERS, or `servers` in ~/.config/quorid/client.toml")

    arguments = {
        "servers": settings["servers"],
        "ca": settings.get("ca"),
        "any_server": settings.get("any_server") in (True, "true"),
    }
    if "token" in variables:
        return arguments | {"token": variables["token"]}
    password = variables.get("user_password")
    if password is None and "user" in settings and "user_password_file" in settings:
        password = Path(settings["user_password_file"]).read_text(encoding="utf-8-sig").removesuffix("\n")
    return arguments | {name: settings.get(name) for name in ("cert", "key", "user")} | {"password": password}


def _read_config(given: str | None) -> dict[str, Any]:
    """Reads `client.toml` and resolves its paths. A missing file counts as empty, unless it is `given`."""
    directory = Path(os.environ.get("XDG_CONFIG_HOME", ""))
    path = Path(given or (directory if directory.is_absolute() else Path.home() / ".config") / "quorid/client.toml")
    if not given and not path.exists():
        return {}
    try:
        settings = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    except tomllib.TOMLDecodeError as error:
        raise ValueError(f"{path} is not valid: {error}") from error
    files = settings.keys() & {"ca", "cert", "key", "user_password_file"}
    return settings | {name: path.parent / settings[name] for name in files}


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


def credentials(ca: File | None, cert: File | None, key: File | None) -> grpc.ChannelCredentials:
    """Reads the TLS credentials from PEM files. Without `ca`, the system's CAs are trusted.

    Invalid files raise an error here, because the gRPC library would accept them and then fail at each connection.
    """
    if ca is None:
        context = ssl.create_default_context()
        # Python cannot list the CAs of every system. With None, gRPC uses those that it includes.
        authority = "".join(map(ssl.DER_cert_to_PEM_cert, context.get_ca_certs(binary_form=True))).encode() or None
    else:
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
