"""Sends the messages of one run of a step to its draft: in order, in batches, and exactly once."""

import asyncio
import contextlib
import json
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple, Protocol, TypeVar

from ._abort import Abort
from ._http import Connection
from ._ingress_url import IngressUrl
from ._json import encode

T = TypeVar("T")
Message_contra = TypeVar("Message_contra", contravariant=True)

#: Half of what a node, or nginx, takes in one request by default.
_BATCH_BYTES_MAX = 512 * 1024
#: The usual time between two requests. A request costs far more than a message, and text that
#: grows ten times a second looks continuous.
_BATCH_INTERVAL_SECONDS = 0.1
_QUEUED_BYTES_MAX = 16 * 1024 * 1024
#: The request timeout. It exceeds the 30 s that a node waits for a leader before it refuses.
_REQUEST_SECONDS_MAX = 35
#: The pauses between the retries of an append. They outlast a server restart of about 20 s, so
#: that the step need not repeat its work, such as a call to an LLM.
_RETRY_SECONDS = tuple(min(0.05 * 2**count, 2) for count in range(14))
#: A busy node answers 429. The step waits some ten minutes for room, as it would for a timeout.
_BUSY_RETRIES_MAX = 300
_REASON_CHARACTERS_MAX = 300
#: The HTTP statuses that make `begin` fail terminally: the writer has ended, or its stream is gone
#: or full. A 401 means that the address leads to another cluster, which an operator can fix.
_FINAL_FOR_BEGIN = (403, 404, 409, 413)
#: Terminal statuses for an append: a message is invalid or too large.
_FINAL_FOR_APPEND = (400, 413)


class Draft(Protocol[Message_contra]):
    """The draft to which one run of a step writes its messages."""

    def append(self, message: Message_contra, /) -> None:
        """Sends a message within 100 ms. Raises if this run has ended, or if 16 MiB are queued."""

    async def flush(self) -> None:
        """Sends all messages at once, and waits. Use it if you are faster than Stet accepts."""


class FinalRefusalError(Exception):
    """A refusal that every further run of the step would get as well."""


class _Answer(NamedTuple):
    status: int
    """The HTTP status, or 0 if no response arrived."""
    text: str


class DraftWriter:
    def __init__(
        self,
        ingress: IngressUrl,
        to_json: Callable[[object], object],
        on_state: Callable[[str | None], None],
    ) -> None:
        self._on_state = on_state
        self._to_json = to_json
        self.count = 0
        self._ingress = ingress
        self._connection = Connection(ingress.url)
        self._loop = asyncio.get_running_loop()
        self._ending = Abort()
        self._queue: deque[bytes] = deque()
        self._queued_bytes = 0
        self._batch_bytes_max = _BATCH_BYTES_MAX
        self._path = ""
        self._sequence = 0
        self._sending: asyncio.Task[None] | None = None
        self._flush_count = 0
        self._waits_for_room = True
        self._became_urgent = asyncio.Event()

    async def begin(self, path: str, headers: Mapping[str, str]) -> str:
        """Begins a draft and returns its id.

        It does not retry: the step has done no work yet, so retrying all of it costs nothing.
        """
        answer = await self._post(path, b"{}", headers)
        match _members_of(answer):
            case {"id": str(draft), "path": str(own)}:
                self._path = own
                return draft
        raise self._failure_of(answer, _FINAL_FOR_BEGIN)

    async def write(self, action: Callable[[], Awaitable[T]]) -> T:
        """Runs the action and sends its messages. A failure to send cancels the action."""
        result = await self._ending.run(action)
        await self.flush()
        return result

    def append(self, message: object, /) -> None:
        self._ending.raise_if_aborted()
        if not _is_running(self._loop):
            advice = "make the step's function async"
            raise FinalRefusalError(f"append needs the step's event loop: {advice}")
        if self._queued_bytes > _QUEUED_BYTES_MAX:
            bound = f"At most {_QUEUED_BYTES_MAX} bytes of messages can wait for Stet"
            raise BufferError(f"{bound}: await flush() between appends")
        data = encode(self._to_json(message))
        self._queue.append(data)
        self._queued_bytes += len(data) + 1
        self.count += 1
        if self._is_urgent():
            self._became_urgent.set()
        self._sending = self._sending or self._loop.create_task(self._send_all())

    async def flush(self) -> None:
        self._flush_count += 1
        self._became_urgent.set()
        try:
            while self._sending is not None and not self._sending.done():
                await asyncio.wait([self._sending])
        finally:
            self._flush_count -= 1
        self._ending.raise_if_aborted()

    async def flush_after_failure(self) -> None:
        """Sends the messages of a run that has failed, if it can.

        It does not wait long for a busy node, since a timeout before the failure is recorded would
        repeat the step.
        """
        self._waits_for_room = False
        with contextlib.suppress(Exception):
            await self.flush()

    async def end(self) -> None:
        self._ending.abort(RuntimeError("This run of the step has ended, and takes no messages"))
        if self._sending is not None:
            self._sending.cancel()
            await asyncio.wait([self._sending])
        await self._connection.close()

    async def _send_all(self) -> None:
        """Sends the queue with one request in flight at a time.

        The first request leaves at once. Each further one begins an interval after the last, with
        the messages queued meanwhile.
        """
        try:
            while self._queue:
                next_at = self._loop.time() + _BATCH_INTERVAL_SECONDS
                await self._send_batch()
                await self._pause(next_at)
        except Exception as error:
            self._ending.abort(error)
        self._sending = None

    def _is_urgent(self) -> bool:
        """Whether somebody waits for the queue, or it holds more than one batch."""
        return self._flush_count > 0 or self._queued_bytes > self._batch_bytes_max

    async def _pause(self, until: float) -> None:
        """Waits until a time of the event loop, or until the queue becomes urgent."""
        if self._is_urgent():
            return
        self._became_urgent.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout_at(until):
                await self._became_urgent.wait()

    async def _send_batch(self) -> None:
        batch: list[bytes] = []
        size = 0
        for message in self._queue:
            if batch and size + len(message) + 1 > self._batch_bytes_max:
                break
            batch.append(message)
            size += len(message) + 1
        answer = await self._deliver(b"[" + b",".join(batch) + b"]")
        if answer.status == 413 and len(batch) > 1:
            # The server's `streams.max-append-size` may be below the size of a batch.
            self._batch_bytes_max = size // 2
            return
        if not 200 <= answer.status <= 299:
            raise self._failure_of(answer, _FINAL_FOR_APPEND)
        self._sequence += 1
        self._queued_bytes -= size
        for _ in batch:
            self._queue.popleft()

    async def _deliver(self, body: bytes) -> _Answer:
        """Retries a batch. The producer headers let Stet drop one whose response was lost."""
        headers = {
            "producer-id": "step",
            "producer-epoch": "0",
            "producer-seq": str(self._sequence),
        }
        failures = 0
        for retries in range(_BUSY_RETRIES_MAX):
            answer = await self._post(self._path, body, headers)
            may_pass = answer.status in (0, 408, 429) or answer.status >= 500
            if answer.status != 429 or not self._waits_for_room:
                failures += 1
            if not may_pass or failures > len(_RETRY_SECONDS):
                return answer
            await asyncio.sleep(_RETRY_SECONDS[min(retries, len(_RETRY_SECONDS) - 1)])
        return await self._post(self._path, body, headers)

    async def _post(self, path: str, body: bytes, headers: Mapping[str, str]) -> _Answer:
        try:
            async with asyncio.timeout(_REQUEST_SECONDS_MAX):
                status, text, state = await self._connection.post(path, body, headers)
        except TimeoutError:
            return _Answer(0, f"no answer in {_REQUEST_SECONDS_MAX} s")
        except OSError as error:
            return _Answer(0, str(error))
        self._on_state(state)
        return _Answer(status, text.decode(errors="replace"))

    def _failure_of(self, answer: _Answer, final_statuses: tuple[int, ...]) -> Exception:
        """Only Stet's own refusal is terminal, since an operator can fix an address or a proxy.

        The responses of other servers are not quoted, since they may echo the path with its token.
        """
        url, remedy = self._ingress.url, self._ingress.remedy
        if answer.status == 0:
            return ConnectionError(f"The step cannot reach Stet at {url}: {answer.text}. {remedy}")
        members = _members_of(answer)
        if members.get("source") != "ingress":
            problem = f"{url} answers the step with {answer.status}, and not as Stet's ingress"
            return ConnectionError(f"{problem}. {remedy}")
        reason = f"Stet refuses the step: {str(members.get('message'))[:_REASON_CHARACTERS_MAX]}"
        return (FinalRefusalError if answer.status in final_statuses else RuntimeError)(reason)


def _members_of(answer: _Answer) -> dict[str, Any]:
    try:
        members = json.loads(answer.text)
    except ValueError:
        return {}
    return members if isinstance(members, dict) else {}


def _is_running(loop: asyncio.AbstractEventLoop) -> bool:
    try:
        return asyncio.get_running_loop() is loop
    except RuntimeError:
        return False
