"""The client of a cluster for programs without asyncio."""

from __future__ import annotations

import asyncio
import copy
import functools
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from quorid._api import iterate
from quorid._client import Client
from quorid.v1._api import SyncApi

P = ParamSpec("P")
T = TypeVar("T")


def _waits(
    method: Callable[Concatenate[Client, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[SyncClient, P], T]:
    def call(self: SyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._run(method(self._client, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call


def _iterates(
    method: Callable[Concatenate[Client, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[SyncClient, P], Iterator[T]]:
    def call(self: SyncClient, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        return iterate(method(self._client, *args, **kwargs), self._run)

    functools.update_wrapper(call, method)
    return call


class SyncClient:
    """A `Client` whose calls block until they have a response. Threads can share it. Create it after forking.

        with quorid.SyncClient(quorid.Client.from_environment()) as client:
            client.get_account("ana")

    It has the methods of `Client`. Asynchronous generators become ordinary iterators.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="quorid", daemon=True)
        self._thread.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections to the servers."""
        self._run(self._client.close())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def with_deadline(self, seconds: float) -> Self:
        """Like `Client.with_deadline`."""
        other = copy.copy(self)
        other._client = self._client.with_deadline(seconds)
        return other

    def dry_run(self) -> Self:
        """Like `Client.dry_run`."""
        other = copy.copy(self)
        other._client = self._client.dry_run()
        return other

    @property
    def api(self) -> SyncApi:
        """Like `Client.api`."""
        return SyncApi(self._client._calls, self._run)

    @property
    def session_revision(self) -> int:
        """Like `Client.session_revision`."""
        return self._client.session_revision

    def raise_session_revision(self, revision: int) -> None:
        """Like `Client.raise_session_revision`."""
        self._client.raise_session_revision(revision)

    def new_request_id(self) -> str:
        """Like `Client.new_request_id`."""
        return self._client.new_request_id()

    def _run(self, call: Coroutine[Any, Any, T]) -> T:
        running = asyncio.run_coroutine_threadsafe(call, self._loop)
        try:
            return running.result()
        except BaseException:
            running.cancel()  # Ctrl-C interrupts `result()`, but not the call.
            raise

    call = _waits(Client.call)
    fresh_request_id = _waits(Client.fresh_request_id)
    get_account = _waits(Client.get_account)
    accounts = _iterates(Client.accounts)
    create_account = _waits(Client.create_account)
    update_account = _waits(Client.update_account)
    delete_account = _waits(Client.delete_account)
    check_password = _waits(Client.check_password)
    get_group = _waits(Client.get_group)
    groups = _iterates(Client.groups)
    members = _iterates(Client.members)
    create_group = _waits(Client.create_group)
    update_group = _waits(Client.update_group)
    change_members = _waits(Client.change_members)
    delete_group = _waits(Client.delete_group)
    list_factors = _waits(Client.list_factors)
    reset_factors = _waits(Client.reset_factors)
    preview_claims = _waits(Client.preview_claims)
    access = _iterates(Client.access)
    access_changes = _iterates(Client.access_changes)
    preview_access = _waits(Client.preview_access)
    deleted = _iterates(Client.deleted)
    restore_account = _waits(Client.restore_account)
    restore_group = _waits(Client.restore_group)
    changes = _iterates(Client.changes)
    account_history = _iterates(Client.account_history)
    group_history = _iterates(Client.group_history)
    revert_change = _waits(Client.revert_change)
    watch_changes = _iterates(Client.watch_changes)
