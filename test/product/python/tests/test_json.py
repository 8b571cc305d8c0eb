"""Values keep their types on the way through JSON, and wrong ones are refused with their path."""

import enum
import json
from dataclasses import dataclass, field
from datetime import UTC, datetime
from decimal import Decimal
from typing import Annotated, Literal, NewType, NotRequired, TypedDict
from uuid import UUID

import pytest
from stet._json import encode, read

from services import Order, Turn

Name = NewType("Name", str)


class Colour(enum.Enum):
    RED = 1


class Note(TypedDict):
    at: datetime
    text: NotRequired[str]


@dataclass(frozen=True)
class Everything:
    name: Name
    colour: Colour
    notes: dict[str, Note]
    parts: tuple[Turn | Order | None, ...]
    id: UUID
    price: Annotated[Decimal, "EUR"]
    kind: Literal["a", "b"] = "a"
    sizes: list[float] = field(default_factory=list)


def test_a_value_comes_back_as_it_was() -> None:
    notes: dict[str, Note] = {"first": {"at": datetime(2027, 1, 1, tzinfo=UTC)}}
    parts = (Order(orderId=7), Turn("ä\ud800"), None)
    value = Everything(
        Name("a"), Colour.RED, notes, parts, UUID(int=1), Decimal("0.10"), "b", [0.5]
    )

    assert read(Everything, json.loads(encode(value))) == value


@pytest.mark.parametrize(
    ("hint", "text", "message"),
    [
        (int, "true", "$ must have the type int"),
        (str, "null", "$ must have the type str"),
        (Literal[1], "true", "$ must be one of [1]"),
        (list[Turn], '[{"text": "a"}, {}]', "$[1].text is missing"),
        (Note, '{"text": "a"}', "$.at is missing"),
        (int | None, '"a"', "$ must have the type int, or $ must have the type NoneType"),
        (Decimal, '"a"', "$ must have the type Decimal"),
        (Order, "{}", "orderId"),
    ],
)
def test_a_wrong_value_is_refused(hint: object, text: str, message: str) -> None:
    with pytest.raises(ValueError, match=r"\w") as refusal:
        read(hint, json.loads(text))

    assert message in str(refusal.value)
