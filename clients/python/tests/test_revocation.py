"""Runs the commands and the API of docs/integrations/revocation.md as they are printed there."""

import base64
import contextlib
import hashlib
import json
import re
import ssl
import subprocess
import sys
import time
from collections.abc import Iterator
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

import pytest
from cluster import Cluster

import quorid

PAGE = (Path(__file__).resolve().parents[3] / "docs/integrations/revocation.md").read_text()
PASSWORD = "correct horse battery"
CALLBACK = "https://app.example.org/callback"
VERIFIER = "v" * 43


class Site:
    """A cluster that is set up as the page says, with the requests of its apps and machines."""

    def __init__(self, cluster: Cluster, operator: quorid.SyncClient) -> None:
        self.cluster, self.operator = cluster, operator
        self.issuer = f"https://{next(iter(cluster.addresses.values()))}"
        cluster.command("sso", "init", self.issuer)
        operator.create_group("staff")
        outputs = [cluster.command(*line.split()) for line in re.findall("^    quorid (.*)", PAGE, re.MULTILINE)]
        self.reader_token = outputs[-1].strip()
        self.secrets: dict[str, str] = {}

    def add(self, name: str, *options: str) -> None:
        """Adds an app, an API or a machine that has the scope of the page."""
        added = json.loads(self.cluster.command("app", "create", name, *options, "--output", "json"))
        self.secrets[added["client_id"]] = added["client_secret"]
        self.operator.change_members("staff", add=name)

    def machine_token(self, name: str) -> str:
        if name not in self.secrets:
            self.add(name, "--calls", "billing")
        return self.token(name, grant_type="client_credentials")

    def person_token(self, name: str, client_id: str) -> str:
        with contextlib.suppress(quorid.errors.LoginNameTaken):
            self.operator.create_account(name, name, password=PASSWORD)
            self.operator.change_members("staff", add=name)
        login, _ = self._request("/console/login", {"name": name, "password": PASSWORD})
        challenge = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")
        query = urlencode(
            {
                "client_id": client_id,
                "redirect_uri": CALLBACK,
                "response_type": "code",
                "scope": "openid billing:read",
                "code_challenge": challenge,
                "code_challenge_method": "S256",
            }
        )
        back, _ = self._request(f"/oauth2/authorize?{query}", cookie=login.headers["set-cookie"].split(";")[0])
        [code] = parse_qs(urlsplit(back.headers["location"]).query)["code"]
        form = {"code": code, "redirect_uri": CALLBACK, "code_verifier": VERIFIER}
        return self.token(client_id, grant_type="authorization_code", **form)

    def token(self, client_id: str, **form: str) -> str:
        form |= {"client_id": client_id, "client_secret": self.secrets[client_id]}
        response, body = self._request("/oauth2/token", form)
        assert response.status == 200, body
        token: str = json.loads(body)["access_token"]
        return token

    def _request(self, path: str, form: dict[str, str] | None = None, cookie: str = "") -> tuple[HTTPResponse, bytes]:
        trust = ssl.create_default_context(cafile=self.cluster.environment["QUORID_CA"])
        headers = {"Content-Type": "application/x-www-form-urlencoded", "Cookie": cookie}
        with contextlib.closing(HTTPSConnection(urlsplit(self.issuer).netloc, context=trust, timeout=30)) as connection:
            connection.request("POST" if form else "GET", path, urlencode(form) if form else None, headers)
            response = connection.getresponse()
            return response, response.read()


class Api:
    """The running program of the page."""

    def __init__(self, port: int) -> None:
        self._port = port

    def status(self, token: str) -> int:
        with contextlib.closing(HTTPConnection("127.0.0.1", self._port, timeout=60)) as connection:
            connection.request("GET", "/", headers={"Authorization": f"Bearer {token}"})
            return connection.getresponse().status

    def wait_for(self, status: int, token: str, *, never: int | None = None) -> None:
        """Waits for an answer. On a busy machine, any request may get 503 first."""
        ends = time.monotonic() + 60
        while (answer := self.status(token)) != status:
            assert answer != never
            assert time.monotonic() < ends, f"the answer is still {answer}"
            time.sleep(0.01)

    def accepts(self, token: str) -> None:
        self.wait_for(200, token, never=401)

    def refuses(self, token: str) -> None:
        self.wait_for(401, token, never=200)


@contextlib.contextmanager
def started(site: Site) -> Iterator[Api]:
    program = re.search("```python\n(.*?)```", PAGE, re.DOTALL)
    assert program
    environment = {name: site.cluster.environment[name] for name in ("QUORID_SERVERS", "QUORID_CA")}
    environment |= {
        "QUORID_USER": "billing-changes",
        "QUORID_USER_PASSWORD": site.reader_token,
        "SSL_CERT_FILE": environment["QUORID_CA"],
        "ISSUER": site.issuer,
        "PORT": "0",
    }
    with subprocess.Popen([sys.executable, "-c", program[1]], env=environment, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout
            yield Api(int(process.stdout.readline().split()[-1]))
        finally:
            process.kill()


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    """Runs a cluster of its own, because the page chooses the names."""
    with Cluster(tmp_path_factory.mktemp("revocation")) as cluster, quorid.SyncClient(cluster.operator()) as operator:
        yield Site(cluster, operator)


@pytest.fixture
def api(site: Site) -> Iterator[Api]:
    with started(site) as api:
        api.refuses("no token")
        yield api


def test_a_disabled_person_is_refused_until_a_new_login(site: Site, api: Api) -> None:
    site.add("portal", "--redirect-uri", CALLBACK, "--everybody", "--calls", "billing")
    site.operator.update_account("billing", attributes={"subject": "login_name"})
    of_ana, of_ben = site.person_token("ana", "portal"), site.person_token("ben", "portal")
    api.accepts(of_ana)

    site.cluster.command("disable", "ana")
    api.wait_for(401, of_ana)
    api.accepts(of_ben)

    site.cluster.command("enable", "ana")
    api.accepts(site.person_token("ana", "portal"))
    api.refuses(of_ana)


@pytest.mark.parametrize("end", ["disable", "delete", "revoke"])
def test_a_machine_is_refused_after_its_end_or_that_of_its_secret(site: Site, api: Api, end: str) -> None:
    name = f"to-{end}"
    token, other = site.machine_token(name), site.machine_token("bystander")
    api.accepts(token)
    if end == "disable":
        site.cluster.command("disable", name)
    elif end == "delete":
        site.operator.delete_account(name)
    else:
        site.cluster.command("token", "revoke", site.secrets[name].split("_")[1])
    api.wait_for(401, token)
    api.accepts(other)


@pytest.mark.parametrize("end", ["disable", "delete"])
def test_a_person_is_refused_after_the_end_of_an_app_with_an_alias(site: Site, api: Api, end: str) -> None:
    name, alias = f"desktop-{end}", f"Desktop/{end}"
    site.add(name, "--everybody", "--redirect-uri", CALLBACK, "--calls", "billing", "--client-id", alias)
    token, other = site.person_token("cleo", alias), site.machine_token("bystander")
    api.accepts(token)
    if end == "disable":
        site.cluster.command("disable", name)
    else:
        site.operator.delete_account(name)
    api.wait_for(401, token)
    api.accepts(other)


def test_an_exchanged_token_is_refused_after_an_earlier_actor_was_disabled(site: Site, api: Api) -> None:
    site.add("orders", "--api", "https://orders.example.org", "--scope", "orders:read=staff", "--calls", "billing")
    site.add("shop", "--api", "https://shop.example.org", "--scope", "shop:read=staff", "--calls", "orders")
    site.add("buyer", "--calls", "shop")
    token, other = site.machine_token("buyer"), site.machine_token("bystander")
    for actor in ("shop", "orders"):
        api.refuses(token)  # It is for another API.
        token = site.token(
            actor,
            grant_type="urn:ietf:params:oauth:grant-type:token-exchange",
            subject_token=token,
            subject_token_type="urn:ietf:params:oauth:token-type:access_token",
        )
    api.accepts(token)
    site.cluster.command("disable", "shop")
    api.wait_for(401, token)
    api.accepts(other)


def test_a_token_that_ended_before_the_start_is_never_accepted(site: Site) -> None:
    token = site.machine_token("early")
    site.cluster.command("disable", "early")
    with started(site) as api:
        api.refuses(token)
        api.accepts(site.machine_token("bystander"))


def test_a_token_that_ended_during_a_gap_is_never_accepted(site: Site, api: Api) -> None:
    token = site.machine_token("missed")
    api.accepts(token)
    site.operator.change_members("change-readers", remove="billing-changes")
    try:
        api.wait_for(503, token)
        site.cluster.command("disable", "missed")
    finally:
        site.operator.change_members("change-readers", add="billing-changes")
    api.refuses(token)
    api.accepts(site.machine_token("bystander"))


def test_no_token_is_accepted_without_a_majority(site: Site, api: Api) -> None:
    token = site.machine_token("bystander")
    api.accepts(token)
    first, second, _ = site.cluster.addresses
    with site.cluster.stopped(first), site.cluster.stopped(second):
        api.wait_for(503, token)
    api.accepts(token)
