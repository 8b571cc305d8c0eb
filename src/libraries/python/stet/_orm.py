"""Closes Django's database connections, which Django itself does only around its requests.

No idle thread keeps one, whatever `CONN_MAX_AGE` says. After a restart of the database, each kept
connection would cost a job an attempt. In a process without Django, nothing here has an effect.
"""

import asyncio
import contextlib
import contextvars
import functools
import importlib
import sys
from collections.abc import Iterator
from typing import Any

#: With as many for plain functions, a process stays below PostgreSQL's default of 100 connections.
_QUERY_THREADS = 40
#: An event loop holds its tasks only weakly.
_cleanups: set[asyncio.Task[None]] = set()


def close_connections() -> None:
    """Closes those of the present thread."""
    if (connections := _connections()) is not None:
        connections.close_all()


@contextlib.contextmanager
def async_queries() -> Iterator[None]:
    """Gives a block's async queries and `sync_to_async` a thread, and cleans up there afterwards.

    asgiref alone has one thread for a whole process, or one for each block without a bound.
    """
    if _connections() is None:
        yield
        return
    thread, user = min(_query_threads(), key=lambda it: len(it.users)), object()
    thread.users.add(user)
    tokens = [variable.set(value) for variable, value in thread.scope.items()]
    try:
        yield
    finally:
        for token in tokens:
            token.var.reset(token)
        thread.leave(user)


class _QueryThread:
    """A thread of asgiref, which starts at its first use. Blocks share it only if all are taken."""

    def __init__(self) -> None:
        self._asgiref = importlib.import_module("asgiref.sync")
        self.users: set[object] = set()
        #: asgiref selects this thread by these context variables.
        self.scope = contextvars.Context()
        with contextlib.suppress(StopIteration):
            self.scope.run(self._asgiref.ThreadSensitiveContext().__aenter__().send, None)

    def leave(self, user: object) -> None:
        """Nothing waits for the cleanup, since another user's query may be ahead of it."""
        cleanup = self._asgiref.sync_to_async(self._clean_up)(user)
        task = self.scope.copy().run(asyncio.create_task, cleanup)
        _cleanups.add(task)
        task.add_done_callback(_cleanups.discard)
        task.add_done_callback(lambda _: self.users.discard(user))

    def _clean_up(self, user: object) -> None:
        self.users.discard(user)
        for connection in _connections().all(initialized_only=True):
            # Another user may have a cursor open.
            if not self.users or _is_broken(connection):
                connection.close()


def _is_broken(connection: Any) -> bool:
    return bool(connection.errors_occurred and connection.connection and not connection.is_usable())


@functools.cache
def _query_threads() -> list[_QueryThread]:
    return [_QueryThread() for _ in range(_QUERY_THREADS)]


def _connections() -> Any:
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    is_used = connections is not None and sys.modules["django.conf"].settings.configured
    return connections if is_used else None
