"""Logins to an app by a provider: a member gets in, and nobody else."""

from __future__ import annotations

import html
import json
import re
from pathlib import Path
from urllib.parse import parse_qs, urlencode, urlsplit

from upstreams import Upstream

from testkit import Browser, Cluster, wait_for
from testkit.browser import Navigation

PAGE = Path(__file__).resolve().parents[2] / "docs/operations/identity-providers.md"
# The browser never gets this far.
CALLBACK = "https://wiki.example.org/callback"


class Visit:
    """A new browser that has opened the app, and has logged in at the provider."""

    def __init__(self, upstream: Upstream, person: str, **options: str) -> None:
        self.browser: Browser = upstream.browser()
        request = {"client_id": f"wiki-{upstream.name}", "redirect_uri": CALLBACK, "response_type": "code"}
        query = urlencode({**request, "scope": "openid", **options})
        page = self.browser.open(f"{upstream.cluster.issuer}/oauth2/authorize?{query}")
        button = re.search(rf'href="([^"]+)"><bdi>Continue with {upstream.name}<', page.text)
        assert button, page
        provider = "{0.scheme}://{0.netloc}".format(urlsplit(upstream.issuer))
        departure = self.browser.follow_until(provider, Navigation(html.unescape(button[1]), source=page))
        assert departure, self.browser.page
        self.answer = upstream.log_in(self.browser, person, departure)

    def enters(self) -> bool:
        """Brings the provider's answer to Quorid. Returns whether the app gets a code."""
        arrival = self.browser.follow_until(CALLBACK, self.answer)
        return bool(arrival and "code" in parse_qs(urlsplit(arrival.url).query))

    def assert_refused(self, cause: str) -> None:
        assert not self.enters(), f"it got in, instead of: {cause}"
        assert cause in html.unescape(self.browser.page.text), self.browser.page


def test(cluster: Cluster, upstream: Upstream) -> None:
    name, member = upstream.name, upstream.login_name("member")
    secret = cluster.processes.folder / f"{name}.secret"
    secret.write_text(f"{upstream.secret}\r\n")
    values = {
        "https://id.partner.example": upstream.issuer,
        "CLIENT_ID": upstream.client_id,
        "file secret": f"file {secret}",
        "create partner": f"create {name}",
        "modify partner": f"modify {name}",
        "test partner": f"test {name}",
        "unlink partner": f"unlink {name}",
        "=partner:": f"={name}:",
        "guests": f"guests-{name}",
        " ana": f" {member}",
    }

    def follow(begin: str) -> str:
        return str(cluster.follow_page(begin, values, PAGE))

    assert upstream.redirect_uri in follow("quorid provider create partner --issuer")
    follow("quorid provider test")
    follow("quorid provider modify partner --scope")
    follow("quorid group create guests")
    cluster.run("app", "create", f"wiki-{name}", "--redirect-uri", CALLBACK, "--group", f"guests-{name}")
    Visit(upstream, "member").assert_refused("No account here is linked")

    follow("quorid provider modify partner --domain")
    visit = Visit(upstream, "member")
    with cluster.killed_leader():
        assert visit.enters(), visit.browser.page
    account = cluster.run_json("lookup", member)
    assert upstream.mail("member") in json.dumps(account), account
    visit.assert_refused("began in another browser, or took too long")

    Visit(upstream, "stranger").assert_refused("not in provider_admits")
    assert upstream.login_name("stranger") not in cluster.run("get", "users")
    outsider = Visit(upstream, "outsider")
    assert not outsider.enters()
    username = upstream.login_name("outsider")
    wait_for(lambda: "not_in_group" in cluster.run("logins", username, "--output", "json"), "the denied app login")

    thief = Visit(upstream, "member")
    thief.browser = upstream.browser()
    thief.assert_refused("began in another browser")

    for disabled, cause in ((member, "cannot log in to your account"), (name, "currently unavailable here")):
        visit = Visit(upstream, "member")
        cluster.run("disable", disabled)
        visit.assert_refused(cause)
        cluster.run("enable", disabled)
    assert Visit(upstream, "member").enters()
    fresh = Visit(upstream, "member", max_age="600")
    assert fresh.enters(), fresh.browser.page

    assert name in follow("quorid provider links")
    follow("quorid provider unlink")
    Visit(upstream, "member").assert_refused("already has this username or email address")
    print(f"ok: {name} lets a member in while the leader is killed, and nobody else", flush=True)
