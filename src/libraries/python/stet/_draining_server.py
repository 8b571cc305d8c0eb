"""The server behind `serve`: Hypercorn's connections, with a listener and a drain of our own.

Hypercorn's own shutdown fails calls. It sends GOAWAY only after a connection's last stream, resets
the requests that arrive until then, and cancels the others after `graceful_timeout`. Its `h2`
refuses all frames once it has sent or received a GOAWAY. So this file writes that frame itself,
and Hypercorn never learns of the stop. No other file may use Hypercorn's private parts.
"""

import asyncio
import math
import socket
import sys
import time
from typing import Any

from h2.connection import H2Connection
from hypercorn.app_wrappers import ASGIWrapper
from hypercorn.asyncio.tcp_server import TCPServer
from hypercorn.asyncio.worker_context import WorkerContext
from hypercorn.config import Config
from hypercorn.protocol.h2 import H2Protocol
from hypercorn.protocol.h11 import H11Protocol
from hyperframe.frame import GoAwayFrame, SettingsFrame

#: Each node may open 64 connections at once. The system lowers this to its own maximum.
_BACKLOG = 4_096
#: Hypercorn closes an idle connection without a GOAWAY, and a request may be on its way. So nodes
#: must close theirs first.
_IDLE_SECONDS = 3_600
#: This GOAWAY still admits the requests that are on their way.
_GOAWAY = GoAwayFrame(last_stream_id=2**31 - 1).serialize()
#: This admits no request, on a connection that has not begun.
_REFUSAL = SettingsFrame().serialize() + GoAwayFrame().serialize()
#: A drain without open calls waits this long for peers that do not close their connections.
_LINGER_SECONDS = 1
_POLL_SECONDS = 0.01
_UNAUTHORIZED = 401


class DrainingServer:
    """Serves an ASGI app, and names its worker in the responses."""

    def __init__(self, app: Any, worker_name: str) -> None:
        # Hypercorn allows any later `h2`, and without this check only a drain would fail.
        if not hasattr(H2Connection(), "_frame_dispatch_table"):
            raise ImportError('stet.serve cannot drain with this h2. Run: pip install "h2==4.4.*"')
        self._app = app
        self._name_header = (b"stet-worker", worker_name.encode())
        self._config = Config()
        self._config.keep_alive_timeout = _IDLE_SECONDS
        # At this limit, Hypercorn abandons the open calls of a connection.
        self._config.keep_alive_max_requests = sys.maxsize
        self._context = WorkerContext(None)
        self._connections: set[_Connection] = set()
        self._scopes: dict[int, Any] = {}
        self._is_draining = False

    def open_calls(self) -> list[str]:
        """Returns each as its handler and its invocation. Any thread may call this."""
        return [_describe(scope) for scope in self._scopes.copy().values()]

    async def listen(self, host: str, port: int) -> str:
        """Returns the URL."""
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        is_dual = host == "::" and socket.has_dualstack_ipv6()
        listener = socket.create_server((host, port), family=family, dualstack_ipv6=is_dual)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._server = await asyncio.start_server(self._connect, sock=listener, backlog=_BACKLOG)
        host, port = listener.getsockname()[:2]
        return f"http://[{host}]:{port}" if ":" in host else f"http://{host}:{port}"

    async def drain(self) -> None:
        """Takes no more calls, and waits for the open ones. The caller bounds the time."""
        self._is_draining = True
        if sys.platform != "win32":
            # asyncio fails to set up a connection that it has accepted just before `close`.
            asyncio.get_running_loop().remove_reader(self._server.sockets[0])
            await asyncio.sleep(0)
        self._server.close()
        told: set[_Connection] = set()
        busy_at = time.monotonic()
        while True:
            await asyncio.sleep(_POLL_SECONDS)
            for connection in self._connections:
                connection.close_if_mute()
            told.update(each for each in self._connections - told if _go_away(each))
            if self._scopes:
                busy_at = time.monotonic()
            elif not self._connections or time.monotonic() - busy_at >= _LINGER_SECONDS:
                return

    async def _connect(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        app, loop = ASGIWrapper(self._handle), asyncio.get_running_loop()
        connection = _Connection(app, loop, self._config, self._context, {}, reader, writer)
        self._connections.add(connection)
        try:
            await connection.run()
        except asyncio.CancelledError:
            # The process ends. asyncio would log a cancelled connection as an error.
            return
        finally:
            self._connections.discard(connection)

    async def _handle(self, scope: Any, receive: Any, send: Any) -> None:
        async def send_named(event: Any) -> None:
            if event["type"] == "http.response.start" and event["status"] != _UNAUTHORIZED:
                event["headers"] = [*event["headers"], self._name_header]
                if self._is_draining and scope["http_version"] == "1.1":
                    event["headers"].append((b"connection", b"close"))
            await send(event)

        self._scopes[id(scope)] = scope
        try:
            await self._app(scope, receive, send_named)
        finally:
            del self._scopes[id(scope)]


class _Connection(TCPServer):
    """Ends with its socket.

    Hypercorn's would wait for its idle timeout, and forever for a response that it has not sent.
    """

    _has_ended = False
    _opened_at = math.inf

    def close_if_mute(self) -> None:
        """`stet dev` and `stet connect` hold such a connection, to see when the process ends."""
        is_old = time.monotonic() - self._opened_at >= _LINGER_SECONDS
        protocol = self.protocol.protocol if is_old and not self.writer.is_closing() else None
        if isinstance(protocol, H11Protocol) and protocol.keep_alive_requests == 0:
            self.writer.write(_REFUSAL)
            self.writer.close()

    async def _read_data(self) -> None:
        self._opened_at = time.monotonic()
        try:
            await super()._read_data()
        finally:
            self._has_ended = True
            for buffer in list(getattr(self.protocol.protocol, "stream_buffers", {}).values()):
                await buffer.close()
            await self.idle_task.stop()

    async def _idle_timeout(self) -> None:
        if not self._has_ended:
            await super()._idle_timeout()


def _go_away(connection: TCPServer) -> bool:
    """Returns false for a connection that is closed, or does not speak HTTP/2 so far."""
    protocol = getattr(getattr(connection, "protocol", None), "protocol", None)
    if not isinstance(protocol, H2Protocol) or connection.writer.is_closing():
        return False
    # Some clients answer with a GOAWAY of their own, while their streams are still open.
    protocol.connection._frame_dispatch_table[GoAwayFrame] = lambda _: ([], [])
    # Hypercorn writes only whole frames, so this one cannot split another.
    connection.writer.write(_GOAWAY)
    return True


def _describe(scope: Any) -> str:
    invocation = dict(scope["headers"]).get(b"x-restate-invocation-id", b"").decode("latin-1")
    return f"{scope['path'].rpartition('/invoke/')[2]} {invocation}".strip()
