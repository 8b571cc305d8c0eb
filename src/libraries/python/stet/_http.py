"""A small HTTP/1.1 client for drafts, since the standard library has none for asyncio."""

import asyncio
import functools
import ssl
from collections.abc import Mapping
from urllib.parse import urlsplit

#: Stet answers a draft with a short JSON object. More comes only from some other server.
_RESPONSE_BYTES_MAX = 64 * 1024

_default_tls = functools.cache(ssl.create_default_context)


class Connection:
    """Sends one POST at a time, and keeps its socket for the next."""

    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def post(self, path: str, body: bytes, headers: Mapping[str, str]) -> tuple[int, bytes]:
        """Returns the status and the body. Raises `OSError`, `EOFError` or `ValueError`."""
        lines = [f"POST {self._url.path}{path} HTTP/1.1", f"host: {self._url.netloc}"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        lines += ["content-type: application/json", f"content-length: {len(body)}", "", ""]
        try:
            reader, writer = await self._connect()
            writer.write("\r\n".join(lines).encode() + body)
            return await self._read_response(reader)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        if self._streams is not None:
            self._streams[1].transport.abort()
        self._streams = None

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self._streams is not None and not self._streams[0].at_eof():
            return self._streams
        self.close()
        # Loading the certificates of the system reads files, which would block the event loop.
        tls = await asyncio.to_thread(_default_tls) if self._url.scheme == "https" else None
        port = self._url.port or (80 if tls is None else 443)
        self._streams = await asyncio.open_connection(self._url.hostname, port, ssl=tls)
        return self._streams

    async def _read_response(self, reader: asyncio.StreamReader) -> tuple[int, bytes]:
        status = 100
        while status < 200:
            first, *lines = (await _read_until(reader, b"\r\n\r\n")).lower().split("\r\n")
            if not first.startswith("http/1.") or not first[9:12].isdecimal():
                raise ValueError("the answer is not HTTP")
            status = int(first[9:12])
        pairs = [line.partition(":") for line in lines]
        headers = {name: value.strip() for name, _, value in pairs}
        is_reusable = first.startswith("http/1.1") and headers.get("connection") != "close"
        body = b""
        if status in (204, 304):
            pass
        elif "chunked" in headers.get("transfer-encoding", ""):
            while size := int((await _read_until(reader, b"\r\n")).partition(";")[0], 16):
                body += await reader.readexactly(_bounded(len(body) + size) - len(body))
                await reader.readexactly(2)
            while await _read_until(reader, b"\r\n"):
                pass
        elif "content-length" in headers:
            body = await reader.readexactly(_bounded(int(headers["content-length"])))
        else:
            is_reusable = False
            while part := await reader.read(_RESPONSE_BYTES_MAX):
                body += part
                _bounded(len(body))
        if not is_reusable:
            self.close()
        return status, body


async def _read_until(reader: asyncio.StreamReader, end: bytes) -> str:
    try:
        return (await reader.readuntil(end)).removesuffix(end).decode("latin-1")
    except asyncio.LimitOverrunError:
        raise ValueError("the head of the answer is too long") from None


def _bounded(size: int) -> int:
    if size > _RESPONSE_BYTES_MAX:
        raise ValueError(f"the answer has more than {_RESPONSE_BYTES_MAX} bytes")
    return size
