"""A task that a handler never awaits stops with it, so the handler has to hear of that."""

import asyncio

import pytest
import stet
from stet.testing import Server

from services import play


def test_a_forgotten_task_warns_once(stet_server: Server, caplog: pytest.LogCaptureFixture) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        task = asyncio.create_task(ctx.step("forgotten mail", str))
        return task.done()

    for _ in range(2):
        play(stet_server, script).result()

    assert caplog.text.count('has ended before its step "forgotten mail"') == 1


def test_a_forgotten_branch_warns_also_if_a_step_follows(
    stet_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        async def bill() -> None:
            await ctx.step("bill: charge", str)
            await ctx.step("bill: ship", str)

        task = asyncio.create_task(bill())
        await ctx.step("finish", str)
        return task.done()

    assert play(stet_server, script).result() is False
    assert 'has ended before its step "bill: ' in caplog.text


def test_awaited_and_cancelled_steps_get_no_warning(
    stet_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        slow = asyncio.create_task(ctx.step("slow", asyncio.sleep, 60))
        await asyncio.gather(ctx.step("first", str), ctx.step("second", str))
        return slow.cancel()

    assert play(stet_server, script).result() is True
    assert "has ended before" not in caplog.text
