"""Runs operations on an attempt's loop, and decides when the handler sees the end of each."""

from __future__ import annotations

import asyncio
import contextvars
import functools
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, NamedTuple, TypeVar

import restate
from restate import RestateDurableFuture, TerminalError
from restate.exceptions import RetryableError

from . import _branches, _tasks
from ._abort import interrupt
from ._loop import Loop, Wait
from ._operation import AbandonedError, Operation, StepTimeoutError, cancellation
from ._sdk_internals import handle_of, has_result
from ._warnings import warn_once

T = TypeVar("T")

#: The order in which a handler gets its results is part of a journal's format. Handlers declare it
#: in their metadata. The node stores it with each call, and names it in a header. Calls without
#: one have the order of version 0.5.0. This is the order 2 of 0.6.0, but hashes a limit's key that
#: looks like a hash, releases a finished step's permit with its cost, and explains an expired item.
#: It also checks durations, and adds remedies to errors that a handler can catch.
ORDER = "3"
ORDER_METADATA = "library.order"
ORDER_HEADER = "stet-library-order"


class _Outcome(NamedTuple):
    value: Any = None
    error: Exception | None = None


@dataclass(eq=False)
class _Round:
    """The operations that a handler has begun together, in that order."""

    tasks: Sequence[Task] = ()
    #: These have not ended. A failure of any task waits for them.
    steps: set[Task] = field(default_factory=set)
    has_reported: bool = False


@dataclass(eq=False)
class Task:
    """An operation, from its creation to its report."""

    operation: Operation[Any]
    #: The context variables of the place where the handler has made the operation.
    scope: contextvars.Context
    #: Only a step has a name.
    name: str | None = None
    timeout: timedelta | None = None
    result: asyncio.Future[Any] = field(default_factory=asyncio.Future)
    round: _Round = field(default_factory=_Round)
    wait: Wait | None = None
    deadline: Wait | None = None
    outcome: _Outcome | None = None
    is_cancelled: bool = False
    is_reported: bool = False


class Rounds:
    """Reports a success at once. A failure waits for the steps of its round.

    So the `except` around a `gather` can undo them. In the old order, every outcome waits for its
    whole round.
    """

    def __init__(self, context: restate.Context, is_hosted: bool) -> None:
        order = context.request().headers.get(ORDER_HEADER)
        if order not in (None, "2", ORDER):
            problem = f"This call needs a newer stet-library: its journal has the order {order}"
            raise RuntimeError(problem)
        self.is_old_order = order is None
        self.is_newest_order = order == ORDER
        self.is_in_operation = False
        #: Counts the cancellations that the handler has got.
        self.cancellations = 0
        #: Counts the steps that the handler has begun.
        self.step_count = 0
        self._context = context
        self._collected: list[Task] = []
        #: These tasks have begun, in this order, and have not ended.
        self._active: dict[Task, None] = {}
        #: Is set once the handler has ended, and completes when no step is left to wait for.
        self._quiet: asyncio.Future[None] | None = None
        self.loop = Loop(context, self, is_hosted)

    async def host(self, handler: Callable[[], Awaitable[T]]) -> T:
        """Runs a handler in a task of its own, so that it cannot swallow the end of its attempt.

        Its own end waits for what has to be recorded first.
        """
        loop, scope = self.loop, contextvars.copy_context()
        scope.run(_tasks.family.set, loop.family)
        scope.run(_branches.current.set, loop.root)
        child = scope.run(asyncio.ensure_future, handler())
        try:
            await _first_of(child, loop.closed)
            error = _failure_of(child) if child.done() else None
            if error is not None and terminal_cause(error) is None:
                loop.stop(None)
            if not loop.is_halted:
                if error is None:
                    self._warn_of_open_steps(*self._collected, *self._active)
                await _first_of(self._finish_steps(), loop.closed)
            if loop.is_halted:
                await _first_of(loop.closed)
            if (end := loop.end or error) is not None:
                raise end
            return child.result()
        finally:
            loop.close()
            if child.cancel():
                await _first_of(child)
                _failure_of(child)

    async def run(self, task: Task) -> Any:
        """Adds a task to the next round, and waits for its report."""
        if self._quiet is not None:
            self._warn_of_open_steps(task)
        elif self.loop.admits():
            self._collected.append(task)

        def on_cancel(is_repeated: bool) -> None:
            # After `asyncio.timeout`, the failing attempt waits only until the run has failed.
            if not is_repeated and not interrupt(task.scope):
                self.loop.forget(task.wait)

        return await self.loop.suspend(task.result, on_cancel)

    def begin(self) -> bool:
        if self._quiet is not None:
            return False
        # This waits for a rest, since a retryable failure in a `TaskGroup` cancels steps too.
        has_stopped = self._stop_cancelled()
        tasks = [task for task in self._collected if not task.result.cancelled()]
        self._collected = []
        begun = _Round(tasks, {it for it in tasks if it.name is not None or self.is_old_order})
        for task in tasks:
            task.round = begun
            self._active[task] = None
            self.step_count += task.name is not None
        for task in tasks:
            if task.timeout is not None and not self.loop.is_halted:
                sleep = self._context.sleep(task.timeout)
                task.deadline = Wait([handle_of(sleep)], functools.partial(self._time_out, task))
                self.loop.add(task.deadline)
            self._resume(task, _Outcome())
        return has_stopped or not all(self.loop.awaits(task.wait) for task in tasks)

    def cancel(self) -> None:
        self.cancellations += 1
        tasks = list(self._active)
        for each in () if self.is_old_order else {task.round for task in tasks}:
            for held in each.tasks:
                held.outcome = held.outcome and _Outcome(error=cancellation())
        for task in tasks:
            task.is_cancelled = True
            self._resume(task, _Outcome(error=cancellation()))

    def _warn_of_open_steps(self, *tasks: Task) -> None:
        """Nothing tells a forgotten task from the loser of a race, so this refuses neither."""
        for task in tasks:
            if task.name is not None and not task.is_reported and not task.result.cancelled():
                warn_once(
                    self._context.request().id,
                    'The handler has ended before its step "%s". Unless a race or an error has '
                    "left that behind, await its task",
                    task.name,
                )
                return

    def _stop_cancelled(self) -> bool:
        tasks = [it for it in self._active if it.result.cancelled() and not it.is_reported]
        for task in tasks:
            self._abandon(task, AbandonedError("The handler has cancelled the step's task", 409))
        return bool(tasks)

    def _time_out(self, task: Task) -> None:
        problem = f'The step "{task.name}" has not ended within {task.timeout}'
        self._abandon(task, StepTimeoutError(problem, 408))

    def _abandon(self, task: Task, error: AbandonedError) -> None:
        """The operation cleans up by itself, and nothing waits for that."""
        self._report(task, _Outcome(error=error))
        self._resume(task, _Outcome(error=error))
        self._release(task)

    def _resume(self, task: Task, outcome: _Outcome) -> None:
        if self.loop.is_halted:
            return
        self.loop.forget(task.wait)
        task.wait = None
        self.is_in_operation = True
        try:
            if outcome.error is None:
                futures = task.scope.run(task.operation.send, outcome.value)
            else:
                futures = task.scope.run(functools.partial(task.operation.throw, outcome.error))
        except StopIteration as end:
            task.outcome = _Outcome(end.value)
        except Exception as error:
            task.outcome = _Outcome(error=error)
        except BaseException as end:
            if not self.loop.is_halted:
                self.loop.close(end)
        else:
            self._await(task, futures)
        finally:
            self.is_in_operation = False
        if task.outcome is not None:
            self._active.pop(task, None)
            self._release(task)

    def _await(self, task: Task, futures: Sequence[RestateDurableFuture[Any]]) -> None:
        def fetch() -> None:
            first = next(filter(has_result, futures))
            asyncio.ensure_future(first).add_done_callback(functools.partial(resume, first))

        def resume(first: RestateDurableFuture[Any], fetched: asyncio.Future[Any]) -> None:
            error = _failure_of(fetched)
            if task.wait is not wait:
                return
            if error is None:
                self._resume(task, _Outcome((first, fetched.result())))
            elif isinstance(error, TerminalError):
                self._resume(task, _Outcome(error=error))
            elif isinstance(error, Exception):
                # No operation may clean up, since the next attempt continues it.
                self.loop.stop(error)
            else:
                self.loop.close(error)

        wait = task.wait = Wait([handle_of(future) for future in futures], fetch)
        if any(map(has_result, futures)):
            fetch()
        else:
            self.loop.add(wait)

    def _release(self, task: Task) -> None:
        """Reports the outcomes that are due, now that this task has ended or was abandoned."""
        self.loop.forget(task.deadline)
        steps = task.round.steps
        was_last = steps == {task}
        steps.discard(task)
        # The failures that were held come before the success that they have waited for.
        due = [it for it in task.round.tasks if not self._is_early(it)] if was_last else []
        for each in [*due, task] if not steps or self._is_early(task) else []:
            if each.outcome is not None:
                self._report(each, each.outcome)
        if self._quiet and not self._quiet.done() and all(it.is_reported for it in self._active):
            self._quiet.set_result(None)

    def _is_early(self, task: Task) -> bool:
        return not self.is_old_order and task.outcome is not None and task.outcome.error is None

    def _report(self, task: Task, outcome: _Outcome) -> None:
        if task.is_reported:
            return
        task.is_reported = True
        if self._quiet is not None or task.result.done():
            return
        if outcome.error is None:
            task.result.set_result(outcome.value)
        else:
            task.result.set_exception(outcome.error)
        # A step that has run out of time is no winner of a race.
        task.round.has_reported |= task.outcome is not None

    def _finish_steps(self) -> asyncio.Future[None]:
        """Waits for the steps that have lost a race within their round, since those always finish.

        It also waits for the cancelled ones that still clean up. Those may need the permits of the
        other steps, which therefore stop and clean up meanwhile. All else stops with the attempt.
        """
        self._quiet = asyncio.Future()
        steps = [task for task in self._active if task.name is not None]
        unreported = [task for task in steps if not task.is_reported]
        finishing = {
            task
            for task in unreported
            if not task.result.cancelled() and (task.is_cancelled or task.round.has_reported)
        }
        self._active = dict.fromkeys(steps if finishing else [])
        self.loop.keep({wait for task in self._active for wait in (task.wait, task.deadline)})
        if not finishing:
            self._quiet.set_result(None)
            return self._quiet
        for task in unreported:
            if task not in finishing:
                self._abandon(task, AbandonedError("The handler has ended", 409))
        return self._quiet


async def _first_of(*futures: asyncio.Future[Any]) -> None:
    if not any(future.done() for future in futures):
        await asyncio.wait(futures, return_when=asyncio.FIRST_COMPLETED)


def _failure_of(task: asyncio.Future[Any]) -> BaseException | None:
    if task.cancelled():
        return RuntimeError("The handler has awaited a task that was cancelled")
    error = task.exception()
    # A `TaskGroup` wraps its failures, and the SDK would retry the group for ever.
    while isinstance(error, ExceptionGroup) and error.split(TerminalError)[1] is None:
        error = error.exceptions[0]
    return error


def terminal_cause(error: BaseException | None) -> TerminalError | None:
    """The SDK also takes an error for terminal if its cause is."""
    while error is not None and not isinstance(error, TerminalError | RetryableError):
        error = error.__cause__
    return error if isinstance(error, TerminalError) else None
