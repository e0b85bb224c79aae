"""Tests of the Python client's preview of claims."""

import json

import pytest
from cluster import Cluster

import quorid
from quorid import errors

PASSWORD = "correct horse battery"


@pytest.fixture(scope="module", autouse=True)
def _single_sign_on(cluster: Cluster) -> None:
    cluster.command("sso", "init", "https://id.example.org")


async def test_operators_see_the_claims_of_a_person_or_the_refusal(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        pia = await client.create_account("pia", "Pia", attributes={"department": "Sales"}, password=PASSWORD)
        await client.create_account("pete", "Pete")
        app = {"redirect_uri": "https://charts.example.org/in", "claim": "dept=department"}
        await client.create_account("charts", service=True, attributes=app)
        await client.create_group(
            "analysts", attributes={"opens_app": "charts", "grants": "charts:admin"}, members="pia"
        )

        preview = await client.preview_claims("charts", "pia")
        claims = json.loads(preview.id_token_json)
        assert not preview.refusal
        assert (claims["sub"], claims["name"], claims["dept"], claims["roles"]) == (pia.id, "Pia", "Sales", ["admin"])
        narrow = await client.preview_claims("charts", "pia", scope="openid")
        assert "name" not in json.loads(narrow.id_token_json)

        refused = await client.preview_claims("charts", "pete")
        assert refused.refusal
        assert (refused.id_token_json, refused.access_token_json) == ("", "")
        with pytest.raises(errors.AccountNotFound):
            await client.preview_claims("charts", "nobody")
    async with cluster.client(user="pia", password=PASSWORD) as own:
        with pytest.raises(errors.PermissionDenied):
            await own.preview_claims("charts", "pia")


def test_a_machine_is_previewed_for_the_api_that_the_resource_names(cluster: Cluster) -> None:
    with quorid.SyncClient(cluster.operator()) as client:
        for name in ("stock", "prices"):
            api = {"api_address": f"https://{name}.example.org", "open_to": "everybody"}
            client.create_account(name, service=True, attributes=api)
        machine = client.create_account("counter", service=True, attributes={"calls_api": ["stock", "prices"]})
        preview = client.preview_claims("counter", "counter", resource="https://prices.example.org")
        claims = json.loads(preview.access_token_json)
        assert (claims["aud"], claims["sub"], preview.id_token_json) == ("https://prices.example.org", machine.id, "")
        assert client.preview_claims("counter", "counter", resource="https://other.example.org").refusal
