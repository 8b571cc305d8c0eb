"""What surrounds a handler's function: its thread, the bound of its retries, and `on_failure`."""

import asyncio
import base64
import contextvars
import functools
import inspect
from annotationlib import Format
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import restate
from restate import TerminalError
from restate.serde import Serde

from . import _failures
from ._causes import with_causes
from ._context import Context, Features, host, rounds_of
from ._failures import FailureOptions, Failures
from ._json import encode
from ._rounds import terminal_cause
from ._running_steps import begin_plain_handler
from ._sdk_internals import fail_by_error, has_result, is_mock

AsyncHandler = Callable[..., Awaitable[object]]

#: The private handler that runs a job's `on_failure` has the job's name with this ending.
ON_FAILURE_SUFFIX = "_on_failure"
#: That handler names its job with this metadata.
FAILURE_OF_METADATA = "library.failure-of"
_JOB_FAILURE_MARK = "stet-job-failure"
#: Stet sends this header once the upgrade from 0.6.0 is finished.
_ENDS_JOBS_HEADER = "stet-failed-attempts"
_input = contextvars.ContextVar("stet input", default=b"")


@dataclass(frozen=True)
class Failure:
    """The terminal error with which a call has ended, as `on_failure` gets it."""

    message: str
    code: int
    invocation_id: str


@dataclass(frozen=True)
class Job:
    """A handler with the options that it has from itself and from its service."""

    service: str
    name: str
    function: AsyncHandler
    options: FailureOptions
    output_serde: Serde[Any]
    has_on_failure: bool
    has_context_managers: bool

    async def run(self, context: restate.Context, *given: object) -> object:
        async def start(extended: Context) -> object:
            try:
                return await self.function(extended, *given)
            except SystemExit as error:
                # This would end the event loop of all handlers.
                raise RuntimeError(f"The handler has raised {error!r}") from error

        if isinstance(context, Features) or is_mock(context):
            # A handler or a test calls this one as a function, and gets its exceptions.
            return await host(context, start)
        headers = context.request().attempt_headers
        if self.has_on_failure and not headers.keys() & {_ENDS_JOBS_HEADER, "stet-replay-check"}:
            # A send and a result are two writes, and a crash between them would repeat the job.
            remedy = 'After its upgrade, run "stet cluster finish-upgrade"'
            raise RuntimeError(f"on_failure needs Stet 0.7.0. {remedy}")
        failures = Failures(context, self.service, self.name, self.options)
        before = _failures.current.set(failures)
        try:
            result = await host(context, start)
            if self.options.keys() & {"retry", "on_error"}:
                self._require_sendable(result)
            self._prepare_end(context)
            return result
        except Exception as error:
            outcome = await self._fail(failures, error)
        finally:
            _failures.current.reset(before)
        raise outcome

    def _require_sendable(self, result: object) -> None:
        """The SDK would fail past the options, and each retry would repeat finished work."""
        try:
            self.output_serde.serialize(result)
        except Exception as error:
            if "retry" in self.options:
                raise TerminalError(f"The handler's result cannot be sent: {error}") from error
            raise

    async def _fail(self, failures: Failures, error: Exception) -> Exception:
        """Reports an error that has left the handler, and returns the one for the SDK."""
        rounds = rounds_of(failures.context)
        if rounds is None or rounds.loop.end is not None or _is_of_core(error):
            return error
        if (terminal := terminal_cause(error)) is not None:
            outcome: Exception = terminal
        elif self.has_context_managers and "retry" not in self.options:
            # One of them may make this error terminal by its class.
            outcome = error
        elif rounds.loop.is_replaying() and not self._ends_at_once(failures.context):
            # No outcome can be written now, so the call follows the retry policy of the server.
            outcome = with_causes(error)
        else:
            outcome = failures.bound(error)
        is_cancellation = rounds.cancellations > 0 and terminal and terminal.status_code == 409
        if not is_cancellation and not await _is_reported(failures, error):
            is_final = isinstance(outcome, TerminalError)
            await failures.report(error, None, failures.attempt, is_final)
        self._prepare_end(failures.context)
        return error if terminal else outcome

    def _ends_at_once(self, context: restate.Context) -> bool:
        is_job = "retry" in self.options or self.has_on_failure
        return is_job and _ENDS_JOBS_HEADER in context.request().attempt_headers

    def _prepare_end(self, context: restate.Context) -> None:
        """Acts only if the SDK writes a failure, which a context manager can always cause."""
        if self._ends_at_once(context) and (rounds := rounds_of(context)) is not None:
            is_due = self.has_on_failure and not rounds.cancellations
            _end_job(context, self.name + ON_FAILURE_SUFFIX if is_due else None)


def _end_job(context: restate.Context, on_failure: str | None) -> None:
    """Lets the terminal error end the job and start `on_failure` at once, also in a replay."""
    given = _input.get()

    def stack_of(failure: Any, encode_input: Callable[[bytes], bytes]) -> str:
        code, metadata = failure.code, [[key, value] for key, value in failure.metadata.items()]
        head: dict[str, object] = {"code": code, "metadata": metadata}
        text = ""
        if on_failure is not None:
            data = encode_input(_failed_job(context, given, failure.message, code))
            text, is_base64 = _as_text(data)
            head |= {"onFailure": on_failure, "isBase64": is_base64}
        return f"{_JOB_FAILURE_MARK}\n{encode(head).decode()}\n{text}"

    fail_by_error(context, stack_of)


def _failed_job(context: restate.Context, given: bytes, message: str, code: int) -> bytes:
    """`on_failure` is a call of its own, since each of its steps would replay the job."""
    text, is_base64 = _as_text(given)
    failure = {"message": message, "code": code, "invocationId": context.request().id}
    return encode({"inputBase64" if is_base64 else "input": text, "failure": failure})


def _as_text(data: bytes) -> tuple[str, bool]:
    try:
        return data.decode(), False
    except UnicodeDecodeError:
        return base64.b64encode(data).decode(), True


def _is_of_core(error: Exception) -> bool:
    """The SDK's core raises this when it has failed the attempt, as for a journal mismatch."""
    return type(error).__name__ == "VMException"


async def _is_reported(failures: Failures, error: Exception) -> bool:
    if not isinstance(error, TerminalError):
        return False
    ends = await asyncio.gather(*filter(has_result, failures.runs), return_exceptions=True)
    return any(error is each for each in (*failures.reported, *ends))


class KeptInput(Serde[Any]):
    """Keeps the bytes of a job's input for `on_failure`, since the job may change its value."""

    def __init__(self, serde: Serde[Any]) -> None:
        self._serde = serde

    def serialize(self, obj: Any) -> bytes:
        return self._serde.serialize(obj)

    def deserialize(self, buf: bytes) -> Any:
        _input.set(bytes(buf))
        return self._serde.deserialize(buf)


def failure_handler(
    function: Any, read: Callable[[bytes], object], owner: str, seconds_max: float
) -> AsyncHandler:
    """Returns the handler that takes what `Job` sends, and calls the option `on_failure`."""
    try:
        inspect.signature(function, annotation_format=Format.STRING).bind("ctx", "input", "failure")
    except TypeError:
        problem = "on_failure must be a function of a context, the input and the failure"
        raise TypeError(f"{owner}: {problem}") from None

    async def handler(context: Context, sent: Any) -> None:
        data = sent["input"].encode() if "input" in sent else base64.b64decode(sent["inputBase64"])
        it = sent["failure"]
        given = read(data), Failure(it["message"], it["code"], it["invocationId"])

        def plain() -> None:
            begin_plain_handler(seconds_max)
            # The result is not recorded, so it may be a row of an ORM.
            result = function(_PlainContext(context), *given)
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("on_failure has returned a coroutine. Define it with async def")

        if inspect.iscoroutinefunction(function):
            await function(context, *given)
        else:
            await context.step("on_failure", plain)

    return handler


def as_one_step(
    function: Callable[..., object], name: str, owner: str, seconds_max: float
) -> AsyncHandler:
    """Makes a handler of a plain function. No replay runs that again once it has returned."""
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{owner} cannot be a generator")
    signature = inspect.signature(function, eval_str=True)
    first = next(iter(signature.parameters.values()), None)
    # A task of another queue has its input in this place, and would get the context instead.
    if first is None or not (
        first.name.lstrip("_") in ("", "ctx", "context")
        or restate.Context in getattr(first.annotation, "__mro__", ())
    ):
        raise TypeError(f"{owner} needs a first parameter ctx: stet.Context, before its input")

    def work(*given: object) -> Any:
        begin_plain_handler(seconds_max)
        return function(*given)

    # Without an annotation, the result only has to be JSON, since no further code reads it.
    if signature.return_annotation is not signature.empty:
        work.__annotations__["return"] = signature.return_annotation

    @functools.wraps(function)
    async def handler(context: Context, *given: object) -> object:
        return await context.step(name, work, _PlainContext(context), *given)

    return handler


def still_plain(function: Callable[..., object], handler: AsyncHandler) -> Callable[..., object]:
    """Lets plain code call a plain handler. It would never await a coroutine."""

    @functools.wraps(handler)
    def call(context: object, *given: object) -> object:
        is_async = isinstance(context, Features | restate.Context)
        return (handler if is_async else function)(context, *given)

    return call


class _PlainContext:
    """Refuses what a plain function could not await, and what would thus silently do nothing."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def __getattr__(self, name: str) -> object:
        if name in ("request", "key", "tenant"):
            return getattr(self._context, name)
        raise AttributeError(
            f"A handler with a plain def is one step, and has no context.{name}. "
            "Define it with async def, and move its blocking code into context.step"
        )
