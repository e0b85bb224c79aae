"""Items of the archives `recovery-*`: the log archive, holds, sources, certificates, step-up and SAML logout."""

import csv
import hashlib
import json
import shutil
import socket
from pathlib import Path

from answers import Json, audit_log, digest
from authenticators import HOST
from client import PASSWORD
from integrations import item_without, receivers, task_status
from integrations_client import OF_LOGIN
from items import Items
from ldap_source import USER_PASSWORD
from logins import DAY_S, verify
from recovery_client import RecoveryClient
from recovery_peers import RecoveryPeers
from stored_cluster import StoredCluster

from testkit import free_port, wait_for
from testkit.processes import PATIENCE_S, is_open

KEY = ("--identity", "backup-key.txt")
# The last sync before the archive was made did not have hugo, gave hal an end date, and had both others in canteen.
HR_FILE = """login_name,real_name,employee_number,department,groups,last_day
hal,Hal,1,Sales,plant,
hana,Hana,2,Works,plant,
hugo,Hugo,3,Works,plant,
"""


def whole(cluster: StoredCluster) -> None:
    """All three servers. They continue the log archive, which is then restored."""
    for name in (*cluster.names, "drill"):
        cluster.item(f"check {name}", "check", name)
    for number, path in enumerate(backups(cluster)):
        cluster.item(f"verify backup {number}", "backup", "verify", f"backups/{path.name}", *KEY)
    cluster.note("periods in the archive", periods, cluster)
    with RecoveryPeers(cluster) as peers:
        cluster.move()
        cluster.start(*cluster.names)
        verify(cluster, "verify")
        site = Site(peers, "")
        site.contents()
        site.features("s3")
        verify(cluster, "verify at the end")

        revision = site.json("sso show")[0]["revision"]
        wait_for(lambda: any(period["until"]["revision"] >= revision for period in periods(cluster)), "the archive")
        accounts = site.accounts()
        lose_servers(cluster)
        keep_oldest_backup(cluster)
        restore(cluster)
        site.note("continued archive", lambda: site.accounts() == accounts)


def recovered(cluster: StoredCluster) -> None:
    """The killed server alone."""
    with RecoveryPeers(cluster) as peers:
        cluster.move()
        cluster.json("recover", "s3", "--yes")
        cluster.start("s3")
        Site(peers, "s3 alone: ").features("s3")


def log_archive(cluster: StoredCluster) -> None:
    """A new host, which has only the archive and the backup key."""
    lose_servers(cluster)
    keep_oldest_backup(cluster)
    with RecoveryPeers(cluster) as peers:
        ports = {kind: free_port() for kind in ("https", "http")}
        options = [f"--acme-{kind}-listen=127.0.0.1:{port}" for kind, port in ports.items()]
        cluster.start_from_backup("backups", "backup-key.txt", *options)
        Site(peers, "from the archive: ").features("s1", ports["https"])


def until_revision(cluster: StoredCluster) -> None:
    point_in_time(cluster, "good revision")


def until_time(cluster: StoredCluster) -> None:
    point_in_time(cluster, "first day")


def drill(cluster: StoredCluster) -> None:
    """A data directory that `restore --drill` has written."""
    lose_servers(cluster)
    with RecoveryPeers(cluster) as peers:
        cluster.move()
        (cluster.directory / "drill").rename(cluster.directory / "s1")
        cluster.json("recover", "s1", "--addresses", cluster.addresses()[0])
        cluster.start("s1")
        site = Site(peers, "drill: ")
        site.restored()
        site.json(f"access --since {cluster.kept['first day']} --csv report.csv")
        rows = csv.reader((cluster.directory / "report.csv").read_text().splitlines())
        site.note("lost periods in a report", lambda: sum("lost_period" in row for row in rows))


def later(cluster: StoredCluster) -> None:
    """The certificates of the servers, of the admin and for browsers have expired."""
    cluster.advance_clock(1000 * DAY_S)
    with RecoveryPeers(cluster) as peers:
        cluster.move()
        cluster.start(*cluster.names)
        site = Site(peers, "1000 days later: ")
        site.note("expired admin", lambda: site.exit_code("lookup ana --timeout 2s") != 0)
        site.note("recovered admin", site.recover_admin, "s2")
        cluster.use_client("recovered")
        site.note_settled("renewed servers", site.expiries)
        wait_for(lambda: site.json("acme show")[0]["expires"] > "2100", "a new public certificate")
        site.note("accounts at the CA", len, peers.ca.account_keys)
        site.note_settled("overdue sources", lambda: [name for name, row in site.sources().items() if row["overdue"]])
        verify(cluster, "1000 days later: verify")


PARTS = [whole, recovered, log_archive, later, until_revision, until_time, drill]


def point_in_time(cluster: StoredCluster, point: str) -> None:
    lose_servers(cluster)
    with RecoveryPeers(cluster) as peers:
        restore(cluster, "--until", str(cluster.kept[point]))
        Site(peers, f"until the {point}: ").restored()


def backups(cluster: StoredCluster) -> list[Path]:
    return sorted((cluster.directory / "backups").glob("*.backup*"))


def periods(cluster: StoredCluster) -> Json:
    return cluster.json("backup", "list", "backups")[0]["recoverable"]


def lose_servers(cluster: StoredCluster) -> None:
    for name in cluster.names:
        if name in cluster.running:
            cluster.terminate(name)
        shutil.rmtree(cluster.directory / name)


def keep_oldest_backup(cluster: StoredCluster) -> None:
    """That backup has no users, so a restore replays every later command."""
    for path in backups(cluster)[1:]:
        path.unlink()


def restore(cluster: StoredCluster, *options: str) -> None:
    cluster.move()
    cluster.json("restore", "backups", *KEY, "--server-config", "s1.toml", *options)
    cluster.start("s1")


class Site(Items):
    """A running cluster and its peers."""

    def __init__(self, peers: RecoveryPeers, prefix: str) -> None:
        super().__init__(peers.cluster, prefix)
        self.peers = peers

    def contents(self) -> None:
        """The directory before anything is changed."""
        self.note("level", self.cluster.level)
        self.note("accounts", self.cluster.accounts)
        self.note("schema", lambda: {row["name"]: row["number"] for row in self.json("schema list")})
        self.note("changes", audit_log, self.json("changes"), "revision", "time", "done", "id", "display_name", "actor")
        apps = [f"app show {name}" for name in ("shop", "crm", "hrm")]
        histories = [f"history {name}" for name in ("hugo", "lou", "dora", "group:canteen")]
        for line in ("get groups", "get deleted", *apps, *histories):
            item_without(self.cluster, line, line.split(), "revision", "settings", "notes", "presets")
        client = RecoveryClient(self.cluster)
        self.note("discovery", lambda: client.get("/.well-known/openid-configuration").json())
        for name in self.cluster.names:
            https_port = self.cluster.port(name, "https_listen")
            self.note(f"public certificate at {name}", self.public_certificate, https_port)
        self.note("checks of certificates", self.doctor, "certificates", "ca_recovery")

    def features(self, server: str, https_port: int | None = None) -> None:
        for section in (self.stored, self.logins, self.deprovisioning, self.hr, self.ldap):
            section()
        self.certificates(server, https_port or self.cluster.port(server, "https_listen"))

    def restored(self) -> None:
        self.note("all accounts", self.accounts)
        self.note("title of ana", lambda: self.json("lookup ana")[0]["attributes"].get("title"))
        self.note("holds", self.holds)
        self.note("sources", lambda: list(self.sources()))
        self.note("sends email", lambda: self.exit_code("email test ana@example.org") == 0)
        self.note("login of bob at bank", lambda: RecoveryClient(self.cluster).logged_in("bob").login_at("bank"))

    def stored(self) -> None:
        self.note("all accounts", self.accounts)
        self.note("settings", lambda: {row["name"]: row["value"] for row in self.json("cluster settings")[0]})
        self.note("holds", self.holds)
        for group in ("canteen", "plant", "engineers", "sales"):
            self.note(f"origins in {group}", self.origins, group)
        self.note("sources", self.sources)
        self.note("access by a purged group", self.json, f"access --app payroll --at {self.cluster.kept['first day']}")

    def logins(self) -> None:
        ana = RecoveryClient(self.cluster).logged_in("ana")
        self.note("level of a refreshed token", ana.refreshed, "bank", "bank")
        silver = ana.id_token("bank", acr_values="silver")
        self.note("login of the level silver", lambda: silver and ana.claims(silver, OF_LOGIN))
        self.note("login of the level gold", bool, ana.id_token("bank", acr_values="gold", prompt="none"))
        for app, path in (("shop", "cart/7"), ("bank", "callback/7")):
            token = ana.id_token(app, redirect_uri=f"https://{app}.example.org/{path}")
            self.note(f"path below the redirect URI of {app}", bool, token)
        # The stored session has two SAML apps. The second knows ana by a transient name.
        stored = RecoveryClient(self.cluster, cookies=self.cluster.kept["session"])
        self.note("SAML logout with another key", lambda: [stored.saml_logout("crm", "hrm").status, stored.who()])
        self.note("SAML logout", stored.saml_logout_chain, "crm", "hrm")

    def deprovisioning(self) -> None:
        """The app has accounts of its own under the former names of two users, and hides one of them."""
        for name in ("carl.new", "hide.new", "nina", "otto"):
            self.note(f"deprovisioning of {name}", self.status, name)
        self.json("provisioning resume wiki")
        wait_for(lambda: receivers(self.cluster)["wiki"]["state"] == "current", "the provisioning of wiki")
        self.note_settled("carl is still active at the app", self.status, "carl.new --wait --timeout 2s")
        self.peers.deactivate("wiki", "local-carl")
        self.note("carl is inactive at the app", self.status, "carl.new --wait --timeout 100s")
        self.note_settled("the app still hides an account", self.status, "hide.new --wait --timeout 2s")
        self.note("at wiki", self.peers.at_app, "wiki")

    def hr(self) -> None:
        """Each writer takes back only what it has added."""
        self.cluster.write("hr.csv", HR_FILE)
        sync = "import hr.csv --sync hr --in-flight 1"
        self.note("hugo is back in the file", lambda: [self.json(sync)[-1]["updated"], self.holds()["hugo"]])
        self.note("canteen afterwards", self.origins, "canteen")
        self.note("end date of the file", lambda: self.json("lookup hal")[0]["attributes"].get("expires"))
        for name in ("hugo", "sam", "dora"):
            status = RecoveryClient(self.cluster).scim_enable(name)
            self.note(f"the SCIM client enables {name}", list, [status, self.holds().get(name)])
        self.note("an admin enables hugo", lambda: [self.exit_code("enable hugo"), self.holds().get("hugo")])

    def ldap(self) -> None:
        def passwords(*names: str) -> list[int]:
            return [self.exit_code(f"check-password {name} --password='{USER_PASSWORD}'") for name in names]

        self.note("test of the source", self.exit_code, "source test corp")
        wrong = f"check-password lena --password='{PASSWORD}'"
        self.note("passwords at the source", lambda: [passwords("lena"), self.exit_code(wrong)])
        source = self.peers.source
        source.add_user("lou", mail=["lou@corp.example"], departmentNumber=["Works"])
        source.add_user("liv")
        source.rename_user("lena", "helena")
        source.set_group("engineers", "helena", "lou")
        self.note("sync", lambda: [self.exit_code("source sync corp"), self.holds()["lou"], self.origins("engineers")])
        self.note("ID of the renamed user", lambda: self.json("lookup helena")[0]["id"])
        users = self.json("get all --where password_source=*")
        self.note("users of the source", sorted, [user["login_name"] for user in users])
        # leo logged in only while the data was made, and liv never.
        self.note("stored passwords", lambda: [self.exit_code("source remove corp"), passwords("leo", "liv")])

    def certificates(self, server: str, https_port: int) -> None:
        self.note("ACME", lambda: self.json("acme show")[0])
        self.note("public certificate", self.public_certificate, https_port)
        exit_code = self.exit_code("acme renew --timeout 100s")
        self.note("renewal by the stored account", list, [exit_code, len(self.peers.ca.account_keys)])
        self.note("recovered admin", self.recover_admin, server)

    def accounts(self) -> Json:
        return digest(self.json("get all"), "id", "login_name", "attributes", "etag")

    def holds(self) -> dict[str, list[str]]:
        disabled = self.json("get all --where disabled=true")
        return {user["login_name"]: user["attributes"].get("holds", ["manual"]) for user in disabled}

    def origins(self, group: str) -> dict[str, list[str]]:
        members = self.json(f"group show {group}")[0]["members"]
        return {member["login_name"]: member.get("origins", ["manual"]) for member in members}

    def sources(self) -> dict[str, Json]:
        return {source["name"]: source for source in self.json("source list")}

    def status(self, arguments: str) -> Json:
        exit_code, [offboarding] = self.cluster.outcome("provisioning", "status", *arguments.split())
        return [exit_code, [[row["app"], task_status(row)] for row in offboarding["receipt"]]]

    def doctor(self, *ids: str) -> dict[str, str]:
        checks = json.loads(self.cluster.attempt("doctor").stdout)["checks"]
        return {check["id"]: check["status"] for check in checks if check["id"] in ids}

    def expiries(self) -> dict[str, str]:
        servers = json.loads(self.cluster.attempt("cluster", "status").stdout)["servers"]
        return {server["name"]: server.get("certificate_expires") for server in servers}

    def public_certificate(self, https_port: int) -> str:
        wait_for(lambda: is_open(https_port), "the HTTPS port")
        connection = socket.create_connection(("127.0.0.1", https_port), PATIENCE_S)
        with self.cluster.trust("public/ca.crt").wrap_socket(connection, server_hostname=HOST) as tls:
            return hashlib.sha256(tls.getpeercert(binary_form=True) or b"").hexdigest()

    def recover_admin(self, server: str) -> bool:
        """Whether the backup key gives an admin certificate that works."""
        shutil.copy(self.cluster.directory / f"{server}.toml", self.cluster.directory / "quorid.toml")
        self.cluster.json("admin", "recover", *KEY, "--dir", ".", "--client-dir", "recovered")
        return self.exit_code("cluster revoke --config recovered/client.toml") == 0
