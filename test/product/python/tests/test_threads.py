"""The threads of steps. `test/integration/mount` fills them in each way to serve."""

import asyncio
import contextlib
import contextvars
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from typing import Any

import pytest
import stet
from stet._app import create_app
from stet._running_steps import _ENDLESS_WAIT, _warn_of_endless_wait
from stet._threads import call_function
from stet.testing._processes import running_server, serving

from services import until

session = contextvars.ContextVar("session", default="none")


@contextlib.contextmanager
def plain_session() -> Iterator[None]:
    before = session.set("open")
    yield
    session.reset(before)


@contextlib.asynccontextmanager
async def async_session() -> AsyncIterator[None]:
    with plain_session():
        yield


async def read() -> str:
    return session.get()


@pytest.mark.parametrize("around", [plain_session, async_session])
@pytest.mark.parametrize("function", [session.get, read, lambda: read()])
def test_each_kind_of_function_runs_inside_each_kind_of_manager(function: Any, around: Any) -> None:
    assert asyncio.run(call_function(function, around)) == "open"


@pytest.mark.waits
def test_a_step_that_waits_for_a_thread_sends_heartbeats(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("stet._threads.THREADS", 1)
    answers: list[str] = []
    monkeypatch.setattr("stet._running_steps._RunningSteps.on_state", answers.append)
    crowded = stet.Service("Crowded", scope="none")

    @crowded.handler()
    def work(ctx: stet.Context) -> int:
        until(lambda: answers[1:])
        return stet.attempt()

    with serving(create_app([crowded])) as url, running_server([f"--deployment={url}"]) as server:
        calls = [server.send(work), server.send(work)]

        assert ([call.result() for call in calls], set(answers)) == ([1, 1], {"running"})


@pytest.mark.waits
def test_only_a_step_may_wait_for_a_call_without_a_timeout(
    caplog: pytest.LogCaptureFixture,
) -> None:
    _warn_of_endless_wait.cache_clear()
    family = stet.Service("Family", scope="none")
    children: list[str] = []

    @family.handler()
    def child(ctx: stet.Context, way: str) -> str:
        children.append(way)
        return way

    def wait(way: str) -> str:
        timeout = timedelta(minutes=1) if way == "timeout" else None
        if way == "async":
            return asyncio.run(stet.Client(server.ingress).call(child, way))
        client = stet.SyncClient(server.ingress, timeout=timeout)
        return client.send(child, way).attach() if way == "attach" else client.call(child, way)

    @family.handler()
    def plain(ctx: stet.Context, way: str) -> str:
        return wait(way)

    @family.handler()
    async def stepped(ctx: stet.Context, way: str) -> str:
        return await ctx.step("wait", wait, way)

    @family.handler()
    async def awaiting(ctx: stet.Context, way: str) -> str:
        return await ctx.step("wait", lambda: stet.Client(server.ingress).call(child, way))

    with serving(create_app([family])) as url, running_server([f"--deployment={url}"]) as server:
        for way in ("call", "attach", "async"):
            with pytest.raises(stet.StetError, match="give the client a timeout"):
                server.call(plain, way)
        assert (server.call(plain, "timeout"), wait("view")) == ("timeout", "view")
        assert server.call(awaiting, "awaited") == "awaited"
        assert not {"call", "async"} & {*children}
        assert _ENDLESS_WAIT not in caplog.messages

        assert [server.call(stepped, way) for way in ("call", "attach")] == ["call", "attach"]
        assert caplog.messages.count(_ENDLESS_WAIT) == 1
