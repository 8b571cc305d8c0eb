"""A handler's access to a stream."""

import functools
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal, TypeVar, TypeVarTuple, Unpack

from restate import TerminalError

from . import _json
from ._draft_writer import Draft
from ._durations import print_duration
from ._json import present
from ._limit import Unit
from ._operation import Operation, call
from ._options import names_options
from ._readable import require_readable
from ._scheduler import Scheduler
from ._serde import checked_json
from ._steps import Action, StepOptions, limited_step, recordable
from ._streamed_step import STREAMS, streamed_step

T = TypeVar("T")
Args = TypeVarTuple("Args")


@dataclass(frozen=True)
class StreamEnd:
    offset: str
    closed: bool


@dataclass(frozen=True)
class StreamPage[Message](StreamEnd):
    messages: Sequence[Message]


@dataclass(frozen=True)
class SharedStream:
    """The address of a stream, with a token that is valid for this stream alone."""

    url: str
    path: str
    """The URL without Stet's address."""
    expires_at: datetime


class Stream[Message]:
    """If Stet refuses an operation of a stream, awaiting it raises the SDK's `TerminalError`."""

    def __init__(self, scheduler: Scheduler, name: str, message_type: object) -> None:
        self._owner = f"A message of the stream {name}"
        require_readable(message_type, self._owner)
        self.name = name
        self._scheduler = scheduler
        self._message_type = message_type

    def run(
        self,
        name: str,
        action: Callable[[Draft[Message], *Args], Awaitable[T]],
        /,
        *args: *Args,
        keep: bool = False,
        reset: Mapping[str, object] | None = None,
        **options: Unpack[StepOptions[T, Unit]],
    ) -> Coroutine[Any, Any, T]:
        """Runs `action(draft, *args)` as a step whose messages readers get at once.

        If the step runs again, Stet retracts the messages of the earlier run. A stream has one such
        step at a time.

        Args:
            keep: Keeps the messages of the last run if the step is cancelled or fails terminally.
            reset: More members for the messages that retract a failed run's output.
        """
        context = self._scheduler.context

        def create() -> Operation[T]:
            step = functools.partial(
                streamed_step,
                context,
                self.name,
                Action(context, name, action, args, options),
                lambda message: recordable(self._message_type, message, self._owner),
                present(reset=reset, keep=keep or None),
            )
            return limited_step(self._scheduler, options, step, ("keep", "reset"))

        return self._scheduler.step(name, options.get("timeout"), create)

    def append(self, message: Message, /, *more: Message) -> Awaitable[StreamEnd]:
        """Appends messages exactly once. Each call is a journal entry, so use `run` for tokens."""
        messages = [checked_json(self._message_type, it, self._owner) for it in (message, *more)]
        return self._call("append", messages, _read_end)

    @names_options()
    def create(
        self,
        *,
        close_with_handler: bool | None = None,
        ttl: timedelta | None = None,
        expires_at: datetime | None = None,
        max_bytes: int | None = None,
    ) -> Awaitable[StreamEnd]:
        """Creates the stream, or changes its settings.

        Args:
            close_with_handler: Closes the stream when this invocation ends, whatever its outcome.
            ttl: The stream expires when it has not been used for this long.
            max_bytes: Stet trims older messages beyond this size.
        """
        if expires_at is not None and expires_at.tzinfo is None:
            raise TypeError("expires_at needs a time zone")
        settings = present(
            close_with_caller=close_with_handler,
            ttl=print_duration(ttl, "ttl"),
            expires_at=expires_at,
            max_bytes=max_bytes,
        )
        return self._call("create", settings, _read_end)

    @names_options()
    def share(
        self,
        *,
        access: Literal["read", "append"] | None = None,
        expires_in: timedelta | None = None,
    ) -> Awaitable[SharedStream]:
        """Creates the stream, and returns an address for pages. By default it reads for an hour."""
        grant = present(access=access, expires_in=print_duration(expires_in, "expires_in"))
        return self._call("share", grant, lambda answer: _json.read(SharedStream, answer))

    @names_options()
    async def messages(self, offset: str | None = None, *, or_none: bool = False) -> list[Message]:
        """Returns all messages so far, or those after an offset, without those of failed runs.

        They become part of the journal.

        Args:
            or_none: A stream that is gone, or no longer has the offset, gives none, and no error.
        """
        try:
            return await self._scheduler.run(self._read_all(offset))
        except TerminalError as error:
            if or_none and error.status_code in (404, 410):
                return []
            raise

    def read(self, offset: str | None = None) -> Awaitable[StreamPage[Message]]:
        """Returns a page of the messages after an offset, or from the start. Waits for one."""
        return self._call("read", present(offset=offset), self._read_page)

    def close(self) -> Awaitable[StreamEnd]:
        return self._call("close", {}, _read_end)

    def delete(self) -> Awaitable[None]:
        return self._call("delete", {}, lambda _: None)

    def _call(self, handler: str, parameter: object, read: Callable[[Any], T]) -> Awaitable[T]:
        target = (STREAMS, handler)
        return self._scheduler.start_call(f"stream.{handler}", target, parameter, read, self.name)

    def _read_page(self, answer: Any) -> StreamPage[Message]:
        try:
            messages = [_json.read(self._message_type, each) for each in answer["messages"]]
        except ValueError as error:
            raise ValueError(f"{self._owner} is wrong: {error}") from error
        return StreamPage(answer["offset"], answer["closed"], messages)

    def _read_all(self, offset: str | None) -> Operation[list[Message]]:
        messages: list[Message] = []
        while True:
            parameter = present(offset=offset, wait=False)
            answer = yield from call(self._scheduler.context, STREAMS, "read", parameter, self.name)
            page = self._read_page(answer)
            messages += page.messages
            if page.closed or page.offset == offset:
                return messages
            offset = page.offset


def _read_end(answer: Any) -> StreamEnd:
    return StreamEnd(answer["offset"], answer["closed"])
