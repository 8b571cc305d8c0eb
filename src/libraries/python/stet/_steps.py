"""Steps that may have a limit, and that back off when their provider is busy."""

import functools
import inspect
from annotationlib import Format
from collections.abc import Callable
from datetime import timedelta
from types import NoneType, SimpleNamespace
from typing import Any, Generic, TypeVar, get_type_hints

import restate
from restate import TerminalError

from ._failures import HAS_RUN, failures_of
from ._json import present, read, to_json
from ._limit import Unit
from ._operation import Operation
from ._permits import Permit, PermitOptions
from ._provider_errors import Classify, sorting
from ._readable import require_readable
from ._retries import RetryOptions, Runner, RunStep
from ._scheduler import Scheduler
from ._serde import checked_json

T = TypeVar("T")
#: A step with a timeout makes as many attempts as Stet's default policy.
_TIMED_ATTEMPTS_MAX = 70


class StepOptions(PermitOptions[T, Unit], RetryOptions, Generic[T, Unit], total=False):
    """The options of a permit, and those for retries."""

    timeout: timedelta
    """The step raises a `StepTimeoutError` if it has not ended after this time, with its waits and
    retries. Its function is then cancelled, and its permit returns."""
    classify_error: Classify
    """Sees each error of the function first. If it returns None, the library's table decides."""


def limited_step[T](
    scheduler: Scheduler,
    options: StepOptions[T, Any],
    create: Callable[[RunStep], Operation[T]],
    own_options: tuple[str, ...] = (),
) -> Operation[T]:
    """Runs the operation that `create` makes, with the limit and the retries of the options.

    Args:
        own_options: The names of the options that the caller has taken out.
    """
    for unknown in sorted(options.keys() - StepOptions.__annotations__.keys()):
        if not scheduler.is_newest_order:
            raise TypeError(f'A step has no option "{unknown}"')
        known = ", ".join([*StepOptions.__annotations__, *own_options])
        raise TypeError(
            f'A step has no option "{unknown}". It takes {known}. To give its function a keyword '
            f"argument, pass functools.partial(function, {unknown}=...)"
        )
    if not callable(options.get("classify_error") or callable):
        raise TypeError("The option classify_error of a step must be a function")
    retries: Any = present(**{name: options.get(name) for name in RetryOptions.__annotations__})
    context, rounds = scheduler.context, scheduler.rounds
    retries = failures_of(context).step_defaults(retries.get("initial_retry_interval")) | retries
    if options.get("timeout") is not None:
        # No timeout could end the back-off of a whole attempt.
        retries.setdefault("max_attempts", _TIMED_ATTEMPTS_MAX)
    permit = Permit(context, options)
    runner = Runner(context, retries, options.get("timeout"), permit, rounds)
    yield from permit.acquire()
    # This is no `finally`, which would also run when Python discards an attempt's generator.
    try:
        result = yield from create(runner.run)
    except Exception:
        permit.release()
        raise
    permit.settle(result)
    return result


class Action:
    """The function of a step. Its return annotation says how to read the recorded result."""

    def __init__(
        self,
        context: restate.Context,
        name: str,
        function: Callable[..., object],
        args: tuple[object, ...],
        options: StepOptions[Any, Any],
    ) -> None:
        self.name = name
        self._failures = failures_of(context)
        self._options = options
        self._function = function
        self._args = args
        self._hint = _result_type_of(function)
        self._owner = f'The result of the step "{name}"'
        require_readable(self._hint, self._owner)

    async def perform(self, *first: object) -> object:
        """Runs the function, and returns its result as JSON."""
        with sorting(
            self.name, self._options.get("classify_error"), bool(self._options.get("cost"))
        ):
            function = functools.partial(self._function, *first, *self._args)
            result = await self._failures.call(self.name, function)
        try:
            if self._hint is inspect.Signature.empty and to_json(result) != result:
                raise TypeError(_missing_annotation(self._function, result))
        except (TypeError, ValueError) as error:
            raise TerminalError(f"{self._owner} cannot be recorded: {error}{HAS_RUN}") from error
        try:
            return checked_json(self._hint, result, self._owner, is_trusted=True)
        except TypeError as error:
            raise TerminalError(f"{error}{HAS_RUN}") from error

    def read(self, data: object) -> Any:
        return read(self._hint, data, is_trusted=True)


def recordable(hint: object, value: object, owner: str, is_trusted: bool = False) -> object:
    """Checks a value inside a step. The error is terminal, since a retry would only pay again."""
    try:
        return checked_json(hint, value, owner, is_trusted)
    except TypeError as error:
        raise TerminalError(str(error)) from error


def _missing_annotation(function: Callable[..., object], result: object) -> str:
    while isinstance(function, functools.partial):
        function = function.func
    name = getattr(function, "__name__", type(function).__name__)
    need = f"needs a return annotation for a value of the type {_changed_type(result).__name__}"
    if name == "<lambda>":
        return f"its function {need}, which a lambda cannot have"
    return f"the function {name} {need}"


def _changed_type(value: object) -> type:
    """Returns the type of the first part of a value that JSON does not keep."""
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return next((_changed_type(it) for it in parts if to_json(it) != it), type(value))


def _result_type_of(function: Callable[..., object]) -> object:
    try:
        hint = _evaluate_signature(function)
    except NameError:
        hint = _evaluate_result(function)
    # The partial of a class has the return annotation of its `__init__`.
    created = function.func if isinstance(function, functools.partial) else None
    return created if isinstance(created, type) and hint in (None, NoneType) else hint


def _evaluate_result(function: Callable[..., object]) -> object:
    """Skips the parameters, whose types may be imported only under `TYPE_CHECKING`."""
    hint = inspect.signature(function, annotation_format=Format.FORWARDREF).return_annotation
    result = SimpleNamespace(__annotations__={"return": hint})
    return get_type_hints(result, _globals_of(function), include_extras=True)["return"]


def _globals_of(function: Any) -> dict[str, Any]:
    """Returns the names of the module in which a function's annotations were written."""
    function = inspect.unwrap(function)
    if isinstance(function, functools.partial):
        return _globals_of(function.func)
    if not inspect.isroutine(function):
        function = inspect.unwrap(type(function).__call__)
    return getattr(function, "__globals__", {})


def _evaluate_signature(function: Callable[..., object]) -> object:
    """Returns the return annotation, but evaluates those of the parameters too."""
    if isinstance(function, type):
        return function
    # A signature is slow to build. Only attributes such as `__wrapped__` make it say more.
    if inspect.isfunction(function) and not vars(function):
        hint = function.__annotations__.get("return", inspect.Signature.empty)
        if not isinstance(hint, str):
            return hint
    try:
        hint = inspect.signature(function).return_annotation
    except ValueError:
        # Some built-in functions have no signature.
        return inspect.Signature.empty
    if isinstance(hint, str):
        hint = inspect.signature(function, eval_str=True).return_annotation
    return hint


def plain_step(action: Action, run: RunStep) -> Operation[Any]:
    return action.read((yield from run(action.name, action.perform)))
