"""What Pydantic can write and read back is recorded."""

from datetime import UTC, datetime
from typing import Any, Literal

import pytest
import stet
from pydantic import BaseModel, ConfigDict, Field, Json, computed_field
from restate.handler import handler_from_callable
from stet._json import read
from stet.testing import Server

from services import Order, fail_once, play


class Renamed(BaseModel):
    customer_id: int = Field(serialization_alias="customerId")


class Computed(BaseModel):
    model_config = ConfigDict(extra="forbid")
    customer_id: int

    @computed_field  # type: ignore[prop-decorator]
    @property
    def label(self) -> str:
        return f"#{self.customer_id}"


class Embedded(BaseModel):
    ids: Json[list[int]]


class Imported(BaseModel):
    customer_id: int = Field(default=0, validation_alias="CUSTOMER")


class Mixed(BaseModel):
    order: Order
    others: list[Renamed | Embedded]
    imported: Imported


class Text(BaseModel):
    type: Literal["text"]
    finish_reason: Literal["stop"]


class Call(BaseModel):
    type: Literal["call"]
    finish_reason: Literal["stop"]


class Completion(BaseModel):
    model_config = ConfigDict(extra="allow")
    created: datetime
    choices: list[Text | Call]
    tier: Literal["default"] | None = Field(default=None, alias="serviceTier")
    tokens: int


EMBEDDED = Embedded.model_validate({"ids": "[7]"})
IMPORTED = Imported.model_validate({"CUSTOMER": 7})
MIXED = Mixed(order=Order(orderId=7), others=[Renamed(customer_id=7), EMBEDDED], imported=IMPORTED)
MODELS = [Renamed(customer_id=7), Computed(customer_id=7), EMBEDDED, IMPORTED, MIXED]


def recorded(server: Server, value: BaseModel) -> list[object]:
    """Returns what a step gave its handler in the first attempt, and in a replay."""
    results: list[object] = []

    async def load() -> object:
        return value

    load.__annotations__["return"] = type(value)

    async def script(ctx: stet.ObjectContext) -> None:
        results.append(await ctx.step("load", load))
        fail_once(ctx)

    play(server, script).result()
    return results


def test_steps_and_state_keep_a_model(stet_server: Server) -> None:
    for value in MODELS:
        serde = stet.State[object]("a", type(value)).serde

        assert serde.deserialize(serde.serialize(value)) == value
        assert recorded(stet_server, value) == [value, value]


def test_a_step_keeps_what_a_client_has_built_without_validation(stet_server: Server) -> None:
    unchecked: dict[str, Any] = {
        "created": datetime(2027, 1, 1, tzinfo=UTC),
        "choices": [Call.model_construct(type="call", finish_reason="eos")],
        "serviceTier": "standard",
        "tokens": "7",
        "vendor": {"a": 1},
    }
    completion = Completion.model_construct(**unchecked)

    assert recorded(stet_server, completion) == [completion, completion]


def test_a_handler_gets_the_model_that_another_sends() -> None:
    @stet.Service("Shop").handler()
    async def take(ctx: stet.Context, given: Mixed) -> None: ...

    serde = handler_from_callable(take).handler_io.input_serde

    assert serde.deserialize(serde.serialize(MIXED)) == MIXED


def test_a_caller_cannot_switch_validation_off() -> None:
    with pytest.raises(ValueError, match="finish_reason"):
        read(Text, {"type": "text", "finish_reason": "eos", "$stet": "unchecked"})


def test_a_model_that_earlier_versions_recorded_keeps_its_json() -> None:
    serde = stet.State("a", Order).serde

    assert serde.serialize(Order(orderId=7)) == b'{"orderId":7}'
    assert serde.deserialize(b'{"orderId":7}') == Order(orderId=7)
