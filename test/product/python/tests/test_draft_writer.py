"""The writer of drafts, against a server that answers from a script."""

import asyncio
import json
import logging
import re
from collections.abc import Awaitable, Callable
from typing import NamedTuple

import pytest
from stet._draft_writer import DraftWriter, FinalRefusalError
from stet._ingress_url import IngressUrl, find_ingress_url

DRAFT = b'{"id":"1","path":"/draft"}'
ACCEPTED = b"HTTP/1.1 204 No Content\r\n\r\n"
LOST = b""


class Received(NamedTuple):
    connection: int
    sequence: int
    messages: object


def answer(status: int, body: bytes) -> bytes:
    return b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)


BEGUN = answer(200, DRAFT)
TOO_LARGE = answer(413, b'{"source":"ingress","message":"too large"}')


def write(answers: list[bytes], action: Callable[[DraftWriter], Awaitable[None]]) -> list[Received]:
    """Runs an action, and returns its appends. `LOST` closes the connection without an answer."""
    received: list[Received] = []
    connections: list[asyncio.StreamWriter] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.append(writer)
        while answers:
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            numbers = {name: int(n) for name, n in re.findall(r"(\S+): (\d+)\r", head.lower())}
            body = json.loads(await reader.readexactly(numbers["content-length"]))
            if head.startswith("POST /prefix/draft "):
                received.append(Received(len(connections), numbers["producer-seq"], body))
            writer.write(sent := answers.pop(0))
            if sent == LOST:
                break
        writer.close()

    async def run() -> None:
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
            url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/prefix"
            writer = DraftWriter(
                IngressUrl(url, "Check it"), lambda message: message, lambda _: None
            )
            try:
                await writer.begin("/begin?token=secret", {})
                await writer.write(lambda: action(writer))
            finally:
                await writer.end()

    asyncio.run(run())
    return received


async def two_batches(draft: DraftWriter) -> None:
    draft.append("a")
    draft.append("b")
    await draft.flush()
    draft.append("c")


def test_batches_share_one_connection_also_through_a_proxy_that_sends_chunks() -> None:
    chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (DRAFT[:9], DRAFT[9:], b""))
    chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks

    received = write([chunked, ACCEPTED, ACCEPTED], two_batches)

    assert received == [(1, 0, ["a", "b"]), (1, 1, ["c"])]


def test_messages_wait_for_their_batch_except_the_first_and_at_a_flush(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("stet._draft_writer._BATCH_INTERVAL_SECONDS", 3_600)

    async def tokens(draft: DraftWriter) -> None:
        for token in "abcde":
            draft.append(token)
            await asyncio.sleep(0.01)
        await draft.flush()
        draft.append("f")

    received = write([BEGUN, *[ACCEPTED] * 3], tokens)

    assert [each.messages for each in received] == [["a"], ["b", "c", "d", "e"], ["f"]]


def test_a_megabyte_takes_two_requests() -> None:
    async def large(draft: DraftWriter) -> None:
        for _ in range(100):
            draft.append("x" * 10_000)

    assert len(write([BEGUN, ACCEPTED, ACCEPTED], large)) == 2


def test_a_draft_takes_no_proxy_loads_no_certificates_and_logs_no_token(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("http_proxy", "unusable://")
    monkeypatch.setenv("no_proxy", "")
    monkeypatch.setenv("SSL_CERT_FILE", "/no/such/file")
    caplog.set_level(logging.DEBUG)

    assert len(write([BEGUN, ACCEPTED, ACCEPTED], two_batches)) == 2
    assert "secret" not in caplog.text


def test_a_batch_without_an_answer_is_repeated_under_its_number() -> None:
    received = write([BEGUN, LOST, answer(503, b""), ACCEPTED, ACCEPTED], two_batches)

    assert received == [(1, 0, ["a", "b"]), (2, 0, ["a", "b"]), (2, 0, ["a", "b"]), (2, 1, ["c"])]


def test_a_batch_waits_longer_for_a_busy_node_than_for_a_failing_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("stet._draft_writer._RETRY_SECONDS", (0,) * 14)
    busy, failing = answer(429, b""), answer(503, b"")

    received = write([BEGUN, *[busy] * 150, *[failing] * 14, ACCEPTED, ACCEPTED], two_batches)

    assert len(received) == 166
    for refusals in ([busy] * 301, [failing] * 15):
        with pytest.raises(ConnectionError, match="answers the step with"):
            write([BEGUN, *refusals], two_batches)


def test_a_failed_run_does_not_wait_long_for_a_busy_node(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("stet._draft_writer._RETRY_SECONDS", (0,) * 14)

    async def fail(draft: DraftWriter) -> None:
        draft.append("a")
        await draft.flush_after_failure()

    with pytest.raises(ConnectionError, match="answers the step with 429"):
        write([BEGUN, *[answer(429, b"")] * 15], fail)


def test_a_batch_that_is_too_large_is_halved_and_a_single_message_is_refused() -> None:
    received = write([BEGUN, TOO_LARGE, ACCEPTED, ACCEPTED, ACCEPTED], two_batches)

    assert [each.messages for each in received] == [["a", "b"], ["a"], ["b"], ["c"]]
    with pytest.raises(FinalRefusalError, match="Stet refuses the step: too large"):
        write([BEGUN, TOO_LARGE, TOO_LARGE], two_batches)


@pytest.mark.parametrize(
    ("sent", "problem"),
    [
        (answer(404, b"no /begin?token=secret"), "with 404, and not as Stet's ingress"),
        (answer(200, b"x" * 70_000), "more than 65536 bytes"),
        (b"SSH-2.0 secret\r\n\r\n", "is not HTTP"),
        (LOST, "has closed, or the answer is not HTTP"),
    ],
    ids=["page", "large", "ssh", "closed"],
)
def test_another_server_fails_only_the_attempt_and_is_not_quoted(sent: bytes, problem: str) -> None:
    with pytest.raises(ConnectionError, match=f"{problem}. Check it") as failure:
        write([sent], two_batches)

    assert "secret" not in str(failure.value)


def test_the_queue_has_a_bound_and_no_thread_may_append() -> None:
    async def flood(draft: DraftWriter) -> None:
        with pytest.raises(FinalRefusalError, match="make the step's function async"):
            await asyncio.to_thread(draft.append, "a")
        for _ in range(18):
            draft.append("x" * 2**20)

    with pytest.raises(BufferError, match=r"await flush\(\)"):
        write([BEGUN], flood)


def test_the_variable_wins_over_the_header(monkeypatch: pytest.MonkeyPatch) -> None:
    sent = {"stet-ingress-url": "http://node.invalid"}
    monkeypatch.delenv("STET_INGRESS_URL", raising=False)
    assert find_ingress_url(sent).url == "http://node.invalid"
    with pytest.raises(TypeError, match=r"has sent none\. Set STET_INGRESS_URL"):
        find_ingress_url({})

    monkeypatch.setenv("STET_INGRESS_URL", "https://[::1]:1/stet/")
    assert find_ingress_url(sent).url == "https://[::1]:1/stet"
    monkeypatch.setenv("STET_INGRESS_URL", "node.invalid:1")
    with pytest.raises(TypeError, match="in STET_INGRESS_URL, such as"):
        find_ingress_url(sent)
