"""The manual's fan-out. `test/integration/fan-out` tests both libraries with real processes."""

from typing import Any

import pytest
import stet
from stet.testing import Server, StetError

from imports import Row, import_row, run
from services import earlier_part, forgotten, play


def test_the_import_returns_its_errors(stet_server: Server) -> None:
    rows = [Row("Tea", 3), Row("Jam", -1)]

    assert stet_server.call(run, rows, key="first") == ["Jam has a negative price"]
    assert stet_server.messages("import/first", stet.Progress)[-1] == stet.Progress(2, 2, 1)


@pytest.mark.parametrize(
    ("items", "refusal"), [({"a", "b"}, "needs a list"), ([object()], "cannot write item 0")]
)
def test_refuses_items_that_it_cannot_record(stet_server: Server, items: Any, refusal: str) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        return await ctx.fan_out(import_row, items)

    with pytest.raises(StetError, match=refusal):
        play(stet_server, script).result()


def test_an_item_with_an_expired_result_may_have_succeeded(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        results = await ctx.fan_out(forgotten, [1] * 33, concurrency=31)
        return [result.error.message for result in results if not result.ok]

    assert "may have succeeded" in play(stet_server, script).result()[0]


def test_an_earlier_call_keeps_its_text_for_an_expired_result(stet_server: Server) -> None:
    assert stet_server.call(earlier_part) == "not found"
