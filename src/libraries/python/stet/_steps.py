"""Steps that may have a limit, and that back off when their provider is busy."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any, Generic, TypeVar

import restate
from restate import RunOptions, TerminalError

from ._abort import Abort
from ._json import read, to_json
from ._limit import Unit
from ._permits import PERMIT_OPTIONS, PermitOptions
from ._provider_errors import backing_off
from ._readable import require_readable
from ._scheduler import Operation, wait
from ._serde import TypedSerde, checked_json

T = TypeVar("T")


class StepOptions(PermitOptions[T, Unit], Generic[T, Unit], total=False):
    """The options of a permit, and those of the SDK's `RunOptions` for retries."""

    max_attempts: int
    max_duration: timedelta
    initial_retry_interval: timedelta
    max_retry_interval: timedelta
    retry_interval_factor: float


def run_options_of(options: StepOptions[Any, Any]) -> RunOptions[Any]:
    retries: dict[str, Any] = {
        it: value for it, value in options.items() if it not in PERMIT_OPTIONS
    }
    for unknown in sorted(retries.keys() - StepOptions.__annotations__.keys()):
        raise TypeError(f'A step has no option "{unknown}"')
    return RunOptions(serde=TypedSerde(), **retries)


class Action:
    """The function of a step. Its return annotation says how to read the recorded result."""

    def __init__(
        self, name: str, function: Callable[..., object], args: tuple[object, ...]
    ) -> None:
        self.name = name
        self._function = function
        self._args = args
        self._hint = _result_type_of(function)
        require_readable(self._hint, f'The result of the step "{name}"')

    async def perform(self, *first: object) -> object:
        """Runs the function, and returns its result as JSON."""
        with backing_off():
            result = await call_function(self._function, *first, *self._args)
        owner = f'The result of the step "{self.name}"'
        try:
            if self._hint is inspect.Signature.empty and to_json(result) != result:
                raise TypeError("its function needs a return annotation, which a lambda lacks")
        except (TypeError, ValueError) as error:
            raise TerminalError(f"{owner} cannot be recorded: {error}") from error
        return recordable(self._hint, result, owner)

    def read(self, data: object) -> Any:
        return read(self._hint, data)


def recordable(hint: object, value: object, owner: str) -> object:
    """Checks a value inside a step. The error is terminal, since a retry would only pay again."""
    try:
        return checked_json(hint, value, owner)
    except TypeError as error:
        raise TerminalError(str(error)) from error


def _result_type_of(function: Callable[..., object]) -> object:
    if isinstance(function, type):
        return function
    try:
        hint = inspect.signature(function).return_annotation
    except ValueError:
        # Some built-in functions have no signature.
        return inspect.Signature.empty
    if isinstance(hint, str):
        hint = inspect.signature(function, eval_str=True).return_annotation
    return hint


async def call_function(function: Callable[..., object], *args: object) -> object:
    """As in the SDK, a function that is not async runs in a thread."""
    if inspect.iscoroutinefunction(function):
        return await function(*args)
    result = await asyncio.to_thread(function, *args)
    return await result if inspect.isawaitable(result) else result


def run_step(
    context: restate.Context,
    name: str,
    perform: Callable[[], Awaitable[object]],
    options: RunOptions[Any],
) -> Operation[Any]:
    """Writes one `run`. The SDK alone would let its action go on after a cancellation."""
    abort = Abort()

    async def run() -> object:
        return await abort.run(perform)

    try:
        return (yield from wait(context.run_typed(name, run, options)))
    except TerminalError as error:
        abort.abort(error)
        raise


def plain_step(
    context: restate.Context, action: Action, options: RunOptions[Any]
) -> Operation[Any]:
    return action.read((yield from run_step(context, action.name, action.perform, options)))
