"""Tasks reach steps of one name after timers, and a replay has another order."""

import asyncio
import contextlib
import re
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
import restate
import stet
from restate.serde import BytesSerde
from stet.testing import Server

from services import WAIT, fail_once, play

NAMES = ["ada", "bob"]
WAYS: dict[str, Callable[[Any, Any, str], Awaitable[object]]] = {
    "step": lambda ctx, action, name: ctx.step("charge", action, name),
    "run": lambda ctx, action, name: ctx.run("charge", action, args=(name,)),
    "run_typed": lambda ctx, action, name: ctx.run_typed("charge", action, name=name),
    "options": lambda ctx, action, name: ctx.run_typed(
        "charge", action, restate.RunOptions(max_attempts=3), name
    ),
}


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("has_result", [True, False])
@pytest.mark.parametrize("way", WAYS)
def test_each_task_runs_its_step_once(stet_server: Server, way: str, has_result: bool) -> None:
    attempts: list[None] = []
    charged: list[str] = []

    async def action(name: str) -> str | None:
        charged.append(name)
        return name if has_result else None

    async def script(ctx: stet.ObjectContext) -> object:
        attempts.append(None)
        leader, first = "bob" if len(attempts) == 2 else "ada", asyncio.Event()

        async def charge(name: str) -> object:
            if name != leader:
                await first.wait()
            await asyncio.sleep(0.1)
            receipt = await WAYS[way](ctx, action, name)
            fail_once(ctx)
            first.set()
            return receipt

        return await asyncio.gather(*map(charge, NAMES))

    result = play(stet_server, script).result()

    assert (charged, result) == (NAMES, NAMES if has_result else [None, None])
    assert len(attempts) == 3


@pytest.mark.parametrize("way", ["step", "failure", "serde"])
def test_steps_of_one_name_after_timers_warn_once(
    stet_server: Server, caplog: pytest.LogCaptureFixture, way: str
) -> None:
    def work() -> Any:
        if way == "failure":
            raise stet.TerminalError("declined")
        return b"" if way == "serde" else None

    async def script(ctx: stet.ObjectContext) -> None:
        async def run(name: str) -> None:
            options = restate.RunOptions(serde=BytesSerde())
            with contextlib.suppress(stet.TerminalError):
                await (
                    ctx.run_typed(name, work, options) if way == "serde" else ctx.step(name, work)
                )

        for name in ("before", "before", "across"):
            await run(f"{name} {way}")
        await asyncio.sleep(0.1)
        for name in ("single", "across", "twin", "twin", "twin"):
            await run(f"{name} {way}")

    play(stet_server, script).result()

    assert re.findall(r'Two steps "(.*?)"', caplog.text) == [f"across {way}", f"twin {way}"]


@pytest.mark.parametrize("sentry", ["before", "after"])
def test_a_swap_is_noticed_beside_the_task_factory_of_sentry(sentry: str) -> None:
    # Sentry patches its whole process, so the app has one of its own.
    program = [sys.executable, str(Path(__file__).with_name("traced_app.py")), sentry]

    output = subprocess.check_output(program, text=True, timeout=2 * WAIT)

    assert "['ada', 'bob'] in 3 attempts" in output
