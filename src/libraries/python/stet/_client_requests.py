"""Single requests to the ingress, and their errors. The clients of apps and tests share them."""

import asyncio
import contextlib
import json
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal, NamedTuple
from urllib.parse import quote

import httpx2
from restate.handler import Handler, handler_from_callable

from ._http import UNUSED_TLS, default_tls
from ._json import present

ErrorKind = Literal["unauthorized", "forbidden", "not-found", "refused", "failed", "unreachable"]

_KINDS: Mapping[int, ErrorKind] = {401: "unauthorized", 403: "forbidden", 404: "not-found"}
#: Stet refuses a retry with this status if it cannot tell whether the call has run.
RETRY_TOO_LATE = 412
_UNDECIDED = (0, 408, RETRY_TOO_LATE)
SIZE_ADVICE = "Send less, or store large data elsewhere and send its address"
_EXPIRY = (
    "A result expires with its retention: see the options idempotency_retention and "
    "workflow_retention, or the settings default-idempotency-retention and "
    "default-workflow-completion-retention"
)


class StetError(Exception):
    """Stet has refused a request or cannot be reached, or a handler has failed for good.

    `status` is the HTTP status, which is also the code of a handler's error, or 0 without one.
    """

    def __init__(self, status: int, body: bytes) -> None:
        super().__init__(status, body)
        try:
            members = json.loads(body)
            self.message = str(members["message"])
        except ValueError, KeyError, TypeError:
            members, self.message = {}, _describe_text(status, body)
            self.args = (status, json.dumps({"message": self.message}).encode())
        self.status = status
        self.kind: ErrorKind = _KINDS.get(status, "refused")
        if members.get("source") == "invocation":
            self.kind = "failed"
        elif status in _UNDECIDED or status >= 500 or (status == 429 and "budget" not in members):
            self.kind = "unreachable"

    def __str__(self) -> str:
        text = f"{self.status}: {self.message}" if self.status else self.message
        # Stet keeps no trace of an expired call, and its own message has to stay that of Restate.
        return f"{text}. {_EXPIRY}" if text == "404: invocation not found" else text


def error_of(response: httpx2.Response) -> StetError | None:
    """A handler's error code becomes the status, also if that says success, or allows no body."""
    has_failed = response.headers.get("x-restate-error-source") == "invocation"
    if response.is_success and not has_failed:
        return None
    error = StetError(response.status_code, response.content)
    if has_failed:
        error.kind = "failed"
    return error


def _describe_text(status: int, body: bytes) -> str:
    """It never quotes a proxy, which may echo a token."""
    if status in _KINDS:
        return (
            f"HTTP status {status}. Check that the URL is that of Stet's ingress, not of your app"
        )
    if status != 413:
        return f"HTTP status {status}"
    if body.startswith(b"length limit exceeded: "):
        return body.decode(errors="replace")
    return f"The input is larger than Stet or a proxy before it takes. {SIZE_ADVICE}"


class Request(NamedTuple):
    method: str
    path: str
    body: bytes = b""
    content_type: str = "application/json"

    def to(self, url: str, headers: Mapping[str, str], seconds: float) -> httpx2.Request:
        typed = {**headers, "content-type": self.content_type} if self.body else headers
        limits = {"timeout": httpx2.Timeout(seconds).as_dict()}
        return httpx2.Request(
            self.method, url + self.path, content=self.body, headers=typed, extensions=limits
        )


def handler_of(function: Any) -> Handler[Any, Any]:
    try:
        return handler_from_callable(function)
    except TypeError, ValueError:
        raise TypeError(
            f"This {type(function).__name__} is not a handler. Pass a function that is decorated "
            "as one. To run a task, call a handler that passes it to ctx.fan_out"
        ) from None


def call_request(
    verb: str, function: Any, input: tuple[Any, ...], key: str | None, tenant: str | None
) -> Request:
    handler = handler_of(function)
    service, io = handler.service_tag, handler.handler_io
    if len(input) > 1:
        remedy = "Put several values into a dataclass, and give an object's key as key="
        raise TypeError(f"A handler takes one input, but got {len(input)}. {remedy}")
    _check_key(handler, key)
    path = path_of(tenant, verb, service.name, *([] if key is None else [key]), handler.name)
    body = io.input_serde.serialize(*input) if input else b""
    return Request("POST", path, body, "application/json" if "*" in io.accept else io.accept)


def target_of(function: Any, idempotency_key: str, key: str | None, tenant: str | None) -> bytes:
    """Returns the body that names a call by its idempotency key."""
    handler = handler_of(function)
    if handler.kind == "workflow":
        raise TypeError("The run of a workflow has no idempotency key. Use client.workflow")
    _check_key(handler, key)
    target = present(
        target="idempotentInvocation",
        service=handler.service_tag.name,
        handler=handler.name,
        key=key,
        idempotencyKey=checked_idempotency_key(idempotency_key),
        scope=tenant,
    )
    return json.dumps(target).encode()


def checked_idempotency_key(given: object) -> str:
    """A header carries such a key unchanged."""
    if isinstance(given, str) and re.fullmatch(r"[!-~]([ -~]*[!-~])?", given):
        return given
    raise TypeError("idempotency_key must be a str of printable ASCII, and not empty")


def _check_key(handler: Handler[Any, Any], key: object) -> None:
    service = handler.service_tag
    if (key is None) != (service.kind == "service"):
        remedy = "needs a key" if key is None else "takes no key"
        raise TypeError(f"Give a key for objects and workflows only: {service.name} {remedy}")
    if not isinstance(key, str | bytes | None):
        raise TypeError(f"The key has the type {type(key).__name__}. Pass str(key)")


def path_of(tenant: str | None, *parts: str) -> str:
    segments = parts if tenant is None else ("scope", tenant, *parts)
    if "." in segments or ".." in segments:
        raise TypeError('"." and ".." cannot be part of a URL. Use another key or name')
    return "/restate/" + "/".join(quote(each, safe="") for each in segments)


def reader_of(function: Any) -> Callable[[bytes], Any]:
    return handler_of(function).handler_io.output_serde.deserialize


# Each request has its own connection, so a client needs no `close`, and works in any thread, event
# loop and forked process.
async def exchange(request: httpx2.Request) -> httpx2.Response:
    tls = await asyncio.to_thread(default_tls) if request.url.scheme == "https" else UNUSED_TLS
    with _as_os_errors():
        async with httpx2.AsyncHTTPTransport(verify=tls) as transport:
            response = await transport.handle_async_request(request)
            await response.aread()
    return response


def exchange_blocking(request: httpx2.Request) -> httpx2.Response:
    tls = default_tls() if request.url.scheme == "https" else UNUSED_TLS
    with _as_os_errors(), httpx2.HTTPTransport(verify=tls) as transport:
        response = transport.handle_request(request)
        response.read()
    return response


@contextlib.contextmanager
def _as_os_errors() -> Iterator[None]:
    try:
        yield
    except httpx2.ReadTimeout:
        raise TimeoutError("no answer has arrived") from None
    except httpx2.ProtocolError:
        # Its message quotes the answer, which may echo the token.
        raise ConnectionError("the connection has closed, or the answer is not HTTP") from None
    except (httpx2.ConnectError, httpx2.ConnectTimeout) as error:
        # This type tells the session that no node has seen the request.
        raise ConnectionRefusedError(str(error) or type(error).__name__) from None
    except httpx2.TransportError as error:
        raise ConnectionError(str(error) or type(error).__name__) from None
