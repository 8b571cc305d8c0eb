"""The one loop in which an attempt waits for all futures of its context."""

from __future__ import annotations

import asyncio
import collections
import contextlib
import contextvars
import itertools
import logging
import re
import threading
import time
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from typing import Any, Literal, Protocol, TypeVar

import restate

from . import _tasks
from ._branches import Branch, Branches
from ._operation import cancellation
from ._sdk_internals import Retry, Sdk

T = TypeVar("T")

#: A handler rests when none of its tasks has run for this many passes of the event loop. Each
#: level of nested gathers takes two. The count does not depend on load or time.
_QUIET_PASSES = 32
#: A retry waits this long for the actions beside it, since one of them may wait for that retry.
_HOLD_SECONDS_MAX = 60.0
_UNBILLED = re.compile(r" stet\.unbilled=\S+")
_BUSY = re.compile(r"PROVIDER_BUSY: (?:.* retry-after-ms=(\d+))?")
_FOREIGN_AWAIT = (
    "The handler used its context after it had awaited a timer, a request or the like, while it "
    "still awaited a step, a call or a sleep. A replay could not repeat that order. Move that "
    "await into a step"
)
_FOREIGN_CANCEL = (
    "asyncio has cancelled a step, a call or a sleep at a time that a replay would not repeat. "
    "Instead of asyncio.timeout, give the step a timeout, or use restate.select with a sleep"
)
_RANDOM_ORDER = (
    "asyncio.as_completed starts the coroutines of a set or an iterator in random order, so in a "
    "replay a step could get the result of another. Give it a list"
)
_USE_IN_RUN = "The action of a run has used the context. A replay skips the action, and then fails"
_logger = logging.getLogger("stet.loop")


@dataclass(eq=False)
class Wait:
    handles: list[int]
    on_ready: Callable[[], object]
    on_cancel: Callable[[], object] = lambda: None
    needs_all: bool = False


@dataclass
class _Fault:
    """Why the loop takes no more results. It ends once the running actions are recorded."""

    #: This is None if the handler has failed by itself.
    error: Exception | None
    #: While this is true, the loop also waits for one result, so that the retry gets further.
    awaits_result: bool = False


@dataclass
class _Held:
    retry: Retry
    is_step: bool
    #: This is a time of the monotonic clock.
    until: float


class Owner(Protocol):
    #: True for the order of version 0.5.0.
    is_old_order: bool
    #: True while the library's code runs, and not the handler's.
    is_in_operation: bool

    def begin(self) -> bool:
        """Begins and stops operations as the handler has asked. Returns true if it can go on."""

    def cancel(self) -> None:
        """Is called before any future of the SDK learns of a cancellation."""


#: The loop and the kind of the run whose action has started the present code.
_action: contextvars.ContextVar[tuple[Loop, Literal["step", "run"]] | None]
_action = contextvars.ContextVar("stet action", default=None)


class Loop:
    """Gives a handler one result at a time, and lets it rest before it asks for the next.

    The core reads results in the journal's order, and stops at the first one that is awaited. So
    the journal alone decides what a handler sees when, and each replay repeats that.
    """

    def __init__(self, context: restate.Context, owner: Owner, is_hosted: bool) -> None:
        """`is_hosted` is true if the handler runs in a task whose parent waits for `closed`."""
        self._request = context.request()
        self._owner = owner
        self._is_hosted = is_hosted
        self._sdk = Sdk(context, self)
        self._thread = threading.get_ident()
        # Every second attempt does all that helps a handler with foreign awaits to its end. The
        # others fail early, so that people see the cause.
        attempt = int(self._request.attempt_headers.get("stet-attempt", 1))
        self._is_patient = owner.is_old_order or attempt % 2 == 0
        self.family = _tasks.Family(self._sdk.seed)
        self.root = Branch(Branches(self._request.id, self._fail))
        #: Completes when the loop has stopped. `end` then is the exception that ends the attempt.
        self.closed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.end: BaseException | None = None
        #: The handler may use its context in all states but `waiting`.
        self._state: Literal["idle", "delivering", "waiting"] = "delivering"
        self._activity = 0
        self._waits: dict[Wait, None] = {}
        self._ready: collections.deque[Wait] = collections.deque()
        #: The handler's tasks are suspended on these futures.
        self._suspended: dict[asyncio.Future[Any], None] = {}
        #: These tasks go on singly, in the order of their numbers, whenever the handler rests.
        self._turns: dict[int, asyncio.Future[None]] = {}
        self._numbers = itertools.count()
        self._decoding: asyncio.Future[None] | None = None
        #: A run moves from `_announced` through `_due` to `_running`.
        self._announced: dict[int, contextvars.Context] = {}
        self._due: dict[int, None] = {}
        self._running: set[int] = set()
        #: A failure that ends the attempt waits here, or the actions beside it would run again.
        self._retries: dict[int, _Held] = {}
        self._fault: _Fault | None = None
        self._has_warned = False
        _tasks.install_factory()
        self._sdk.spawn(self._run(), _scope_outside_handler())

    @property
    def action(self) -> Literal["step", "run"] | None:
        """Tells whether the present code belongs to an action of this attempt."""
        loop, kind = _action.get() or (None, None)
        if loop is self:
            return kind
        # The threads of a pool get no context variables, and only an action can wait for them.
        return None if threading.get_ident() == self._thread else "step"

    @property
    def is_halted(self) -> bool:
        return self._fault is not None or self.closed.done()

    @property
    def has_let_go(self) -> bool:
        is_outside = _tasks.family.get() is not self.family and self.action is None
        return self._is_hosted and self.closed.done() and self.end is None and is_outside

    def is_replaying(self) -> bool:
        return self._sdk.is_replaying()

    def halt(self) -> BaseException:
        """Returns the exception that stops code of the handler, which must write nothing more."""
        return asyncio.CancelledError() if self._is_hosted else self.end or self._sdk.attempt_end()

    def admits(self, is_one_way: bool = False, problem: str = _FOREIGN_AWAIT) -> bool:
        """Returns whether the handler may change what it has written or awaits.

        It may if a replay does that at the same point. Otherwise the attempt fails.
        """
        if self.is_halted:
            return False
        self._activity += 1
        self.root.attempt.has_strayed |= self._state != "delivering"
        if self.action is not None:
            self._warn(_USE_IN_RUN)
        elif self._state == "waiting":
            self._warn(problem)
            # What the handler awaits may depend on a write, and the plain SDK would make that too.
            awaited = {handle for wait in self._waits for handle in wait.handles}
            may_depend = self._owner.is_old_order or not awaited <= self._sdk.sleeps
            if self._is_patient and is_one_way and may_depend and not self._running:
                self._sdk.wake()
                return True
            self.stop(RuntimeError(problem), self._is_patient)
            return False
        elif _tasks.has_random_order():
            self._warn(_RANDOM_ORDER)
            if self._sdk.is_replaying():
                self.stop(RuntimeError(_RANDOM_ORDER))
                return False
        if self._state != "delivering":
            self._state = "delivering"
            self._sdk.wake()
        return True

    def add(self, wait: Wait) -> None:
        self._waits[wait] = None

    def awaits(self, wait: Wait | None) -> bool:
        return wait in self._waits

    def forget(self, wait: Wait | None) -> None:
        if wait is not None:
            self._waits.pop(wait, None)

    def keep(self, waits: Collection[Wait | None]) -> None:
        """Stops waiting for all others."""
        self._waits = {wait: None for wait in self._waits if wait in waits}
        self._sdk.wake()

    async def suspend(self, future: asyncio.Future[T], on_cancel: Callable[[bool], object]) -> T:
        """Suspends a task of the handler until the loop completes a future.

        Args:
            on_cancel: Is called if asyncio cancels the task, with whether a replay repeats that.
        """
        if self.closed.done():
            raise self.halt()
        number = next(self._numbers)
        self._suspended[future] = None
        try:
            return await future
        except asyncio.CancelledError:
            if not self.is_halted:
                on_cancel(self.admits(problem=_FOREIGN_CANCEL))
            # The order in which asyncio cancels tasks may be random, so they go on in their own.
            await self._take_turn(number)
            if self.closed.done() and not self._is_hosted:
                raise self.halt() from None
            raise
        finally:
            del self._suspended[future]
            self._sdk.note_replay()

    def stop(self, error: Exception | None, awaits_result: bool = False) -> None:
        """Takes no more results, and closes the loop once the running actions are recorded."""
        self._fault = self._fault or _Fault(error, awaits_result)
        self._sdk.wake()

    def close(self, end: BaseException | None = None) -> None:
        """Stops the loop at once, and all tasks that wait for it."""
        if self.closed.done():
            return
        self.end = end
        self.closed.set_result(None)
        if end is not None and not self._is_hosted:
            self._sdk.unwrap_end()
        self._sdk.wake()
        for turn in self._turns.values():
            turn.set_result(None)
        for future in self._suspended:
            if self._is_hosted or end is None:
                future.cancel()
            elif not future.done():
                future.set_exception(end)

    async def on_await(self, handles: list[int], needs_all: bool) -> None:
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        wait = Wait(
            handles,
            on_ready=lambda: None if future.done() else future.set_result(None),
            on_cancel=lambda: None if future.done() else future.set_exception(cancellation()),
            needs_all=needs_all,
        )
        if self.admits():
            self.add(wait)
        await self.suspend(future, lambda is_repeated: self.forget(wait if is_repeated else None))

    def on_write(self, is_one_way: bool) -> None:
        if not self.has_let_go and not self.admits(is_one_way):
            raise self.halt()

    def on_end(self) -> bool:
        if self._fault is None:
            self.close()
        return self.closed.done() and self.end is None

    def on_take(self) -> None:
        self._activity += 1

    def on_run(self, handle: int) -> None:
        scope = self._announced[handle] = _scope_outside_handler()
        scope.run(_action.set, (self, "step" if self._owner.is_in_operation else "run"))

    def on_retry(self, handle: int, retry: Retry) -> None:
        until = time.monotonic() + _HOLD_SECONDS_MAX
        self._retries[handle] = _Held(retry, self.action == "step", until)

    async def on_decode(self, decode: Callable[[], Awaitable[bytes]]) -> bytes:
        """A codec may await anything, so it works alone, and the loop waits for it."""
        if self.has_let_go:
            return await decode()
        self.admits()
        await self._take_turn(next(self._numbers))
        decoding = self._decoding = asyncio.get_running_loop().create_future()
        try:
            return await decode()
        finally:
            self._activity += 1
            self._decoding = None
            if not decoding.done():
                decoding.set_result(None)

    async def on_leave(self) -> None:
        if self._fault is not None:
            await asyncio.wait([self.closed])
        self.close()

    async def _take_turn(self, number: int) -> None:
        if self.closed.done():
            return
        turn = self._turns[number] = asyncio.get_running_loop().create_future()
        while not turn.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.shield(turn)

    async def _run(self) -> None:
        try:
            while not self.closed.done():
                if self._state == "delivering":
                    await self._deliver()
                elif not self._advance():
                    await self._wait()
        except BaseException as end:
            self.close(end)

    async def _deliver(self) -> None:
        """Lets the handler run until it rests, and begins the operations that it has awaited."""
        quiet = 0
        # The standard event loop lists what can run. With nothing there, more passes do nothing.
        runnable = getattr(asyncio.get_running_loop(), "_ready", True)
        while not self.is_halted:
            activity = self._activity + self.family.turns
            await (self._decoding or asyncio.sleep(0))
            quiet = quiet + 1 if activity == self._activity + self.family.turns else 0
            may_go_on = runnable or self._decoding
            if (may_go_on and quiet < _QUIET_PASSES) or self.is_halted:
                continue
            quiet = 0
            if self._turns:
                self._turns.pop(min(self._turns)).set_result(None)
            elif not self._owner.begin():
                break
        self._state = "waiting" if self._waits else "idle"

    def _advance(self) -> bool:
        """Gives the handler the next result or a cancellation. Returns false for neither."""
        fault = self._fault
        if fault is not None and not self._waits:
            fault.awaits_result = False
        if not self._waits or (fault is not None and not fault.awaits_result):
            return False
        while fault is None and self._ready:
            if (wait := self._ready.popleft()) in self._waits:
                self._state = "delivering"
                self.forget(wait)
                wait.on_ready()
                return True
        progress = self._sdk.progress(self._waits, self._due)
        if progress == "waiting":
            # The core may have read results past a cancellation that it has yet to report.
            return False
        if fault is not None:
            fault.awaits_result = False
        elif progress == "completed":
            self._ready.extend(wait for wait in self._waits if self._is_ready(wait))
        else:
            self._state = "delivering"
            before, self._waits = self._waits, {}
            self._owner.cancel()
            for wait in before:
                wait.on_cancel()
        return True

    def _is_ready(self, wait: Wait) -> bool:
        if not wait.needs_all:
            return any(map(self._sdk.is_completed, wait.handles))
        # The core forgets a result that another task takes, so the wait has to remember it.
        wait.handles = [it for it in wait.handles if not self._sdk.is_completed(it)]
        return not wait.handles

    async def _wait(self) -> None:
        awaited = {handle for wait in self._waits for handle in wait.handles}
        for handle in [it for it, held in self._retries.items() if held.is_step]:
            if handle not in awaited:
                # A step that was cancelled or has run out of time needs no retry.
                self._retries.pop(handle).retry.give_up()
        is_busy = not awaited.isdisjoint(self._running)
        first = next(iter(self._retries), None)
        left = None if first is None else self._retries[first].until - time.monotonic()
        if first is not None and (not is_busy or (left or 0) <= 0):
            # Stet hears of one failure, so that has the longest delay, and names all permits.
            chosen = max(self._retries, key=lambda it: _wait_of(self._retries[it].retry))
            retry = self._retries.pop(chosen).retry
            for held in self._retries.values():
                retry.failure.message += "".join(_UNBILLED.findall(held.retry.failure.message)[:1])
            retry.report()
            return
        if not is_busy and self._fault is not None and not self._fault.awaits_result:
            if self._fault.error is not None:
                self._fail(self._fault.error)
            self.close()
            return
        await self._sdk.flush()
        if self.closed.done():
            return
        for handle in [] if self._retries else [it for it in self._due if it in awaited]:
            del self._due[handle]
            self._running.add(handle)
            if handle not in self._announced:
                # The handler has made the run before it called `extend`.
                self.on_run(handle)
            self._sdk.spawn(self._perform(handle), self._announced.pop(handle))
        timer = left and asyncio.get_running_loop().call_later(left, self._sdk.wake)
        await self._sdk.next_event()
        if timer:
            timer.cancel()

    async def _perform(self, handle: int) -> None:
        self._sdk.note_replay()
        try:
            await self._sdk.take_action(handle)()
        finally:
            self._running.remove(handle)
            self._sdk.wake()

    def _fail(self, error: Exception) -> None:
        if not self.closed.done():
            self._sdk.report(error)
            self.close(self._sdk.attempt_end())

    def _warn(self, problem: str) -> None:
        """This logger lacks the SDK's filter, which drops the messages of a replay."""
        if not self._has_warned:
            _logger.warning("%s: %s", self._request.id, problem)
        self._has_warned = True


def _scope_outside_handler() -> contextvars.Context:
    """Copies the present context variables, for code whose tasks a replay does not repeat."""
    scope = contextvars.copy_context()
    scope.run(_tasks.family.set, None)
    return scope


def _wait_of(retry: Retry) -> int:
    """Returns the delay that a busy provider has asked for, and -1 for any other failure."""
    found = _BUSY.search(retry.failure.message)
    return -1 if found is None else int(found[1] or 0)
