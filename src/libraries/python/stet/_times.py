"""Sleeps and sends that take a time, which may have passed."""

import math
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, TypeVar

from restate import RestateDurableSleepFuture, SendHandle
from restate.context import HandlerType

Input = TypeVar("Input")

#: The position of `send_delay` among the arguments of each of the SDK's sends.
SENDS = {"service_send": 2, "object_send": 3, "workflow_send": 3, "generic_send": 4}
_MILLISECOND = timedelta(milliseconds=1)


def time_until(end: timedelta | datetime) -> timedelta:
    """A replay gets another result for a time, but the SDK does not compare when timers end."""
    if isinstance(end, datetime):
        if end.utcoffset() is None:
            raise TypeError("The time needs a time zone, as in datetime.now(UTC)")
        end = math.ceil((end - datetime.now(UTC)) / _MILLISECOND) * _MILLISECOND
    if not isinstance(end, timedelta):
        raise TypeError("A sleep takes a timedelta, or a datetime with a time zone")
    return max(end, timedelta())


def delay_of(delay: object, at: object) -> timedelta:
    """Reads the two options with which a send starts later."""
    if not isinstance(delay, timedelta | None):
        raise TypeError(
            "delay must be a timedelta, such as timedelta(minutes=5). A time goes into at"
        )
    if not isinstance(at, datetime | None):
        raise TypeError("at must be a datetime with a time zone")
    if delay is not None and at is not None:
        raise TypeError("A send takes a delay or at, but not both")
    return time_until(at or delay or timedelta())


def is_for_sdk(duration: object, is_newest_order: bool) -> bool:
    """Tells whether the SDK gets a duration as it is. It takes any object with `total_seconds`.

    In a call of an older order, the handler may have caught the SDK's refusal of a negative
    duration, and its journal then lacks that entry.
    """
    is_foreign = hasattr(duration, "total_seconds") and not isinstance(duration, timedelta)
    return is_foreign or not is_newest_order


def send_arguments(
    method: str, args: tuple[object, ...], given: Mapping[str, object], is_newest_order: bool
) -> tuple[tuple[object, ...], dict[str, object]]:
    """Returns the arguments for the SDK's send, which takes neither `at` nor a negative delay."""
    options, index = dict(given), SENDS[method]
    at = options.pop("at", None)
    delay = args[index] if len(args) > index else options.get("send_delay")
    if at is None and is_for_sdk(delay, is_newest_order):
        return args, options
    if len(args) > index:
        return (*args[:index], _delay_or_none(delay, at), *args[index + 1 :]), options
    if at is not None or "send_delay" in options:
        options["send_delay"] = _delay_or_none(delay, at)
    return args, options


def _delay_or_none(delay: object, at: object) -> timedelta | None:
    # The SDK takes any false value for no delay.
    return delay_of(delay or None, at) or None


class Timed:
    """The types of the SDK's methods that take a time in the library's context."""

    if TYPE_CHECKING:

        def sleep(
            self, delta: timedelta | datetime, name: str | None = None
        ) -> RestateDurableSleepFuture: ...

        def service_send(
            self,
            tpe: HandlerType[Input, Any],
            arg: Input,
            send_delay: timedelta | None = None,
            idempotency_key: str | None = None,
            headers: dict[str, str] | None = None,
            *,
            at: datetime | None = None,
        ) -> SendHandle: ...

        def object_send(
            self,
            tpe: HandlerType[Input, Any],
            key: str,
            arg: Input,
            send_delay: timedelta | None = None,
            idempotency_key: str | None = None,
            headers: dict[str, str] | None = None,
            *,
            at: datetime | None = None,
        ) -> SendHandle: ...

        def workflow_send(
            self,
            tpe: HandlerType[Input, Any],
            key: str,
            arg: Input,
            send_delay: timedelta | None = None,
            idempotency_key: str | None = None,
            headers: dict[str, str] | None = None,
            *,
            at: datetime | None = None,
        ) -> SendHandle: ...

        def generic_send(
            self,
            service: str,
            handler: str,
            arg: bytes,
            key: str | None = None,
            send_delay: timedelta | None = None,
            idempotency_key: str | None = None,
            headers: dict[str, str] | None = None,
            scope: str | None = None,
            limit_key: str | None = None,
            *,
            at: datetime | None = None,
        ) -> SendHandle: ...
