"""Serves handlers with the plain SDK, and drains on SIGTERM. The library's `serve` does the same.

Hypercorn's own shutdown sends GOAWAY too late and fails calls, so this runs only its connections.
It uses private parts of Hypercorn, so pin that to 0.18.
"""

import asyncio
import os
import signal
import socket
import sys

import restate
from hypercorn.app_wrappers import ASGIWrapper
from hypercorn.asyncio.tcp_server import TCPServer
from hypercorn.asyncio.worker_context import WorkerContext
from hypercorn.config import Config
from hypercorn.protocol.h2 import H2Protocol
from hyperframe.frame import GoAwayFrame
from restate.server import install_shutdown_hook


class WorkerConfig(Config):
    keep_alive_max_requests = sys.maxsize
    keep_alive_timeout = 120

    def response_headers(self, protocol: str) -> list[tuple[bytes, bytes]]:
        name = f"{socket.gethostname()}/{os.getpid()}"
        return [*super().response_headers(protocol), (b"stet-worker", name.encode())]


def _is_open(connection: TCPServer) -> bool:
    return not (connection.reader.at_eof() or connection.writer.is_closing())


async def _serve(services: list) -> None:
    keys = os.environ.get("REQUEST_IDENTITY_KEYS")
    app = ASGIWrapper(
        restate.app(services, identity_keys=None if keys is None else keys.split(","))
    )
    loop, config, context = asyncio.get_running_loop(), WorkerConfig(), WorkerContext(None)
    connections: set[TCPServer] = set()

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.add(connection := TCPServer(app, loop, config, context, {}, reader, writer))
        try:
            await connection.run()
        except asyncio.CancelledError:
            pass
        finally:
            connections.discard(connection)

    stopped = asyncio.Event()
    # The SDK's handler of SIGTERM would end responses early. This installs it, and replaces it.
    install_shutdown_hook(loop, lambda: None)
    loop.add_signal_handler(signal.SIGTERM, stopped.set)
    host, port = os.environ.get("BIND_IP") or "127.0.0.1", int(os.environ.get("PORT") or 9080)
    server = await asyncio.start_server(connect, host, port, backlog=4096)
    await stopped.wait()

    server.close()
    loop.call_later(20, os._exit, 1)
    told: set[TCPServer] = set()
    # Nodes close a connection when its calls have ended or suspended.
    while remaining := set(filter(_is_open, connections)):
        for each in remaining - told:
            if isinstance(protocol := each.protocol.protocol, H2Protocol):
                # A GOAWAY in reply would make Hypercorn drop the open calls.
                protocol.connection._frame_dispatch_table[GoAwayFrame] = lambda _: ([], [])
                each.writer.write(GoAwayFrame(last_stream_id=2**31 - 1).serialize())
                told.add(each)
        await asyncio.sleep(0.01)


def run(*services: object) -> None:
    asyncio.run(_serve(list(services)))
