"""The library on the private parts of the SDK, and beside the SDK's other features."""

import asyncio
import contextlib
import importlib.metadata
import tomllib
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock, MagicMock

import pytest
import restate
import stet
from restate.extensions import current_context
from restate.handler import handler_from_callable
from restate.server_context import ServerInvocationContext
from restate.vm import VMWrapper
from stet import _sdk_check, _sdk_internals
from stet.testing import Server
from stet.testing._processes import running_server, serving

from services import Work, echo, fail_once, helper, last_failure, own_keys

work = Work()
exits: list[str] = []


@contextlib.asynccontextmanager
async def audit() -> AsyncIterator[None]:
    yield
    context = current_context()
    assert context
    exits.append(await context.run_typed("audit", lambda: "audited"))


hosted = stet.Service("Hosted", scope="none", invocation_context_managers=[audit])
plain = restate.Service("Plain")


class SlowCodec(restate.JournalValueCodec):
    def encode(self, buf: bytes) -> bytes:
        return buf

    async def decode(self, buf: bytes) -> bytes:
        await asyncio.sleep(0.02)
        return buf


async def two_branches(ctx: stet.Context) -> list[str]:
    async def branch(name: str) -> str:
        return await ctx.step("copy", work.do, await ctx.service_call(echo, name))

    results = await asyncio.gather(branch("a"), branch("b"))
    fail_once(ctx)
    return list(results)


@hosted.handler()
async def branches(ctx: stet.Context) -> list[str]:
    return await two_branches(ctx)


@plain.handler()
async def extended(ctx: restate.Context) -> list[str]:
    return await two_branches(stet.extend(ctx))


@plain.handler()
async def foreign(context: restate.Context) -> str:
    ctx = stet.extend(context)
    step = asyncio.ensure_future(ctx.step("paid", work.block, "paid"))
    await asyncio.to_thread(work.wait_for, "paid")
    await asyncio.sleep(0.2)
    work.released.add("paid")
    ctx.service_send(echo, "a")
    return await step


# Further attempts would write to the log that later tests read.
@plain.handler(
    metadata={"library.order": "4"},
    invocation_retry_policy=restate.InvocationRetryPolicy(initial_interval=timedelta(hours=1)),
)
async def from_the_future(ctx: restate.Context) -> None:
    stet.extend(ctx)


async def outcomes_of(ctx: Any) -> list[str]:
    past, foreign = timedelta(seconds=-1), SimpleNamespace(total_seconds=lambda: 0.001)
    uses: list[Any] = [
        lambda: ctx.sleep(foreign),
        lambda: ctx.service_send(echo, "a", foreign).invocation_id(),
        lambda: ctx.sleep(past),
        lambda: ctx.service_send(echo, "a", send_delay=past).invocation_id(),
        lambda: ctx.step("a", dict, limit=own_keys, cost={"tokens": 1}),
        lambda: ctx.step("a", dict, nope=1),
        lambda: ctx.stream("a").create(nope=1),
        lambda: ctx.list("A", nope=1),
        lambda: ctx.service_call(echo, "a", nope=1),
    ]
    outcomes = []
    for use in uses:
        try:
            await use()
            outcomes.append("done")
        except OverflowError:
            outcomes.append("overflow")
        except (TypeError, stet.TerminalError) as error:
            outcomes.append(str(error))
    return outcomes


@plain.handler(metadata={"library.order": "2"})
async def earlier(ctx: restate.Context) -> list[str]:
    return await outcomes_of(stet.extend(ctx))


@hosted.handler()
async def present(ctx: stet.Context) -> list[str]:
    return await outcomes_of(ctx)


@contextlib.asynccontextmanager
async def ending_by_class() -> AsyncIterator[None]:
    try:
        yield
    except Exception as error:
        raise stet.TerminalError(type(error).__name__) from None


@hosted.handler(invocation_context_managers=[ending_by_class])
async def chained(ctx: stet.Context) -> None:
    raise ValueError("wrong") from KeyError("id")


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    app = restate.app([hosted, plain, helper], journal_value_codec=SlowCodec())
    flag = "--setting=STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL=1ms"
    with serving(app) as url, running_server([f"--deployment={url}", flag]) as running:
        yield running


def test_a_codec_may_await_and_a_context_manager_may_use_the_context(server: Server) -> None:
    work.starts.clear()

    assert [server.call(branches), server.call(extended)] == [["a", "b"]] * 2
    assert (work.starts, exits) == ({"a": 2, "b": 2}, ["audited"])


def test_a_plain_handler_keeps_its_step_after_a_foreign_await(server: Server) -> None:
    assert (server.call(foreign), work.starts["paid"]) == ("paid", 1)


def test_a_call_of_an_earlier_library_keeps_its_errors(server: Server) -> None:
    unexpected = "() got an unexpected keyword argument 'nope'"

    assert server.call(earlier) == [
        *("done", "done", "overflow", "overflow"),
        "The limit own-keys counts each tenant or key, and this call has no scope",
        'A step has no option "nope"',
        f"Stream.create{unexpected}",
        f"Features.list{unexpected}. Did you mean 'scope'?",
        f"ServerInvocationContext.service_call{unexpected}",
    ]
    outcomes = server.call(present)
    assert outcomes[:4] == ["done"] * 4
    assert outcomes[4].endswith("use each_key")


def test_a_context_manager_gets_the_class_of_an_error_with_a_cause(server: Server) -> None:
    with pytest.raises(stet.StetError, match="ValueError"):
        server.call(chained)


def test_an_unknown_order_fails_the_attempt(server: Server) -> None:
    call = server.send(from_the_future)

    assert "its journal has the order 4" in last_failure(server, call.id, "newer stet-library")
    call.kill()


def test_the_declared_version_is_the_tested_one() -> None:
    project = tomllib.loads((Path(stet.__file__).parents[1] / "pyproject.toml").read_text())
    tested = importlib.metadata.version("restate-sdk")

    assert f"restate-sdk>={tested},<2" in project["project"]["dependencies"]
    assert tested == _sdk_internals.SDK_VERSION


def test_another_sdk_fails_the_definition_of_a_service(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(VMWrapper, "do_progress")
    _sdk_internals.require_known_sdk.cache_clear()
    _sdk_check.require_working_sdk.cache_clear()

    with pytest.raises(TypeError, match=r"no vm.VMWrapper.do_progress. Install version 1\.5\.5"):
        stet.Service("Late")


def test_a_later_sdk_that_behaves_is_accepted_in_silence(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(importlib.metadata, "version", lambda _: "1.9.0")
    _sdk_check.require_working_sdk.cache_clear()

    async def define() -> str:
        return stet.Service("Later").name

    assert (asyncio.run(define()), caplog.text) == ("Later", "")


@pytest.mark.parametrize(
    ("member", "answer", "problem"),
    [
        ("do_progress", "done", "its core answers 'done'"),
        ("is_completed", False, "does not read a journal"),
        ("is_replaying", False, "does not report a replay"),
        ("is_replaying", True, "does not announce a run"),
        ("notify_error", None, "does not end a call"),
        ("sys_run", 1, "fails with AttributeError"),
    ],
)
def test_a_later_sdk_that_behaves_otherwise_fails_the_definition_of_a_service(
    monkeypatch: pytest.MonkeyPatch, member: str, answer: object, problem: str
) -> None:
    monkeypatch.setattr(importlib.metadata, "version", lambda _: "1.9.0")
    monkeypatch.setattr(VMWrapper, member, lambda *_, **__: answer)
    _sdk_check.require_working_sdk.cache_clear()

    with pytest.raises(TypeError, match=rf"{problem}.*Install version 1\.5\.5"):
        stet.Service("Later")


def test_another_context_fails_before_its_handler_runs() -> None:
    context: Any = object.__new__(ServerInvocationContext)
    context.request = lambda: SimpleNamespace(headers={}, attempt_headers={})
    handler: Any = handler_from_callable(branches).fn

    with pytest.raises(TypeError, match=r"no vm.do_progress. Install version"):
        asyncio.run(handler(context))


def test_a_mocked_context_runs_a_handler_and_its_steps() -> None:
    context = MagicMock(spec=restate.Context)
    context.service_call = AsyncMock(side_effect=lambda _, name: name)
    context.run_typed = AsyncMock(return_value="recorded")
    service = stet.Service("Mocked", scope="none")

    @service.handler()
    async def copy(ctx: stet.Context) -> list[str]:
        async with ctx.stoppable() as inner:
            return [await inner.service_call(echo, "a"), await inner.step("copy", work.do, "b")]

    handler: Any = handler_from_callable(copy).fn

    assert asyncio.run(handler(context)) == ["a", "recorded"]
