"""Serves the agent's handlers to Stet, and its page to browsers."""

import asyncio
import os
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import restate
from hypercorn.asyncio import serve
from hypercorn.config import Config
from restate.server import install_shutdown_hook

from chat import chat

app = restate.app([chat])


def serve_page() -> None:
    """The page is static, so any web server can take this over."""
    files = partial(SimpleHTTPRequestHandler, directory=Path(__file__).with_name("public"))
    Thread(
        target=ThreadingHTTPServer(("127.0.0.1", 3000), files).serve_forever, daemon=True
    ).start()
    print("To open the page, run in another terminal: sh add-tenant.sh acme", flush=True)


async def main() -> None:
    ended = asyncio.Event()

    async def wait_for_end() -> None:
        install_shutdown_hook(asyncio.get_running_loop(), ended.set)
        await ended.wait()

    config = Config()
    config.bind = [f"127.0.0.1:{os.environ.get('PORT', '9080')}"]
    await serve(app, config, shutdown_trigger=wait_for_end)


if __name__ == "__main__":
    serve_page()
    asyncio.run(main())
