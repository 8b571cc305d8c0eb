"""Runs a handler's operations side by side, in an order that each replay repeats."""

from __future__ import annotations

import asyncio
import contextvars
import json
from collections.abc import Awaitable, Callable, Generator, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

import restate
from restate import RestateDurableFuture, TerminalError

from ._json import encode

T = TypeVar("T")

#: Work with several journal entries. It yields futures of the SDK, and the scheduler resumes it
#: with the first of them that has completed and that one's value, or throws its failure.
Operation = Generator[Sequence[RestateDurableFuture[Any]], tuple[RestateDurableFuture[Any], Any], T]

#: The operations of an `asyncio.gather` join within this many turns of the event loop after each
#: other. Each level of nested gathers takes two. The count does not depend on load or time.
_QUIET_TURNS = 16
_CANCELLED_BY_ASYNCIO = (
    "asyncio has cancelled a step or an approval, which a replay would not repeat. "
    "Put asyncio.timeout inside the step's function"
)


class CancelledError(TerminalError):
    """Somebody has cancelled the invocation. The handler can catch this, and go on."""


def wait(future: RestateDurableFuture[T]) -> Operation[T]:
    _, value = yield [future]
    result: T = value
    return result


def wait_for_json(future: RestateDurableFuture[bytes]) -> Operation[Any]:
    return json.loads((yield from wait(future)) or b"null")


def call(
    context: restate.Context, service: str, handler: str, parameter: object, key: str | None = None
) -> Operation[Any]:
    """Calls a built-in service at once, and returns the operation that waits for its answer."""
    return wait_for_json(context.generic_call(service, handler, encode(parameter), key=key))


@dataclass(eq=False)
class _Task:
    operation: Operation[Any]
    result: asyncio.Future[Any]
    awaited: Sequence[RestateDurableFuture[Any]] = ()
    value: object = None
    error: BaseException | None = None

    def resume(self, outcome: Any) -> None:
        """Sends a result into the operation, or throws an error, and notes what it does next."""
        self.awaited = ()
        try:
            is_error = isinstance(outcome, TerminalError)
            self.awaited = (self.operation.throw if is_error else self.operation.send)(outcome)
        except StopIteration as end:
            self.value = end.value
        except Exception as error:
            self.error = error


class Scheduler:
    """Owns the operations of one attempt.

    An operation has several journal entries, so `asyncio.gather` over coroutines would write them
    in the order in which they happen to finish, and a replay would differ. The scheduler instead
    collects the operations that a handler awaits together, and always waits for all of them with
    one race of the SDK, whose winner the journal determines. It reports their results only when
    the last has ended, so the handler never writes entries between theirs.
    """

    def __init__(self, context: restate.Context) -> None:
        self.context = context
        self._collected: list[_Task] = []
        self._is_busy = False
        self._driver: asyncio.Task[None] | None = None
        self._changed: dict[contextvars.ContextVar[Any], object] = {}
        #: The exception that has ended the attempt, such as the SDK's for a suspension.
        self._end: BaseException | None = None

    async def run(self, operation: Operation[T]) -> T:
        self.require_idle("A step or an approval")
        result: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._collected.append(_Task(operation, result))
        if len(self._collected) == 1:
            self._driver = asyncio.create_task(self._run_collected())
        try:
            return await result
        except asyncio.CancelledError:
            if self._is_busy and self._driver is not None:
                # No journal has this moment, so the handler must not go on from here.
                self._end = self._end or TypeError(_CANCELLED_BY_ASYNCIO)
                self._driver.cancel()
            raise
        finally:
            # The SDK notes in a context variable whether it replays, and its logger reads that.
            for variable, value in self._changed.items():
                variable.set(value)

    def start_call(
        self,
        use: str,
        target: tuple[str, str],
        parameter: object,
        read: Callable[[Any], T],
        key: str | None = None,
    ) -> Awaitable[T]:
        """Calls the handler of a built-in service at once. `use` names the call in errors."""
        self.require_idle(use)
        return _Pending(self, self.context.generic_call(*target, encode(parameter), key=key), read)

    def require_running(self) -> None:
        """Ends the attempt again, after `gather(return_exceptions=True)` has swallowed its end."""
        if self._end is not None:
            raise self._end

    def require_idle(self, use: str) -> None:
        self.require_running()
        if self._is_busy:
            raise _misuse(use)

    def require_alone(self, use: str) -> None:
        """Refuses a wait for the SDK beside operations that are about to start."""
        if any(not task.result.cancelled() for task in self._collected):
            raise _misuse(use)

    def call_handler(self, callback: Callable[[], T]) -> T:
        """Calls the handler's code in the middle of an operation, and lets it use the context."""
        self._is_busy = False
        try:
            return callback()
        finally:
            self._is_busy = True

    async def _run_collected(self) -> None:
        quiet = 0
        while quiet < _QUIET_TURNS:
            count = len(self._collected)
            await asyncio.sleep(0)
            quiet = quiet + 1 if count == len(self._collected) else 0
        tasks = [task for task in self._collected if not task.result.cancelled()]
        self._collected = []
        before = contextvars.copy_context()
        self._is_busy = True
        try:
            await self._run_together(tasks)
        except BaseException as end:
            # No operation may clean up, since the next attempt continues it.
            self._end = self._end or end
        self._is_busy = False
        now = contextvars.copy_context()
        self._changed = {it: now[it] for it in now if it not in before or before[it] is not now[it]}
        for task in tasks:
            error = self._end or task.error
            if task.result.cancelled():
                continue
            if error is None:
                task.result.set_result(task.value)
            else:
                task.result.set_exception(error)

    async def _run_together(self, tasks: Sequence[_Task]) -> None:
        for task in tasks:
            task.resume(None)
        while waiting := {future: task for task in tasks for future in task.awaited}:
            try:
                completed, _ = await restate.wait_completed(*waiting)
            except TerminalError as error:
                # The SDK reports a cancellation once, and each operation has to clean up.
                cancelled = CancelledError(error.message, error.status_code)
                for task in dict.fromkeys(waiting.values()):
                    task.resume(cancelled)
                continue
            for future in completed[:1]:
                try:
                    outcome: object = (future, await future)
                except TerminalError as failure:
                    outcome = failure
                waiting[future].resume(outcome)


class _Pending(Awaitable[T]):
    """The answer to a call that has been made. A handler need not await it."""

    def __init__(
        self, scheduler: Scheduler, future: RestateDurableFuture[bytes], read: Callable[[Any], T]
    ) -> None:
        self._scheduler = scheduler
        self._future = future
        self._read = read

    def __await__(self) -> Generator[Any, None, T]:
        answer = yield from self._scheduler.run(wait_for_json(self._future)).__await__()
        return self._read(answer)


def _misuse(use: str) -> TypeError:
    return TypeError(
        f"{use} cannot be used inside a step, or beside a step or an approval that has not ended. "
        "Await those first; asyncio.gather may combine them only with each other"
    )
