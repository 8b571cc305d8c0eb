"""Steps that have `max_attempts`, and so record their retries."""

import asyncio
import json
import threading
from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest
import stet
from restate import TerminalError
from restate.exceptions import RetryableError
from stet.testing import Server, StetError

from services import journal_of, paid, play, post, single

MILLISECOND = timedelta(milliseconds=1)


def test_a_step_runs_that_often_beside_other_steps_which_run_once(stet_server: Server) -> None:
    runs: list[str] = []

    async def fail() -> None:
        runs.append("failed")
        await asyncio.sleep(0.03)
        raise ConnectionError("down")

    async def other() -> None:
        runs.append("other")
        await asyncio.sleep(0.02)

    async def script(ctx: stet.ObjectContext) -> object:
        end, *_ = await asyncio.gather(
            ctx.step("fails", fail, max_attempts=2, initial_retry_interval=MILLISECOND),
            *(ctx.step(f"other {n}", other, limit=single) for n in range(5)),
            return_exceptions=True,
        )
        return isinstance(end, TerminalError) and ["down" in end.message, end.metadata or {}]

    assert play(stet_server, script).result() == [True, {}]
    assert (runs.count("failed"), runs.count("other")) == (2, 5)


def test_a_budget_refuses_a_retry_and_the_last_text_stays(stet_server: Server) -> None:
    runs = iter(range(1, 9))

    async def write(draft: stet.Draft[str]) -> None:
        draft.append(f"run {next(runs)}")
        raise ConnectionError("down")

    async def script(ctx: stet.ObjectContext) -> object:
        stream = ctx.stream("answer")
        try:
            await stream.run(
                "ask", write, limit=paid, cost={"tokens": 400}, max_attempts=5, keep=True
            )
        except stet.LimitError as refusal:
            return [refusal.budget and refusal.budget.left, await stream.messages()]
        return "no refusal"

    assert play(stet_server, script).result() == [200, ["run 2"]]


def test_a_step_ends_at_its_max_duration(
    stet_server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    starts: list[int] = []
    # The handler's clock moves by an hour from run to run, as that of the server does.
    monkeypatch.setattr("stet._retries.time", lambda: max(starts, default=0) * 3_600)

    async def fail() -> None:
        starts.append(len(starts))
        raise RetryableError("later", retry_after=timedelta(hours=1))

    async def script(ctx: stet.ObjectContext) -> object:
        try:
            await ctx.step("ask", fail, max_attempts=9, max_duration=timedelta(minutes=90))
        except TerminalError as error:
            return error.message
        return "no failure"

    call = play(stet_server, script)
    stet_server.advance(timedelta(hours=5))

    assert ("later" in call.result(), len(starts)) == (True, 3)


def test_a_429_is_neither_paid_nor_counted(stet_server: Server) -> None:
    class BusyError(Exception):
        response = SimpleNamespace(status_code=429, headers={"retry-after-ms": "1"})

    runs = iter(range(1, 9))

    async def ask() -> str:
        if next(runs) < 4:
            raise BusyError
        return "answer"

    async def script(ctx: stet.ObjectContext) -> object:
        answer = await ctx.step("ask", ask, limit=paid, cost={"tokens": 400}, max_attempts=1)
        budget = await ctx.budget(paid, "tokens")
        return [answer, budget and budget.left]

    call = play(stet_server, script)

    assert call.result() == ["answer", 600]
    assert journal_of(stet_server, call.id)[1:6] == [
        "acquire ['limit', 'cost', 'free_on_backoff']",
        "Run ask",
        "release ['permit', 'used']",
        "Sleep ask: retry",
        "acquire ['limit', 'cost', 'free_on_backoff']",
    ]


@pytest.mark.parametrize(("attempts", "count"), [(1, 2), (3, 3)])
def test_runs_that_a_timeout_of_asyncio_stops_use_up_the_attempts(
    stet_server: Server, attempts: int, count: int
) -> None:
    runs: list[None] = []

    async def script(ctx: stet.ObjectContext) -> object:
        async def slow() -> None:
            runs.append(None)
            timeout.reschedule(0)
            await asyncio.Event().wait()

        try:
            async with asyncio.timeout(None) as timeout:
                await ctx.step("slow", slow, limit=paid, cost={"tokens": 10}, max_attempts=attempts)
        except TerminalError as error:
            budget = await ctx.budget(paid, "tokens")
            return ["give the step a timeout" in error.message, budget and budget.left]
        return "no failure"

    assert (play(stet_server, script).result(), len(runs)) == ([True, 1_000 - 10 * count], count)


def test_a_finished_step_reports_its_cost_as_used(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        await ctx.step("ask", lambda: 1, limit=paid, cost={"tokens": 400})
        return ctx.request().id

    journal = journal_of(stet_server, play(stet_server, script).result())

    assert "release ['permit', 'used']" in journal


@pytest.mark.parametrize("code", [-32_602, "ENOENT"])
def test_a_terminal_error_with_a_foreign_code_is_final(stet_server: Server, code: Any) -> None:
    runs: list[str] = []

    async def refuse(place: str) -> None:
        runs.append(place)
        if runs.count(place) == 1:
            raise TerminalError("refused", code, {"code": code})

    async def script(ctx: stet.ObjectContext) -> None:
        try:
            await ctx.step("post", refuse, "step")
        except TerminalError as error:
            await refuse(f"code after {error.status_code}")

    with pytest.raises(StetError, match="refused"):
        play(stet_server, script).result()
    assert runs == ["step", "code after 500"]


@pytest.mark.parametrize("given", ["by hand", None, {"refusal": None, "draft": "mine"}])
def test_a_streamed_step_takes_a_result_by_hand(stet_server: Server, given: object) -> None:
    has_written = threading.Event()

    async def hang(draft: stet.Draft[str]) -> Any:
        draft.append("half")
        await draft.flush()
        has_written.set()
        await asyncio.sleep(3_600)

    async def script(ctx: stet.ObjectContext) -> object:
        stream = ctx.stream("given")
        return [await stream.run("ask", hang), await stream.messages()]

    call = play(stet_server, script)
    assert has_written.wait(30)

    url = f"{stet_server.admin}/stet/invocations/{call.id}/complete"
    assert post(url, json.dumps({"step": "ask", "value": given})) == 200
    assert call.result() == [given, []]
