"""Approvals and callbacks: a handler waits until somebody uses a signed link."""

import functools
import inspect
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

import restate
from restate import RestateDurableFuture, TerminalError
from restate.serde import BytesSerde

from . import _hints
from ._durations import print_duration
from ._failures import failures_of
from ._json import present, read, to_json
from ._operation import Operation, call
from ._readable import require_readable
from ._retries import run_step


@dataclass(frozen=True)
class ApprovalRequest[Choice]:
    """A question with a link for each answer. Whoever has a link can give that answer."""

    title: str
    links: Mapping[Choice, str]
    expires_at: datetime


@dataclass(frozen=True)
class _Links:
    urls: Sequence[str]
    expires_at: datetime
    answer: RestateDurableFuture[bytes]
    timeout: RestateDurableFuture[None]

    def wait(self) -> Operation[bytes | None]:
        """Returns the awakeable's value, or None after the timeout."""
        first, value = yield [self.answer, self.timeout]
        return (value or b"null") if first is self.answer else None


def approval(
    context: restate.Context,
    title: str,
    given: object,
    timeout: timedelta,
    send: Callable[[ApprovalRequest[Any]], object] | None,
    show: Callable[[ApprovalRequest[Any]], object] | None,
) -> Operation[Any]:
    if isinstance(given, list | tuple):
        choices = list(given)
    else:
        named = [it for each in _hints.alternatives(given) for it in _hints.choices_of(each)]
        choices = list(dict.fromkeys(named))
    if not choices or not all(isinstance(choice, str) for choice in choices):
        raise TypeError("choices must be a Literal of strings, a StrEnum, or a list of strings")
    if (send is None and show is None) or inspect.iscoroutinefunction(show):
        raise TypeError("An approval needs send or show, and show cannot be async")
    labels = to_json(choices)
    buttons = [{"title": title, "value": label, "button": label} for label in labels]
    links = yield from _create_links(context, timeout, buttons)
    request = ApprovalRequest(title, dict(zip(choices, links.urls, strict=True)), links.expires_at)
    if show is not None:
        show(request)
    if send is not None:
        yield from _deliver(context, "send the approval", send, request)
    answer = yield from links.wait()
    if answer is None:
        return None
    try:
        return choices[labels.index(json.loads(answer))]
    except ValueError:
        raise TerminalError("The approval was resolved with none of its choices", 400) from None


def callback(
    context: restate.Context,
    body_type: object,
    timeout: timedelta,
    send: Callable[[str], object],
    max_bytes: int | None,
) -> Operation[Any]:
    require_readable(body_type, "The body of a callback")
    link = present(from_body=True, max_bytes=max_bytes)
    links = yield from _create_links(context, timeout, [link])
    yield from _deliver(context, "send the callback's URL", send, links.urls[0])
    answer = yield from links.wait()
    try:
        return None if answer is None else read(body_type, json.loads(answer))
    except (ValueError, RecursionError) as error:
        # A retry would read the same body again.
        raise TerminalError(f"The body of the callback is wrong: {error}", 400) from None


def _create_links(
    context: restate.Context, timeout: timedelta, links: Sequence[Mapping[str, object]]
) -> Operation[_Links]:
    """Makes links to one new awakeable."""
    expires_in = print_duration(timeout, "timeout")
    awakeable, answer = context.awakeable(BytesSerde())
    common = {"awakeable": awakeable, "expires_in": expires_in}
    calls = [call(context, "stet.links", "resolve", {**common, **link}) for link in links]
    made = []
    for each in calls:
        made.append((yield from each))  # noqa: PERF401
    if not all("url" in link for link in made):
        remedy = "Set streams.advertised-address, on nodes of version 0.5.0 or later"
        raise TerminalError(f"Stet has given a link no address. {remedy}")
    expires_at = datetime.fromisoformat(made[0]["expires_at"])
    # The sleep begins after the links were signed, so no link outlives the handler's wait.
    return _Links([link["url"] for link in made], expires_at, answer, context.sleep(timeout))


def _deliver(
    context: restate.Context, name: str, send: Callable[[Any], object], argument: object
) -> Operation[Any]:
    """The step records nothing, since a mail client's result may be large, or no JSON."""
    failures = failures_of(context)

    async def perform() -> None:
        await failures.call_in_run(name, functools.partial(send, argument))

    try:
        yield from run_step(context, name, perform)
    except TerminalError as error:
        failures.reported.append(error)
        raise
