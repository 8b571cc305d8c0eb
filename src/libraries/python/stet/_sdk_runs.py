"""Gives the SDK's `run` and `run_typed` the threads, bounds and reports that steps have."""

import functools
from collections.abc import Callable
from typing import Any

import restate

from ._failures import failures_of
from ._retries import RetryOptions


def run(context: restate.Context, name: str, action: Any, *args: Any, **options: Any) -> object:
    retries = [*args[1:3], options.get("max_attempts"), options.get("max_retry_duration")]
    sdk: Any = context
    return _start(context, name, action, retries, lambda it: sdk.run(name, it, *args, **options))


def run_typed(
    context: restate.Context, name: str, action: Any, /, *args: Any, **options: Any
) -> object:
    retries = [getattr(args[0], each) for each in RetryOptions.__annotations__ if args]
    return _start(
        context, name, action, retries, lambda it: context.run_typed(name, it, *args, **options)
    )


def _start(
    context: restate.Context,
    name: str,
    action: Callable[..., object],
    retries: list[object],
    start: Callable[[Any], restate.RestateDurableFuture[Any]],
) -> object:
    failures = failures_of(context)
    has_own_retries = any(each is not None for each in retries)

    # The SDK reads the type of the result from the wrapped function.
    @functools.wraps(action, assigned=(), updated=())
    async def perform(*args: object, **options: object) -> object:
        function = functools.partial(action, *args, **options)
        return await failures.call_in_run(name, function, has_own_retries)

    future = start(perform)
    # Only the SDK knows which of a run's own retries is the last, so the handler reports that.
    if "on_error" in failures.options and not has_own_retries:
        failures.runs.append(future)
    return future
