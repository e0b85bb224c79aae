"""Tests that acknowledged changes are kept and made only once, with lost responses and killed leaders."""

import asyncio
import itertools
from types import SimpleNamespace

import grpc
import pytest
from cluster import Cluster
from relay import LOST, TIMED_OUT, Relay

import quorid
from quorid import _cluster
from quorid.errors import RequestExpired

WRITERS = 8


async def test_a_change_is_retried_with_the_same_request_id_after_a_lost_response(cluster: Cluster) -> None:
    async with Relay(cluster, [LOST, LOST]) as relay, relay.client() as client:
        account = await client.create_account("lost", "Lost")
    assert account.login_name == "lost"
    assert len(relay.request_ids) == 3
    assert len(set(relay.request_ids)) == 1


async def test_a_timed_out_try_is_followed_by_a_longer_one_up_to_the_deadline(cluster: Cluster) -> None:
    async with Relay(cluster, [TIMED_OUT] * 3) as relay, relay.client(attempt_timeout=100, deadline=1000) as client:
        await client.create_account("slow", "Slow")
    assert [round(timeout, -2) for timeout in relay.timeouts] == [100, 200, 400, 1000]


async def test_only_the_retry_after_a_lost_connection_gets_a_connection_of_its_own(cluster: Cluster) -> None:
    async with Relay(cluster, [LOST]) as relay, relay.client(attempt_timeout=30) as client:
        await client.create_account("retried", "Retried")
        await client.create_account("unaffected", "Unaffected")
    first, retry, next_call = relay.peers
    assert first == next_call != retry


async def test_retries_with_similar_limits_share_a_connection() -> None:
    server = _cluster.Server("s1.test:7400", grpc.ssl_channel_credentials(), ())
    async with server.connection(9.1) as first, server.connection(9.2) as second:
        assert first is second
    async with server.connection(9.1) as later:
        assert later is not first


async def test_the_first_request_id_has_the_present_revision(cluster: Cluster) -> None:
    async with Relay(cluster, ["INVALID_VALUE"]) as relay, relay.client() as client:
        relay.revision = 0x123456789
        with pytest.raises(quorid.Rejected):
            await client.create_account("first", "First")
    assert [request_id[:18] for request_id in relay.request_ids] == ["00000012-3456-8789"]


async def test_a_request_id_after_a_pause_has_the_present_revision(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with Relay(cluster, ["INVALID_VALUE"] * 3) as relay, relay.client() as client:
        for revision, pause in [(0x1001, 0), (0x2002, 0), (0x3003, _cluster.VIEW_HOLDS)]:
            relay.revision = revision
            monkeypatch.setattr(_cluster, "time", SimpleNamespace(monotonic=lambda pause=pause: pause))
            with pytest.raises(quorid.Rejected):
                await client.create_account("paused", "Paused")
    assert [request_id[9:18] for request_id in relay.request_ids] == ["0001-8001", "0001-8001", "0003-8003"]


async def test_a_fresh_request_id_has_the_present_revision(cluster: Cluster) -> None:
    async with Relay(cluster, []) as relay, relay.client() as client:
        for revision, part in [(0x1001, "0001-8001"), (0x2002, "0002-8002")]:
            relay.revision = revision
            assert (await client.fresh_request_id())[9:18] == part


async def test_an_overloaded_server_gets_no_try_before_the_time_that_it_names(cluster: Cluster) -> None:
    async with Relay(cluster, ["BUSY"]) as relay, relay.client() as client:
        began = asyncio.get_running_loop().time()
        await client.create_account("patient", "Patient")
        assert asyncio.get_running_loop().time() - began >= 1
    assert len(relay.request_ids) == 2


async def test_a_token_is_sent_with_each_call(cluster: Cluster) -> None:
    async with Relay(cluster, [LOST]) as relay, relay.client(token="secret") as client:
        await client.create_account("token", "Token")
    assert relay.authorizations == ["Bearer secret"] * 2


async def test_a_change_can_be_repeated_after_the_deadline_with_its_request_id(cluster: Cluster) -> None:
    async with Relay(cluster, [LOST] * 1000) as relay, relay.client(deadline=0.5) as client:
        with pytest.raises(quorid.Unavailable) as caught:
            await client.create_account("later", "Later")
    assert caught.value.outcome_unknown
    async with cluster.operator() as client:
        account = await client.create_account("later", "Later", request_id=caught.value.request_id)
        assert account == await client.get_account("later")


async def test_an_expired_request_gets_a_new_id_unless_it_may_have_been_executed(cluster: Cluster) -> None:
    async with Relay(cluster, ["REQUEST_EXPIRED"]) as relay, relay.client() as client:
        await client.create_account("anew", "Anew")
    first, second = relay.request_ids
    assert first != second

    async with Relay(cluster, [LOST, "REQUEST_EXPIRED"]) as relay, relay.client() as client:
        with pytest.raises(RequestExpired):
            await client.create_account("once", "Once")
    first, second = relay.request_ids
    assert first == second


async def test_leaders_are_killed_and_every_change_is_made_once(cluster: Cluster) -> None:
    acknowledged: asyncio.Queue[str] = asyncio.Queue()
    numbers = itertools.count()
    done = asyncio.Event()

    async def write(client: quorid.Client) -> None:
        while not done.is_set():
            account = await client.create_account(f"w{next(numbers)}", "Writer")
            acknowledged.put_nowait(account.login_name)

    async def watch(client: quorid.Client, since: int) -> list[str]:
        seen = []
        async for change in client.watch_changes(since):
            if change.display_name == "end":
                break
            seen.append(change.display_name)
        return seen

    async with cluster.operator() as client, asyncio.TaskGroup() as tasks:
        await client.get_account("lost")
        since = client.session_revision
        watched = tasks.create_task(watch(client, since))
        writers = [tasks.create_task(write(client)) for _ in range(WRITERS)]
        created = []
        for _ in range(5):
            created += [await acknowledged.get() for _ in range(50)]
            leader = await asyncio.to_thread(cluster.leader)
            async with cluster.killed(leader):
                # Wait for more responses than the servers could have sent before the leader was killed.
                created += [await acknowledged.get() for _ in range(acknowledged.qsize() + 50)]
                assert await asyncio.to_thread(cluster.leader) != leader
        done.set()
        await asyncio.gather(*writers)
        created += [acknowledged.get_nowait() for _ in range(acknowledged.qsize())]
        there = [account.login_name async for account in client.accounts() if account.real_name == "Writer"]
        changes = [change.display_name async for change in client.changes(since)]
        await client.create_group("end")

    assert sorted(there) == sorted(created)
    assert sorted(changes) == sorted(created)
    assert await watched == changes


async def test_one_address_is_enough_to_learn_the_others(cluster: Cluster) -> None:
    leader = await asyncio.to_thread(cluster.leader)
    given = cluster.environment
    only = cluster.addresses[leader]
    async with quorid.Client(only, ca=given["QUORID_CA"], cert=given["QUORID_CERT"], key=given["QUORID_KEY"]) as client:
        await client.create_account("learned", "Learned")
        async with cluster.killed(leader):
            await client.update_account("learned", real_name="Learned more")


async def test_a_leader_that_does_not_respond_is_abandoned(cluster: Cluster) -> None:
    async with cluster.operator() as client:
        await client.create_account("before", "Before")
        leader = await asyncio.to_thread(cluster.leader)
        with cluster.stopped(leader):
            await client.create_account("after", "After")
        assert (await client.get_account("after")).real_name == "After"
