"""Web applications that log people in by LDAP."""

from __future__ import annotations

import base64
import json
import os
import urllib.error
import urllib.request
from typing import Any
from unittest import mock

from checks import check, listens, logins

from testkit import wait_for
from testkit.ldap import page
from testkit.ldap.cluster import HOME, PASSWORD, quorid

GITEA_PORT = 3000
GITEA_CONFIG = f"""\
RUN_MODE = prod
RUN_USER = root
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {GITEA_PORT}
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[log]
LEVEL = Error
"""
VAULT_PORT = 8200


def gitea(_cluster: Any, ended: Any) -> None:
    """People log in, and the synchronization ends the access of a disabled person's API token."""
    folder = HOME / "gitea"
    (folder / "custom/conf").mkdir(parents=True)
    (folder / "custom/conf/app.ini").write_text(GITEA_CONFIG)
    settings = {"GITEA_WORK_DIR": str(folder), "GITEA_CUSTOM": str(folder / "custom")}
    # The second takes the place of the system's certificates, which are not changed here.
    settings |= {"GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT": "true", "SSL_CERT_FILE": "/etc/ssl/quorid-ca.crt"}
    with mock.patch.dict(os.environ, settings):
        page.run("gitea migrate")
        administrator = f"--username root --password '{PASSWORD}' --email root@example.org --must-change-password=false"
        page.run(f"gitea admin user create --admin {administrator}")
        page.follow("gitea")
        ended.later(["gitea", "web"])
    wait_for(lambda: listens(GITEA_PORT), "Gitea answers", patience_s=90)

    def api(path: str, name: str, secret: str = PASSWORD, body: object = None) -> Any:
        login = base64.b64encode(f"{name}:{secret}".encode()).decode()
        return ask(f"http://127.0.0.1:{GITEA_PORT}/api/v1/{path}", body, {"Authorization": f"Basic {login}"})

    def synchronized() -> dict[str, bool]:
        api("admin/cron/sync_external_users", "root", body={})
        return {it["login"]: it["active"] for it in api("admin/users", "root")}

    logins(lambda name, password: api("user", name, password) is not None)
    check(
        "her name and mail", [api("user", "ana")[it] for it in ("full_name", "email")], ["Ana Lima", "ana@example.org"]
    )
    token = api("users/ben/tokens", "ben", body={"name": "script", "scopes": ["read:user"]})["sha1"]
    check("the synchronization adds dora", synchronized(), {"ana": True, "ben": True, "dora": True, "root": True})
    quorid("disable", "ben")
    try:
        check("ben's token still works when he is disabled", api("user", "ben", token)["login"], "ben")
        check(
            "the synchronization disables him", synchronized(), {"ana": True, "ben": False, "dora": True, "root": True}
        )
        check("his token is refused then", api("user", "ben", token), None)
    finally:
        quorid("enable", "ben")


def vault(cluster: Any, ended: Any) -> None:
    """People log in with the policies of their groups, also when the first server is lost."""
    url = f"http://127.0.0.1:{VAULT_PORT}"
    with open(HOME / "vault.log", "w") as log:
        ended.later(
            ["vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root"], stdout=log, stderr=log
        )
    wait_for(lambda: "Development mode should NOT" in (HOME / "vault.log").read_text(), "Vault is ready", patience_s=90)
    with mock.patch.dict(os.environ, {"VAULT_ADDR": url, "VAULT_TOKEN": "root"}):
        page.follow("vault")

    def policies(name: str, password: str) -> Any:
        answer = ask(f"{url}/v1/auth/ldap/login/{name}", {"password": password}, {})
        return answer and answer["auth"]["policies"]

    logins(lambda name, password: policies(name, password) is not None)
    check("the policies of a nested group", policies("ben", PASSWORD), ["default", "engineers"])
    cluster.kill("s1")
    try:
        check("ana logs in without the first server", policies("ana", PASSWORD), ["default", "engineers"])
    finally:
        cluster.start("s1")
        wait_for(lambda: listens(636, "10.0.0.1"), "the first server is back", patience_s=30)


def ask(url: str, body: object, headers: dict[str, str]) -> Any:
    """Returns the JSON answer, or None if the request is refused. With a body, the request is a POST."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **headers})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
            return json.loads(answer.read() or "{}")
    except urllib.error.HTTPError as error:
        if error.code in (400, 401, 403):
            return None
        raise
