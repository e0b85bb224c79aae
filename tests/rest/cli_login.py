"""Tests `quorid login`, `logout`, `whoami` and `api`, and `QUORID_TOKEN`. credentials.py runs it."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import http.client
import json
import secrets
from urllib.parse import parse_qsl, urlencode, urlsplit

from oauth_site import PASSWORD, TIMEOUT_S, Site
from workload_issuer import MAIN_BRANCH, WorkloadIssuer

from testkit import Browser, wait_for
from testkit.browser import Navigation
from testkit.checks import expect, report
from testkit.laptop import Laptop, exit_code

CLIENT = {"client_id": "quorid:cli"}
LOOPBACK = "http://127.0.0.1"
WARNING = "Admin access from a command line"
DENIED = 4


def check_command_line(site: Site) -> None:
    """The cluster must have the group `admins`, with the Admin role."""
    site.cluster.run("user", "create", "cleo", "Cleo Diaz", "--password-stdin", typed=PASSWORD)
    laptop = Laptop(site.cluster)
    browser = Browser(site.cluster.authority)
    expect("a new laptop is told to log in", "quorid login URL" in laptop.attempt("whoami").stderr, True)
    check_user_without_role(site, laptop, browser)
    check_mfa(site, laptop, browser)
    # A code can be retried for a few seconds, which pass during the next checks.
    redemption = redeem_code(site, browser)
    check_admin(site, laptop, browser)
    check_device(site, laptop, browser)
    check_workload(site)
    wait_for(lambda: site.oauth("token", **redemption).status == 400, "the end of the retries")
    report("a replayed code is rejected")

    log_in(laptop, browser)
    site.cluster.run("user", "disable", "cleo")
    commands = (["whoami"], ["group", "list"], ["api", "/groups"])
    codes = [laptop.attempt(*command).returncode for command in commands]
    expect("disabling the admin ends the login", codes, [DENIED] * 3)


def check_user_without_role(site: Site, laptop: Laptop, browser: Browser) -> None:
    login, url = laptop.begin_login()
    browser.open(url)
    browser.submit(name="cleo", password=PASSWORD)
    expect("the consent page says what it grants", WARNING in browser.page.text, True)
    expect("it cannot be framed", browser.page.headers["X-Frame-Options"], "DENY")
    redirect = answer(browser, "allow")
    response = query(redirect)
    callback = redirect.split("?")[0]
    for name in ("state", "iss"):
        forged = f"{callback}?{urlencode(response | {name: 'other'})}"
        expect(f"a redirect with a wrong `{name}` is ignored", (get(forged), login.popen.poll()), (400, None))
    form = {"grant_type": "authorization_code", "code": response["code"], "redirect_uri": callback, **CLIENT}
    expect("the code is useless without its verifier", site.oauth("token", **form).status, 400)
    expect("the real redirect completes the login", (get(redirect), exit_code(login)), (200, 0))
    expect("only its owner can read the login", laptop.login_file.stat().st_mode & 0o777, 0o600)
    expect("`whoami` names the user", whoami(laptop), ("cleo", "login"))
    expect("a user without a role cannot write", laptop.attempt("group", "create", "mine").returncode, DENIED)
    server = urlsplit(site.cluster.issuer).netloc
    token = site.cluster.run("token", "create", "cleo").strip()
    tokens = (token, "wrong")
    codes = [laptop.attempt("whoami", QUORID_SERVERS=server, QUORID_TOKEN=value).returncode for value in tokens]
    expect("`whoami` needs a valid API token, but no role", codes, [0, DENIED])

    check_authorization_request(browser, url)


def check_authorization_request(browser: Browser, url: str) -> None:
    """`url` is a valid authorization request of the built-in client."""
    endpoint = url.split("?")[0]
    for uri in (
        "http://app.example.org/callback",
        f"{LOOPBACK}.example.org/callback",
        f"{LOOPBACK}:80@example.org/callback",
        f"{LOOPBACK}:8000/callback/more",
    ):
        page = browser.send(Navigation(f"{endpoint}?{urlencode(query(url) | {'redirect_uri': uri})}"))
        expect(f"{uri} is not a redirect URI", (page.status, page.has_form("answer")), (400, False))
    without_pkce = {name: value for name, value in query(url).items() if not name.startswith("code_challenge")}
    for request in (without_pkce, query(url) | {"code_challenge_method": "plain"}):
        redirect = browser.follow_until(LOOPBACK, Navigation(f"{endpoint}?{urlencode(request)}"))
        assert redirect, browser.page
        expect("a login needs PKCE with S256", query(redirect.url).get("error"), "invalid_request")


def check_mfa(site: Site, laptop: Laptop, browser: Browser) -> None:
    site.cluster.run("group", "add", "admins", "cleo")
    result = laptop.attempt("group", "create", "mine")
    expect("a login without MFA cannot use a new role", result.returncode, DENIED)
    expect("the hint is to log in again", "quorid login" in result.stderr, True)
    login, url = laptop.begin_login()
    expect("an admin without MFA cannot allow a login", browser.open(url).has_form("answer"), False)
    site.set_up_mfa(browser)
    browser.open(url)
    get(answer(browser, "deny"))
    expect("a denied login fails", exit_code(login), DENIED)


def check_admin(site: Site, laptop: Laptop, browser: Browser) -> None:
    reader = log_in(laptop, browser, "--read-only")
    laptop.run("group", "list")
    expect("a read-only login cannot write", laptop.attempt("group", "create", "mine").returncode, DENIED)
    token = log_in(laptop, browser)
    expect("a new login revokes the previous one", status(site, reader), 401)
    laptop.run("group", "create", "mine")
    laptop.run("api", "groups", "--input", "-", typed='{"name": "yours"}')
    expect("`api` prints the response", json.loads(laptop.run("api", "/groups/yours"))["name"], "yours")
    laptop.run("api", "-X", "DELETE", "/api/v1/groups/yours")
    missing = laptop.attempt("api", "/groups/yours", "--output", "json")
    expect("`api` reports errors", (missing.returncode, json.loads(missing.stderr)["reason"]), (3, "GROUP_NOT_FOUND"))
    expect("`api` takes a certificate", json.loads(site.cluster.run("api", "/groups/mine"))["name"], "mine")

    status_table = laptop.run("cluster", "status")
    expect("`cluster status` works", ("leader" in status_table, "unreachable" in status_table), (True, False))

    server = urlsplit(site.cluster.issuer).netloc
    other = laptop.attempt("whoami", "--servers", server, "--ca", str(site.cluster.authority))
    expect("other servers do not get the login", (other.returncode, "not logged in" in other.stderr), (DENIED, True))
    api_token = site.cluster.run("token", "create", "cleo").strip()
    for kind, value in (("an access token", token), ("an API token", api_token)):
        found = whoami(laptop, QUORID_SERVERS=server, QUORID_TOKEN=value)
        expect(f"QUORID_TOKEN takes {kind}", found, ("cleo", "token"))
    callback = "https://wiki.example.org/callback"
    wiki = site.cluster.run_json("app", "create", "wiki", "--everybody", "--redirect-uri", callback)
    foreign = site.log_in(browser, "cleo", "wiki", wiki["client_secret"])["access_token"]
    result = laptop.attempt("group", "list", QUORID_SERVERS=server, QUORID_TOKEN=foreign)
    expect("it does not take another app's token", result.returncode, DENIED)

    config = laptop.login_file.with_name("client.toml")
    config.write_text('servers = ["127.0.0.1:1"]\nca = "other.crt"\n')
    result = laptop.attempt("group", "list")
    expect("overriding the file prints a note", (result.returncode, "Using the login" in result.stderr), (0, True))
    config.unlink()

    laptop.run("logout")
    expect("`logout` revokes and deletes the login", (status(site, token), laptop.login_file.exists()), (401, False))


def check_device(site: Site, laptop: Laptop, browser: Browser) -> None:
    login, code = laptop.begin_login(browser="false")
    page = browser.open(f"{site.cluster.issuer}/device?user_code={code}")
    expect("a link cannot fill in the code", (page.has_form("answer"), code in page.text), (False, False))
    page = browser.submit(user_code=code)
    expect("the device page says what it grants", WARNING in page.text, True)
    browser.submit(answer="allow")
    expect("without a browser, the device flow logs in", (exit_code(login), whoami(laptop)), (0, ("cleo", "login")))
    # The login above was the first of the 30 that an IP address may begin.
    errors = [site.oauth("device", scope="admin:read", **CLIENT).body.get("error") for _ in range(30)]
    expect("device logins are limited per IP address", errors, [None] * 29 + ["slow_down"])


def check_workload(site: Site) -> None:
    cluster = site.cluster
    issuer = WorkloadIssuer(cluster)
    for path, document in (
        ("/providers", {"name": "ci", "issuer": issuer.url}),
        ("/apps", {"name": "deploy", "calls": ["quorid:admin"], "workloads": [f"ci:{MAIN_BRANCH}"]}),
        ("/groups/admins/members", {"member_services": ["deploy"]}),
    ):
        cluster.run("api", path, "--input", "-", typed=json.dumps(document))
    job = Laptop(cluster)
    file = job.home / "token.jwt"
    command = ["login", cluster.issuer, "--app", "deploy", "--workload-token-file", str(file)]
    file.write_text(issuer.token("repo:acme/other", cluster.issuer))
    expect("another job cannot log in", job.attempt(*command).returncode, DENIED)
    file.write_text(issuer.token(MAIN_BRANCH, cluster.issuer) + "\n")
    job.run(*command)
    job.run("group", "create", "deployed")
    token = stored_token(job)
    job.run("logout")
    expect("a job logs in with a workload token, and logs out", status(site, token), 401)


def log_in(laptop: Laptop, browser: Browser, *options: str) -> str:
    """Logs in with the browser's session, and returns the stored token."""
    login, url = laptop.begin_login(*options)
    browser.open(url)
    get(answer(browser, "allow"))
    assert exit_code(login) == 0, login.tail()
    return stored_token(laptop)


def redeem_code(site: Site, browser: Browser) -> dict[str, str]:
    """Logs in as the built-in client does, and returns the request that has redeemed the code."""
    verifier = secrets.token_urlsafe(32)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(verifier.encode()).digest()).decode().rstrip("=")
    client = {**CLIENT, "redirect_uri": f"{LOOPBACK}/callback"}
    pkce = {"code_challenge": challenge, "code_challenge_method": "S256"}
    request = {"response_type": "code", "scope": "admin:read", **pkce}
    browser.open(f"{site.cluster.issuer}/oauth2/authorize?{urlencode(client | request)}")
    code = query(answer(browser, "allow"))["code"]
    form = {**client, "grant_type": "authorization_code", "code": code, "code_verifier": verifier}
    expect("a login lasts at most 8 hours", 0 < site.oauth("token", **form).body["expires_in"] <= 8 * 3600, True)
    return form


def answer(browser: Browser, choice: str) -> str:
    """Answers the consent page, and returns the URL of the redirect without following it."""
    redirect = browser.follow_until(LOOPBACK, browser.filled(answer=choice))
    assert redirect, browser.page
    return redirect.url


def query(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query))


def get(url: str) -> int:
    parts = urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", f"{parts.path}?{parts.query}")
        return connection.getresponse().status


def status(site: Site, token: str) -> int:
    return site.request(token, "GET", "/api/v1/groups").status


def stored_token(laptop: Laptop) -> str:
    return str(json.loads(laptop.login_file.read_text())["token"])


def whoami(laptop: Laptop, **variables: str) -> tuple[str, str]:
    found = json.loads(laptop.run("whoami", "--output", "json", **variables))
    return found["username"], found["credential"]
