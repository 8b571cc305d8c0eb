"""Reads what WSGI does not provide: a chunked body, a closed connection, the kind of threads."""

import contextlib
import re
import selectors
import sys
from collections.abc import Iterator
from typing import Any

_READ_BYTES = 256 * 1024
_CHUNK_HEAD = re.compile(rb"([0-9a-fA-F]{1,16})\r\n")
_CHUNK_HEAD_BYTES = 18


class UnreadableBodyError(Exception):
    """The request's body is malformed, or the server does not pass it on."""


def read_stream(stream: Any) -> Iterator[bytes]:
    while chunk := stream.read(_READ_BYTES):
        yield chunk


def read_body(request: Any) -> Iterator[bytes]:
    """Nodes send journals without a length, and Django takes such a body for empty."""
    environ = request.environ
    if environ.get("CONTENT_LENGTH") or "HTTP_TRANSFER_ENCODING" not in environ:
        return read_stream(request)
    if environ.get("wsgi.input_terminated"):
        return read_stream(environ["wsgi.input"])
    if connection := _runserver_connection(environ):
        return _decode_chunks(connection)
    remedy = "Use Gunicorn or an ASGI server, or a proxy that buffers requests"
    raise UnreadableBodyError(f"This WSGI server does not pass chunked requests on. {remedy}")


def has_disconnected(environ: Any) -> bool:
    """A node sends nothing after its request, so a readable socket is a closed one."""
    connection = environ.get("gunicorn.socket") or _runserver_connection(environ)
    with contextlib.suppress(OSError, ValueError), selectors.DefaultSelector() as selector:
        selector.register(connection, selectors.EVENT_READ)
        return bool(selector.select(0))
    return False


def has_gevent() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def _runserver_connection(environ: Any) -> Any:
    """`runserver` hides its socket's file in a private part of a `LimitedStream`."""
    if not environ.get("SERVER_SOFTWARE", "").startswith("WSGIServer"):
        return None
    return getattr(getattr(environ["wsgi.input"], "_read", None), "__self__", None)


def _decode_chunks(connection: Any) -> Iterator[bytes]:
    while head := _CHUNK_HEAD.fullmatch(connection.readline(_CHUNK_HEAD_BYTES)):
        left = size = int(head[1], 16)
        while left and (chunk := connection.read(min(left, _READ_BYTES))):
            left -= len(chunk)
            yield chunk
        if connection.read(2) != b"\r\n":
            break
        if size == 0:
            return
    raise UnreadableBodyError("The chunked body of the request is malformed or incomplete")
