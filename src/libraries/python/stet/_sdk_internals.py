"""Everything that the library uses of the SDK's private parts. No other file may use one.

The SDK waits for each future in a loop of its own, and two of those fail side by side. So `Sdk`
replaces that method on one context, and shows the writes of its journal to a listener.
"""

import asyncio
import contextlib
import contextvars
import dataclasses
import functools
import importlib
import logging
import re
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable, Iterable
from types import SimpleNamespace
from typing import Any, Literal, NamedTuple, Protocol

import restate
from restate import RestateDurableFuture

from ._causes import recordable

#: The tests run with this version. `_sdk_check.py` tries any other when a process starts.
SDK_VERSION = "1.5.5"

_CONTEXT_METHODS = ("create_poll_or_cancel_coroutine", "take_and_send_output", "leave")
_CORE_METHODS = (
    "do_progress is_completed is_replaying take_notification notify_input notify_input_closed "
    "notify_error sys_run sys_end propose_run_completion_failure propose_run_completion_transient "
    "propose_run_completion_transient_with_delay_override sys_sleep sys_write_output_failure"
)
_CORE_CLASSES = (
    "SingleUnresolvedFuture FirstCompletedUnresolvedFuture AllCompletedUnresolvedFuture "
    "Suspended DoProgressAnyCompleted DoProgressCancelSignalReceived DoProgressExecuteRun "
    "DoProgressWaitExternalProgress"
)
_MODULE_MEMBERS = {
    "server_context": [
        *(f"ServerInvocationContext.{name}" for name in _CONTEXT_METHODS),
        "ServerDurableFuture.is_completed",
        "DisconnectedException",
        "update_restate_context_is_replaying",
    ],
    "vm": [*_CORE_CLASSES.split(), *(f"VMWrapper.{name}" for name in _CORE_METHODS.split())],
    "exceptions": ["SdkInternalException", "SuspendedException"],
}
_CONTEXT_MEMBERS = (
    *_CONTEXT_METHODS,
    *("vm.do_progress", "run_coros_to_execute.pop", "tasks.add", "receive._queue.put_nowait"),
    *("journal_codec", "extension_data", "invocation.random_seed", "receive._queue.empty"),
)
#: These writes give the handler nothing to await.
_ONE_WAY = re.compile("sys_(set_state|clear_|send|resolve_|reject_|cancel)")
_CODE_MAX = 65_535
_WAKE = {"type": "restate.run_completed", "data": None}
_logger = logging.getLogger("stet")


class Retry(NamedTuple):
    """The failure of a run, which may end the attempt."""

    #: The SDK's failure, whose `message` may still be changed.
    failure: Any
    report: Callable[[], object]
    #: Records the failure as terminal instead.
    give_up: Callable[[], object]


class Awaited(Protocol):
    #: These results are still missing.
    handles: list[int]
    #: False if the first of them is enough.
    needs_all: bool


class Listener(Protocol):
    """What the SDK does with a context, as far as the loop has to know."""

    @property
    def has_let_go(self) -> bool:
        """True if the present code runs after the handler, and uses the SDK as it is."""

    async def on_await(self, handles: list[int], needs_all: bool) -> None: ...

    def on_write(self, is_one_way: bool) -> None:
        """Raises if the handler may not write."""

    def on_end(self) -> bool:
        """Returns false if the SDK may not write the handler's outcome."""

    def on_take(self) -> None: ...

    def on_run(self, handle: int) -> None:
        """The handler has announced a run whose result the journal lacks."""

    def on_retry(self, handle: int, retry: Retry) -> None: ...

    async def on_decode(self, decode: Callable[[], Awaitable[bytes]]) -> bytes:
        """A journal codec has to decode a result, which may take any time."""

    async def on_leave(self) -> None:
        """The SDK ends its response when this returns."""


@functools.cache
def require_known_sdk() -> SimpleNamespace:
    """Returns the SDK's private modules, if they have all members that the library uses."""
    modules = SimpleNamespace()
    for name, paths in _MODULE_MEMBERS.items():
        with contextlib.suppress(ImportError):
            setattr(modules, name, importlib.import_module(f"restate.{name}"))
        _require_members(modules, [f"{name}.{path}" for path in paths])
    return modules


def is_mock(context: object) -> bool:
    """Returns true for a test's stand-in, whose `__class__` may pretend to be the SDK's."""
    sdk = require_known_sdk()
    real = (sdk.server_context.ServerInvocationContext, sdk.vm.VMWrapper, _WatchedCore)
    return not any(issubclass(type(it), real) for it in (context, getattr(context, "vm", None)))


class Sdk:
    """Takes a context over. Raises a `TypeError` unless it is that of a supported SDK."""

    def __init__(self, given: restate.Context, listener: Listener) -> None:
        self._modules = require_known_sdk()
        _require_members(given, _CONTEXT_MEMBERS)
        context: Any = given
        self._context, self._core = context, context.vm
        self._event_loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        #: A number that differs between calls, and that each replay repeats.
        self.seed: int = context.invocation.random_seed
        poll, leave = context.create_poll_or_cancel_coroutine, context.leave

        async def wait(future: Any) -> None:
            if listener.has_let_go:
                await poll(future)
                return
            handles = [each.handle for each in getattr(future, "children", [future])]
            needs_all = isinstance(future, self._modules.vm.AllCompletedUnresolvedFuture)
            await listener.on_await(handles, needs_all)

        async def leave_later() -> None:
            await listener.on_leave()
            await leave()

        context.create_poll_or_cancel_coroutine, context.leave = wait, leave_later
        context.vm = _WatchedCore(self._core, listener)
        #: The handles of the handler's sleeps.
        self.sleeps: set[int] = context.vm.sleeps
        if (codec := context.journal_codec) is not None:
            context.journal_codec = SimpleNamespace(
                encode=codec.encode,
                decode=lambda data: listener.on_decode(lambda: codec.decode(data)),
            )

    def progress(
        self, waits: Iterable[Awaited], runs: dict[int, None]
    ) -> Literal["completed", "cancelled", "waiting"]:
        """Reads the journal up to the first result that is awaited. It lists the runs to start.

        It raises what ends the attempt, such as the SDK's exception for a suspension.
        """
        vm = self._modules.vm
        parts = []
        for wait in waits:
            leaves = [vm.SingleUnresolvedFuture(handle) for handle in wait.handles]
            parts += [vm.AllCompletedUnresolvedFuture(leaves)] if wait.needs_all else leaves
        future = parts[0] if len(parts) == 1 else vm.FirstCompletedUnresolvedFuture(parts)
        while isinstance(answer := self._core.do_progress(future), vm.DoProgressExecuteRun):
            runs[answer.handle] = None
        if isinstance(answer, vm.DoProgressAnyCompleted):
            return "completed"
        if isinstance(answer, vm.DoProgressCancelSignalReceived):
            return "cancelled"
        if isinstance(answer, vm.DoProgressWaitExternalProgress):
            return "waiting"
        if isinstance(answer, vm.Suspended):
            raise self._modules.exceptions.SuspendedException
        if not isinstance(answer, Exception):
            raise unknown_sdk(f"its core answers {answer!r}")
        _logger.error("The attempt has failed: %s", answer)
        raise self.attempt_end() from answer

    def is_completed(self, handle: int) -> bool:
        return bool(self._core.is_completed(handle))

    def is_replaying(self) -> bool:
        return bool(self._core.is_replaying())

    def note_replay(self) -> None:
        """The SDK notes in a context variable whether it replays, and its logger reads that."""
        self._modules.server_context.update_restate_context_is_replaying(self._core)

    def take_action(self, handle: int) -> Callable[[], Awaitable[None]]:
        """Returns the function that performs a run, and proposes its outcome."""
        action: Callable[[], Awaitable[None]] = self._context.run_coros_to_execute.pop(handle)
        return action

    def spawn(self, work: Awaitable[None], scope: contextvars.Context) -> None:
        """Starts a task that the SDK cancels when the attempt has ended."""
        self._context.tasks.add(scope.run(asyncio.ensure_future, work))

    async def flush(self) -> None:
        await self._context.take_and_send_output()

    async def next_event(self) -> None:
        """Returns when input has arrived, or `wake` was called."""
        event = await self._context.receive()
        if event.get("type") == "http.disconnect":
            raise self._modules.server_context.DisconnectedException
        if event.get("body"):
            self._core.notify_input(event["body"])
        if event.get("type") != _WAKE["type"] and not event.get("more_body"):
            self._core.notify_input_closed()

    def wake(self) -> None:
        """Any thread may call this. Only another thread needs a system call to wake asyncio."""
        if threading.get_ident() == self._thread:
            self._event_loop.call_soon(self._queue_wake)
        else:
            self._event_loop.call_soon_threadsafe(self._queue_wake)

    def _queue_wake(self) -> None:
        # Any event makes the loop look at all its waits, so one is enough.
        if (queue := self._context.receive._queue).empty():
            queue.put_nowait(_WAKE)

    def report(self, error: Exception) -> None:
        """Fails the attempt."""
        self._core.notify_error(repr(error), "".join(traceback.format_exception(error)))

    def unwrap_end(self) -> None:
        """Keeps the end of an attempt from leaving the handler inside the error of a `TaskGroup`.

        The SDK does not know such a group, and the server would drop all calls of the connection.
        """

        def close() -> None:
            if isinstance(sys.exception(), BaseExceptionGroup):
                raise self.attempt_end()

        # The SDK closes these values when the handler has ended, and this one comes last.
        self._context.extension_data["stet"] = SimpleNamespace(__close__=close)

    def attempt_end(self) -> BaseException:
        """Returns the exception that leaves a handler whose outcome the core has already."""
        end: BaseException = self._modules.exceptions.SdkInternalException()
        return end


def named_call(
    context: restate.Context, service: str, handler: str, body: bytes, key: str | None, name: str
) -> restate.RestateDurableCallFuture[bytes]:
    """Calls with an idempotency key, and with an entry's name, which the SDK's interface lacks."""
    options: dict[str, Any] = {"idempotency_key": key, "entry_name": name}
    return context.generic_call(service, handler, body, **options)


def handle_of(future: RestateDurableFuture[Any]) -> int:
    return int(future.handle)  # type: ignore[attr-defined]


def has_result(future: RestateDurableFuture[Any]) -> bool:
    return bool(future.is_completed())  # type: ignore[attr-defined]


def fail_by_error(context: Any, stack_of: Callable[[Any, Callable[[bytes], bytes]], str]) -> None:
    """Makes the SDK write a failed result as one Error message.

    Args:
        stack_of: Returns its stack trace, from the SDK's failure and the encoder of inputs.
    """
    core, codec = context.vm, context.journal_codec

    def write(failure: Any) -> None:
        failure = _recordable_failure(failure)
        core.sys_end = lambda: None
        core.notify_error(failure.message, stack_of(failure, codec.encode if codec else bytes))

    core.sys_write_output_failure = write


def _recordable_failure(failure: Any) -> Any:
    """An error may have another protocol's code, such as -32602, which the core refuses."""
    is_code = isinstance(failure.code, int) and 0 <= failure.code <= _CODE_MAX
    metadata = {str(key): str(value) for key, value in (failure.metadata or {}).items()}
    return dataclasses.replace(failure, code=failure.code if is_code else 500, metadata=metadata)


class _WatchedCore:
    """Stands in for the core of one context."""

    def __init__(self, core: Any, listener: Listener) -> None:
        self._core = core
        self._listener = listener
        self.sleeps: set[int] = set()

    def __getattr__(self, name: str) -> object:
        member = getattr(self._core, name)
        if name in ("sys_end", "notify_error") or name.startswith("sys_write_output"):
            member = functools.partial(self._end, member)
        elif name.startswith("sys_") or name == "attach_invocation":
            member = functools.partial(self._write, name, member)
        elif name.startswith("propose_run_completion_transient"):
            member = functools.partial(self._retry, member)
        elif not callable(member):
            return member
        setattr(self, name, member)
        return member

    def sys_run(self, name: str) -> object:
        self._listener.on_write(False)
        run = self._core.sys_run(name)
        if not run.replayed:
            self._listener.on_run(run.handle)
        return run

    def sys_write_output_failure(self, failure: Any) -> None:
        self._end(self._core.sys_write_output_failure, _recordable_failure(failure))

    def propose_run_completion_failure(self, handle: int, failure: Any) -> None:
        self._core.propose_run_completion_failure(handle, _recordable_failure(failure))

    def take_notification(self, handle: int) -> object:
        self._listener.on_take()
        return self._core.take_notification(handle)

    def _write(self, name: str, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        self._listener.on_write(bool(_ONE_WAY.match(name)))
        result = method(*args, **options)
        if name == "sys_sleep":
            self.sleeps.add(result)
        return result

    def _end(self, method: Callable[..., object], /, *args: Any, **options: Any) -> None:
        if self._listener.on_end():
            method(*(recordable(it) if isinstance(it, str) else it for it in args), **options)

    def _retry(self, method: Callable[..., object], /, *args: Any, **options: Any) -> None:
        # The core makes the failure of an only attempt terminal. It has two places for the bound.
        bound = options.get("max_retry_attempts_override")
        if getattr(options.get("config"), "max_attempts", bound) == 1 or self._listener.has_let_go:
            method(*args, **options)
            return
        handle, failure = args[0], options.get("failure") or args[1]
        report = functools.partial(_report_retry, method, *args, **options)
        give_up = functools.partial(self._core.propose_run_completion_failure, handle, failure)
        self._listener.on_retry(handle, Retry(failure, report, give_up))


def _report_retry(method: Callable[..., object], /, *args: Any, **options: Any) -> None:
    """The core raises if it ends the attempt, and no `except Exception` may catch that."""
    try:
        method(*args, **options)
    except Exception as error:
        _logger.warning("The attempt has failed: %s", error)
        raise require_known_sdk().exceptions.SdkInternalException() from error


def _require_members(owner: object, paths: Iterable[str]) -> None:
    for path in paths:
        try:
            functools.reduce(getattr, path.split("."), owner)
        except AttributeError:
            raise unknown_sdk(f"it has no {path}") from None


def unknown_sdk(problem: str) -> TypeError:
    return TypeError(
        f"stet-library does not know this version of restate-sdk: {problem}. "
        f"Install version {SDK_VERSION}, or update stet-library"
    )
