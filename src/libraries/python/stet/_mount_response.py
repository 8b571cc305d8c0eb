"""Adapts the SDK's responses to the proxies and servers in front of a web app."""

import asyncio
import contextlib
import json
from time import monotonic
from typing import Any

from ._app import AsgiApp

#: Compression or a proxy's buffer would keep a finished step from being recorded.
_HEADERS = [(b"cache-control", b"no-store, no-transform"), (b"x-accel-buffering", b"no")]
#: A node that sends this header drops the frame. Any other would fail the attempt.
_KEEP_ALIVE_HEADER = b"stet-keep-alive"
_KEEP_ALIVE_FRAME = b"\xff\xff" + bytes(6)
_SILENCE_SECONDS_MAX = 3.0


class Response:
    """Holds the head back until the body begins, and breaks the silence of a long step.

    The SDK answers before it has read the journal, and some proxies stop sending a request when
    they see its answer. It writes only whole frames, so one of ours fits between any two writes.
    """

    def __init__(self, scope: Any, receive: Any, send: Any, concurrency: int | None) -> None:
        self._scope, self._receive, self._send = scope, receive, send
        self._is_call = scope["path"].split("/")[-3:-2] == ["invoke"]
        is_discovery = not self._is_call and scope["path"].endswith("/discover")
        self._concurrency = concurrency if is_discovery else None
        self._head: Any = None
        #: This is true from the head of a successful response to its end.
        self._is_open = False
        self._has_request = False
        self._written_at = monotonic()
        self._writing = asyncio.Lock()

    async def run(self, endpoint: AsgiApp) -> None:
        is_kept = self._is_call and _KEEP_ALIVE_HEADER in dict(self._scope["headers"])
        keeping = asyncio.create_task(self._keep_alive()) if is_kept else None
        try:
            await endpoint(self._scope, self._read, self._forward)
        finally:
            if keeping is not None:
                keeping.cancel()
        # Middleware expects a head even if the connection has dropped.
        await self._release_head()

    async def _read(self) -> Any:
        message = await self._receive()
        self._has_request = message["type"] == "http.request" and not message.get("more_body")
        return message

    async def _forward(self, message: Any) -> None:
        if message["type"] == "http.response.start":
            self._head = {**message, "headers": [*message["headers"], *_HEADERS]}
            self._is_open = message["status"] == 200
            return
        if self._is_open and self._concurrency is not None:
            message = {**message, "body": _with_bound(message["body"], self._concurrency)}
        self._is_open &= bool(message.get("more_body"))
        async with self._writing:
            await self._release_head()
            await self._send(message)
        self._written_at = monotonic()

    async def _release_head(self) -> None:
        head, self._head = self._head, None
        if head is not None:
            await self._send(head)

    async def _keep_alive(self) -> None:
        frame = {"type": "http.response.body", "body": _KEEP_ALIVE_FRAME, "more_body": True}
        # The SDK learns of a dropped connection by itself.
        with contextlib.suppress(OSError):
            while True:
                left = self._written_at + _SILENCE_SECONDS_MAX - monotonic()
                if left <= 0 and self._is_open and self._has_request:
                    await self._forward(frame)
                await asyncio.sleep(left if left > 0 else _SILENCE_SECONDS_MAX)


def _with_bound(body: bytes, concurrency: int) -> bytes:
    manifest = json.loads(body)
    for service in manifest["services"]:
        metadata = service.get("metadata") or {}
        service["metadata"] = {**metadata, "stet.app-concurrency": str(concurrency)}
    return json.dumps(manifest).encode()
