"""Gives the SDK's `run` and `run_typed` the threads, bounds, reports and marks that steps have."""

import dataclasses
import functools
from collections.abc import Callable
from typing import Any

import restate
from restate.serde import DefaultSerde

from ._branches import MarkingSerde, watch
from ._failures import failures_of


class _Marks(DefaultSerde[Any]):
    """Stands in for the SDK's default serde until the SDK knows the type of the result."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self.name = name
        self.serde: MarkingSerde | None = None
        self.given: Any = None

    def replace(self, given: Any) -> Any:
        """Another serde may not be JSON, so it stays as it is."""
        self.given = given
        return self if type(given) is DefaultSerde else given

    def with_maybe_type(self, type_hint: Any = None) -> Any:
        self.serde = MarkingSerde(self.name, DefaultSerde(type_hint))
        return self.serde


def run(context: restate.Context, name: str, action: Any, *args: Any, **options: Any) -> object:
    retries = [*args[1:3], options.get("max_attempts"), options.get("max_retry_duration")]
    sdk: Any = context
    marks = _Marks(name)
    serde = marks.replace(args[0] if args else options.pop("serde", DefaultSerde()))
    return _start(
        context, marks, action, retries, lambda it: sdk.run(name, it, serde, *args[1:], **options)
    )


def run_typed(
    context: restate.Context, name: str, action: Any, /, *args: Any, **options: Any
) -> object:
    retries = [getattr(args[0], each) for each in ("max_attempts", "max_duration") if args]
    given, marks = args[0] if args else restate.RunOptions(), _Marks(name)
    args = (dataclasses.replace(given, serde=marks.replace(given.serde)), *args[1:])
    return _start(
        context, marks, action, retries, lambda it: context.run_typed(name, it, *args, **options)
    )


def _start(
    context: restate.Context,
    marks: _Marks,
    action: Callable[..., object],
    retries: list[object],
    start: Callable[[Any], restate.RestateDurableFuture[Any]],
) -> object:
    failures = failures_of(context)
    has_own_retries = any(each is not None for each in retries)

    # The SDK reads the type of the result from the wrapped function.
    @functools.wraps(action, assigned=(), updated=())
    async def perform(*args: object, **options: object) -> object:
        if marks.serde is not None:
            marks.serde.note()
        function = functools.partial(action, *args, **options)
        serde = marks.serde or marks.given
        return await failures.call_in_run(marks.name, function, has_own_retries, serde)

    future = start(perform)
    watch(marks.name)
    # Only the SDK knows which of a run's own retries is the last, so the handler reports that.
    if "on_error" in failures.options and not has_own_retries:
        failures.runs.append(future)
    return future
