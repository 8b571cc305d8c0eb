"""The steps that an attempt is running: their heartbeats, and their end when Stet asks for it."""

import asyncio
import contextvars
import functools
import logging
from collections.abc import Awaitable, Callable, Mapping
from datetime import timedelta
from time import monotonic
from typing import Any, NamedTuple

import restate

from ._abort import Abort
from ._http import Connection
from ._ingress_url import find_ingress_url
from ._operation import cancellation

_TOKEN_HEADER = "stet-heartbeat"
_NUMBER_HEADER = "stet-attempt"
#: A heartbeat repeats these headers of its attempt.
_HEADERS = (_TOKEN_HEADER, _NUMBER_HEADER, "x-restate-invocation-id")
#: This is below the five seconds that an attempt gets after even the shortest timeouts.
_INTERVAL_SECONDS = 2
_REQUEST_SECONDS_MAX = 4
#: These are the defaults of a node, which end a silent step of an async handler.
_TIMEOUTS = {"inactivity_timeout": timedelta(minutes=1), "abort_timeout": timedelta(minutes=10)}
_ENDLESS_WAIT = (
    "A plain function waits for a result through a client without a timeout. That keeps its "
    "thread, so many such waits would hang the process. Call through the context of an async def. "
    "Or give the client a timeout, and each call its own idempotency_key that a retry repeats, "
    "such as f'{ctx.request().id}:{item}'"
)
_logger = logging.getLogger("stet")


class _RunningSteps:
    """What the steps of one attempt share, for as long as one of them runs."""

    def __init__(self, context: restate.Context) -> None:
        self.headers = context.request().attempt_headers
        self.aborts: set[Abort] = set()
        self._loop = asyncio.get_running_loop()
        self._due_at = monotonic() + _INTERVAL_SECONDS
        self._connection: Connection | None = None
        self._sending: asyncio.Task[None] | None = None
        self._has_warned = False
        self._keeps_connection = True
        #: When a plain function has begun, or has last called `heartbeat`.
        self.progress_at = monotonic()

    def beat(self, keeps_connection: bool = True) -> None:
        """Any thread may call this. Nodes before version 0.6.0 send no token."""
        now = monotonic()
        if now >= self._due_at and _TOKEN_HEADER in self.headers:
            self._due_at = now + _INTERVAL_SECONDS
            self._keeps_connection = keeps_connection
            self._loop.call_soon_threadsafe(self._start_sending)

    def keep_beating(self, abort: Abort, seconds_max: float) -> None:
        """Any thread may call this. The heartbeats end with the run that has this `abort`."""
        if abort not in self.aborts:
            return
        loop = self._loop
        if monotonic() - self.progress_at > seconds_max:
            problem = (
                f"The job has timed out after {seconds_max:g} s. Its thread may still run, so it "
                "gets no retry. Let a long job call stet.heartbeat(), or raise its abort_timeout"
            )
            loop.call_soon_threadsafe(abort.abort, restate.TerminalError(problem))
            return
        self.beat()
        loop.call_soon_threadsafe(
            loop.call_later, _INTERVAL_SECONDS / 2, self.keep_beating, abort, seconds_max
        )

    def on_state(self, state: str | None) -> None:
        """Stops all steps if an answer says so, since the SDK waits for each of them."""
        for abort in self.aborts:
            if state == "cancelled":
                # A replay never reads this failure: the cancellation precedes it in the journal.
                abort.abort(cancellation())
            elif state == "ended":
                abort.abort(RuntimeError("The attempt has ended"))

    async def close(self) -> None:
        if self._sending is not None:
            self._sending.cancel()
            await asyncio.wait([self._sending])
        if self._connection is not None:
            await self._connection.close()

    def _start_sending(self) -> None:
        if self.aborts and (self._sending is None or self._sending.done()):
            self._sending = self._loop.create_task(self._send())

    async def _send(self) -> None:
        try:
            self.on_state(await self._post())
        except (OSError, TypeError) as error:
            if not self._has_warned:
                problem = (
                    "A heartbeat has failed, and the step times out unless a later one arrives"
                )
                _logger.warning("%s: %s", problem, error)
            self._has_warned = True

    async def _post(self) -> str:
        ingress = find_ingress_url(self.headers)
        self._connection = self._connection or Connection(ingress.url)
        headers = {name: self.headers[name] for name in _HEADERS if name in self.headers}
        if not self._keeps_connection:
            headers["connection"] = "close"
        try:
            async with asyncio.timeout(_REQUEST_SECONDS_MAX):
                answer = await self._connection.post("/stet.heartbeat", b"", headers)
            if answer.attempt_state is None:
                raise ConnectionError(f"status {answer.status}")
        except OSError as error:
            reason = str(error) or "no answer"
            raise ConnectionError(f"{ingress.url}: {reason}. {ingress.remedy}") from None
        return answer.attempt_state


class _Run(NamedTuple):
    steps: _RunningSteps
    abort: Abort
    failures: int


#: The steps of each attempt, under the id of its context.
_attempts: dict[int, _RunningSteps] = {}
#: Tasks, and the thread of a function that is not async, inherit this from their step.
_run: contextvars.ContextVar[_Run] = contextvars.ContextVar("stet step")
#: Only the thread of a handler with a plain `def` sets this.
_is_plain_handler = contextvars.ContextVar("stet plain handler", default=False)


async def run_as_step[T](
    context: restate.Context, abort: Abort, action: Callable[[], Awaitable[T]], failures: int
) -> T:
    """Runs an action once, and lets it use `heartbeat` and `attempt`.

    Args:
        failures: The step's failures in the journal, which Stet does not count as attempts.
    """
    steps = _attempts.get(id(context)) or _attempts.setdefault(id(context), _RunningSteps(context))
    steps.aborts.add(abort)
    before = _run.set(_Run(steps, abort, failures))
    try:
        return await abort.run(action)
    finally:
        _run.reset(before)
        abort.abort(RuntimeError("This run of the step has ended"))
        steps.aborts.remove(abort)
        if not steps.aborts:
            del _attempts[id(context)]
            await steps.close()


def heartbeat() -> None:
    """Tells Stet that the current step still works, which starts its timeouts anew.

    Call it as often as you make progress: it sends at most one request in two seconds, and does not
    wait. It raises once the step has ended or is cancelled, which stops a function in a thread.
    """
    run = _current("stet.heartbeat")
    run.abort.raise_if_aborted()
    run.steps.progress_at = monotonic()
    run.steps.beat()


def time_limit_of(options: Mapping[str, Any]) -> float:
    """Returns for how many seconds a handler with these options may show no progress."""
    return sum((options.get(name) or usual).total_seconds() for name, usual in _TIMEOUTS.items())


def begin_plain_handler(seconds_max: float) -> None:
    """Sends heartbeats, and fails the step for good after this time without progress.

    The timeout of a node cannot stop a thread, so it would start the same work beside it.
    """
    if (run := _run.get(None)) is not None:
        _is_plain_handler.set(True)
        run.steps.progress_at = monotonic()
        run.steps.keep_beating(run.abort, seconds_max)


def check_endless_wait(blocks: bool) -> None:
    """Refuses a wait without a timeout in a plain handler, and warns of a blocking one in a step.

    Steps of version 0.6.0 could wait like that, so they still may.
    """
    if _is_plain_handler.get():
        raise restate.TerminalError(_ENDLESS_WAIT)
    if blocks and _run.get(None) is not None:
        _warn_of_endless_wait()


@functools.cache
def _warn_of_endless_wait() -> None:
    _logger.warning(_ENDLESS_WAIT)


def beat_while_queued() -> None:
    """Thousands of steps may wait for a thread, so none of them keeps a socket open."""
    if (run := _run.get(None)) is not None:
        run.steps.beat(keeps_connection=False)


def attempt() -> int:
    """Returns 1 in the first run of the current step, and a higher number in a retry."""
    run = _current("stet.attempt")
    return int(run.steps.headers.get(_NUMBER_HEADER, 1)) + run.failures


def failure_count() -> int:
    """Returns the number of the current step's failures that the journal has."""
    return _current("A draft").failures


def state_listener() -> Callable[[str | None], None]:
    """Returns the function that takes what the answer to an append says about the attempt."""
    return _current("A draft").steps.on_state


def _current(use: str) -> _Run:
    run = _run.get(None)
    if run is None:
        raise TypeError(
            f"{use} works only inside the function of context.step or stream.run. "
            "Start a thread of your own with asyncio.to_thread, which passes the step on"
        )
    return run
