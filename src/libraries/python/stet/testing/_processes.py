"""Starts and ends the two servers of a test session: that of the services, and Stet."""

import asyncio
import json
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ._server import Server

_START_SECONDS_MAX = 60
_STOP_SECONDS_MAX = 10


@contextmanager
def serving(app: Any) -> Iterator[str]:
    """Serves an app in a thread of this process, so that tests can patch it. Yields its URL."""
    try:
        from hypercorn.asyncio import serve  # noqa: PLC0415
        from hypercorn.config import Config  # noqa: PLC0415
    except ImportError as error:
        raise ImportError("stet_server serves your app with hypercorn: install that") from error
    listener = socket.create_server(("127.0.0.1", 0))
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    config = Config()
    config.bind = [f"fd://{listener.detach()}"]
    config.loglevel = "ERROR"
    config.graceful_timeout = 0
    loop = asyncio.new_event_loop()
    ended = asyncio.Event()

    def run() -> None:
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            runner.run(serve(app, config, shutdown_trigger=ended.wait))

    thread = threading.Thread(target=run, name="stet services", daemon=True)
    thread.start()
    try:
        yield url
    finally:
        if not loop.is_closed():
            loop.call_soon_threadsafe(ended.set)
        thread.join(_STOP_SECONDS_MAX)


@contextmanager
def running_server(flags: Sequence[str]) -> Iterator[Server]:
    """Runs `stet test-server` from the PATH. Its log goes to this process's standard error."""
    command = shutil.which("stet")
    if command is None:
        remedy = "Install Stet, or add the folder of its command to the PATH"
        raise RuntimeError(f"Cannot start the test server: stet is not on the PATH. {remedy}")
    words = [command, "test-server", *flags]
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        try:
            yield _await_addresses(process)
        finally:
            process.terminate()
            try:
                process.wait(_STOP_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                process.kill()


def _await_addresses(process: subprocess.Popen[bytes]) -> Server:
    found: list[Server] = []
    is_known = threading.Event()

    def read_output() -> None:
        """Reads to the end, since a full pipe would stop the server."""
        for line in process.stdout or ():
            if not found and line.startswith(b'{"ingress":'):
                addresses = json.loads(line)
                found.append(Server(addresses["ingress"], addresses["admin"], addresses["control"]))
                is_known.set()
            else:
                print(line.decode(errors="replace"), end="")  # noqa: T201
        is_known.set()

    threading.Thread(target=read_output, name="stet output", daemon=True).start()
    is_known.wait(_START_SECONDS_MAX)
    if not found:
        raise RuntimeError("stet test-server has not started. Its output says why")
    return found[0]
