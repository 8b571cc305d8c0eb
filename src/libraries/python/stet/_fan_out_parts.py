"""The handler `fanOut` of every task. `fan-out-parts.ts` describes it and its stored format."""

import contextlib
import json
import math
from typing import TypedDict

import restate
from restate import RestateDurableCallFuture, RestateDurableFuture, TerminalError
from restate.serde import BytesSerde

from ._json import encode
from ._operation import CancelledError
from ._permits import has_newest_order
from ._sdk_internals import named_call
from ._streamed_step import STREAMS

_PART_ITEMS = 32
_PARTS_MAX = 25
_PROGRESS_STEPS = 200
_VALUES_BYTES_MAX = 12 * 2**20
_ERRORS_BYTES_MAX = 3 * 2**20
_ERROR_BYTES_MAX = 1_000
_EXPIRED = "not found. Unless the item threw this, its result expired: it may have succeeded"

_Running = list[tuple[int, str]]
#: An index with the JSON of a value, or with the message and the code of an error.
_Outcome = tuple[int, str] | tuple[int, str, int]


class Part(TypedDict):
    total: int
    concurrency: int
    progress: str | None
    root: str | None
    first: int
    failed: int
    bytes: int
    running: _Running
    items: list[str]


class _PartResult(TypedDict):
    running: _Running
    bytes: int
    outcomes: list[_Outcome]


def call_part(
    context: restate.Context, service: str, part: Part
) -> RestateDurableCallFuture[bytes]:
    root, first = part["root"], part["first"]
    done = first - len(part["running"])
    return named_call(
        context,
        service,
        "fanOut",
        encode(part),
        root and f"{root}/{first}+{len(part['items'])}",
        f"fan-out: {done} of {part['total']} done, {part['failed']} failed",
    )


async def run_part(context: restate.Context, service: str, part: Part) -> _PartResult:
    part["root"] = part["root"] or context.request().id
    first, items = part["first"], part["items"]
    size = max(_PART_ITEMS, part["concurrency"])
    if len(items) <= size:
        return await _Pool(context, part).run(service)
    while size * _PARTS_MAX < len(items):
        size *= _PARTS_MAX
    outcomes: list[_Outcome] = []
    for start in range(0, len(items), size):
        part["first"], part["items"] = first + start, items[start : start + size]
        call = call_part(context, service, part)
        try:
            result: _PartResult = json.loads(await call)
        except TerminalError:
            await _cancel_items(context, call, part["running"])
            raise
        outcomes += result["outcomes"]
        part["failed"] += sum(map(_has_failed, result["outcomes"]))
        part["running"], part["bytes"] = result["running"], result["bytes"]
    return {"running": part["running"], "bytes": part["bytes"], "outcomes": outcomes}


def _has_failed(outcome: _Outcome) -> bool:
    return bool(outcome[2:])


async def _cancel_items(
    context: restate.Context, call: RestateDurableCallFuture[bytes], running: _Running
) -> None:
    """A cancellation follows calls, so it misses the items of parts that have ended.

    The present part may have ended just before it, and then knows which items run.
    """
    result = context.attach_invocation(await call.invocation_id(), BytesSerde())
    with contextlib.suppress(TerminalError):
        running = json.loads(await result)["running"]
    for _, invocation_id in running:
        context.cancel_invocation(invocation_id)


class _Pool:
    """Runs the items of a short part, and reports the progress of the whole fan-out."""

    def __init__(self, context: restate.Context, part: Part) -> None:
        self._context = context
        self._part = part
        #: The index of each running item, by its result.
        self._slots: dict[RestateDurableFuture[bytes], int] = {}
        self._outcomes: list[_Outcome] = []
        self._failed = part["failed"]
        self._bytes = part["bytes"]
        self._last_append: RestateDurableFuture[bytes] | None = None

    async def run(self, service: str) -> _PartResult:
        context, part = self._context, self._part
        ids, calls = dict(part["running"]), {}
        for index, invocation_id in ids.items():
            self._slots[context.attach_invocation(invocation_id, BytesSerde())] = index
        for index, item in enumerate(part["items"], part["first"]):
            if len(self._slots) == part["concurrency"]:
                await self._take_outcome()
            key, name = f"{part['root']}/{index}", f"item {index}"
            calls[index] = named_call(context, service, "item", item.encode(), key, name)
            self._slots[calls[index]] = index
        while part["first"] + len(part["items"]) == part["total"] and self._slots:
            await self._take_outcome()
        running = [
            (index, ids.get(index) or await calls[index].invocation_id())
            for index in self._slots.values()
        ]
        # The next part's messages must not overtake these. A closed stream stops no work.
        if self._last_append is not None:
            await _settle(self._last_append)
        return {"running": running, "bytes": self._bytes, "outcomes": self._outcomes}

    async def _take_outcome(self) -> None:
        (first, *_), _ = await restate.wait_completed(*self._slots)
        outcome = self._outcome_of(self._slots.pop(first), await _settle(first))
        self._outcomes.append(outcome)
        self._failed += _has_failed(outcome)
        self._report()

    def _outcome_of(self, index: int, result: bytes | TerminalError) -> _Outcome:
        if isinstance(result, TerminalError):
            is_attached = index < self._part["first"]
            is_gone = is_attached and (result.status_code, result.message) == (404, "not found")
            if is_gone and has_newest_order(self._context):
                return index, _EXPIRED, 404
            size = min(_ERROR_BYTES_MAX, _ERRORS_BYTES_MAX // self._part["total"])
            return index, result.message.encode()[:size].decode(errors="ignore"), result.status_code
        size = len(result)
        if self._bytes + size > _VALUES_BYTES_MAX:
            problem = f"The item has run, but with its {size} bytes, all values exceed 12 MiB"
            return index, f"{problem}. Store them, and return their addresses", 413
        self._bytes += size
        return index, result.decode()

    def _report(self) -> None:
        """Each of the last items gets a message, since the slow ones end there."""
        part = self._part
        stream, total = part["progress"], part["total"]
        done = part["first"] - len(part["running"]) + len(self._outcomes)
        step = max(1, math.ceil(total / _PROGRESS_STEPS))
        if stream is not None and (done % step == 0 or total - done < step):
            messages = encode([{"total": total, "done": done, "failed": self._failed}])
            self._last_append = self._context.generic_call(STREAMS, "append", messages, key=stream)


async def _settle(future: RestateDurableFuture[bytes]) -> bytes | TerminalError:
    """Returns the failure of a callee, and raises the cancellation of this invocation."""
    try:
        return await future or b""
    except CancelledError:
        raise
    except TerminalError as error:
        return error
