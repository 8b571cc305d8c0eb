"""Work with several journal entries, and the errors that stop it."""

import json
from collections.abc import Generator, Sequence
from typing import Any, TypeVar

import restate
from restate import RestateDurableFuture, TerminalError

from ._json import encode

T = TypeVar("T")

#: An operation yields futures of the SDK. It is resumed with the first of them that has completed
#: and that one's value, or gets its failure thrown in.
Operation = Generator[Sequence[RestateDurableFuture[Any]], tuple[RestateDurableFuture[Any], Any], T]


class CancelledError(TerminalError):
    """Somebody has cancelled the invocation. The handler can catch this, and go on."""


class AbandonedError(TerminalError):
    """The handler no longer waits for an operation. The calls that it has made go on."""


class StepTimeoutError(AbandonedError):
    """A step has not ended within its `timeout`."""


def cancellation() -> CancelledError:
    """The message and the code are those of the SDK."""
    return CancelledError("cancelled", 409)


def wait[T](future: RestateDurableFuture[T]) -> Operation[T]:
    _, value = yield [future]
    result: T = value
    return result


def wait_for_json(future: RestateDurableFuture[bytes]) -> Operation[Any]:
    return json.loads((yield from wait(future)) or b"null")


def call(
    context: restate.Context, service: str, handler: str, parameter: object, key: str | None = None
) -> Operation[Any]:
    """Calls a built-in service at once, and returns the operation that waits for its answer."""
    return wait_for_json(context.generic_call(service, handler, encode(parameter), key=key))


async def run_alone[T](operation: Operation[T]) -> T:
    """Runs an operation on a mocked context. Of several futures, it awaits the first."""
    try:
        futures = next(operation)
        while True:
            try:
                value = await futures[0]
            except Exception as error:
                futures = operation.throw(error)
            else:
                futures = operation.send((futures[0], value))
    except StopIteration as end:
        result: T = end.value
        return result
