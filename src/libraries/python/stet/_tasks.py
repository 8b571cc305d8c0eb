"""Gives a handler's asyncio tasks an order that each replay repeats.

asyncio keeps tasks and coroutines in sets, whose order follows their addresses in memory. That
order decides which coroutine `asyncio.as_completed` starts first, which task a `TaskGroup` cancels
first, and how a loop over the result of `asyncio.wait` runs. So a task factory gives a handler's
tasks hashes that depend only on who made them, and starts those coroutines in the given order.
"""

import asyncio
import contextvars
import functools
import inspect
import itertools
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass, field
from types import FrameType
from typing import Any, Literal

from . import _branches

#: `asyncio.as_completed` starts its tasks in this function.
_AS_COMPLETED = "_AsCompletedIterator.__init__"
#: At most this many frames lie between it and the task factory, with room for other factories.
_FRAMES_MAX = 8


@dataclass
class _Batch:
    """One call of `asyncio.as_completed`."""

    frame: FrameType
    #: What it still has to start. This is None for a set or an iterator, whose order is lost.
    pending: Iterator[Awaitable[Any]] | None
    count: int = 0


@dataclass
class Family:
    """The tasks of one attempt, or the children of one task."""

    seed: int
    numbers: Iterator[int] = field(default_factory=itertools.count)
    batch: _Batch | None = None
    #: Counts how often a task of the attempt has run, other than to `asyncio.sleep`.
    turns: int = 0


class _Counted(Coroutine[Any, Any, Any]):
    """A task's coroutine, which tells its attempt when it runs. A queue may keep it busy."""

    def __init__(self, coroutine: Coroutine[Any, Any, Any], attempt: Family) -> None:
        self._coroutine = coroutine
        self._attempt = attempt
        self._function: str = getattr(coroutine, "__qualname__", "")
        self._parent = _branches.current.get()
        self._branch = self._parent and self._parent.fork(self._function)

    def send(self, value: Any) -> Any:
        return self._turn(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._turn(self._coroutine.throw, *error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Any:
        # An application's factory may await this in a coroutine of its own.
        return self

    def __next__(self) -> Any:
        return self.send(None)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._coroutine, name)

    def _turn(self, resume: Callable[..., Any], *args: Any) -> Any:
        self._attempt.turns += 1
        _branches.current.set(self._branch)
        try:
            awaited = resume(*args)
        except BaseException:
            if self._parent is not None:
                self._parent.running[self._function] -= 1
            raise
        # A task that polls in this way would otherwise never let its handler rest.
        if _is_sleeping(self._coroutine):
            self._attempt.turns -= 1
        return awaited


def _is_sleeping(coroutine: Any) -> bool:
    """Tells whether a task waits in `asyncio.sleep`. anyio's queues and locks do so at each use."""
    while (code := getattr(coroutine, "cr_code", None)) is not asyncio.sleep.__code__:
        if code is None or code.co_name in ("checkpoint", "cancel_shielded_checkpoint"):
            return False
        coroutine = coroutine.cr_await
    return True


#: The attempt whose handler has started the present code. Actions and the loop have none.
family: contextvars.ContextVar[Family | None] = contextvars.ContextVar("stet tasks", default=None)
_unordered: contextvars.ContextVar[_Batch | None] = contextvars.ContextVar("stet", default=None)
_event_loops: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()


class _OrderedTask(asyncio.Task[Any]):
    def __init__(self, coroutine: Any, parent: Family, **options: Any) -> None:
        self.children = Family(hash((parent.seed, next(parent.numbers))))
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        return self.children.seed


def install_factory() -> None:
    """Tasks outside handlers stay as they are, and an application's own factory stays in use."""
    event_loop = asyncio.get_running_loop()
    if event_loop not in _event_loops:
        _event_loops.add(event_loop)
        event_loop.set_task_factory(functools.partial(_create_task, event_loop.get_task_factory()))


def has_random_order() -> bool:
    """Tells whether the present code has started in an order that a replay does not repeat."""
    batch = _unordered.get()
    return batch is not None and batch.count > 1


def _create_task(other: Any, loop: Any, coroutine: Any, **options: Any) -> Any:
    attempt = family.get()
    create: Callable[..., Any]
    create = functools.partial(other, loop) if other else functools.partial(asyncio.Task, loop=loop)
    # asyncio itself refuses what is no coroutine.
    if attempt is None or not asyncio.iscoroutine(coroutine):
        return create(coroutine, **options)
    if other is None:
        parent = getattr(asyncio.current_task(loop), "children", attempt)
        create = functools.partial(_OrderedTask, parent=parent, loop=loop)
    batch = _current_batch(attempt)
    if batch is None:
        return create(_Counted(coroutine, attempt), **options)
    batch.count += 1
    if batch.pending is None:
        scope = contextvars.copy_context()
        scope.run(_unordered.set, batch)
        return scope.run(create, _Counted(coroutine, attempt), **options)
    # `as_completed` does not care which of its tasks runs which coroutine.
    if coroutine not in _given_to(batch.frame):
        coroutine.close()
    return create(_Counted(_as_coroutine(next(batch.pending)), attempt), **options)


def _current_batch(attempt: Family) -> _Batch | None:
    frame = inspect.currentframe()
    is_ensured = False
    for _ in range(_FRAMES_MAX):
        if frame is None or (frame := frame.f_back) is None:
            break
        # The caller's own iterator may make tasks while `as_completed` reads it, and has an order.
        if frame.f_code.co_name == "ensure_future" and frame.f_globals is vars(asyncio.tasks):
            is_ensured = True
        elif not is_ensured:
            continue
        if frame.f_code.co_qualname == _AS_COMPLETED and frame.f_globals is vars(asyncio.tasks):
            if attempt.batch is None or attempt.batch.frame is not frame:
                given = _given_to(frame)
                bare = (each for each in dict.fromkeys(given) if not asyncio.isfuture(each))
                attempt.batch = _Batch(frame, bare if given else None)
            return attempt.batch
    return None


def _given_to(frame: FrameType) -> Any:
    """Returns the argument of `as_completed` if that still has its order."""
    given = frame.f_locals.get("fs", frame.f_locals.get("aws"))
    return given if isinstance(given, Sequence | dict | type({}.values())) else ()


def _as_coroutine[T](awaitable: Awaitable[T]) -> Coroutine[Any, Any, T]:
    async def wrap() -> T:
        return await awaitable

    return awaitable if inspect.iscoroutine(awaitable) else wrap()


def _start[T](awaitables: Iterable[Awaitable[T]]) -> list[asyncio.Future[T]]:
    if isinstance(awaitables, Set) and not all(map(asyncio.isfuture, awaitables)):
        raise TypeError("A replay would start the members of a set in another order. Use a list")
    return [asyncio.ensure_future(each) for each in dict.fromkeys(awaitables)]


def as_completed[T](awaitables: Iterable[Awaitable[T]]) -> Iterator[Awaitable[T]]:
    """Like `asyncio.as_completed`, but it starts the awaitables in the order of any iterator."""
    tasks = _start(awaitables)
    done: asyncio.Queue[asyncio.Future[T]] = asyncio.Queue()
    for task in tasks:
        task.add_done_callback(done.put_nowait)

    async def next_result() -> T:
        return (await done.get()).result()

    return (next_result() for _ in tasks)


async def wait[T](
    awaitables: Iterable[Awaitable[T]],
    *,
    return_when: Literal["ALL_COMPLETED", "FIRST_COMPLETED", "FIRST_EXCEPTION"] = "ALL_COMPLETED",
) -> tuple[list[asyncio.Future[T]], list[asyncio.Future[T]]]:
    """Like `asyncio.wait`, but it takes any awaitables, and returns lists in the given order."""
    tasks = _start(awaitables)
    if tasks:
        await asyncio.wait(tasks, return_when=return_when)
    return [it for it in tasks if it.done()], [it for it in tasks if not it.done()]
