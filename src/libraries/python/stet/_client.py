"""The typed clients with which an app starts handlers, and follows their calls."""

import copy
import dataclasses
import json
import math
import uuid
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, ClassVar, Literal, Self, TypedDict, TypeVar, TypeVarTuple, Unpack

from ._client_requests import (
    Request,
    StetError,
    call_request,
    checked_idempotency_key,
    handler_of,
    path_of,
    reader_of,
    target_of,
)
from ._client_session import Session, Settings
from ._options import names_options, refuse_unknown
from ._times import delay_of

T = TypeVar("T")
Input = TypeVarTuple("Input")
_State = Literal["pending", "running", "succeeded", "failed"]
_STATES: Mapping[str, _State] = {
    "created": "pending",
    "started": "running",
    "completed": "succeeded",
}


@dataclass(frozen=True)
class Failure:
    code: int
    message: str


@dataclass(frozen=True)
class InvocationStatus:
    state: _State
    """A `pending` call waits for its time, key or limit. A `running` one may sleep or retry."""
    error: Failure | None = None
    paused: bool = False
    """True if the call goes on only when an operator resumes it, as after its last retry."""


@dataclass(frozen=True)
class Invocation[T]:
    """A call. Its methods raise a `StetError` of the kind `not-found` if Stet does not have it."""

    _settings: Settings
    _read: Callable[[bytes], T]
    _request: Callable[[str], Request]

    async def attach(self) -> T:
        """Waits for the result."""
        return await self._attach(Session(self._settings))

    async def status(self) -> InvocationStatus:
        answer = json.loads(await Session(self._settings).send(self._request("status")))
        if error := answer.get("error"):
            return InvocationStatus("failed", Failure(error["code"], error["message"]))
        return InvocationStatus(_STATES[answer["stage"]], paused=answer.get("paused", False))

    async def cancel(self) -> None:
        """Returns when the cancellation is durable. The handler may still be cleaning up."""
        session = Session(self._settings)
        # A cancellation removes a pending call, so a retry does not find it. This check comes first
        # to tell that from a call that never existed.
        await session.send(self._request("status"))
        try:
            await session.send(self._request("cancel"))
        except StetError as error:
            if (error.status, error.message) != (404, "invocation not found"):
                raise

    async def _attach(self, session: Session) -> T:
        try:
            return self._read(await session.send(self._request("attach"), may_take_long=True))
        except StetError as error:
            # Stet reports an unknown call as a handler's failure. The status tells the two apart.
            if (error.status, error.message) == (404, "not found"):
                await session.send(self._request("status"))
            raise


@dataclass(frozen=True)
class Sent(Invocation[T]):
    id: str


@dataclass(frozen=True)
class SyncInvocation[T]:
    """Like `Invocation`, but its methods block."""

    _invocation: Invocation[T]

    def attach(self) -> T:
        return _run(self._invocation.attach())

    def status(self) -> InvocationStatus:
        return _run(self._invocation.status())

    def cancel(self) -> None:
        _run(self._invocation.cancel())


@dataclass(frozen=True)
class SyncSent(SyncInvocation[T]):
    id: str


class _Identity(TypedDict, total=False):
    token: str
    tenant: str


class _BaseClient:
    _BLOCKS: ClassVar[bool]

    def __init__(
        self,
        url: str | None = None,
        *,
        timeout: timedelta | None = None,
        **identity: Unpack[_Identity],
    ) -> None:
        """Without `url`, each use reads `STET_INGRESS_URL` and `STET_INGRESS_TOKEN`.

        Args:
            timeout: The longest wait of each method. By default, a call waits for its handler.
        """
        refuse_unknown(identity, "The client", ["url", "timeout", *_Identity.__annotations__])
        for name, value in identity.items():
            _require_text(value, name)
        seconds = math.inf if timeout is None else timeout.total_seconds()
        token, tenant = identity.get("token"), identity.get("tenant")
        self._settings = Settings(url, token, tenant, seconds, self._BLOCKS)

    def tenant(self, name: str) -> Self:
        """Returns a client that starts and reaches only the calls of this tenant."""
        _require_text(name, "tenant")
        client = copy.copy(self)
        client._settings = dataclasses.replace(self._settings, tenant=name)
        return client

    async def _call(
        self,
        handler: Callable[..., Awaitable[T]],
        input: tuple[Any, ...],
        key: str | None,
        idempotency_key: str | None,
    ) -> T:
        request = call_request("call", handler, input, key, self._settings.tenant)
        session = Session(self._settings)
        try:
            body = await session.send(
                request, _idempotency_key(handler, idempotency_key), may_take_long=True
            )
        except StetError as error:
            # This request may itself have started the workflow, in a try whose answer was lost.
            has_started = error.message == "the workflow method was already invoked"
            if key is None or not has_started or not _is_run(handler):
                raise
        else:
            result: T = reader_of(handler)(body)
            return result
        return await self._workflow(handler, key)._attach(session)

    async def _send(
        self,
        handler: Callable[..., Awaitable[T]],
        input: tuple[Any, ...],
        key: str | None,
        idempotency_key: str | None,
        delay: timedelta,
    ) -> Sent[T]:
        request = call_request("send", handler, input, key, self._settings.tenant)
        if delay:
            query = f"?delay={math.ceil(delay / timedelta(milliseconds=1))}ms"
            request = request._replace(path=request.path + query)
        session = Session(self._settings)
        body = await session.send(request, _idempotency_key(handler, idempotency_key))
        return self._invocation(handler, json.loads(body)["invocationId"])

    def _invocation(self, handler: Callable[..., Awaitable[T]], id: str) -> Sent[T]:
        def request(verb: str) -> Request:
            method = "POST" if verb == "cancel" else "GET"
            return Request(method, path_of(self._settings.tenant, verb, id))

        _require_text(id, "id")
        return Sent(self._settings, reader_of(handler), request, id)

    def _find(
        self, handler: Callable[..., Awaitable[T]], idempotency_key: str, key: str | None
    ) -> Invocation[T]:
        body = target_of(handler, idempotency_key, key, self._settings.tenant)
        read = reader_of(handler)
        return Invocation(
            self._settings, read, lambda verb: Request("POST", f"/restate/{verb}", body)
        )

    def _workflow(self, run: Callable[..., Awaitable[T]], key: str) -> Invocation[T]:
        def request(verb: str) -> Request:
            name, scope = _service_of(run), self._settings.tenant
            body = {"target": "workflow", "workflowName": name, "workflowKey": key, "scope": scope}
            return Request("POST", f"/restate/{verb}", json.dumps(body).encode())

        if not _is_run(run):
            raise TypeError("workflow takes the main handler of a workflow. Else use invocation")
        return Invocation(self._settings, reader_of(run), request)


class Client(_BaseClient):
    """Calls handlers from async code. It retries for two minutes while Stet is unreachable."""

    _BLOCKS = False

    @names_options()
    async def call(
        self,
        handler: Callable[[Any, *Input], Awaitable[T]],
        *input: *Input,
        key: str | None = None,
        idempotency_key: str | None = None,
    ) -> T:
        """Calls a handler, and returns its result. Objects and workflows need a `key`."""
        return await self._call(handler, input, key, idempotency_key)

    @names_options()
    async def send(
        self,
        handler: Callable[[Any, *Input], Awaitable[T]],
        *input: *Input,
        key: str | None = None,
        idempotency_key: str | None = None,
        delay: timedelta | None = None,
        at: datetime | None = None,
    ) -> Sent[T]:
        """Returns as soon as the call is durable. It starts after `delay`, or at the time `at`."""
        return await self._send(handler, input, key, idempotency_key, delay_of(delay, at))

    def invocation(self, handler: Callable[..., Awaitable[T]], id: str) -> Invocation[T]:
        """Selects a call by its id. The handler gives the result its type."""
        return self._invocation(handler, id)

    @names_options()
    def find(
        self, handler: Callable[..., Awaitable[T]], idempotency_key: str, *, key: str | None = None
    ) -> Invocation[T]:
        """Selects the call that was started with this idempotency key, also a delayed one."""
        return self._find(handler, idempotency_key, key)

    def workflow(self, run: Callable[..., Awaitable[T]], key: str) -> Invocation[T]:
        """Selects the run of a workflow by its main handler and its key."""
        return self._workflow(run, key)


class SyncClient(_BaseClient):
    """Like `Client`, but its methods block, as synchronous views and scripts need it."""

    _BLOCKS = True

    @names_options()
    def call(
        self,
        handler: Callable[[Any, *Input], Awaitable[T]],
        *input: *Input,
        key: str | None = None,
        idempotency_key: str | None = None,
    ) -> T:
        return _run(self._call(handler, input, key, idempotency_key))

    @names_options()
    def send(
        self,
        handler: Callable[[Any, *Input], Awaitable[T]],
        *input: *Input,
        key: str | None = None,
        idempotency_key: str | None = None,
        delay: timedelta | None = None,
        at: datetime | None = None,
    ) -> SyncSent[T]:
        sent = _run(self._send(handler, input, key, idempotency_key, delay_of(delay, at)))
        return SyncSent(sent, sent.id)

    def invocation(self, handler: Callable[..., Awaitable[T]], id: str) -> SyncInvocation[T]:
        return SyncInvocation(self._invocation(handler, id))

    @names_options()
    def find(
        self, handler: Callable[..., Awaitable[T]], idempotency_key: str, *, key: str | None = None
    ) -> SyncInvocation[T]:
        return SyncInvocation(self._find(handler, idempotency_key, key))

    def workflow(self, run: Callable[..., Awaitable[T]], key: str) -> SyncInvocation[T]:
        return SyncInvocation(self._workflow(run, key))


def _run[T](coroutine: Coroutine[Any, Any, T]) -> T:
    """A blocking session never suspends, so its coroutines end in one step, without a loop."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("A blocking request has suspended")


def _service_of(handler: Any) -> str:
    return handler_of(handler).service_tag.name


def _is_run(handler: Any) -> bool:
    return handler_of(handler).kind == "workflow"


def _idempotency_key(handler: Any, given: str | None) -> str | None:
    """The run of a workflow takes none, since its key identifies it."""
    if given is None:
        return None if _is_run(handler) else uuid.uuid4().hex
    return checked_idempotency_key(given)


def _require_text(value: object, name: str) -> None:
    """A failed lookup of a tenant or token must not give a client that reaches more."""
    if not isinstance(value, str) or not value:
        raise TypeError(f"The {name} is empty or not a string. Check where it comes from")
