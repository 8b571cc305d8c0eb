"""What a provider's error becomes: for the retries of its step, for Stet, and for the handler."""

import dataclasses
import json
import logging
import math
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import NamedTuple, get_args

from restate.exceptions import RetryableError, TerminalError

from ._json import encode, present
from ._provider_table import ProviderErrorKind, Sorted, sort_error

Classify = Callable[[Exception], ProviderErrorKind | tuple[ProviderErrorKind, timedelta] | None]

#: The word on which declared limits back off. A user's text is unlikely to have it, unlike "429".
PROVIDER_BUSY = "PROVIDER_BUSY"
#: The metadata of a recorded failure. Its value is the kind, status and code as JSON.
_PROVIDER_KEY = "stet-provider"
#: It ends a step's own message. The permits of the steps beside it may follow.
_LOG_HINT = " (the handler's log has its text)"
_UNBILLED = re.compile(r" stet\.unbilled=\S+ \(")
_DELAY_MS_MAX = 3_600_000
_TEXT_CHARACTERS_MAX = 2_000
_SUMMARIES: dict[ProviderErrorKind, str] = {
    "busy": "The provider is busy",
    "hopeless": "The provider refuses this request",
    "operator": "The provider refuses the key, the model or the account",
    "unknown": "The request to the provider has failed",
}
_logger = logging.getLogger("stet")


class ProviderError(TerminalError):
    """A step has ended with a provider's error, whose text is only in the log of this process.

    If the handler does not catch this, its caller gets 400 for `hopeless`, and otherwise 500.
    """

    kind: ProviderErrorKind
    status: int | None
    """The provider's HTTP status."""
    provider_code: str | None
    """The provider's name for the error, such as `context_length_exceeded`."""

    def __init__(
        self, kind: ProviderErrorKind, status: int | None = None, code: str | None = None
    ) -> None:
        metadata = {_PROVIDER_KEY: encode(present(kind=kind, status=status, code=code)).decode()}
        super().__init__(
            _describe(kind, status, code), 400 if kind == "hopeless" else 500, metadata
        )
        self.kind, self.status, self.provider_code = kind, status, code


class UseInStepError(TypeError):
    """A step's function has used the context."""


class Payer(NamedTuple):
    """The call in which a step runs, and the step's permit."""

    id: str
    permit: str | None
    #: True if the handler's own cost has paid for other steps too, so that it cannot return.
    is_shared: bool = False


class ProviderFailureError(Exception):
    """Carries a sorted error from an action to the retries of its step."""

    def __init__(self, found: Sorted, original: Exception) -> None:
        super().__init__(_describe(found.kind, found.status, found.code))
        self.original = original
        delay_ms = min(found.delay_ms or 0, _DELAY_MS_MAX) or None
        self.sorted = dataclasses.replace(found, delay_ms=delay_ms)

    def message_for(self, payer: Payer, is_repeat: bool) -> str:
        """Returns the message for Stet, which reads whom to refund, and which level to close.

        Args:
            is_repeat: True if the step has been refused before, so that it holds back only itself.
        """
        it, text = self.sorted, str(self)
        if it.kind == "busy" and is_repeat:
            text = _describe(it.kind, None, it.code)
        elif it.kind == "busy":
            answer = "is busy" if it.status is None else f"has answered {it.status}"
            delay = "" if it.delay_ms is None else f" retry-after-ms={it.delay_ms}"
            text = f"{PROVIDER_BUSY}: the provider {answer}{delay}"
            text += f" ({it.code})" if it.code else ""
        is_apart = it.is_plain or (payer.is_shared and it.kind != "busy")
        owner = payer.permit or f"{payer.id}.{'none' if is_apart else 'handler'}"
        is_billed = it.kind == "unknown" if it.is_billed is None else it.is_billed
        token = "" if is_billed else f" stet.unbilled={owner}"
        return f"{text}{token}{_LOG_HINT}"

    def record(self, message: str, more: dict[str, str] | None = None) -> TerminalError:
        error = ProviderError(self.sorted.kind, self.sorted.status, self.sorted.code)
        return TerminalError(message, error.status_code, (error.metadata or {}) | (more or {}))


def _describe(kind: ProviderErrorKind, status: int | None, code: str | None) -> str:
    """It leaves out the status 429, on which a rule may close a level."""
    facts = " ".join(str(each) for each in (status, code) if each not in (None, 429))
    return _SUMMARIES[kind] + (facts and f": {facts}")


def error_of_record(failure: TerminalError) -> TerminalError:
    """Returns the error that the handler gets for a run's recorded failure."""
    if (facts := (failure.metadata or {}).get(_PROVIDER_KEY)) is not None:
        return ProviderError(**json.loads(facts))
    # The SDK records the last failure by itself when `max_duration` has passed.
    if _LOG_HINT not in failure.message:
        return failure
    kinds = [kind for kind, summary in _SUMMARIES.items() if summary in failure.message]
    return ProviderError(kinds[0] if kinds else "busy")


def is_unbilled(failure: TerminalError) -> bool:
    """Tells whether the provider has billed nothing for the run with this recorded failure."""
    return _UNBILLED.search(failure.message) is not None


@contextmanager
def sorting(name: str, classify: Classify | None, has_cost: bool) -> Iterator[None]:
    """Surrounds a step's action, and raises a `ProviderFailureError` for a provider's error."""
    try:
        yield
    except TerminalError:
        raise
    except Exception as error:
        if has_cost and isinstance(error, UseInStepError):
            # Each retry would pay for the same mistake.
            raise TerminalError(str(error)) from error
        # With `RetryableError`, the code has decided by itself.
        known = None if isinstance(error, RetryableError) else sort_error(error, has_cost)
        found = (classify and _classify(classify, error, known)) or known
        if found is None:
            raise
        text = (found.text or repr(error))[:_TEXT_CHARACTERS_MAX]
        _logger.warning('The step "%s" has got an error (%s): %s', name, found.kind, text)
        # The SDK would send a cause to Stet, in the traceback.
        raise ProviderFailureError(found, error) from None


def _classify(classify: Classify, error: Exception, known: Sorted | None) -> Sorted | None:
    """A function that fails must not turn a provider's error into one that the step pays for."""
    try:
        answer = classify(error)
        if not answer:
            return None
        kind, delay = answer if isinstance(answer, tuple) else (answer, None)
        kinds = get_args(ProviderErrorKind)
        if kind not in kinds or (delay is not None and delay < timedelta()):
            raise TypeError(f"It must return one of {', '.join(kinds)}, with a valid delay")
    except Exception:
        _logger.warning("The option classify_error has failed, so the table decides", exc_info=True)
        return None
    found = dataclasses.replace(known or Sorted(kind), kind=kind, is_plain=False, is_billed=None)
    if delay is None:
        return found
    return dataclasses.replace(found, delay_ms=math.ceil(delay / timedelta(milliseconds=1)))
