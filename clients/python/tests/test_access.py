"""Tests of the Python client's reports about access."""

from datetime import UTC, datetime

import pytest
from cluster import Cluster

import quorid
from quorid import errors
from quorid.v1.groups_pb2 import ChangeMembersRequest
from quorid.v1.requests_pb2 import ValidateRequest

LONG_AGO = datetime(2001, 1, 1, tzinfo=UTC)


def test_access_is_reported_for_the_present_a_period_and_a_plan(cluster: Cluster) -> None:
    with quorid.SyncClient(cluster.operator()) as client:
        client.create_account("clerk", "Clerk")
        client.create_account("ledger", service=True, attributes={"redirect_uri": "https://ledger.example.org/in"})
        client.create_group("clerks", attributes={"opens_app": "ledger"}, members="clerk")

        [page] = client.access(resource="ledger")
        assert [(row.account.login_name, list(row.paths[0].groups)) for row in page.entries] == [("clerk", ["clerks"])]

        removal = ChangeMembersRequest(name="groups/name:clerks", remove=["accounts/login:clerk"])
        effects = client.preview_access([ValidateRequest(change_members=removal)])
        assert [(row.change, row.resource.name) for row in effects.changes] == [("lost", "ledger")]

        client.change_members("clerks", remove="clerk")
        [period] = client.access_changes(LONG_AGO, "clerk", resource="ledger")
        assert [row.change for row in period.changes] == ["gained", "lost"]
        with pytest.raises(errors.ChangesGone):
            list(client.access(at=LONG_AGO))
