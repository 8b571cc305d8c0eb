"""Calls a user's function: an async one on the event loop, and a plain one in a thread."""

import asyncio
import contextvars
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    contextmanager,
    nullcontext,
)
from typing import Any

from . import _orm
from ._causes import ChainedError
from ._running_steps import beat_while_queued

Manager = AbstractContextManager[object] | AbstractAsyncContextManager[object]

#: FastAPI gives its sync routes as many.
THREADS = 40
#: The steps that wait for a thread send about this many heartbeats a second, all together.
_BEATS_PER_SECOND = 25
_BEAT_SECONDS_MIN = 2.5


class Pool:
    """The threads of an app's steps. Long steps would fill the loop's own, which resolves names."""

    def __init__(self, size: int) -> None:
        self._executor = ThreadPoolExecutor(size, "stet step")
        self._count = 0

    async def run(self, work: Callable[[], object]) -> object:
        """A step that waits for a thread sends heartbeats, so that Stet does not time it out."""
        submitted = self._executor.submit(work)
        result = asyncio.wrap_future(submitted)
        self._count += 1
        try:
            while True:
                seconds = max(_BEAT_SECONDS_MIN, self._count / _BEATS_PER_SECOND)
                await asyncio.wait([result], timeout=seconds)
                if submitted.running() or submitted.done():
                    return await result
                beat_while_queued()
        finally:
            self._count -= 1
            result.cancel()


#: Without one, as under the SDK's own `restate.app`, functions run in the loop's threads.
pool = contextvars.ContextVar[Pool | None]("stet threads", default=None)


async def call_function(
    function: Callable[[], Any], around: Callable[[], Manager] = nullcontext
) -> object:
    """Runs a function inside a context manager, which is in the same thread unless it is async."""
    if inspect.iscoroutinefunction(function):
        return await _on_loop(function, around())
    manager = around()
    if isinstance(manager, AbstractContextManager):
        result = await _in_thread(function, manager)
    else:
        result = await _on_loop(lambda: _in_thread(function, nullcontext()), manager)
    # A lambda may return a coroutine, whose work is still to come.
    return await _on_loop(lambda: result, around()) if inspect.isawaitable(result) else result


@contextmanager
def _keeping_errors(errors: list[Exception]) -> Iterator[None]:
    """Notes a function's error, so that no context manager can turn it into a success."""
    try:
        yield
    except (StopIteration, SystemExit) as error:
        # A future refuses the first, and never completes. The second would end the event loop.
        errors.append(ChainedError(f"The function has raised {error!r}"))
        raise errors[0] from error
    except Exception as error:
        errors.append(error)
        raise


async def _on_loop(function: Callable[[], Awaitable[object]], manager: Manager) -> object:
    errors: list[Exception] = []
    with _orm.async_queries():
        if isinstance(manager, AbstractAsyncContextManager):
            async with manager:
                with _keeping_errors(errors):
                    return await function()
        else:
            with manager, _keeping_errors(errors):
                return await function()
    raise errors[0]


async def _in_thread(
    function: Callable[[], object], manager: AbstractContextManager[object]
) -> Any:
    def work() -> object:
        errors: list[Exception] = []
        try:
            with manager, _keeping_errors(errors):
                return function()
        finally:
            _orm.close_connections()
        raise errors[0]

    if (threads := pool.get()) is None:
        return await asyncio.to_thread(work)
    return await threads.run(functools.partial(contextvars.copy_context().run, work))
