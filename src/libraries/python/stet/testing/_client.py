"""Calls handlers and reads streams as a client of the ingress does."""

from __future__ import annotations

import builtins
import functools
import json
import time
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, TypeVar, TypeVarTuple, overload
from urllib.parse import quote, urlencode

from httpx2 import Response

from .._client_requests import StetError, call_request, handler_of, reader_of, target_of
from .._json import encode, read
from .._limit import Limit, Unit
from .._lists import ListPage
from .._permits import BudgetStatus, lowest_budget
from ._requests import TIMEOUT_SECONDS, request
from ._waiting import await_result

if TYPE_CHECKING:
    from typing import TypeForm

    from .._definitions import VirtualObject, Workflow

T = TypeVar("T")
Input = TypeVarTuple("Input")

#: A stream that does not exist yet cannot be waited for, so `follow` asks again after this time.
_POLL_SECONDS = 0.02


@dataclass(frozen=True)
class Call[T]:
    """An invocation that a test has started."""

    id: str
    _client: Client
    _read: Callable[[bytes], T]

    def result(self) -> T:
        """Waits for the result. Raises a `StetError` if the handler has failed."""
        send = functools.partial(request, "GET", f"{self._client.ingress}/restate/attach/{self.id}")
        try:
            return self._read(await_result(send, self._client.admin, f"id = '{self.id}'").content)
        except StetError as error:
            # Stet reports an unknown call as a handler's failure. The output tells the two apart.
            if (error.status, error.message) == (404, "not found"):
                request("GET", f"{self._client.ingress}/restate/output/{self.id}")
            raise

    def cancel(self) -> None:
        request("PATCH", f"{self._client.admin}/invocations/{self.id}/cancel")

    def kill(self) -> None:
        request("PATCH", f"{self._client.admin}/invocations/{self.id}/kill")


class Client:
    """Acts for one tenant, or for none. Its methods block, and raise `StetError`."""

    def __init__(self, ingress: str, admin: str, tenant: str | None) -> None:
        self.ingress = ingress
        self.admin = admin
        self._tenant = tenant

    def call(
        self, handler: Callable[[Any, *Input], Awaitable[T]], *input: *Input, key: str | None = None
    ) -> T:
        """Calls a handler, and returns its result. Objects and workflows need a `key`."""
        send, it = functools.partial(self._invoke, "call", handler, input, key), handler_of(handler)
        call = (
            f"target_service_name = '{it.service_tag.name}' AND target_handler_name = '{it.name}'"
        )
        result: T = reader_of(handler)(await_result(send, self.admin, call).content)
        return result

    def send(
        self, handler: Callable[[Any, *Input], Awaitable[T]], *input: *Input, key: str | None = None
    ) -> Call[T]:
        """Starts a handler, so that the test can let time pass before it asks for the result."""
        answer = self._invoke("send", handler, input, key).json()
        return Call(answer["invocationId"], self, reader_of(handler))

    def find(
        self, handler: Callable[..., Awaitable[T]], idempotency_key: str, *, key: str | None = None
    ) -> Call[T]:
        """Selects the call that the app has started with this idempotency key."""
        target = target_of(handler, idempotency_key, key, self._tenant)
        answer = request("POST", f"{self.ingress}/restate/lookup", target).json()
        return Call(answer["invocationId"], self, reader_of(handler))

    def budget(self, limit: Limit[Unit], unit: Unit | Literal["calls"]) -> BudgetStatus | None:
        """Returns this tenant's budget of a limit that has `each`."""
        if self._tenant is None:
            raise TypeError("Only the client of a tenant has a budget")
        answer = request("GET", self._url_of("stet.limits", limit.name)).json()
        return lowest_budget(answer, unit)

    @overload
    def messages(self, stream: str) -> builtins.list[str]: ...
    @overload
    def messages(self, stream: str, message_type: TypeForm[T]) -> builtins.list[T]: ...
    def messages(self, stream: str, message_type: object = str) -> builtins.list[Any]:
        """Returns the committed messages of a stream."""
        messages: list[Any] = []
        offset = "-1"
        while True:
            page = self._read(stream, TIMEOUT_SECONDS, offset=offset, view="committed")
            messages += [read(message_type, each) for each in page.json()]
            if "stream-up-to-date" in page.headers:
                return messages
            offset = page.headers["stream-next-offset"]

    @overload
    def follow(self, stream: str) -> Iterator[builtins.list[str]]: ...
    @overload
    def follow(self, stream: str, message_type: TypeForm[T]) -> Iterator[builtins.list[T]]: ...
    def follow(self, stream: str, message_type: object = str) -> Iterator[builtins.list[Any]]:
        """Yields all messages that a page would show, whenever they change, also during a step.

        It waits for the stream to exist, ends when that is closed, and fails after a minute.
        """
        messages: list[Any] = []
        offset = "-1"
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (left := deadline - time.monotonic()) > 0:
            try:
                page = self._read(stream, left, offset=offset, live="long-poll")
            except StetError as error:
                if error.status != 404 or offset != "-1":
                    raise
                time.sleep(_POLL_SECONDS)
                continue
            offset = page.headers["stream-next-offset"]
            received = json.loads(page.content or b"[]")
            for each in received:
                if isinstance(each, dict) and each.get("stet") == "reset":
                    del messages[max(0, len(messages) - each["drop"]) :]
                else:
                    messages.append(read(message_type, each))
            if received:
                yield messages.copy()
            if page.headers.get("stream-closed") == "true":
                return
        raise TimeoutError(f"The stream {stream} has not ended in time. It has {messages[-5:]}")

    def list(self, definition: VirtualObject | Workflow) -> ListPage:
        """Returns the first 1,000 objects or workflows of a definition that has an `index`."""
        url = self._url_of("stet.objects", definition.name)
        page: ListPage = read(ListPage, request("POST", url, encode({"limit": 1_000})).json())
        return page

    def _read(self, stream: str, timeout: float, **query: str) -> Response:
        url = f"{self._url_of('stet.streams', stream)}?{urlencode(query)}"
        return request("GET", url, timeout=timeout)

    def _url_of(self, service: str, name: str) -> str:
        scope = "" if self._tenant is None else f"@{quote(self._tenant, safe='')}/"
        return f"{self.ingress}/{service}/{scope}{quote(name)}"

    def _invoke(self, way: str, function: Any, input: tuple[Any, ...], key: str | None) -> Response:
        method, path, body, content_type = call_request(way, function, input, key, self._tenant)
        return request(method, self.ingress + path, body, content_type)
