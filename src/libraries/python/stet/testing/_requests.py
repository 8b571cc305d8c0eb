"""HTTP requests to the test server."""

import json
import urllib.error
import urllib.request
from dataclasses import dataclass
from email.message import Message
from typing import Any

#: No request of a test waits for longer, so that a handler that hangs fails its test.
TIMEOUT_SECONDS = 60.0

# The test server is on this machine, so a proxy of the environment must not get its requests.
_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class StetError(Exception):
    """Stet has refused a request, or a handler has failed with a terminal error."""

    def __init__(self, status: int, body: bytes) -> None:
        try:
            message = str(json.loads(body)["message"])
        except (ValueError, KeyError, TypeError):
            message = body.decode(errors="replace")
        super().__init__(f"{status}: {message}")
        self.status = status
        self.message = message


@dataclass(frozen=True)
class Response:
    headers: Message
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


def request(
    method: str,
    url: str,
    body: bytes = b"",
    content_type: str = "application/json",
    timeout: float = TIMEOUT_SECONDS,
) -> Response:
    headers = {"content-type": content_type} if body else {}
    prepared = urllib.request.Request(url, body or None, headers, method=method)
    try:
        with _opener.open(prepared, timeout=timeout) as response:
            return Response(response.headers, response.read())
    except urllib.error.HTTPError as error:
        with error:
            raise StetError(error.code, error.read()) from None
    except TimeoutError:
        hint = "Does the handler keep failing, or wait for time to pass?"
        raise TimeoutError(f"{method} {url} has got no answer in time. {hint}") from None
