"""HTTP requests to the test server. None is repeated, so that a test sees each refusal."""

import httpx2

from .._client_requests import Request, error_of, exchange_blocking

#: No request of a test waits for longer, so that a handler that hangs fails its test.
TIMEOUT_SECONDS = 60.0


def request(
    method: str,
    url: str,
    body: bytes = b"",
    content_type: str = "application/json",
    timeout: float = TIMEOUT_SECONDS,
) -> httpx2.Response:
    try:
        response = exchange_blocking(Request(method, "", body, content_type).to(url, {}, timeout))
    except TimeoutError:
        hint = "Does the handler keep failing, or wait for time to pass?"
        raise TimeoutError(f"{method} {url} has got no answer in time. {hint}") from None
    if error := error_of(response):
        raise error
    return response
