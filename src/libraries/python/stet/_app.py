"""The one ASGI app behind `serve`, the mounts and the pytest fixture."""

import logging
from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Any

import restate

from . import _orm, _threads

#: Each framework has types of its own for the three parameters.
AsgiApp = Callable[[Any, Any, Any], Awaitable[None]]

#: A replay check stops each handler with a mismatch, and itself reports those that matter.
_is_check = ContextVar("stet_is_replay_check", default=False)


def create_app(services: Any, calls: int = 0, /, **options: Any) -> AsgiApp:
    """Wraps `restate.app`, with enough threads for this many calls that each await another."""
    endpoint = restate.app(services, **options)
    pool = _threads.Pool(max(_threads.THREADS, 2 * calls))
    for name in ("restate.server", "restate.server_context"):
        logging.getLogger(name).addFilter(_is_shown)

    async def app(scope: Any, receive: Any, send: Any) -> None:
        # Only the node sets these headers. Those of a caller are in the journal.
        _is_check.set(b"stet-replay-check" in dict(scope.get("headers", ())))
        _threads.pool.set(pool)
        with _orm.async_queries():
            await endpoint(scope, receive, send)

    return app


def _is_shown(record: logging.LogRecord) -> bool:
    # The SDK's exception has the code of a mismatch only in its text.
    is_mismatch = record.exc_info and str(record.exc_info[1]).startswith("(570)")
    return not (_is_check.get() and is_mismatch)
