"""Repeats a client's requests until a node answers them."""

import asyncio
import contextlib
import json
import logging
import math
import os
import random
import re
import time
from dataclasses import dataclass, field

import httpx2

from ._client_requests import (
    RETRY_TOO_LATE,
    SIZE_ADVICE,
    Request,
    StetError,
    error_of,
    exchange,
    exchange_blocking,
)
from ._ingress_url import URL, VARIABLE
from ._running_steps import check_endless_wait

TOKEN_VARIABLE = "STET_INGRESS_TOKEN"
#: This outlasts a failover, and the restart of a single node.
_OUTAGE_SECONDS_MAX = 120.0
#: A node refuses a call after 30 s without a leader, so a longer silence may be a frozen node.
_SILENCE_SECONDS_MAX = 35.0
#: Stet reads a refused body of up to this size, and closes the connection on a larger one.
_LARGE_BYTES = 65_536
#: A request warns after this many failures, which take one or two seconds.
_FAILURES_TO_WARN = 4
_OUTAGE_WARNING = "%s. The client retries for up to two minutes. Check that Stet runs at %s"
_logger = logging.getLogger("stet")


@dataclass(frozen=True)
class Settings:
    url: str | None
    token: str | None = field(repr=False)
    tenant: str | None
    timeout_seconds: float
    blocks: bool


class _RetryAge:
    """Tells Stet how long ago it may have accepted a request, so that no late retry runs twice."""

    def __init__(self) -> None:
        self.may_be_accepted = False
        self._wall = self._steady = 0.0

    def headers_of_try(self) -> dict[str, str]:
        if not self.may_be_accepted:
            self._wall, self._steady = time.time(), time.monotonic()
            return {}
        # The wall clock can be set back, and the steady one stands still while a machine sleeps.
        seconds = max(time.time() - self._wall, time.monotonic() - self._steady)
        return {"stet-retry-age": str(math.ceil(seconds * 1000))}


class Session:
    """Sends the requests of one method call. If the client blocks, no coroutine here suspends."""

    def __init__(self, settings: Settings) -> None:
        url, token = settings.url, settings.token
        if url is None:
            url = os.environ.get(VARIABLE, "").strip()
            # The backend's token must not go to another address than its own.
            token = token or os.environ.get(TOKEN_VARIABLE, "").strip()
        if not URL.fullmatch(url):
            raise TypeError(
                f"The address of Stet is {'not valid' if url else 'missing'}. Set {VARIABLE}, "
                "or the client's url, to a URL such as http://localhost:8080"
            )
        if token and not re.fullmatch(r"[!-~]+", token):
            raise TypeError("The token has a space or a line break")
        self._url = url.rstrip("/")
        self._headers = {"authorization": f"Bearer {token}"} if token else {}
        self._blocks = settings.blocks
        self._deadline = time.monotonic() + settings.timeout_seconds

    async def send(
        self, request: Request, idempotency_key: str | None = None, *, may_take_long: bool = False
    ) -> bytes:
        """With `may_take_long`, the answer waits for a handler, so silence is no failure."""
        if may_take_long and self._deadline == math.inf:
            check_endless_wait(self._blocks)
        keyed = {} if idempotency_key is None else {"idempotency-key": idempotency_key}
        failures, outage_end = 0, math.inf
        age = _RetryAge()
        while True:
            pause = min(0.25 * 2**failures, 5) * random.uniform(0.5, 1)
            headers = self._headers | keyed | age.headers_of_try()
            prepared = request.to(self._url, headers, self._within_deadline())
            try:
                response = await self._exchange(prepared)
            except OSError as cause:
                age.may_be_accepted |= not isinstance(cause, ConnectionRefusedError)
                if may_take_long and isinstance(cause, TimeoutError):
                    failures, outage_end = 0, math.inf
                    continue
                error = _error(0, f"Stet cannot be reached at {self._url}: {cause}")
            else:
                if (refusal := error_of(response)) is None:
                    return response.content
                error = refusal
                age.may_be_accepted |= error.status != 429
                pause += min(_number_in(response, "retry-after"), 60)
            outage_end = min(outage_end, time.monotonic() + _OUTAGE_SECONDS_MAX)
            is_final = error.kind != "unreachable" or error.status == RETRY_TOO_LATE
            if is_final or time.monotonic() >= outage_end:
                raise error
            if len(request.body) > _LARGE_BYTES:
                await self._require_fitting(len(request.body))
            if time.monotonic() + pause >= self._deadline:
                raise error
            failures += 1
            if failures == _FAILURES_TO_WARN:
                _logger.warning(_OUTAGE_WARNING, error, self._url)
            if self._blocks:
                time.sleep(pause)  # noqa: ASYNC251
            else:
                await asyncio.sleep(pause)

    async def _require_fitting(self, size: int) -> None:
        """A reset can overtake the refusal of a large body, so this asks for the limit."""
        with contextlib.suppress(OSError):
            health = Request("GET", "/restate/health").to(self._url, {}, self._within_deadline())
            limit = _number_in(await self._exchange(health), "stet-request-size-limit")
            if 0 < limit < size:
                problem = f"The input has {size} bytes, and the limit is {limit} bytes"
                raise _error(413, f"{problem} (ingress.request-size-limit). {SIZE_ADVICE}")

    async def _exchange(self, request: httpx2.Request) -> httpx2.Response:
        return exchange_blocking(request) if self._blocks else await exchange(request)

    def _within_deadline(self) -> float:
        left = self._deadline - time.monotonic()
        if left <= 0:
            raise TimeoutError("The client's timeout has passed. An accepted call still runs")
        return min(left, _SILENCE_SECONDS_MAX)


def _error(status: int, message: str) -> StetError:
    return StetError(status, json.dumps({"message": message}).encode())


def _number_in(response: httpx2.Response, header: str) -> int:
    text = response.headers.get(header, "")
    return int(text) if text.isdecimal() else 0
