"""Waits for a handler's result, and fails the test early if that handler keeps failing."""

import concurrent.futures
import threading
from collections.abc import Callable

from httpx2 import Response

from .._client_requests import Request, exchange_blocking
from .._json import encode
from ._requests import TIMEOUT_SECONDS

#: Both must have passed, so a test can still wait for a few retries, or for many quick ones.
_PATIENCE_SECONDS = 10.0
_TRIES_MAX = 5
_POLL_SECONDS = 1.0


def await_result(send: Callable[[], Response], admin: str, call: str) -> Response:
    """Sends the request for a result. `call` is the SQL condition for its invocation."""
    answer: concurrent.futures.Future[Response] = concurrent.futures.Future()

    def run() -> None:
        try:
            answer.set_result(send())
        except BaseException as error:
            answer.set_exception(error)

    threading.Thread(target=run, name="stet result", daemon=True).start()
    seconds = _PATIENCE_SECONDS
    while not concurrent.futures.wait([answer], seconds).done:
        _require_no_failure(admin, f"{call} AND retry_count >= {_TRIES_MAX}")
        seconds = _POLL_SECONDS
    if isinstance(answer.exception(), TimeoutError):
        # The handler may be waiting for another one.
        _require_no_failure(admin, "TRUE")
    return answer.result()


def _require_no_failure(admin: str, condition: str) -> None:
    query = "SELECT target, last_failure FROM sys_invocation WHERE status = 'backing-off'"
    request = Request("POST", "/query", encode({"query": f"{query} AND {condition}"}))
    answer = exchange_blocking(request.to(admin, {"accept": "application/json"}, TIMEOUT_SECONDS))
    # A server without the SQL engine leaves the test to its timeout.
    for row in answer.json()["rows"] if answer.is_success else ():
        raise TimeoutError(f"{row['target']} keeps failing: {row.get('last_failure')}")
