"""Turns the library's operations into the awaitables that a handler gets."""

from __future__ import annotations

import contextvars
from collections.abc import Awaitable, Callable, Coroutine, Generator
from datetime import timedelta
from typing import Any, TypeVar

import restate
from restate import RestateDurableFuture

from . import _abort, _branches
from ._durations import print_duration
from ._json import encode
from ._operation import Operation, cancellation, run_alone, wait_for_json
from ._provider_errors import UseInStepError
from ._rounds import Rounds, Task

T = TypeVar("T")


class Scheduler:
    """Each context has one: that of the handler, and that of each `stoppable` block."""

    def __init__(
        self, context: restate.Context, rounds: Rounds | None, is_stoppable: bool = False
    ) -> None:
        """A mocked context has no `rounds`, so each of its operations runs by itself."""
        self.context = context
        self.rounds = rounds
        #: A call of an older order keeps its errors, since its journal may depend on them.
        self.is_newest_order = rounds is None or rounds.is_newest_order
        self._cancellations = rounds.cancellations if rounds and is_stoppable else None

    async def run(self, operation: Operation[T]) -> T:
        """Runs an operation that is no step, so no failure beside it waits for it."""
        self.require_usable("An approval or a read", is_nested=True)
        result: T = await self._run(Task(operation, contextvars.copy_context()))
        return result

    def step(
        self, name: str, timeout: timedelta | None, create: Callable[[], Operation[T]]
    ) -> Coroutine[Any, Any, T]:
        """Returns a step that begins when it is awaited, with the present context variables."""
        scope = contextvars.copy_context()
        scope.run(_abort.running.set, set())

        async def step() -> T:
            self.require_usable("A step", is_nested=True)
            print_duration(timeout, "timeout")
            scope.run(_branches.current.set, _branches.current.get())
            result: T = await self._run(Task(create(), scope, name, timeout))
            return result

        return step()

    def start_call(
        self,
        use: str,
        target: tuple[str, str],
        parameter: object,
        read: Callable[[Any], T],
        key: str | None = None,
    ) -> Awaitable[T]:
        """Calls the handler of a built-in service at once. `use` names the call in errors."""
        self.require_usable(use)
        return _Pending(self, self.context.generic_call(*target, encode(parameter), key=key), read)

    def require_usable(self, use: str, is_nested: bool = False) -> None:
        """Raises a `TypeError` inside an action, which a replay skips.

        Args:
            is_nested: True for a use that not even the action of the SDK's `run` may make.
        """
        action = self.rounds and self.rounds.loop.action
        if action == "step" or (action == "run" and is_nested):
            remedy = "A replay skips its function, so use the context before or after it"
            raise UseInStepError(f"{use} cannot be used inside a step. {remedy}")
        self.require_going()

    def require_going(self) -> None:
        """Raises if a cancellation has stopped the context's block."""
        if self.rounds and self._cancellations not in (None, self.rounds.cancellations):
            raise cancellation()

    def _run(self, task: Task) -> Awaitable[Any]:
        return self.rounds.run(task) if self.rounds else run_alone(task.operation)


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
