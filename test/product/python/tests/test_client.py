"""The clients of an app, against the test server."""

import asyncio
import contextlib
import socket
import socketserver
import threading
from collections.abc import Awaitable, Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx2
import pytest
import restate
import stet
from reports import create_report, run
from stet.testing import Server

from jobs import Done, add, deliver, forward, fulfil, runs
from services import play, until

Handler = Callable[[Any, str], Awaitable[Done]]
HOUR = timedelta(hours=1)
each_kind = pytest.mark.parametrize("handler", [deliver, add, fulfil])
client, blocking = stet.Client(), stet.SyncClient()


def key_for(handler: Handler, key: str) -> str | None:
    return None if handler is deliver else key


def error_of(action: Callable[[], object]) -> stet.StetError:
    with pytest.raises(stet.StetError) as raised:
        action()
    return raised.value


@contextlib.contextmanager
def losing_proxy(server: Server, heads: list[bytes]) -> Iterator[str]:
    """Passes requests on, and drops the answer to the first."""

    class Forward(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            head = b"".join(iter(self.rfile.readline, b"\r\n"))
            heads.append(head)
            size = int(head.partition(b"Content-Length:")[2].partition(b"\r")[0] or 0)
            body = self.rfile.read(min(size, 1_000))
            with socket.create_connection(("127.0.0.1", int(server.ingress.split(":")[2]))) as node:
                node.sendall(head + b"connection: close\r\n\r\n" + body)
                answer = b"".join(iter(lambda: node.recv(65_536), b""))
            if len(heads) > 1:
                self.wfile.write(answer)

    with socketserver.TCPServer(("127.0.0.1", 0), Forward) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


@each_kind
def test_calls_delays_attaches_and_cancels(stet_server: Server, handler: Handler) -> None:
    async def use(own: stet.Client) -> None:
        assert await own.call(handler, "now", key=key_for(handler, "a/ü")) == Done("now")
        later = await own.send(handler, "later", key=key_for(handler, "b"), delay=HOUR)
        waiting = await own.send(handler, "wait", key=key_for(handler, "c"))
        assert (await later.status()).state == "pending"
        stet_server.advance(HOUR)
        assert await own.invocation(handler, later.id).attach() == Done("later")
        assert [(await it.status()).state for it in (later, waiting)] == ["succeeded", "running"]
        await waiting.cancel()
        with pytest.raises(stet.StetError, match="409"):
            await waiting.attach()
        assert (await waiting.status()).state == "failed"

    asyncio.run(use(client))
    asyncio.run(use(client.tenant("acme")))


@pytest.mark.parametrize("code", [200, 204, 304])
def test_a_failure_with_any_code_is_an_error(stet_server: Server, code: int) -> None:
    error = error_of(lambda: blocking.call(deliver, f"fail with {code}"))
    assert (error.kind, error.status) == ("failed", code)


def test_a_tenant_reaches_only_its_own_calls(stet_server: Server) -> None:
    acme, globex = blocking.tenant("acme"), blocking.tenant("globex")
    sent = acme.send(fulfil, "wait", key="7")
    stet_server.advance(HOUR)
    for other in (globex.invocation(fulfil, sent.id), globex.workflow(fulfil, "7")):
        for action in (other.attach, other.status, other.cancel):
            assert error_of(action).kind == "not-found"
    with pytest.raises(TimeoutError):
        stet.SyncClient(timeout=timedelta(seconds=0.2)).invocation(fulfil, sent.id).attach()
    acme.workflow(fulfil, "7").cancel()
    assert error_of(sent.attach).kind == "failed"


@each_kind
def test_a_lost_answer_doubles_nothing(stet_server: Server, handler: Handler) -> None:
    runs.clear()
    with losing_proxy(stet_server, []) as url:
        assert stet.SyncClient(url).call(handler, "a", key=key_for(handler, "a")) == Done("a")
    assert runs == ["a"]


def test_a_retry_after_the_retention_is_refused(stet_server: Server) -> None:
    runs.clear()
    service = f"{stet_server.admin}/services/JobMail"
    httpx2.patch(service, json={"idempotency_retention": "0s"}, trust_env=False).raise_for_status()
    heads: list[bytes] = []
    try:
        with losing_proxy(stet_server, heads) as url:
            error = error_of(lambda: stet.SyncClient(url).call(deliver, "a"))
    finally:
        httpx2.patch(service, json={"idempotency_retention": "1d"}, trust_env=False)
    assert (error.kind, error.status, runs) == ("unreachable", 412, ["a"])
    assert [b"stet-retry-age" in head for head in heads] == [False, True]


def test_a_large_input_gets_the_limit(stet_server: Server) -> None:
    text = "x" * 40_000_000
    heads: list[bytes] = []
    with losing_proxy(stet_server, heads) as url:
        errors = [
            error_of(lambda: blocking.send(deliver, text)),
            error_of(lambda: asyncio.run(client.call(deliver, text))),
            error_of(lambda: stet.SyncClient(url).send(deliver, text)),
        ]
    for error in errors:
        assert (error.kind, error.status) == ("refused", 413)
        assert "limit is 33554432 bytes (ingress.request-size-limit). Send less" in error.message
    assert [head.split()[0] for head in heads] == [b"POST", b"GET"]


def test_the_manual(stet_server: Server) -> None:
    shared = asyncio.run(create_report("acme", "7"))
    assert blocking.tenant("acme").workflow(run, "7").attach() == "The report for May"
    assert httpx2.get(shared.url, trust_env=False).json() == ["started"]


def test_settings(stet_server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    heads = [b""]
    with losing_proxy(stet_server, heads) as url:
        monkeypatch.setenv("STET_INGRESS_URL", url)
        monkeypatch.setenv("STET_INGRESS_TOKEN", "backend")
        for each in (blocking, stet.SyncClient(url), stet.SyncClient(token="user")):
            each.call(deliver, "a")
    tokens = [head.partition(b"Bearer ")[2].partition(b"\r")[0] for head in heads[1:]]
    assert tokens == [b"backend", b"", b"user"]
    monkeypatch.delenv("STET_INGRESS_URL")
    with pytest.raises(TypeError, match=r"missing\. Set STET_INGRESS_URL"):
        blocking.call(deliver, "a")
    with pytest.raises(TypeError, match="tenant is empty"):
        blocking.tenant("")


def test_the_official_client_and_a_handler_start_a_workflow(stet_server: Server) -> None:
    async def use() -> None:
        async with restate.create_client(stet_server.ingress) as official:
            assert await official.scope("acme").workflow_call(fulfil, "a", "a") == Done("a")
            assert await official.service_call(forward, "b") == Done("b")

    asyncio.run(use())


def test_a_key_that_is_no_string_is_named(stet_server: Server) -> None:
    number: Any = 7
    with pytest.raises(TypeError, match=r"str\(key\)"):
        blocking.send(fulfil, "a", key=number)
    with pytest.raises(TypeError, match="idempotency_key"):
        blocking.send(deliver, "a", idempotency_key=number)


def test_another_server_s_refusal_points_to_the_address() -> None:
    assert "Stet's ingress" in stet.StetError(404, b"<html>").message


def test_a_request_that_keeps_failing_warns_once(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("random.uniform", lambda *_: 0.01)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises((stet.StetError, TimeoutError)):
            stet.SyncClient(url, timeout=timedelta(seconds=1)).send(deliver, "a")
    assert caplog.text.count(f"Stet runs at {url}") == 1


def test_what_is_no_handler_is_refused_with_a_remedy() -> None:
    @stet.task("Row")
    async def row(_: stet.Context, item: str) -> str:
        return item

    others: list[Any] = [row, stet.Service("Rows"), "Rows/add"]
    for other in others:
        with pytest.raises(TypeError, match=r"not a handler.*fan_out"):
            blocking.call(other, "a")
        with pytest.raises(TypeError, match="not a handler"):
            blocking.workflow(other, key="a")


@pytest.mark.parametrize("handler", [deliver, add])
def test_a_call_for_a_time_is_found_and_cancelled_by_its_idempotency_key(
    stet_server: Server, handler: Handler
) -> None:
    runs.clear()
    acme, key = blocking.tenant("acme"), key_for(handler, "a/ü")
    for team in ("team 7", "team 8"):
        acme.send(handler, team, key=key, idempotency_key=team, at=datetime.now(UTC) + 2 * HOUR)
    stet_server.advance(HOUR)
    found = client.tenant("acme").find(handler, "team 8", key=key)
    assert asyncio.run(found.status()).state == "pending"
    assert error_of(blocking.find(handler, "team 8", key=key).cancel).kind == "not-found"

    acme.find(handler, "team 7", key=key).cancel()

    stet_server.advance(HOUR)
    assert stet_server.tenant("acme").find(handler, "team 8", key=key).result() == Done("team 8")
    assert runs == ["team 8"]


def test_a_handler_sleeps_until_a_time_and_sends_for_one(stet_server: Server) -> None:
    runs.clear()
    times = [datetime.now(UTC) + 2 * HOUR]

    async def script(ctx: stet.ObjectContext) -> str:
        ctx.service_send(deliver, "past", -HOUR)
        ctx.object_send(add, "a", "later", at=times[0])
        await ctx.sleep(times[0])
        return "awake"

    call = play(stet_server, script)
    until(lambda: runs)
    stet_server.advance(HOUR)
    assert (set(runs), blocking.invocation(deliver, call.id).status().state) == (
        {"past"},
        "running",
    )
    # The replay sees a time that has passed, as it would by a real clock.
    times[0] -= 3 * HOUR
    stet_server.advance(2 * HOUR)

    until(lambda: "later" in runs)
    assert call.result() == "awake"


@pytest.mark.parametrize(
    ("message", "use"),
    [
        ("needs a time zone", lambda it: it.send(deliver, "a", at=datetime(2030, 1, 1))),
        ("not both", lambda it: it.send(deliver, "a", at=datetime.now(UTC), delay=HOUR)),
        ("goes into at", lambda it: it.send(deliver, "a", delay=datetime.now(UTC))),
        ("at must be", lambda it: it.send(deliver, "a", at=HOUR)),
        ("idempotency_key must", lambda it: it.find(deliver, None)),
        ("needs a key", lambda it: it.find(add, "a")),
        ("Use client.workflow", lambda it: it.find(fulfil, "a", key="a")),
    ],
)
def test_a_wrong_time_or_key_is_refused(message: str, use: Any) -> None:
    with pytest.raises(TypeError, match=message):
        use(blocking)
