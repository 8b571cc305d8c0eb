"""Decides whether the library can work with the installed SDK.

It runs a call in memory, which uses the private parts of `_sdk_internals.py` as the loop does.
"""

import asyncio
import functools
import importlib.metadata
import os
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import restate

from ._sdk_internals import (
    SDK_VERSION,
    Retry,
    Sdk,
    fail_by_error,
    handle_of,
    has_result,
    named_call,
    require_known_sdk,
    unknown_sdk,
)

_TIMEOUT_SECONDS = 30
_END = "the end of the check"
#: This is a journal, as the protocol's messages: a call without input, whose run "a" gave 7.
_JOURNAL = bytes.fromhex(
    "0000000000000008 0a01611201611803"
    "0400000000000002 7200"
    "0411000000000005 5801620161"
    "8011000000000007 08012a030a0137"
)


@functools.cache
def require_working_sdk() -> None:
    """A definition calls this, so that a process fails when it starts."""
    require_known_sdk()
    try:
        is_tested = importlib.metadata.version("restate-sdk") == SDK_VERSION
    except importlib.metadata.PackageNotFoundError:
        is_tested = False
    # On Lambda, the SDK makes no ASGI app.
    if not is_tested and "AWS_LAMBDA_FUNCTION_NAME" not in os.environ:
        check_sdk()


def check_sdk() -> None:
    """Raises a `TypeError` that names what the SDK does differently, and a version that works."""
    # The present thread may already have an event loop.
    with ThreadPoolExecutor(1) as pool:
        problem = pool.submit(lambda: asyncio.run(_find_problem())).exception()
    if problem is None:
        return
    if str(problem).startswith("stet-library"):
        raise problem
    raise unknown_sdk(f"it fails with {problem!r}") from problem


async def _find_problem() -> None:
    service, output = restate.Service("Check"), bytearray()
    problems: list[Exception] = []

    @service.handler()
    async def run(context: restate.Context) -> None:
        try:
            await _Probe(context).run()
        except Exception as problem:
            problems.append(problem)
        raise restate.TerminalError(_END)

    events: asyncio.Queue[Any] = asyncio.Queue()
    events.put_nowait({"type": "http.request", "body": _JOURNAL, "more_body": False})

    async def send(event: Any) -> None:
        output.extend(event.get("body", b""))
        if event["type"] == "http.response.body" and not event.get("more_body"):
            events.put_nowait({"type": "http.disconnect"})

    headers = [(b"content-type", b"application/vnd.restate.invocation.v6")]
    scope = {"type": "http", "http_version": "2", "path": "/invoke/Check/run", "headers": headers}
    app: Any = restate.app([service])
    await asyncio.wait_for(app(scope, events.get, send), _TIMEOUT_SECONDS)
    if problems:
        raise problems[0]
    _expect(f"{_END}!".encode() in output, "end a call")


def _expect(holds: object, action: str) -> None:
    if not holds:
        raise unknown_sdk(f"it does not {action} as expected")


async def _fail() -> None:
    raise RuntimeError("failed")


class _Probe:
    """Stands in for the loop, and notes what the SDK tells it."""

    has_let_go = False

    def __init__(self, context: restate.Context) -> None:
        self._context = context
        self._announced: set[int] = set()
        self._retries: dict[int, Retry] = {}
        self._awaited: list[int] = []
        self._is_one_way = False
        self._sdk = Sdk(context, self)

    async def run(self) -> None:
        context, sdk = self._context, self._sdk
        _expect(sdk.is_replaying(), "report a replay")
        old = context.run_typed("a", _fail, restate.RunOptions(type_hint=object))
        _expect(not has_result(old) and await old == 7, "replay a run")
        _expect(self._awaited == [handle_of(old)] and not self._announced, "wait for a future")
        for attempts in (1, None):
            handle = handle_of(
                context.run_typed("b", _fail, restate.RunOptions(max_attempts=attempts))
            )
            due: dict[int, None] = {}
            _expect(self._progress(handle, due) == "waiting" and handle in due, "ask for a run")
            _expect(handle in self._announced and not sdk.is_replaying(), "announce a run")
            await sdk.take_action(handle)()
            _expect((handle in self._retries) == (attempts is None), "report a failed run")
        _expect("failed" in self._retries[handle].failure.message, "describe a failed run")
        self._retries[handle].give_up()
        _expect(handle_of(context.sleep(timedelta(seconds=1))) in sdk.sleeps, "start a sleep")
        named_call(context, "Check", "run", b"", "key", "name")
        context.generic_send("Check", "run", b"")
        _expect(self._is_one_way, "name its writes")
        await sdk.flush()
        sdk.wake()
        await sdk.next_event()
        fail_by_error(context, lambda failure, _: f"{failure.message}!")

    def _progress(self, handle: int, due: dict[int, None]) -> str:
        wait: Any = SimpleNamespace(handles=[handle], needs_all=False)
        return self._sdk.progress([wait], due)

    async def on_await(self, handles: list[int], needs_all: bool) -> None:
        self._awaited += handles
        progress = self._progress(handles[0], {})
        _expect(progress == "completed" and self._sdk.is_completed(handles[0]), "read a journal")

    def on_write(self, is_one_way: bool) -> None:
        self._is_one_way = is_one_way

    def on_end(self) -> bool:
        return True

    def on_take(self) -> None:
        pass

    def on_run(self, handle: int) -> None:
        self._announced.add(handle)

    def on_retry(self, handle: int, retry: Retry) -> None:
        self._retries[handle] = retry

    async def on_decode(self, decode: Callable[[], Awaitable[bytes]]) -> bytes:
        return await decode()

    async def on_leave(self) -> None:
        pass
