"""Items of the archives `governance-*`: access reports, delegated groups, lifecycle, DPoP, email and backups."""

import shutil
from functools import partial

from answers import Json, audit_log, digest
from authenticators import ISSUER
from differences import OLDEST_SERVED
from dpop import DpopClient
from integrations import item_without, members, receivers, task_status
from integrations_client import OF_RUN
from items import Items
from logins import DAY_S, verify
from site_peers import SitePeers
from stored_cluster import StoredCluster

from testkit import wait_for

APPS = ("portal", "phone", "payroll", "closed", "wiki", "shell")
# The last sync before the archive was made did not have hugo.
HR_FILE = """login_name,real_name,employee_number,department,groups
hal,Hal,1,Sales,plant
hana,Hana,2,Works,plant
hugo,Hugo,3,Works,plant
"""


def whole(cluster: StoredCluster) -> None:
    """All three servers, with read leases."""
    for name in cluster.names:
        cluster.item(f"check {name}", "check", name)
    cluster.item("verify backup", "backup", "verify", "scheduled.backup", "--identity", "backup-key.txt")
    with SitePeers(cluster) as peers:
        cluster.move()
        cluster.start(*cluster.names)
        verify(cluster, "verify")
        site = Site(peers, "")
        site.contents()
        site.features()
        verify(cluster, "verify at the end")


def recovered(cluster: StoredCluster) -> None:
    """The killed server alone."""
    with SitePeers(cluster) as peers:
        cluster.move()
        cluster.json("recover", "s3", "--yes")
        cluster.start("s3")
        cluster.expect("s3 alone: level", OLDEST_SERVED, cluster.level)
        Site(peers, "s3 alone: ").features()


def scheduled_backup(cluster: StoredCluster) -> None:
    """A new host, which has only the backup and its key."""
    for name in cluster.names:
        shutil.rmtree(cluster.directory / name)
    with SitePeers(cluster) as peers:
        cluster.start_from_backup("scheduled.backup", "backup-key.txt")
        cluster.expect("from the backup: level", OLDEST_SERVED, cluster.level)
        Site(peers, "from the backup: ").features()


def later(cluster: StoredCluster) -> None:
    """A review, a request and a refresh token have expired, and inactive users are disabled."""
    cluster.advance_clock(100 * DAY_S)
    with SitePeers(cluster) as peers:
        cluster.move()
        cluster.start(*cluster.names)
        site = Site(peers, "100 days later: ")
        site.note_settled("members of finance", members, cluster, "finance")
        site.note_settled("disabled", site.disabled)
        site.note("requests", site.requests, "olga")
        site.note("refresh token of 7 days", DpopClient(cluster).by_refresh_token, "portal", "portal")
        site.note("access on the first day", site.report, f"--app payroll --at {cluster.kept['first day']}")
        site.note_settled("backup by the schedule", lambda: bool(peers.backups()))
        verify(cluster, "100 days later: verify")


PARTS = [whole, recovered, scheduled_backup, later]


class Site(Items):
    """A running cluster and its peers."""

    def __init__(self, peers: SitePeers, prefix: str) -> None:
        super().__init__(peers.cluster, prefix)
        self.peers = peers

    def contents(self) -> None:
        """The directory before anything is changed."""
        self.note("level", self.cluster.level)
        self.note("accounts", self.cluster.accounts)
        self.note("schema", lambda: {row["name"]: row["number"] for row in self.json("schema list")})
        self.note("changes", audit_log, self.json("changes"), "revision", "time", "done", "id", "display_name", "actor")
        self.note("recent logins", self.recent_logins)
        apps = [f"app show {name}" for name in ("billing", "portal", "phone", "closed", "crm")]
        for line in ("get groups", "history closed", "history hal", "history dora", "provider list", "sso show", *apps):
            item_without(self.cluster, line, line.split(), "revision", "settings", "notes", "presets", "explanation")
        self.note("discovery", lambda: DpopClient(self.cluster).get("/.well-known/openid-configuration").json())
        self.note_settled("read leases", lambda: sum(map(self.has_lease, self.cluster.names)))

    def recent_logins(self) -> list[Json]:
        """Until the feature level rises, each server lists only the logins that it has kept."""
        line = "logins dora --consistency stale --any-server --servers 127.0.0.1:"
        pages = [self.json(f"{line}{self.cluster.port(name)}")[0]["logins"] for name in self.cluster.names]
        return [login for page in pages for login in page]

    def features(self) -> None:
        for section in (self.reports, self.tokens, self.logins, self.delegation, self.lifecycle, self.secrets):
            section()

    def reports(self) -> None:
        day = self.cluster.kept["first day"]
        self.note("all accounts", digest, self.json("get all"), "id", "login_name", "attributes", "etag")
        self.note("settings", lambda: {row["name"]: row["value"] for row in self.json("cluster settings")[0]})
        self.note("access on the first day", self.report, f"--app payroll --at {day}")
        self.note("changes of access", self.report, f"--app payroll --since {day}")
        self.note("last opened", self.report, "bob --app wiki")
        self.note("features that wiki lacks", lambda: self.json("provisioning show wiki")[0]["lacks"])
        self.note("dormant", self.json, "user inactive")
        for part in ("receipt", "by_hand"):
            self.note(f"{part} of eve", self.receipt, part)

    def tokens(self) -> None:
        kept = self.cluster.kept
        client = DpopClient(self.cluster)
        access = partial(client.access, without=OF_RUN)
        self.note("introspection", client.introspect, "billing", kept["portal"]["access_token"])
        for api in ("https://billing.example.org", "https://orders.example.org"):
            self.note(f"refresh for {api}", access, client.renew("portal", kept["portal"], None, resource=api))
        self.note("ended login", client.by_refresh_token, "payroll", "ended")
        for key in (None, "thief", "phone"):
            self.note(f"bound access token, key of {key}", client.bound_user_info, kept["phone"]["access_token"], key)
            renewed = client.renew("phone", kept["phone"], key)
            self.note(f"bound refresh token, key of {key}", access, renewed)
        self.note("replaced refresh token", access, client.renew("phone", kept["replaced"], "phone"))
        # After a restore, the stored token has got no successor.
        newest = renewed if "refresh_token" in renewed else kept["phone"]
        self.note("its successor afterwards", access, client.renew("phone", newest, "phone"))

    def logins(self) -> None:
        new = partial(DpopClient, self.cluster)
        ana = new().logged_in("ana")
        pia = new().log_in_by_provider("partner", "pia")
        self.note("apps of ana, without a pushed request", lambda: list(filter(ana.claims_at, APPS)))
        self.note("apps of an unconfirmed name", lambda: list(filter(pia.claims_at, APPS)))
        self.note("login without a proof", lambda: ana.access(ana.open_app("phone", "openid", pushed=True)))
        response = ana.as_app("portal", "token", grant_type="client_credentials")
        self.note("flow that is not listed", ana.access, response.json())
        self.note("SAML", ana.saml_login, "https://crm.example.org/sp")
        self.note("hash of Apache", lambda: new().log_in("apache").who())
        page = new().get("/console/login").text
        self.note("texts of the login page", lambda: ["help@example.org" in page, f"{ISSUER}/terms" in page])

    def delegation(self) -> None:
        for user in ("olga", "bob", "cleo"):
            self.note(f"requests that {user} sees", self.requests, user)
        self.note_settled("deferred mail", lambda: "finance" in self.peers.emails["olga"][0])
        for user in ("cleo", "dan"):
            self.note(f"{user} asks again", self.exit_code, "group request finance --reason again", user)
        self.note("end by the review", lambda: self.json("group show finance")[0]["members"])
        self.note("a member approves", self.exit_code, "group approve finance ana", "bob")
        self.note("an owner by a group approves", self.members_after, "finance", "group approve finance ana", "audrey")

    def lifecycle(self) -> None:
        self.note("joins by the rule", self.members_after, "sales", "modify bob --set department=sales")
        self.note("leaves by the rule", self.members_after, "sales", "modify ana --set title=Intern")
        self.cluster.write("hr.csv", HR_FILE)
        self.note("another source", self.exit_code, "import hr.csv --sync other")
        exit_code = self.exit_code("import hr.csv --sync hr")
        self.note("hugo is back", lambda: [exit_code, self.disabled(), members(self.cluster, "plant")])

    def secrets(self) -> None:
        """Each peer accepts only its secret, which was stored before a rekey."""
        peers = self.peers
        self.note("mail settings", self.json, "email show")
        self.note("backup settings", lambda: self.json("backup show")[0]["settings"])
        self.json("create ida Ida --set mail=ida@example.org")
        exit_code = self.exit_code("invitation send ida")
        self.note_settled(
            "invitation", lambda: [exit_code, ["Welcome aboard." in text for text in peers.emails["ida"]]]
        )
        for name in ("wiki", "audit"):
            self.json(f"provisioning resume {name}")
        self.note("bob leaves", self.exit_code, "disable bob --wait")
        self.note_settled("receivers", receivers, self.cluster)
        self.note_settled("at wiki", peers.at_app, "wiki")
        self.note("webhook", lambda: list(peers.webhooks.values())[-1]["signed by"])
        before = peers.backups()
        self.json("backup now")
        wait_for(lambda: peers.backups() != before, "a backup in the bucket")
        (self.cluster.directory / "next.backup").write_bytes(peers.backups()[-1])
        self.note("next backup", self.exit_code, "backup verify next.backup --identity backup-key.txt")

    def members_after(self, group: str, line: str, user: str | None = None) -> Json:
        return [self.exit_code(line, user), members(self.cluster, group)]

    def report(self, options: str) -> Json:
        rows = self.json(f"access {options}", "audrey")
        return sorted(rows, key=lambda row: (row["account"]["login_name"], row.get("revision")))

    def receipt(self, part: str) -> Json:
        _, [offboarding] = self.cluster.outcome("provisioning", "status", "eve")
        return {row["app"]: [task_status(row), row["ticked_by"], row["tick_time"]] for row in offboarding[part]}

    def requests(self, user: str) -> Json:
        return self.json("group requests", user)[0]["requests"]

    def disabled(self) -> list[str]:
        return sorted(user["login_name"] for user in self.json("get users --where disabled=true"))

    def has_lease(self, server: str) -> bool:
        return "quorid_read_lease_held 1" in DpopClient(self.cluster, server).get("/metrics").text
