"""Raises each archive to the newest feature level, and checks that no admin is locked out.

No released program can answer these items, so their expected values are here.
"""

import contextlib
import json
import re
from collections.abc import Callable
from dataclasses import dataclass

from answers import Json, digest
from authenticators import ISSUER
from client import PASSWORD, Client
from differences import OLDEST_SERVED
from items import Items
from peers import Peers
from recovery_peers import RecoveryPeers
from site_peers import SitePeers
from stored_cluster import StoredCluster

from testkit import totp

LEVEL = 16
ADMIN_PAGE = "/console/backups/settings"
TOTP_STEP_S = 30


@dataclass(frozen=True)
class Users:
    """Users of an archive with single sign-on, who all have the same password."""

    without_mfa: str
    # Has a stored authenticator app, or is created with one before the level is raised.
    with_mfa: str
    # Has neither a role nor MFA.
    ordinary: str
    # An app for which the archive has a refresh token.
    app: str


PEERS: dict[str, type[Peers]] = {"integrations": Peers, "governance": SitePeers, "recovery": RecoveryPeers}
USERS = {
    "logins": Users(without_mfa="bob", with_mfa="ana", ordinary="eve", app="gitea"),
    "integrations": Users(without_mfa="dan", with_mfa="bob", ordinary="ana", app="grafana"),
    "governance": Users(without_mfa="audrey", with_mfa="mia", ordinary="bob", app="portal"),
    "recovery": Users(without_mfa="cleo", with_mfa="mia", ordinary="ana", app="bank"),
}


def upgraded(kind: str, cluster: StoredCluster) -> None:
    """`kind` is the first word of the archive's name."""
    with PEERS[kind](cluster) if kind in PEERS else contextlib.nullcontext():
        cluster.move()
        cluster.start(*cluster.names)
        cluster.wait_moved()
        cluster.write("password", PASSWORD)
        upgrade = Upgrade(cluster, "upgrade: ")
        if kind in USERS:
            upgrade.with_sso(USERS[kind])
        else:
            upgrade.without_sso("ana")
        cluster.wait_comparable()
        upgrade.expect("servers are equal", [True], lambda: [row["equal"] for row in upgrade.json("cluster verify")])


class Upgrade(Items):
    def with_sso(self, users: Users) -> None:
        admin, kept = users.without_mfa, self.cluster.kept
        seed = kept[users.with_mfa]["seed"] if users.with_mfa in kept else self.create_with_mfa(users.with_mfa)
        self.make_admins(admin, users.with_mfa)
        self.expect("password alone, before", "console", self.landing, self.logged_in(admin))
        self.expect("password for the API, before", 0, self.exit_code, f"lookup {admin}", admin)
        earlier_session = self.logged_in(admin)
        for preview in (self.dry_run, self.doctor):
            self.expect(f"{preview.__name__} says who must enroll", [admin], self.enrollees, preview, users)

        self.raise_level()

        self.expect("earlier session without MFA", False, lambda: self.landing(earlier_session) == "console")
        self.expect("password for the API", 4, self.exit_code, f"lookup {admin}", admin)
        self.enroll("admin without MFA", Client(self.cluster).log_in(admin))
        self.expect(
            "admin with MFA, password alone", "login", self.landing, Client(self.cluster).log_in(users.with_mfa)
        )
        self.expect("admin with MFA", "console", lambda: self.landing(self.logged_in(users.with_mfa, seed)))
        self.expect("user without a role", "denied", lambda: self.landing(self.logged_in(users.ordinary)))
        token = kept[users.app]["refresh_token"]
        self.expect("stored refresh token", 200, lambda: Client(self.cluster).refresh(users.app, token).status)
        if link := kept.get("operator link"):
            browser = Client(self.cluster).set_password(link, login_name="noa", real_name="Noa Levi")
            self.enroll("stored link for a new admin", browser)

    def without_sso(self, admin: str) -> None:
        """MFA needs single sign-on, so the password is enough until that is set up."""
        self.make_admins(admin)
        self.expect("dry_run", [], self.dry_run)
        self.raise_level()
        self.expect("password without SSO", "console", lambda: self.landing(self.logged_in(admin)))
        self.json(f"sso init {ISSUER}")
        self.cluster.wait_comparable()
        self.enroll("admin without MFA", Client(self.cluster).log_in(admin))

    def create_with_mfa(self, name: str) -> str:
        """Returns the seed of the new user's authenticator app."""
        self.json(f"user create {name} {name.title()} --password-file password")
        return str(self.logged_in(name).add_totp()["seed"])

    def make_admins(self, *names: str) -> None:
        """Gives the admin role to those who lack it."""
        groups = [group for group in self.json("get groups") if group["attributes"].get("role") == ["operator"]]
        members = [
            member for group in groups for member in self.json(f"group show {group['group_name']}")[0]["members"]
        ]
        self.json("group create more-admins --set role=operator")
        for name in set(names) - {member["login_name"] for member in members}:
            self.json(f"group add more-admins {name}")

    def raise_level(self) -> None:
        def users() -> Json:
            return digest(self.json("get users"), "id", "login_name", "real_name", "has_password")

        self.expect("the previews raise nothing", OLDEST_SERVED, self.cluster.level)
        before = users()
        self.json("cluster raise-level --yes")
        self.expect("level", LEVEL, self.cluster.level)
        self.expect("users", before, users)
        self.expect("admin certificate", 0, self.exit_code, "group create after-upgrade --set role=operator")

    def enroll(self, name: str, browser: Client) -> None:
        """A user who has entered the password must add an authenticator app, and then reaches the console."""
        self.expect(name, "enrollment", self.landing, browser)
        self.expect(f"{name} enrolls", True, lambda: bool(browser.add_totp()["recovery"]))
        self.expect(f"{name}, afterward", "console", self.landing, browser)

    def logged_in(self, name: str, seed: str = "") -> Client:
        # Enrollment may have used the current code. Servers also accept the next one.
        code = seed and totp(seed, self.cluster.now() + TOTP_STEP_S)
        return Client(self.cluster).logged_in(name, code)

    def landing(self, browser: Client) -> str:
        """What a browser gets when it opens a page that only admins can see."""
        page = browser.visit(ADMIN_PAGE)
        if (page.url, page.status) == (ISSUER + ADMIN_PAGE, 200):
            return "console"
        if 'href="/console/factors/totp' in page.text:
            return "enrollment"
        if 'action="/console/login"' in page.text:
            return "login"
        return "denied" if page.status == 403 else f"another page, with status {page.status}"

    def dry_run(self) -> Json:
        return self.json("cluster raise-level --dry-run")[0]["affected"]

    def doctor(self) -> Json:
        checks = json.loads(self.cluster.attempt("doctor").stdout)["checks"]
        return [line for check in checks if check["id"] == "feature_level" for line in check["details"]]

    def enrollees(self, preview: Callable[[], list[str]], users: Users) -> list[str]:
        """Those of these users who must set up MFA according to a preview."""
        lines = [line for line in preview() if "must set up MFA" in line]
        names = (users.without_mfa, users.with_mfa, users.ordinary)
        return [name for name in names if any(re.match(rf"{name}\b", line) for line in lines)]

    def expect(self, name: str, expected: Json, read: Callable[..., Json], *arguments: object) -> None:
        self.cluster.expect(self.prefix + name, expected, read, *arguments)
