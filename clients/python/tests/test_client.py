"""Tests of the Python client's calls about accounts, groups and changes."""

import asyncio
import inspect
import re
import subprocess
import sys
import uuid
from pathlib import Path

import pytest
from cluster import Cluster

import quorid
from quorid._requests import new_request_id

README = Path(__file__).resolve().parents[1] / "README.md"


def test_the_first_program_of_the_readme_prints_what_it_says(cluster: Cluster) -> None:
    page = README.read_text()
    program = re.search("```python\n(.*?)```", page, re.DOTALL)
    printed = re.search("It prints something like\n\n    (.*) [-0-9a-f]+\n", page)
    assert program
    assert printed
    command = [sys.executable, "-c", program[1]]
    run = subprocess.run(command, env=cluster.environment, stdout=subprocess.PIPE, check=True, text=True)
    assert re.fullmatch(re.escape(printed[1]) + " [-0-9a-f]{36}\n", run.stdout)


async def test_accounts_are_made_found_changed_and_brought_back(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        made = await client.create_account(
            "cleo", "Cleo Moss", attributes={"department": "Sales", "mail": ["cleo@example.org", "moss@example.org"]}
        )
        assert await client.get_account(made.id) == made
        assert [found.login_name async for found in client.accounts("department=Sales")] == ["cleo"]

        changed = await client.update_account(
            "cleo",
            real_name="Cleo M.",
            attributes={"department": []},
            add={"phone": "+351 21 000 0000"},
            remove={"mail": "moss@example.org"},
        )
        assert changed.real_name == "Cleo M."
        assert quorid.attributes_of(changed) == {"mail": ["cleo@example.org"], "phone": ["+351 21 000 0000"]}

        await client.delete_account("cleo", etag=changed.etag)
        with pytest.raises(quorid.errors.AccountNotFound):
            await client.get_account("cleo")
        assert made.id in [deleted.account.id async for deleted in client.deleted()]
        assert (await client.restore_account("cleo")).id == made.id

        deletion = [change async for change in client.account_history("cleo")][1]
        assert (deletion.name, deletion.actor) == (made.name, "operator operator")


async def test_a_dry_run_returns_what_would_be_and_changes_nothing(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        dry_run = client.dry_run()
        would_be = await dry_run.create_account("Dry", "Dry Run")
        assert (would_be.login_name, would_be.id, would_be.etag) == ("dry", "", "")
        with pytest.raises(quorid.errors.AccountNotFound):
            await dry_run.create_group("dry", members="dry")
        made = await client.create_account("dry", "Dry Run")
        with pytest.raises(quorid.errors.LoginNameTaken):
            await dry_run.create_account("dry", "Dry Run")
        assert (await dry_run.update_account("dry", real_name="Other")).real_name == "Other"
        await dry_run.delete_account("dry")
        with pytest.raises(NotImplementedError):
            await dry_run.restore_account("dry")
        assert await client.get_account("dry") == made


async def test_groups_have_accounts_and_groups(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        await client.create_account("gitea", service=True)
        await client.create_group("code", attributes={"description": "Who writes it"})
        await client.create_group("everybody")
        await client.change_members("code", add=["gitea"])
        await client.change_members("everybody", add_groups="code")
        assert list((await client.get_account("gitea", with_groups=True)).groups) == ["code", "everybody"]
        (member,) = [member async for member in client.members("everybody")]
        assert member.group_name == "code"
        # Names from responses, such as `groups/{id}`, are valid in requests.
        await client.change_members("everybody", remove=[member.name])
        assert [member async for member in client.members("everybody")] == []


async def test_a_group_is_found_by_a_name_with_a_slash(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        created = await client.create_group("sales/north")
        for name in ["sales/north", "groups/name:sales/north", f"groups/{created.id}"]:
            assert (await client.get_group(name)).id == created.id


async def test_a_session_reads_its_own_writes_at_any_server(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        await client.create_account("own", "0")
        for number in range(1, 50):
            await client.update_account("own", real_name=str(number))
            assert (await client.get_account("own", read=quorid.Read.SESSION)).real_name == str(number)


async def test_a_leased_read_sees_the_writes_of_another_client(tmp_path: Path) -> None:
    with Cluster(tmp_path) as cluster:
        cluster.enable_read_leases()
        async with cluster.operator() as writer, cluster.operator() as reader:
            await writer.create_account("leased", "0")
            for number in range(1, 50):
                await writer.update_account("leased", real_name=str(number))
                assert (await reader.get_account("leased", read=quorid.Read.LEASED)).real_name == str(number)


async def test_lists_of_several_pages_come_whole(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        await asyncio.gather(*(client.create_account(f"one-of-many{number}", "One") for number in range(1001)))
        listed = [account.id async for account in client.accounts()]
    assert len(listed) > 1000
    assert listed == cluster.command("get", "uuids").split()


def test_programs_without_asyncio_have_the_same_methods(cluster: Cluster) -> None:
    with quorid.SyncClient(cluster.operator()) as client:
        made = client.create_account("wait", "Wait")
        assert client.get_account("wait") == made
        assert made in client.accounts()
        since = client.session_revision
        client.update_account("wait", real_name="Waited")
        assert next(client.watch_changes(since)).display_name == "wait"
    asynchronous = {name for name, _ in inspect.getmembers(quorid.Client) if not name.startswith("_")}
    assert asynchronous - set(dir(quorid.SyncClient)) == {"from_environment"}


def test_request_ids_begin_with_the_revision_that_was_seen() -> None:
    revision = 0x123456789ABCDEF
    made = uuid.UUID(new_request_id(revision))
    assert (made.version, made.variant) == (8, uuid.RFC_4122)
    assert made.hex[:12] + made.hex[13:16] == f"{revision:015x}"
