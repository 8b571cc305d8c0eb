"""Ends the action of a step when its result is no longer needed."""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable
from typing import TypeVar

T = TypeVar("T")


class Abort:
    """Cancels the task of an action, and makes its step fail with a given reason instead."""

    def __init__(self) -> None:
        self._reason: Exception | None = None
        #: Each `run` waits for one of these, which costs less than `asyncio.wait`.
        self._ends: list[asyncio.Future[None]] = []

    def abort(self, reason: Exception) -> None:
        """Only the first reason counts."""
        if self._reason is None:
            self._reason = reason
        for end in self._ends:
            if not end.done():
                end.set_result(None)

    def raise_if_aborted(self) -> None:
        if self._reason is not None:
            raise self._reason

    async def run(self, action: Callable[[], Awaitable[T]]) -> T:
        """Runs the action until it ends, `abort` is called, or the SDK ends the attempt."""
        self.raise_if_aborted()
        task = asyncio.ensure_future(action())
        end: asyncio.Future[None] = task.get_loop().create_future()

        def on_done(_: object) -> None:
            if not task.cancelled():
                # Without this, asyncio would log the failure of an action that was aborted.
                task.exception()
            if not end.done():
                end.set_result(None)

        task.add_done_callback(on_done)
        self._ends.append(end)
        try:
            # An eager task has begun already, and may have called `abort`.
            self.raise_if_aborted()
            await end
        finally:
            self._ends.remove(end)
            task.cancel()
        self.raise_if_aborted()
        if task.cancelled():
            # The SDK would take a `CancelledError` for the end of the attempt, and wait for ever.
            raise RuntimeError("The action of the step was cancelled by its own code")
        return task.result()


class InterruptedRunError(RuntimeError):
    """A timer of asyncio has cancelled the step, which ends its attempt."""


#: Each step has a set of its own, which holds the abort of its action while that runs.
running: contextvars.ContextVar[set[Abort]] = contextvars.ContextVar("stet running")


async def interruptible[T](action: Callable[[], Awaitable[T]]) -> T:
    """Runs a step's action so that `interrupt` can stop it."""
    aborts, abort = running.get(set()), Abort()
    aborts.add(abort)
    try:
        return await abort.run(action)
    finally:
        aborts.remove(abort)


def interrupt(scope: contextvars.Context) -> bool:
    """Makes the action of this scope's step fail. Returns false if it does not run."""
    aborts = scope.get(running) or ()
    remedy = "Instead of asyncio.timeout, give the step a timeout"
    for abort in aborts:
        abort.abort(InterruptedRunError(f"asyncio has cancelled the step. {remedy}"))
    return bool(aborts)
