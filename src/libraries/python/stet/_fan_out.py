"""The caller's side of a fan-out. `_fan_out_parts.py` does the work."""

import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any, Literal

import restate
from restate import TerminalError

from ._fan_out_parts import Part, call_part
from ._json import encode
from ._streamed_step import STREAMS

_ITEMS_MAX = 20_000
_ITEMS_BYTES_MAX = 8 * 2**20
_CONCURRENCY_MAX = 200


@dataclass(frozen=True)
class Task[Item, Value]:
    """The work for one item of a fan-out. Serve it like any other service."""

    name: str
    _service: restate.Service = field(repr=False)

    def __restate_services__(self) -> Iterable[restate.Servable]:
        return (self._service,)


@dataclass(frozen=True)
class Progress:
    total: int
    done: int
    """The items that have ended, including those that have failed."""
    failed: int


@dataclass(frozen=True, kw_only=True)
class ItemSuccess[Value]:
    ok: Literal[True] = True
    value: Value


@dataclass(frozen=True)
class ItemError:
    code: int
    message: str


@dataclass(frozen=True, kw_only=True)
class ItemFailure:
    ok: Literal[False] = False
    error: ItemError


type ItemResults[Value] = list[ItemSuccess[Value] | ItemFailure]


async def fan_out[Item, Value](
    context: restate.Context,
    task: Task[Item, Value],
    items: Sequence[Item],
    concurrency: int,
    progress: str | None,
) -> ItemResults[Value]:
    if not isinstance(task, Task):
        raise TypeError("fan_out needs a function with the decorator stet.task")
    if progress is None:
        return await _run(context, task, items, concurrency, progress)
    # The stream opens first, so that its readers also learn of a refusal.
    await _open_progress(context, progress)
    # A `finally` would also write when the attempt ends, and a replay would not repeat that.
    try:
        results = await _run(context, task, items, concurrency, progress)
    except TerminalError:
        context.generic_send(STREAMS, "close", b"{}", key=progress)
        raise
    context.generic_send(STREAMS, "close", b"{}", key=progress)
    return results


async def _run(
    context: restate.Context,
    task: Task[Any, Any],
    items: Sequence[object],
    concurrency: int,
    progress: str | None,
) -> ItemResults[Any]:
    if type(concurrency) is not int or not 1 <= concurrency <= _CONCURRENCY_MAX:
        raise _refusal(f"needs a concurrency from 1 to {_CONCURRENCY_MAX}, not {concurrency}")
    serdes = task._service.handlers["item"].handler_io
    texts = _encode_items(items, serdes.input_serde.serialize)
    if progress is not None:
        await _report_start(context, progress, len(texts))
    part = Part(
        total=len(texts),
        concurrency=concurrency,
        progress=progress,
        root=None,
        first=0,
        failed=0,
        bytes=0,
        running=[],
        items=texts,
    )
    outcomes = json.loads(await call_part(context, task.name, part))["outcomes"]
    return [
        ItemFailure(error=ItemError(code[0], text))
        if code
        else ItemSuccess(value=serdes.output_serde.deserialize(text.encode()))
        for _, text, *code in sorted(outcomes)
    ]


async def _open_progress(context: restate.Context, name: str) -> None:
    # A task that is not confined would take such a name for a stream of another tenant.
    if name.startswith("@"):
        raise _refusal('needs a stream whose name does not begin with "@"')
    settings = encode({"close_with_caller": True})
    if json.loads(await context.generic_call(STREAMS, "create", settings, key=name))["closed"]:
        raise _refusal(f"cannot write to the closed stream {name}. Give each its own stream")


async def _report_start(context: restate.Context, name: str, total: int) -> None:
    """Writes the first message, and checks that the task will continue the same stream.

    A task writes in its caller's scope, where a caller without `stet.scope` has no streams.
    """
    messages = encode([{"total": total, "done": 0, "failed": 0}])
    end = await context.generic_call(STREAMS, "append", messages, key=name)
    scope = context.request().scope
    if not scope:
        return
    query = encode({"offset": json.loads(end)["offset"], "wait": False})
    try:
        await context.generic_call(STREAMS, "read", query, key=f"@{scope}/{name}")
    except TerminalError as error:
        if error.status_code not in (HTTPStatus.NOT_FOUND, HTTPStatus.GONE):
            raise
        problem = "in a scope cannot write its progress to a stream outside it"
        raise _refusal(f'{problem}. Give the calling service the scope "inherit"') from error


def _encode_items(items: Sequence[object], serialize: Callable[[Any], bytes]) -> list[str]:
    # A set would have another order in a replay.
    if not isinstance(items, Sequence) or isinstance(items, str | bytes):
        raise _refusal("needs a list of items")
    if len(items) > _ITEMS_MAX:
        remedy = "Put several into one item"
        raise _refusal(f"can have {_ITEMS_MAX} items, not {len(items)}. {remedy}", 413)
    texts, size = [], 0
    for index, item in enumerate(items):
        try:
            payload = serialize(item)
        except (TypeError, ValueError) as error:
            raise _refusal(f"cannot write item {index} as JSON: {error}") from error
        size += len(payload)
        if size > _ITEMS_BYTES_MAX:
            raise _refusal("can have 8 MiB of items. Store them, and pass their ids", 413)
        texts.append(payload.decode())
    return texts


def _refusal(problem: str, code: int = 400) -> TerminalError:
    return TerminalError(f"A fan-out {problem}", code)
