"""Sorts the errors of the clients of OpenAI, Azure, Anthropic and Google.

This module knows the shapes of their errors. `providers.json`, which TypeScript reads too, says
what the providers' answers mean.
"""

import contextlib
import functools
import json
import math
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from email.utils import parsedate_to_datetime
from importlib import resources
from typing import Any, Literal

#: `busy`: the step waits as the provider asks. `hopeless`: this request can never succeed, so the
#: step ends. `operator`: a key, a model's name or the credit is wrong. `unknown`: the error may
#: pass. The step keeps its cost if the provider may have billed it.
ProviderErrorKind = Literal["busy", "hopeless", "operator", "unknown"]

_TABLE = json.loads(resources.files("stet").joinpath("providers.json").read_bytes())
_CAUSES_MAX = 8
#: A provider may quote a whole request, and the patterns would then take long.
_TEXT_CHARACTERS_MAX = 4_000
_REFUSALS = range(400, 500)
_DELAY_MS_MAX = 2**53 - 1
#: The packages whose `APIError` is a model provider's.
_CLIENTS = re.compile(r"(openai|anthropic|google\.genai)\b.*:APIError")
_HTTP_STATUS_ERRORS = re.compile(r"httpx2?\b.*:HTTPStatusError")
_LOST_REQUESTS = re.compile(
    r"httpx2?\b.*:TransportError|aiohttp\b.*:Client(Connection|Payload)Error"
    r"|requests\b.*:(ConnectionError|Timeout|ChunkedEncodingError)"
)
#: With such a cause, no request has left the process.
_UNSENT = re.compile(r"httpx2?\b.*:Connect(Error|Timeout)")
_FILTERED = re.compile(r"openai\b.*:ContentFilterFinishReasonError")
_MODEL_CODES: dict[str, ProviderErrorKind] = {
    **dict.fromkeys(_TABLE["modelCodes"]["hopeless"], "hopeless"),
    **dict.fromkeys(_TABLE["modelCodes"]["operator"], "operator"),
}
_STATUSES: dict[ProviderErrorKind, list[int]] = _TABLE["statuses"]
#: A code with digits or blanks could hold a key, or a word on which a limit backs off.
_HARMLESS_CODE = re.compile("[A-Za-z_]{1,48}")


@dataclass(frozen=True)
class Sorted:
    kind: ProviderErrorKind
    status: int | None = None
    code: str | None = None
    delay_ms: int | None = None
    #: True for a 429 that may come from any API.
    is_plain: bool = False
    #: This is for the log alone, since it can hold a part of the key.
    text: str = ""
    #: By default, only the kind `unknown` counts as billed.
    is_billed: bool | None = None


def sort_error(raised: BaseException, has_cost: bool) -> Sorted | None:
    """Returns what the table knows of an error or its causes.

    Args:
        has_cost: True for a step that pays for its requests. Some clients pass on the errors of
            their HTTP library, and only the cost tells those from the errors of other requests.
    """
    chain = [raised]
    while len(chain) < _CAUSES_MAX and (cause := _cause_of(chain[-1])) is not None:
        chain.append(cause)
    # A framework's error repeats the status or the code, and leaves the headers with its cause.
    clients = [error for error in chain if _is_of_client(error)]
    for error in clients or [it for it in chain if _MODEL_CODES.keys() & _codes_of(it)]:
        return replace(_sorted(_kind_of(error), error), is_billed=_billing_of(error, chain))
    if any(_matches(_TABLE["ownErrors"]["noKeyTexts"], error) for error in chain):
        return Sorted("operator")
    if any(_is_of(_FILTERED, error) for error in chain):
        return Sorted("hopeless", code="content_filter", is_billed=True)
    plain = [error for error in chain if _status_of(error) == 429]
    for error in [it for it in plain if _headers_of(it)] or plain:
        return _sorted("busy", error, is_plain=True)
    if has_cost and any(_is_of(_LOST_REQUESTS, error) for error in chain):
        return Sorted("unknown")
    return None


def _cause_of(error: BaseException) -> BaseException | None:
    """A `TaskGroup` wraps the error of its only failed task."""
    if isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        only: BaseException = error.exceptions[0]
        return only
    return error.__cause__


def _is_of(classes: re.Pattern[str], error: BaseException) -> bool:
    return any(classes.fullmatch(f"{it.__module__}:{it.__name__}") for it in type(error).__mro__)


def _is_of_client(error: BaseException) -> bool:
    """A plain HTTP client counts if it has asked the API that most providers share with OpenAI."""
    if _is_of(_HTTP_STATUS_ERRORS, error):
        answered: Any = error
        return str(answered.request.url.path).endswith("/chat/completions")
    return _is_of(_CLIENTS, error)


def _kind_of(error: BaseException) -> ProviderErrorKind:
    codes, status = _codes_of(error), _status_of(error) or 0
    for code in codes:
        if code in _MODEL_CODES:
            return _MODEL_CODES[code]

    def fits(rule: Mapping[str, Any]) -> bool:
        has_code = any(code in rule["codes"] for code in codes)
        return has_code or _matches(rule["texts"], _body_of(error).get("message"))

    for rule in filter(fits, _TABLE["rules"]):
        ruled: ProviderErrorKind = rule["kind"]
        return ruled
    kind = _kind_of_status(status, _headers_of(error).get("x-should-retry"))
    may_pass = status in _TABLE["passing"]["statuses"] or fits(_TABLE["passing"])
    return "unknown" if kind == "hopeless" and may_pass else kind


def _kind_of_status(status: int, advice: str | None) -> ProviderErrorKind:
    kind = next((kind for kind, each in _STATUSES.items() if status in each), None)
    if kind is None:
        return "hopeless" if advice == "false" and status in _REFUSALS else "unknown"
    if advice == "false" and kind == "busy":
        return "operator"
    return "busy" if advice == "true" else kind


def _billing_of(found: BaseException, chain: list[BaseException]) -> bool | None:
    """Returns None if the kind decides."""
    if any(type(it).__name__ in _TABLE["ownErrors"]["billedNames"] for it in chain):
        return True
    status = _status_of(found) or 0
    if status in _REFUSALS and status not in _TABLE["timeouts"]["statuses"]:
        return False
    return False if any(_is_of(_UNSENT, it) for it in chain) else None


def _matches(patterns: list[str], text: object) -> bool:
    start = str(text)[:_TEXT_CHARACTERS_MAX]
    return any(re.search(pattern, start, re.DOTALL) for pattern in patterns)


def _sorted(kind: ProviderErrorKind, error: BaseException, is_plain: bool = False) -> Sorted:
    code = next(filter(_HARMLESS_CODE.fullmatch, _codes_of(error)), None)
    text = str(_body_of(error).get("message") or error)
    return Sorted(kind, _status_of(error), code, _delay_ms_of(error), is_plain, text)


def _status_of(error: BaseException) -> int | None:
    """An error in mid-stream has no status, or that of its stream."""
    holders = (getattr(error, "response", None), error)
    given = [getattr(it, name, None) for it in holders for name in ("status_code", "status")]
    return next((int(it) for it in given if isinstance(it, int) and it != 200), None)


def _body_of(error: BaseException) -> Mapping[str, Any]:
    """Returns the innermost `error` of the provider's answer."""
    body = getattr(error, "body", None) or getattr(error, "details", None)
    if _is_of(_HTTP_STATUS_ERRORS, error):
        answered: Any = error
        # The body may be no JSON, or a stream that nobody has read.
        with contextlib.suppress(ValueError, RuntimeError):
            body = answered.response.json()
    # Google's streaming routes put their error into a list.
    if isinstance(body, list) and body:
        body = body[0]
    if not isinstance(body, Mapping):
        return {"code": getattr(error, "code", None)}
    return body["error"] if isinstance(body.get("error"), Mapping) else body


def _details_of(error: BaseException) -> list[Mapping[str, Any]]:
    details = _body_of(error).get("details")
    listed = details if isinstance(details, list) else [details]
    return [each for each in listed if isinstance(each, Mapping)]


def _codes_of(error: BaseException) -> list[str]:
    """The most exact code comes first."""
    exact = [each.get("error_code") or each.get("reason") for each in _details_of(error)]
    codes = [*exact, *map(_body_of(error).get, ("code", "type", "status"))]
    return [code for code in codes if isinstance(code, str)]


def _headers_of(error: BaseException) -> dict[str, str]:
    given: Any = getattr(getattr(error, "response", None), "headers", None)
    given = given or getattr(error, "headers", None)
    items = given.items() if hasattr(given, "items") else ()
    return {str(name).lower(): str(value) for name, value in items}


def _delay_ms_of(error: BaseException) -> int | None:
    headers = _headers_of(error)
    readers: list[Callable[[], float]] = [
        lambda: float(headers["retry-after-ms"]),
        lambda: float(headers["retry-after"]) * 1_000,
        lambda: (parsedate_to_datetime(headers["retry-after"]).timestamp() - time.time()) * 1_000,
        *(functools.partial(_retry_delay_ms_of, each) for each in _details_of(error)),
    ]
    for reader in readers:
        try:
            ms = math.ceil(reader())
        except KeyError, ValueError, OverflowError:
            continue
        if 0 < ms <= _DELAY_MS_MAX:
            return ms
    return None


def _retry_delay_ms_of(detail: Mapping[str, Any]) -> float:
    return float(str(detail["retryDelay"]).removesuffix("s")) * 1_000
