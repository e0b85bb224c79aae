"""Real providers, each with the same three people."""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from typing import Any
from urllib.parse import parse_qs, urlencode, urlsplit
from urllib.request import Request, urlopen

from testkit import Browser, Cluster, free_port, glewlwyd
from testkit.browser import Navigation

PASSWORD = "four words for a test"
REAL_NAME = 'Ana <b>&amp; "Lima" Ærø'
# Domain and group of each person.
PEOPLE = {
    "member": ("partner.example", "engineers"),
    "outsider": ("partner.example", "sales"),
    "stranger": ("other.example", "engineers"),
}


class Upstream(ABC):
    """A provider at which the cluster is registered."""

    name: str
    issuer: str
    client_id: str
    secret: str

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.redirect_uri = f"{cluster.issuer}/login/callback/{self.name}"

    def login_name(self, person: str) -> str:
        return f"{self.name}-{person}"

    def mail(self, person: str) -> str:
        return f"{self.login_name(person)}@{PEOPLE[person][0]}"

    def browser(self) -> Browser:
        return Browser(self.cluster.authority)

    @abstractmethod
    def log_in(self, browser: Browser, person: str, request: Navigation) -> Navigation:
        """Logs in for this authorization request. Returns the request to the redirect URI, which is not sent yet."""

    def returning(self, browser: Browser, step: Navigation) -> Navigation:
        found = browser.follow_until(self.redirect_uri, step)
        if not found:
            raise RuntimeError(f"{self.name} does not lead back: {browser.page}")
        return found


class Quorid(Upstream):
    name = "quorid"

    def __init__(self, cluster: Cluster, partner: Cluster) -> None:
        super().__init__(cluster)
        # Another host than the cluster's, so that the two have their own cookies.
        self.issuer, self.authority = partner.issuer.replace("localhost", "127.0.0.1"), partner.authority
        partner.run("sso", "init", self.issuer)
        for group in ("engineers", "sales"):
            partner.run("group", "create", group)
        for person, (_, group) in PEOPLE.items():
            name, mail = self.login_name(person), f"mail={self.mail(person)}"
            partner.run("create", name, REAL_NAME, "--set", mail, "--password-stdin", typed=PASSWORD)
            partner.run("group", "add", group, name)
        app = partner.run_json("app", "create", "customer", "--everybody", "--redirect-uri", self.redirect_uri)
        self.client_id, self.secret = app["client_id"], app["client_secret"]

    def browser(self) -> Browser:
        browser = super().browser()
        browser.tls.load_verify_locations(self.authority)
        return browser

    def log_in(self, browser: Browser, person: str, request: Navigation) -> Navigation:
        logged_in = browser.follow_until(self.redirect_uri, request)
        return logged_in or self.returning(browser, browser.filled(name=self.login_name(person), password=PASSWORD))


class Vault(Upstream):
    name = "vault"

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        command = ["vault", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root"]
        server = cluster.processes.start("vault", [*command, f"-dev-listen-address=127.0.0.1:{port}"])
        server.wait_for(lambda: "Root Token" in server.log.read_text(), "an unsealed Vault")
        self.call("sys/auth/userpass", {"type": "userpass"})
        accessor = self.call("sys/auth/userpass")["data"]["accessor"]
        groups: dict[str, list[str]] = {}
        for person, (_, group) in PEOPLE.items():
            name, metadata = self.login_name(person), {"email": self.mail(person), "name": REAL_NAME}
            self.call(f"auth/userpass/users/{name}", {"password": PASSWORD})
            entity = self.call("identity/entity", {"name": name, "metadata": metadata})["data"]["id"]
            self.call("identity/entity-alias", {"name": name, "canonical_id": entity, "mount_accessor": accessor})
            groups.setdefault(group, []).append(entity)
        for group, members in groups.items():
            self.call("identity/group", {"name": group, "member_entity_ids": members})
        scopes = {
            "profile": '{"preferred_username": {{identity.entity.name}}}',
            "email": '{"email": {{identity.entity.metadata.email}}, "email_verified": true}',
            "groups": '{"groups": {{identity.entity.groups.names}}}',
        }
        for scope, template in scopes.items():
            self.call(f"identity/oidc/scope/{scope}", {"template": template})
        self.call("identity/oidc/client/customer", {"redirect_uris": [self.redirect_uri], "assignments": ["allow_all"]})
        client = self.call("identity/oidc/client/customer")["data"]
        self.call("identity/oidc/provider/default", {"scopes_supported": list(scopes)})
        self.issuer = f"{self.url}/v1/identity/oidc/provider/default"
        self.client_id, self.secret = client["client_id"], client["client_secret"]

    def call(self, path: str, document: dict[str, Any] | None = None, token: str = "root") -> dict[str, Any]:
        body = json.dumps(document).encode() if document else None
        with urlopen(Request(f"{self.url}/v1/{path}", body, {"X-Vault-Token": token}), timeout=30) as answer:
            return dict(json.loads(answer.read() or "{}"))

    def log_in(self, browser: Browser, person: str, request: Navigation) -> Navigation:
        # Vault's login page is a script, which makes these requests.
        login = self.call(f"auth/userpass/login/{self.login_name(person)}", {"password": PASSWORD})
        query = urlsplit(request.url).query
        answer = self.call(f"identity/oidc/provider/default/authorize?{query}", token=login["auth"]["client_token"])
        browser.show(request.url, "")
        return Navigation(f"{parse_qs(query)['redirect_uri'][0]}?{urlencode(answer)}", source=browser.page)


class Glewlwyd(Upstream):
    name = "glewlwyd"

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        folder = cluster.processes.folder
        server = glewlwyd.Glewlwyd(cluster.processes, folder, cluster.authority, cluster.certificate, cluster.key)
        self.issuer, self.client_id, self.secret = f"https://{server.host}/api/partner", "customer", "a-secret_~.1"

        def send(method: str, path: str, document: dict[str, Any]) -> None:
            server.send(method, path, document, server.administrator)

        properties = {it: {"multiple": it == "groups", "read": True, "write": True} for it in ("groups", "verified")}
        database = {"use-glewlwyd-connection": True, "data-format": properties}
        send("PUT", "mod/user/database", {"display_name": "Database", "order_rank": 0, "parameters": database})
        send("PUT", "mod/user/database/reset", {})
        flag = {"type": "boolean", "boolean-value-true": "yes", "boolean-value-false": "no"}
        parameters = {
            **server.parameters,
            "iss": self.issuer,
            "pkce-allowed": True,
            "pkce-required": True,
            "claims": [
                {"name": "groups", "user-property": "groups", "mandatory": True},
                {"name": "email_verified", "user-property": "verified", "mandatory": True, **flag},
                {"name": "preferred_username", "user-property": "username", "mandatory": True},
            ],
        }
        send("POST", "mod/plugin/", {"module": "oidc", "name": "partner", "parameters": parameters})
        app = {"client_id": self.client_id, "client_secret": self.secret, "redirect_uri": [self.redirect_uri]}
        send("POST", "client/", {**server.app, **app})
        self.server = server
        for person, (_, group) in PEOPLE.items():
            name = self.login_name(person)
            user = {"username": name, "password": PASSWORD, "name": REAL_NAME, "email": self.mail(person)}
            send("POST", "user/", {**user, "scope": ["openid"], "groups": [group], "verified": "yes"})
            server.send("PUT", f"auth/grant/{self.client_id}", {"scope": "openid"}, server.log_in(name, PASSWORD))

    def log_in(self, browser: Browser, person: str, request: Navigation) -> Navigation:
        # Its login page is a script too, which ends with this request.
        browser.show(request.url, "")
        session = self.server.log_in(self.login_name(person), PASSWORD)
        answer = browser.fetch(f"{request.url}&g_continue", headers={"Cookie": session})
        return Navigation(answer.headers["Location"], source=browser.page)
