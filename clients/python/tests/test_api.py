"""Tests of the generated methods, and of the client's settings from the environment."""

import inspect
import os
import pkgutil
import re
import subprocess
import sys
import textwrap
from datetime import timedelta
from importlib import import_module
from pathlib import Path
from typing import Any, assert_type

import pytest
from cluster import Cluster
from google.protobuf.descriptor import MethodDescriptor
from relay import LOST, UNANSWERED, Relay

import quorid
from quorid import errors, v1
from quorid._requests import complete
from quorid.v1.directory_pb2 import CreateUserRequest, ListUsersRequest, User
from quorid.v1.mail_pb2 import UpdateEmailRequest


def unary_methods() -> list[MethodDescriptor]:
    names = [module.name for module in pkgutil.iter_modules(v1.__path__) if module.name.endswith("_pb2")]
    files = [import_module(f"quorid.v1.{name}").DESCRIPTOR for name in names]
    services = [service for file in files for service in file.services_by_name.values()]
    return [method for service in services for method in service.methods if not method.server_streaming]


@pytest.fixture
def environment(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> dict[str, str]:
    """Replaces the environment with one that has no settings, and an empty directory for `client.toml`."""
    variables = {"XDG_CONFIG_HOME": str(tmp_path)}
    monkeypatch.setattr(os, "environ", variables)
    return variables


async def test_every_method_of_the_descriptors_is_callable(cluster: Cluster) -> None:
    methods = unary_methods()
    assert len(methods) > 150
    async with Relay(cluster, ["NOT_PERMITTED"] * 2 * len(methods)) as relay, relay.client() as client:
        for method in methods:
            name = re.sub("(?<!^)(?=[A-Z])", "_", method.name).lower()
            assert hasattr(quorid.SyncApi, name)
            if method.name == "GetCluster":
                assert (await client.api.get_cluster()).servers
                continue
            call = getattr(client.api, name)()
            with pytest.raises(errors.NotPermitted):
                await (anext(call) if inspect.isasyncgen(call) else call)
            assert relay.methods[-1] == f"/{method.containing_service.full_name}/{method.name}"


async def test_a_generated_write_is_applied_once_when_its_response_is_lost(cluster: Cluster) -> None:
    async with Relay(cluster, [LOST, LOST]) as relay, relay.client() as client:
        user = await client.api.create_user(user={"username": "generated", "full_name": "Generated"})
    assert len(relay.request_ids) == 3
    assert len(set(relay.request_ids)) == 1
    async with cluster.operator() as client:
        assert [change.name async for change in client.account_history("generated")] == [f"accounts/{user.id}"]


async def test_a_write_without_a_request_id_is_repeated_only_if_that_is_harmless(cluster: Cluster) -> None:
    async with Relay(cluster, [UNANSWERED, "NOT_PERMITTED"]) as relay, relay.client() as client:
        with pytest.raises(quorid.Unavailable) as caught:
            await client.api.add_server()
    assert caught.value.outcome_unknown
    assert len(relay.methods) == 1

    async with Relay(cluster, [UNANSWERED, "NOT_PERMITTED"]) as relay, relay.client() as client:
        with pytest.raises(errors.NotPermitted):
            await client.api.remove_server()
    assert len(relay.methods) == 2


async def test_a_bulk_call_may_take_an_hour(cluster: Cluster) -> None:
    async with Relay(cluster, ["NOT_PERMITTED"]) as relay, relay.client() as client:
        with pytest.raises(errors.NotPermitted):
            await client.api.export_users()
    assert relay.timeouts[0] > 3000


def test_generated_methods_take_names_and_change_the_given_fields(cluster: Cluster) -> None:
    with quorid.SyncClient(cluster.operator()) as client:
        api = client.api
        for name in ["page-1", "page-2"]:
            api.create_user(user={"username": name, "full_name": "Page", "disabled": True})
        user = api.update_user(name="page-1", user={"disabled": False, "attributes": {"title": "Pager"}})
        assert_type(user, User)
        assert (user.full_name, user.disabled, user.attributes["title"]) == ("Page", False, "Pager")
        assert api.with_read(quorid.Read.SESSION).get_user(name=user.id).etag == user.etag

        users = api.list_users(filter="username=page-*", page_size=1)
        assert [user.username for user in users] == ["page-1", "page-2"]
        assert client.call(ListUsersRequest(page_size=1)).next_page_token

        with pytest.raises(NotImplementedError):
            client.dry_run().api.delete_user(name="page-2")
        with pytest.raises(TypeError, match="not the request"):
            client.call(User())


async def test_a_request_that_is_sent_again_is_a_new_change(cluster: Cluster) -> None:
    request = CreateUserRequest(user=User(username="resent", full_name="Resent"))
    async with cluster.operator() as client:
        await client.call(request)
        with pytest.raises(errors.LoginNameTaken):
            await client.call(request)


async def test_attributes_take_booleans_and_accounts_are_found_by_email(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        made = await client.create_account("flag", "Flag", attributes={"disabled": True, "mail": "flag@example.org"})
        assert (await client.api.get_user(name="flag")).disabled
        assert (await client.get_account("flag@example.org")).id == made.id
        await client.update_account("flag", attributes={"disabled": False})
        assert not (await client.api.get_user(name="flag")).disabled
        with pytest.raises(errors.AccountNotFound):
            await client.get_account("nobody@example.org")
        invalid: Any = {"title": None}
        with pytest.raises(TypeError, match="NoneType"):
            await client.update_account("flag", attributes=invalid)


async def test_a_token_overrides_the_certificate_in_the_environment(
    cluster: Cluster, environment: dict[str, str]
) -> None:
    async with cluster.operator() as client:
        await client.create_account("bearer", "Bearer")
        token = await client.api.create_token(account="bearer", lifetime=timedelta(days=1))
    environment |= cluster.environment | {"QUORID_TOKEN": token.text}
    async with quorid.Client.from_environment() as client:
        assert [listed.id async for listed in client.api.list_tokens(account="bearer")] == [token.token.id]
        with pytest.raises(errors.PermissionDenied):
            await client.create_group("bearers")


async def test_the_system_cas_are_trusted_by_default(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    servers = cluster.environment["QUORID_SERVERS"]
    async with quorid.Client(servers) as client:
        with pytest.raises(quorid.Unavailable, match="no server could be trusted"):
            await client.api.get_cluster()
    monkeypatch.setenv("SSL_CERT_FILE", cluster.environment["QUORID_CA"])
    async with quorid.Client(servers) as client:
        assert len((await client.api.get_cluster()).servers) == 3


async def test_client_toml_is_read_unless_the_environment_names_servers(
    cluster: Cluster, environment: dict[str, str], tmp_path: Path
) -> None:
    with pytest.raises(ValueError, match="QUORID_SERVERS"):
        quorid.Client.from_environment()
    given = cluster.environment
    directory = tmp_path / "quorid"
    directory.mkdir()
    lines = [f"servers = {given['QUORID_SERVERS'].split(',')}"]
    for key in ["ca", "cert", "key"]:
        (directory / key).symlink_to(given[f"QUORID_{key.upper()}"])
        lines.append(f"{key} = '{key}'")
    (directory / "client.toml").write_text("\n".join(lines))
    async with quorid.Client.from_environment() as client:
        await client.create_group("configured")

    environment |= {name: given[name] for name in ["QUORID_SERVERS", "QUORID_CA"]}
    async with quorid.Client.from_environment() as client:
        with pytest.raises(errors.OperatorNeeded):
            await client.delete_group("configured")


def test_the_readmes_example_of_the_whole_api_runs(cluster: Cluster) -> None:
    page = (Path(__file__).resolve().parents[1] / "README.md").read_text()
    example = re.search("## The whole API.*?```python\n(.*?)```", page, re.DOTALL)
    assert example
    program = (
        "import asyncio, datetime, quorid\nasync def main():\n async with quorid.Client.from_environment() as client:\n"
    )
    program += textwrap.indent(example[1], "  ") + "asyncio.run(main())"
    assert subprocess.check_output([sys.executable, "-c", program], env=cluster.environment) == b"Ben Okafor\n"


def test_the_update_mask_has_the_given_fields_of_flattened_messages() -> None:
    fields: dict[str, Any] = {"email": {"settings": {"user": ""}, "has_secret": True}, "secret": None, "etag": "1"}
    request = UpdateEmailRequest(**fields)
    complete(request, fields)
    assert request.update_mask.paths == ["email.settings.user"]
