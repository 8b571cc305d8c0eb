"""The options `retry`, `on_error` and `around_step`, as the code of one attempt applies them."""

import asyncio
import contextlib
import contextvars
import functools
import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, TypedDict

import restate
from restate import RestateDurableFuture, TerminalError
from restate.exceptions import RetryableError
from restate.serde import Serde

from . import _tasks, _threads
from ._causes import describe, in_place_of, with_causes
from ._durations import print_duration
from ._options import names_options

HAS_RUN = ". The step has run, and is not retried. Return plain data, such as an id or nothing"
_INTERVAL_MAX = timedelta(minutes=10)
_HOOK_SECONDS_MAX = 5
#: An event loop holds its tasks only weakly.
_hooks: set[asyncio.Task[None]] = set()
_logger = logging.getLogger("stet")


@names_options()
@dataclass(frozen=True, kw_only=True)
class Retry:
    """Bounds the attempts of each step of a handler, and those of its own code.

    After the last one, the step raises a `TerminalError`, or the call fails.
    """

    max_attempts: int
    initial_interval: timedelta = timedelta(seconds=15)
    """The delay before the second attempt. Each later one doubles."""
    max_interval: timedelta | None = None
    """The default is ten minutes, or the first delay if that is longer."""

    def __post_init__(self) -> None:
        if type(self.max_attempts) is not int or self.max_attempts < 1:
            raise TypeError("max_attempts must be a whole number from 1")
        print_duration(self.initial_interval or timedelta(), "initial_interval")
        print_duration(self.max_interval, "max_interval")


@dataclass(frozen=True)
class StepInfo:
    """The step that `around_step` surrounds."""

    invocation_id: str
    service: str
    handler: str
    step: str


@dataclass(frozen=True)
class ErrorInfo:
    """Where the exception that `on_error` gets was raised."""

    invocation_id: str
    service: str
    handler: str
    step: str | None
    """This is None for the handler's own code."""
    attempt: int
    is_final: bool
    """True if no retry follows. The handler may still catch the failure of a step."""


class FailureOptions(TypedDict, total=False):
    """A handler's value replaces that of its service."""

    retry: Retry
    on_error: Callable[[Exception, ErrorInfo], object]
    """Gets the exception of each failed attempt. It may be async, and cannot use the context."""
    around_step: Callable[[StepInfo], _threads.Manager]
    """Returns a context manager for each run of a step, such as a database session."""


@dataclass
class Failures:
    """Decides what the errors of one attempt become, and reports each of them once."""

    context: restate.Context
    service: str = ""
    handler: str = ""
    options: FailureOptions = field(default_factory=FailureOptions)
    #: The handler has got these from its steps, which have reported the original exceptions.
    reported: list[BaseException] = field(default_factory=list)
    #: The same holds for the failures of these runs of the SDK.
    runs: list[RestateDurableFuture[Any]] = field(default_factory=list)
    #: This is true once a step has ended in this attempt. Stet then counts failures anew.
    has_advanced: bool = False

    def step_defaults(self, initial: timedelta | None) -> dict[str, Any]:
        """Returns the retry options of a step that may have a first delay of its own."""
        if (retry := self.options.get("retry")) is None:
            return {}
        longest = retry.max_interval or max(_INTERVAL_MAX, initial or retry.initial_interval)
        return {
            "max_attempts": retry.max_attempts,
            "initial_retry_interval": retry.initial_interval,
            "max_retry_interval": longest,
        }

    @property
    def attempt(self) -> int:
        """Under `retry`, only the handler's own failures count, unless the node is of 0.6.0."""
        headers = self.context.request().attempt_headers
        if "retry" in self.options and self.has_advanced:
            return 1
        if "retry" in self.options and "stet-failed-attempts" in headers:
            return int(headers["stet-failed-attempts"]) + 1
        return int(headers.get("stet-attempt", 1))

    def bound(self, error: Exception) -> Exception:
        """Returns what to raise for an error that the journal does not count."""
        if (retry := self.options.get("retry")) is None:
            return with_causes(error)
        if self.attempt >= retry.max_attempts:
            return in_place_of(error, TerminalError(describe(error)))
        # Stet counts only a failure that names its delay as the handler's own.
        delay = error.retry_after if isinstance(error, RetryableError) else None
        if delay is None:
            delay = interval(self.step_defaults(None), self.attempt - 1)
        return in_place_of(error, RetryableError(describe(error), retry_after=delay))

    async def call(self, step: str, function: Callable[[], object]) -> object:
        """Runs a step's function once."""
        manager: Callable[[], _threads.Manager] = contextlib.nullcontext
        if (around := self.options.get("around_step")) is not None:
            info = StepInfo(self.context.request().id, self.service, self.handler, step)
            manager = functools.partial(around, info)
        result = await _threads.call_function(function, manager)
        self.has_advanced = True
        return result

    async def call_in_run(
        self,
        step: str,
        function: Callable[[], object],
        has_own_retries: bool = False,
        serde: Serde[Any] | None = None,
    ) -> object:
        """Runs the function of a plain `run`, which the SDK retries by ending the attempt."""
        try:
            result = await self.call(step, function)
            if serde is not None and "retry" in self.options:
                _require_recordable(step, serde, result)
            return result
        except TerminalError as error:
            await self.report(error, step, self.attempt, is_final=True)
            self.has_advanced = True
            raise
        except Exception as error:
            outcome = with_causes(error) if has_own_retries else self.bound(error)
            await self.report(error, step, self.attempt, isinstance(outcome, TerminalError))
        self.has_advanced |= isinstance(outcome, TerminalError)
        raise outcome

    async def report(
        self, error: Exception, step: str | None, attempt: int, is_final: bool
    ) -> None:
        """Logs a failure, and gives it to `on_error`.

        It logs a warning, since error trackers would make a second event of a logged error.
        """
        request = self.context.request()
        if "stet-replay-check" in request.attempt_headers:
            return
        # The SDK logs a handler's unbounded errors, and a terminal one is the handler's answer.
        if step is not None or ("retry" in self.options and not isinstance(error, TerminalError)):
            subject = "The handler" if step is None else f'The step "{step}"'
            place = f"{self.service}/{self.handler} {request.id}".lstrip("/ ")
            text = "%s: %s has failed in attempt %d" + (", which was its last" if is_final else "")
            _logger.warning(text, place, subject, attempt, exc_info=error)
        if (hook := self.options.get("on_error")) is not None:
            info = ErrorInfo(request.id, self.service, self.handler, step, attempt, is_final)
            scope = contextvars.copy_context()
            # A report must not wait behind steps for a thread.
            scope.run(_threads.pool.set, None)
            scope.run(_tasks.family.set, None)
            task = scope.run(asyncio.create_task, _call_hook(functools.partial(hook, error, info)))
            _hooks.add(task)
            task.add_done_callback(_hooks.discard)
            await asyncio.wait([task], timeout=_HOOK_SECONDS_MAX)


#: A handler of the library sets this, and its steps inherit it.
current = contextvars.ContextVar[Failures | None]("stet failures", default=None)


def failures_of(context: restate.Context) -> Failures:
    """A plain handler of the SDK has none of the options."""
    return current.get() or Failures(context)


def interval(retries: Any, earlier_retries: int) -> timedelta:
    """Returns the delay by a step's retry options. The defaults are those of the SDK's `run`."""
    delay: timedelta = retries.get("initial_retry_interval", timedelta(milliseconds=50))
    longest: timedelta = retries.get("max_retry_interval", timedelta(seconds=10))
    with contextlib.suppress(OverflowError):
        delay *= retries.get("retry_interval_factor", 2) ** earlier_retries
        return min(delay, longest)
    return longest


def _require_recordable(step: str, serde: Serde[Any], result: object) -> None:
    """The SDK would repeat the function, beyond its bound, for a result that it cannot write."""
    try:
        serde.serialize(result)
    except Exception as error:
        problem = f'The result of the step "{step}" cannot be recorded: {error}'
        raise TerminalError(problem + HAS_RUN) from error


async def _call_hook(hook: Callable[[], object]) -> None:
    try:
        await _threads.call_function(hook)
    except Exception:
        _logger.exception("The option on_error has failed")
