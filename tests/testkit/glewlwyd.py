"""Glewlwyd, an OpenID Connect provider in C, with SQLite and TLS."""

from __future__ import annotations

import contextlib
import gzip
import http.client
import json
import shutil
import sqlite3
import ssl
import subprocess
from pathlib import Path
from typing import Any

from testkit.oidc_client import PASSWORD, REDIRECT_URI, Provider
from testkit.processes import Process, Processes, free_port, wait_for

# Files of the Debian package.
DATABASE = Path("/usr/share/doc/glewlwyd/database/init.sqlite3.sql.gz")
LIBRARIES = Path("/usr/lib/glewlwyd")
# Administrator that a new database has.
ADMINISTRATOR = ("admin", "password")
CLIENT_ID = "bench"
CLIENT_SECRET = "secret of the app"


def is_installed() -> bool:
    return bool(shutil.which("glewlwyd") and shutil.which("openssl") and DATABASE.exists())


class Glewlwyd:
    """A server with one app. It uses the certificate of another server on this machine."""

    def __init__(self, processes: Processes, folder: Path, authority: Path, certificate: Path, key: Path) -> None:
        self.port = free_port()
        self.host = f"127.0.0.1:{self.port}"
        database = folder / "glewlwyd.db"
        with contextlib.closing(sqlite3.connect(database)) as connection:
            # Faster than the default, and as durable.
            connection.execute("PRAGMA journal_mode = WAL")
            connection.executescript(gzip.decompress(DATABASE.read_bytes()).decode())
        config = folder / "glewlwyd.conf"
        config.write_text(f"""\
port={self.port}
bind_address="127.0.0.1"
external_url="https://{self.host}"
login_url="login.html"
api_prefix="api"
cookie_domain="127.0.0.1"
cookie_secure=1
session_key="GLEWLWYD2_SESSION_ID"
session_expiration=2419200
admin_scope="g_admin"
profile_scope="g_profile"
log_mode="console"
log_level="WARNING"
user_module_path="{LIBRARIES}/user"
client_module_path="{LIBRARIES}/client"
user_auth_scheme_module_path="{LIBRARIES}/scheme"
plugin_module_path="{LIBRARIES}/plugin"
use_secure_connection=true
secure_connection_key_file="{key}"
secure_connection_pem_file="{certificate}"
hash_algorithm="SHA512"
database={{ type="sqlite3"; path="{database}"; }};
""")
        self.process: Process = processes.start("glewlwyd", ["glewlwyd", "-c", config])
        self.process.wait_for_port(self.port)
        tls = ssl.create_default_context(cafile=authority)
        self.connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=30, context=tls)
        wait_for(self._is_ready, "an answer of Glewlwyd")
        self.administrator = self.log_in(*ADMINISTRATOR)
        self._add_app(folder)
        self.provider = Provider(
            name="Glewlwyd",
            ports=(self.port,),
            authority=str(authority),
            host=self.host,
            # With `g_continue`, as its login page sends it, a request needs no further click.
            authorization_path="/api/oidc/auth?g_continue&",
            token_path="/api/oidc/token",
            userinfo_path="/api/oidc/userinfo",
            client_id=CLIENT_ID,
            client_secret=CLIENT_SECRET,
            scopes="openid",
        )

    def _is_ready(self) -> bool:
        try:
            self.connection.request("GET", "/config")
            return self.connection.getresponse().read() is not None
        except (OSError, http.client.HTTPException):
            self.connection.close()
            return False

    def send(self, method: str, path: str, document: dict[str, Any], cookie: str = "") -> http.client.HTTPMessage:
        headers = {"Content-Type": "application/json", "Cookie": cookie}
        self.connection.request(method, f"/api/{path}", json.dumps(document), headers)
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise RuntimeError(f"Glewlwyd answered {method} {path} with {response.status}: {text}")
        return response.headers

    def log_in(self, name: str, password: str) -> str:
        """Returns the cookie of a new session."""
        cookie: str = self.send("POST", "auth/", {"username": name, "password": password})["Set-Cookie"]
        return cookie.split(";")[0]

    def _add_app(self, folder: Path) -> None:
        """Adds an OpenID Connect provider that signs with RS256 and 2048 bits, and an app."""
        private, public = folder / "glewlwyd.key", folder / "glewlwyd.pub"
        subprocess.run(["openssl", "genrsa", "-out", private, "2048"], check=True, capture_output=True)
        subprocess.run(["openssl", "rsa", "-in", private, "-pubout", "-out", public], check=True, capture_output=True)
        self.parameters = {
            "iss": f"https://{self.host}",
            "jwt-type": "rsa",
            "jwt-key-size": "256",
            "key": private.read_text(),
            "cert": public.read_text(),
            "subject-type": "public",
            "access-token-duration": 600,
            "refresh-token-duration": 30 * 24 * 3600,
            "refresh-token-rolling": True,
            "code-duration": 60,
            "auth-type-code-enabled": True,
            "auth-type-refresh-enabled": True,
            "name-claim": "mandatory",
            "email-claim": "mandatory",
            "scope": [],
        }
        plugin = {"module": "oidc", "name": "oidc", "display_name": "OpenID Connect", "parameters": self.parameters}
        self.send("POST", "mod/plugin/", {**plugin, "order_rank": 0, "readonly": False}, self.administrator)
        self.app = {
            "client_id": CLIENT_ID,
            "client_secret": CLIENT_SECRET,
            "confidential": True,
            "enabled": True,
            "redirect_uri": [REDIRECT_URI],
            "authorization_type": ["code", "refresh_token"],
            "token_endpoint_auth_method": ["client_secret_basic"],
            "scope": [],
        }
        self.send("POST", "client/", self.app, self.administrator)

    def add_person(self, name: str, real_name: str, mail: str) -> str:
        """Adds a person who allows the app to read their data, and returns the cookie of a new session."""
        user = {"username": name, "password": PASSWORD, "name": real_name, "email": mail, "enabled": True}
        self.send("POST", "user/", {**user, "scope": ["openid", "g_profile"]}, self.administrator)
        session = self.log_in(name, PASSWORD)
        self.send("PUT", f"auth/grant/{CLIENT_ID}", {"scope": "openid"}, session)
        return session
