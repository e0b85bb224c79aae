"""Delivers to another Quorid, over TLS."""

from __future__ import annotations

from sender import Sender, expect_in, provisioned

from testkit import Cluster
from testkit.checks import expect


def test(sender: Sender, second: Cluster) -> None:
    branch = provisioned(second)
    token = sender.folder / "branch.token"
    token.write_text(branch.token)
    sender.add_people("abroad", "dora", "emil")
    sender.run("modify", "dora", "--set", 'real_name=Dora "<b>" Łaska', "--set", "mail=dora@example.org")
    sender.add_app("branch", "abroad")
    sender.run("provisioning", "create", "branch", "--scim", branch.url, "--secret-file", str(token))
    sender.settle("branch")
    expect("a second Quorid has the group", branch.groups()["abroad"], {"dora", "emil"})
    expect("and the names as they are", second.run_json("lookup", "dora")["full_name"], 'Dora "<b>" Łaska')
    expect_in("it confirms", sender.run("disable", "dora", "--wait"), "branch (scim): has confirmed")
    expect("she is disabled there", (branch.active(), branch.groups()["abroad"]), ({"emil"}, {"emil"}))
    sender.run("enable", "dora")
    sender.run("group", "modify", "abroad", "--set", "group_name=overseas")
    sender.settle("branch")
    expect("and comes back", branch.groups()["overseas"], {"dora", "emil"})
    sender.run("provisioning", "delete", "branch")
