"""A step's function may name types that are imported only under `TYPE_CHECKING`."""

import functools
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest
import stet
from stet.testing import Server

from services import play

if TYPE_CHECKING:
    from decimal import Decimal


@dataclass
class Receipt:
    amount: int


def charge(amount: Decimal | int) -> list[Receipt]:
    return [Receipt(int(amount))]


def quoted(amount: "Decimal | int") -> "list[Receipt]":  # noqa: UP037
    return [Receipt(int(amount))]


class Bank:
    async def charge(self, amount: Decimal | int) -> list[Receipt]:
        return [Receipt(int(amount))]

    def __call__(self, amount: "Decimal | int") -> "list[Receipt]":  # noqa: UP037
        return [Receipt(int(amount))]


@pytest.mark.parametrize(
    "function",
    [charge, quoted, Bank().charge, Bank(), functools.partial(quoted), functools.cache(quoted)],
)
def test_a_step_needs_only_the_type_of_its_result(
    stet_server: Server, function: Callable[..., Any]
) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        return await ctx.step("charge", function, 5) == [Receipt(5)]

    assert play(stet_server, script).result() is True


def test_a_decorators_class_in_another_module_does_not_name_the_result(stet_server: Server) -> None:
    module: dict[str, Any] = {"Receipt": str}
    exec("class Traced:\n def __call__(self, x): return self.__wrapped__(x)", module)
    traced = functools.update_wrapper(module["Traced"](), quoted)

    async def script(ctx: stet.ObjectContext) -> object:
        return await ctx.step("charge", traced, 5) == [Receipt(5)]

    assert play(stet_server, script).result() is True


@dataclass(init=False)
class Refund:
    amount: int

    def __init__(self, amount: Decimal | int) -> None:
        self.amount = int(amount)


@pytest.mark.parametrize("created", [Receipt, Refund])
def test_the_partial_of_a_class_returns_that_class(stet_server: Server, created: type) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        return bool(await ctx.step("create", functools.partial(created, 5)) == created(5))

    assert play(stet_server, script).result() is True


def test_a_step_without_a_return_annotation_returns_json(stet_server: Server) -> None:
    def double(amount: Decimal | int):  # type: ignore[no-untyped-def]
        return amount * 2

    async def script(ctx: stet.ObjectContext) -> object:
        return await ctx.step("double", double, 5)

    assert play(stet_server, script).result() == 10


def test_a_step_does_not_run_if_its_result_has_an_unknown_type(stet_server: Server) -> None:
    runs = []

    def prices() -> list[Decimal]:
        runs.append(1)
        return []

    async def script(ctx: stet.ObjectContext) -> object:
        with pytest.raises(NameError, match="Decimal"):
            await ctx.step("prices", prices)
        return len(runs)

    assert play(stet_server, script).result() == 0
