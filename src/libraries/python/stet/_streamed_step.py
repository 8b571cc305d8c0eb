"""A step that writes a draft to a stream: its journal entries, and each of its runs."""

import functools
from collections.abc import Callable, Mapping
from typing import Any

import restate
from restate import TerminalError

from ._draft_writer import DraftWriter, FinalRefusalError
from ._ingress_url import find_ingress_url
from ._operation import AbandonedError, CancelledError, Operation, call
from ._retries import RunStep, run_step
from ._running_steps import failure_count, state_listener
from ._steps import Action

STREAMS = "stet.streams"
#: An offset that no stream has. A read from it returns at once, and changes nothing.
_NO_OFFSET = "9000000000000000_0000000000000000"
_START_HEADER = "stet-attempt-start"


def streamed_step(
    context: restate.Context,
    stream: str,
    action: Action,
    to_json: Callable[[object], object],
    draft_options: Mapping[str, object],
    run: RunStep,
) -> Operation[Any]:
    """Opens the stream's writer, runs the step, and commits its draft or abandons it."""
    keep = bool(draft_options.get("keep"))

    def ask(handler: str, **parameter: object) -> Operation[Any]:
        return call(context, STREAMS, handler, parameter, stream)

    def write() -> Operation[Any]:
        write_once = functools.partial(_write_draft, context, begin, action, to_json, keep)
        return _written_of((yield from run(action.name, write_once)))

    try:
        begin = (yield from ask("open", **draft_options))["begin"]
    except CancelledError, AbandonedError:
        # The stream has still opened this step's writer. If it refuses instead, the step must not
        # abandon anything: an open writer would belong to another step.
        yield from ask("abandon")
        raise
    try:
        written = yield from write()
        if "refusal" in written and not written["hasBegun"]:
            # After a restart from a journal prefix, the step may run before the stream has reopened
            # its writer. The stream answers this dummy read only afterwards.
            try:
                yield from ask("read", offset=_NO_OFFSET)
            except TerminalError as error:
                if isinstance(error, CancelledError | AbandonedError):
                    raise
            written = yield from write()
        if "refusal" in written:
            yield from _fail(context, action.name, written["refusal"])
    except TerminalError:
        yield from ask("abandon")
        raise
    if "draft" in written:
        yield from ask("commit", draft=written["draft"], messages=written["messages"])
    else:
        yield from ask("abandon")
    return action.read(written.get("result"))


def _written_of(recorded: Any) -> dict[str, Any]:
    """`stet resolve --step` records the plain result, and not what `_write_draft` returns."""
    match recorded:
        case {"draft": str(), "messages": int()} | {"refusal": str(), "hasBegun": bool()}:
            return dict(recorded)
        case _:
            return {"result": recorded}


async def _write_draft(
    context: restate.Context,
    begin: str,
    action: Action,
    to_json: Callable[[object], object],
    keep: bool,
) -> dict[str, object]:
    # Only a run needs the address: `stet replay` sends none.
    ingress = find_ingress_url(context.request().attempt_headers)
    writer = DraftWriter(ingress, to_json, state_listener())
    draft = None
    try:
        draft = await writer.begin(begin, _order_of(context))
        result = await writer.write(lambda: action.perform(writer))
    except FinalRefusalError as refusal:
        # The refusal becomes the result. A retry would repeat costly work, and be refused again.
        return {"refusal": str(refusal), "hasBegun": draft is not None}
    except Exception:
        # A draft that outlives its failure needs the messages that still wait for their batch.
        if keep:
            await writer.flush_after_failure()
        raise
    finally:
        await writer.end()
    return {"result": result, "draft": draft, "messages": writer.count}


def _order_of(context: restate.Context) -> dict[str, str]:
    """Returns the header by which a request that arrives late ends no later run's draft.

    A step with bounded retries has several runs in one attempt.
    """
    start = context.request().attempt_headers.get(_START_HEADER)
    return {} if start is None else {_START_HEADER: str(int(start) + failure_count())}


def _fail(context: restate.Context, name: str, message: str) -> Operation[Any]:
    """Records the failure as a step, as the library for TypeScript does."""

    async def fail() -> None:
        raise TerminalError(message)

    return run_step(context, f"{name}: refused", fail)
