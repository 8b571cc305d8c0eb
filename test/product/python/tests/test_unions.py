"""A value comes back as what was written, or is refused: with its type, or else when written."""

import enum
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from decimal import Decimal
from typing import Any, Literal, NotRequired, TypedDict
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest
import stet
from restate.handler import handler_from_callable
from stet._json import read

NOON = datetime(2027, 1, 1, 12)


@dataclass
class Paid:
    order: str


@dataclass
class Shipped:
    order: str


@dataclass
class Declined:
    order: str
    reason: str


@dataclass
class Noted(Paid):
    note: str | None = None


@dataclass
class Yes:
    by: str
    type: Literal["yes"] = "yes"


@dataclass
class No:
    by: str
    type: Literal["no"] = "no"


@dataclass
class Numbers:
    items: Sequence[float]


@dataclass
class Words:
    items: Sequence[str]


@dataclass
class Counted:
    count: int = field(init=False, default=0)


class Colour(enum.StrEnum):
    RED = "red"


class Level(enum.IntEnum):
    LOW = 1


class Short(TypedDict):
    order: str


class Long(TypedDict):
    order: str
    at: NotRequired[datetime]


class Full(TypedDict):
    order: str
    reason: str


class Cat(pydantic.BaseModel):
    name: str


class Dog(pydantic.BaseModel):
    name: str


class Lion(Cat):
    mane: bool = True


class Box[T](pydantic.BaseModel):
    content: T


class Home(pydantic.BaseModel):
    pet: Cat | Dog


class Login(pydantic.BaseModel):
    key: pydantic.SecretStr


def counted() -> Counted:
    value = Counted()
    value.count = 1
    return value


@pytest.mark.parametrize(
    ("members", "values"),
    [
        ((Paid, Declined), [Paid("7"), Declined("7", "no")]),
        ((Paid, Noted), [Paid("7"), Noted("7"), Noted("7", "a")]),
        ((list[Paid], list[Declined]), [[], [Paid("7")], [Declined("7", "no")]]),
        ((Yes, No), [Yes("a"), No("a")]),
        ((Short, Full), [{"order": "7"}, {"order": "7", "reason": "no"}]),
        ((Cat, Lion), [Cat(name="a"), Lion(name="a")]),
        ((Paid, dict[str, int]), [Paid("7"), {"order": 7}]),
        ((int, float), [1, 1.0, 2**60 + 1]),
        ((bool, int), [True, 1]),
        ((date, datetime), [NOON, NOON.date()]),
        ((Decimal, UUID), [Decimal("1" * 32), UUID("1" * 32)]),
        ((Literal["never"], datetime), ["never", NOON]),
        ((Literal["a"], str), ["a", "b"]),
        ((Colour, Level), [Colour.RED, Level.LOW]),
        ((Any, None), [None, {"a": 1}]),
    ],
)
def test_a_union_keeps_its_values_in_either_order(members: Any, values: list[object]) -> None:
    for first, second in (members, members[::-1]):
        serde = stet.State[object]("a", first | second).serde

        assert repr([serde.deserialize(serde.serialize(it)) for it in values]) == repr(values)


@pytest.mark.parametrize(
    "hint",
    [
        Paid | Shipped,
        dict[str, list[Paid | Shipped | None]],
        list[Paid] | list[Shipped],
        list[int] | tuple[int, ...],
        Paid | Short,
        Paid | Long,
        Paid | dict[str, Any],
        Cat | Dog,
        str | datetime,
        Decimal | str,
        str | Colour,
        Literal["red"] | Colour,
        int | Level,
    ],
)
def test_a_union_that_json_cannot_tell_apart_is_refused_at_import(hint: Any) -> None:
    with pytest.raises(TypeError, match=r"The state a can be .+ cannot tell apart.+Literal"):
        stet.State("a", hint)


@pytest.mark.parametrize(
    ("hint", "value", "message"),
    [
        (list[Paid], [Noted("7")], "$[0] has the type Noted, and would be read back as Paid"),
        (Cat, Lion(name="a"), "$ has the type Lion"),
        (Home, Home(pet=Dog(name="a")), "$.pet has the type Dog"),
        (Numbers | Words, Words([]), "$ fits both Numbers and Words"),
        (dict[str, Any], {"at": NOON}, "$.at has the type datetime"),
        (dict, {1: "a"}, "$ would be read back as another value"),
        (Short, {"order": "7", "more": 1}, "$ would be read back as another value"),
        (Login, Login(key=pydantic.SecretStr("a")), "$.key would be read back as another"),
        (Counted, counted(), "$.count would be read back as another"),
        (int, None, "$ must have the type int"),
    ],
)
def test_a_value_that_would_change_is_not_written(hint: Any, value: object, message: str) -> None:
    with pytest.raises(TypeError) as refusal:
        stet.State[object]("a", hint).serde.serialize(value)

    assert message in str(refusal.value)


@pytest.mark.parametrize(
    ("hint", "value", "text"),
    [
        (Numbers, Numbers((1, 2.5)), b'{"items":[1,2.5]}'),
        (Mapping[str, str], {Colour.RED: Colour.RED}, b'{"red":"red"}'),
        (Box[int], Box(content=1), b'{"content":1}'),
        (Decimal, Decimal("NaN"), b'"NaN"'),
        (
            datetime,
            datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin")),
            b'"2027-10-31T02:30:00+02:00"',
        ),
    ],
)
def test_a_value_that_its_annotation_allows_is_written(hint: Any, value: Any, text: bytes) -> None:
    assert stet.State[object]("a", hint).serde.serialize(value) == text


def test_the_json_of_others_may_have_unknown_members_but_no_doubtful_class() -> None:
    assert read(Paid | Declined, {"order": "7", "reason": "no", "new": 1}) == Declined("7", "no")
    assert read(Yes | No, {"by": "a", "type": "no", "new": 1}) == No("a")
    with pytest.raises(ValueError, match=r"\$.reason must have the type str"):
        read(Paid | Declined, json.loads('{"order": "7", "reason": 5}'))
    with pytest.raises(ValueError, match="fits both Yes and No"):
        read(Yes | No, {"by": "a"})


def test_a_handler_may_mask_a_secret_but_not_change_a_class() -> None:
    @stet.Service("Shop").handler()
    async def buy(ctx: stet.Context, paid: Paid) -> Login | Paid:
        return paid

    io = handler_from_callable(buy).handler_io

    assert io.output_serde.serialize(Login(key=pydantic.SecretStr("a"))) == b'{"key":"**********"}'
    for serde in (io.input_serde, io.output_serde):
        with pytest.raises(TypeError, match="Noted, and would be read back as Paid"):
            serde.serialize(Noted("7"))
