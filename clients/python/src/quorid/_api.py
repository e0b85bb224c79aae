"""The parts from which hatch_build.py generates the classes `Api` and `SyncApi`.

Each method has the signature of its request's constructor, so type checkers know its arguments.
"""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterator
from typing import Any, Concatenate, ParamSpec, Protocol, Self, TypeVar

from google.protobuf.message import Message

from quorid._calls import Calls, Read
from quorid._requests import complete

P = ParamSpec("P")
T = TypeVar("T")
F = TypeVar("F")


class Run(Protocol):
    """Runs a coroutine in another thread's event loop, and waits for its result."""

    def __call__(self, call: Coroutine[Any, Any, T], /) -> T: ...


class Base:
    def __init__(self, calls: Calls) -> None:
        self._calls = calls

    def with_read(self, read: Read) -> Self:
        """Returns the same API with another consistency for the methods whose request has the field `read`."""
        other = copy.copy(self)
        other._calls = dataclasses.replace(self._calls, read=read)
        return other


class SyncBase(Base):
    def __init__(self, calls: Calls, run: Run) -> None:
        super().__init__(calls)
        self._run = run


def unary(
    request: Callable[P, Message], _response: type[T], doc: str
) -> Callable[Concatenate[Base, P], Coroutine[Any, Any, T]]:
    async def call(self: Base, /, *args: P.args, **fields: P.kwargs) -> T:
        response: T = await self._calls.call(complete(request(*args, **fields), fields))
        return response

    return _documented(call, doc)


def paged(
    request: Callable[P, Message], _entry: type[T], entries: str, doc: str
) -> Callable[Concatenate[Base, P], AsyncGenerator[T, None]]:
    async def call(self: Base, /, *args: P.args, **fields: P.kwargs) -> AsyncGenerator[T, None]:
        message: Any = complete(request(*args, **fields), fields)
        while True:
            page = await self._calls.call(message)
            for entry in getattr(page, entries):
                yield entry
            if not page.next_page_token:
                return
            message.page_token = page.next_page_token

    return _documented(call, doc)


def sync_unary(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[SyncBase, P], T]:
    def call(self: SyncBase, /, *args: P.args, **fields: P.kwargs) -> T:
        return self._run(method(self, *args, **fields))

    return _documented(call, method.__doc__)


def sync_paged(
    method: Callable[Concatenate[Any, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate[SyncBase, P], Iterator[T]]:
    def call(self: SyncBase, /, *args: P.args, **fields: P.kwargs) -> Iterator[T]:
        return iterate(method(self, *args, **fields), self._run)

    return _documented(call, method.__doc__)


def iterate(items: AsyncGenerator[T, None], run: Run) -> Iterator[T]:
    """Converts an asynchronous generator to one that blocks."""

    async def following() -> list[T]:
        async for item in items:
            return [item]
        return []

    async def end() -> None:
        await items.aclose()

    try:
        while item := run(following()):
            yield from item
    finally:
        run(end())


def _documented(function: F, doc: str | None) -> F:
    function.__doc__ = doc
    return function
