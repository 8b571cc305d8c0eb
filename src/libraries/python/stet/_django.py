"""Runs the mount's ASGI app behind a view of Django.

Under ASGI, handlers run on the server's event loop. Under WSGI, they share one in a thread of its
own, since an async client that a module has made works on one loop only.
"""

# mypy: disable-error-code="import-untyped"

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import os
import threading
from collections.abc import AsyncIterator, Coroutine, Iterator
from typing import Any, TypeVar

from asgiref.sync import sync_to_async
from django.db import connections, transaction
from django.http import JsonResponse, StreamingHttpResponse
from django.urls import path

from . import _wsgi
from ._app import AsgiApp
from ._mount import WSGI
from ._serve import report

T = TypeVar("T")

_DISCONNECT_POLL_SECONDS = 0.25
#: An event loop holds its tasks only weakly.
_tasks: set[asyncio.Task[None]] = set()
_loop_lock = threading.Lock()
_report_once = functools.cache(report)
_GEVENT = (
    "Handlers need an event loop in a real thread, which gevent has replaced. Start Gunicorn with "
    "--worker-class gthread --threads 8, or run the jobs in a process of their own with stet.serve"
)
_SYNC_WORKER = (
    "This worker of Gunicorn serves no page during a job, and its --timeout kills a long step. "
    "Start Gunicorn with --threads 8"
)


def create_path(route: str, app: AsgiApp) -> Any:
    async def view(request: Any, **_: Any) -> Any:
        if hasattr(request, "scope"):
            return await _respond_asgi(_Exchange(app, request), request)
        # With `--preload`, Gunicorn may have read the routes before it has patched the threads.
        if _wsgi.has_gevent():
            return _refuse_gevent(request)
        if "gunicorn.socket" in request.environ and not request.environ["wsgi.multithread"]:
            _report_once(_SYNC_WORKER)
        return await sync_to_async(_respond_wsgi)(_Exchange(app, request), request)

    # Under gevent, even an async view would start an event loop.
    marked: Any = (lambda request, **_: _refuse_gevent(request)) if _wsgi.has_gevent() else view
    # The signature takes the place of a session, and a step commits before it is recorded.
    vars(marked).update(csrf_exempt=True, login_required=False)
    for alias in connections:
        marked = transaction.non_atomic_requests(alias)(marked)
    return path(f"{route.rstrip('/')}/<path:stet_path>".lstrip("/"), marked)


def _refuse_gevent(request: Any) -> Any:
    """Our event loop would share its thread with all pages, whose queries Django then refuses."""
    _report_once(_GEVENT)
    # A server may reset a connection with an unread body, and the node would miss the remedy.
    with contextlib.suppress(_wsgi.UnreadableBodyError):
        for _ in _wsgi.read_body(request):
            pass
    return JsonResponse({"code": "MOUNT_NOT_CONFIGURED", "message": _GEVENT}, status=503)


class _Exchange:
    """One request to the ASGI app. Its methods run on the handlers' event loop."""

    def __init__(self, app: AsgiApp, request: Any) -> None:
        headers = [(name.lower().encode(), text.encode()) for name, text in request.headers.items()]
        scope = {"type": "http", "http_version": "1.1", "path": request.path, "headers": headers}
        scope[WSGI] = not hasattr(request, "scope")
        self._input: asyncio.Queue[Any] = asyncio.Queue()
        self._output: asyncio.Queue[Any] = asyncio.Queue()
        self._app = functools.partial(app, scope, self._input.get, self._output.put)
        self._is_over = False

    def start(self) -> None:
        # The view's context names a thread for sync code, which is gone once the view returns.
        task = asyncio.create_task(self._run(), context=contextvars.Context())
        _tasks.add(task)
        task.add_done_callback(_tasks.discard)

    async def write(self, chunk: bytes) -> None:
        """An empty chunk ends the request. The app runs after each, so a refused body is freed."""
        if not self._is_over:
            self._input.put_nowait(
                {"type": "http.request", "body": chunk, "more_body": bool(chunk)}
            )
            await asyncio.sleep(0)

    async def read(self) -> Any:
        """Returns the head, then the parts of the body, and then None."""
        return await self._output.get()

    def disconnect(self) -> None:
        self._input.put_nowait({"type": "http.disconnect"})

    async def _run(self) -> None:
        try:
            await self._app()
        finally:
            self._is_over = True
            self._output.put_nowait(None)


async def _respond_asgi(exchange: _Exchange, request: Any) -> Any:
    """Django cancels the view, or the reading of its body, when the connection drops."""

    async def body() -> AsyncIterator[bytes]:
        try:
            while message := await exchange.read():
                yield message.get("body", b"")
        finally:
            exchange.disconnect()

    exchange.start()
    try:
        # Unlike `request.body`, the stream has no DATA_UPLOAD_MAX_MEMORY_SIZE.
        for chunk in _wsgi.read_stream(request):
            await exchange.write(chunk)
        await exchange.write(b"")
        return _to_response(await exchange.read(), body())
    except BaseException:
        exchange.disconnect()
        raise


def _respond_wsgi(exchange: _Exchange, request: Any) -> Any:
    with _loop_lock:
        loop = _shared_loop(os.getpid())

    def submit(coroutine: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        return asyncio.run_coroutine_threadsafe(coroutine, loop)

    def read() -> Any:
        message = submit(exchange.read())
        while not concurrent.futures.wait([message], _DISCONNECT_POLL_SECONDS).done:
            if _wsgi.has_disconnected(request.environ):
                loop.call_soon_threadsafe(exchange.disconnect)
                break
        return message.result()

    def exchange_messages() -> Iterator[Any]:
        loop.call_soon_threadsafe(exchange.start)
        try:
            for chunk in _wsgi.read_body(request):
                submit(exchange.write(chunk)).result()
            submit(exchange.write(b"")).result()
            yield read()
            while message := read():
                yield message.get("body", b"")
        finally:
            loop.call_soon_threadsafe(exchange.disconnect)

    messages = exchange_messages()
    try:
        return _to_response(next(messages), messages)
    except _wsgi.UnreadableBodyError as error:
        return JsonResponse({"code": "MOUNT_BODY_UNREADABLE", "message": str(error)}, status=400)


def _to_response(head: Any, body: object) -> Any:
    if head is None:
        raise RuntimeError("The SDK has failed before its response. It has logged the cause")
    headers = {name.decode(): text.decode() for name, text in head["headers"]}
    return StreamingHttpResponse(body, status=head["status"], headers=headers)


@functools.cache
def _shared_loop(_process_id: int) -> asyncio.AbstractEventLoop:
    """Each process needs its own, since a fork does not inherit the thread."""
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="stet handlers", daemon=True).start()
    return loop
