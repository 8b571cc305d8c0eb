"""Recognises a provider's 429 in the errors of OpenAI's and Anthropic's clients, and of httpx."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from email.utils import parsedate_to_datetime
from typing import Any

from restate.exceptions import RetryableError, TerminalError

#: The word on which declared limits back off. A user's text is unlikely to have it, unlike "429".
PROVIDER_BUSY = "PROVIDER_BUSY"

_CAUSES_MAX = 8
_MESSAGE_CHARACTERS_MAX = 300
_DELAY_MS_MAX = 2**53 - 1


class ProviderBusyError(RetryableError):
    """A provider has answered a step with 429."""


@contextmanager
def backing_off() -> Iterator[None]:
    """Surrounds a step's action, so that a 429 makes Stet wait as long as the provider asks."""
    try:
        yield
    except (TerminalError, RetryableError):
        raise
    except Exception as error:
        found = _find_refusal(error)
        if found is None:
            raise
        refusal, response = found
        ms = _delay_ms_of(getattr(response, "headers", None))
        delay = "" if ms is None else f" retry-after-ms={ms}"
        detail = str(refusal)[:_MESSAGE_CHARACTERS_MAX]
        raise ProviderBusyError(
            f"{PROVIDER_BUSY}: the provider has answered 429{delay} ({detail})",
            retry_after=None if ms is None else timedelta(milliseconds=ms),
        ) from error


def _find_refusal(error: BaseException | None) -> tuple[BaseException, object] | None:
    """Returns the first error with a 429 among the causes, and the object that has its headers."""
    found = None
    for _ in range(_CAUSES_MAX):
        if error is None:
            break
        for holder in (getattr(error, "response", None), error):
            if 429 in (getattr(holder, "status_code", None), getattr(holder, "status", None)):
                if getattr(holder, "headers", None) is not None:
                    return error, holder
                # Agent frameworks repeat the status, and leave the headers with the cause.
                found = found or (error, holder)
        error = error.__cause__
    return found


def _delay_ms_of(given: Any) -> int | None:
    items = given.items() if hasattr(given, "items") else ()
    headers = {str(name).lower(): str(value) for name, value in items}
    readers: list[Callable[[], float]] = [
        lambda: float(headers["retry-after-ms"]),
        lambda: float(headers["retry-after"]) * 1_000,
        lambda: (parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time()) * 1_000,
    ]
    for reader in readers:
        try:
            ms = math.ceil(reader())
        except (KeyError, ValueError, OverflowError):
            continue
        if 0 < ms <= _DELAY_MS_MAX:
            return ms
    return None
