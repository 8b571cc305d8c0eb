"""Waits for a handler's result, and fails the test early if that handler keeps failing."""

import concurrent.futures
import threading
from collections.abc import Callable
from urllib.parse import urlencode

from httpx2 import Response

from ._requests import request

#: Both must have passed, so a test can still wait for a few retries, or for many quick ones.
_PATIENCE_SECONDS = 10.0
_TRIES_MAX = 5
_POLL_SECONDS = 1.0


def await_result(send: Callable[[], Response], admin: str, call: str) -> Response:
    """Sends the request for a result. `call` has the words that find its invocation in a list."""
    answer: concurrent.futures.Future[Response] = concurrent.futures.Future()

    def run() -> None:
        try:
            answer.set_result(send())
        except BaseException as error:
            answer.set_exception(error)

    threading.Thread(target=run, name="stet result", daemon=True).start()
    seconds = _PATIENCE_SECONDS
    while not concurrent.futures.wait([answer], seconds).done:
        _require_no_failure(admin, f"{call} failing tries:>{_TRIES_MAX - 1}")
        seconds = _POLL_SECONDS
    if isinstance(answer.exception(), TimeoutError):
        # The handler may be waiting for another one.
        _require_no_failure(admin, "failing,paused")
    return answer.result()


def _require_no_failure(admin: str, words: str) -> None:
    query = urlencode({"show": words, "limit": 1})
    for found in request("GET", f"{admin}/stet/invocations?{query}").json()["invocations"]:
        view = request("GET", f"{admin}/stet/invocations/{found['id']}").json()
        if failure := view["failure"]:
            text = f"{failure['message']}\n{failure['stack'] or ''}".rstrip()
            raise TimeoutError(f"{view['service']}/{view['handler']} keeps failing: {text}")
