"""Typed keys of an object's state, and the fields by which objects are listed."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from typing import TYPE_CHECKING, TypeVar

from . import _hints, _paths
from ._readable import require_readable
from ._serde import StateSerde

if TYPE_CHECKING:
    from typing import TypeForm

T = TypeVar("T")
Part = TypeVar("Part")

#: An index compares the JSON of these types as text, where "9.50" follows "100.00", and where
#: one instant has a different text for each offset.
_INDEX_REMEDIES: dict[object, str] = {
    Decimal: "Index an int, such as cents",
    datetime: "Index a float, such as the result of ctx.time() or timestamp()",
}


def require_comparable(name: str, hint: object) -> None:
    for each in _hints.alternatives(hint):
        if each in _INDEX_REMEDIES:
            problem = f"Stet would compare a {each.__name__} as text"
            raise TypeError(f"The index cannot have {name}: {problem}. {_INDEX_REMEDIES[each]}")


@dataclass(frozen=True)
class Condition:
    """A condition of `list`, made by a method of a `Field`."""

    field: str
    operator: str
    value: object

    def __post_init__(self) -> None:
        require_comparable(self.field, type(self.value))


class Field[T]:
    """A string, number or boolean in the state, by which `list` selects and sorts."""

    def __init__(self, name: str, hint: object, declaration: str) -> None:
        self.name = name
        self.hint = hint
        self.declaration = declaration

    def eq(self, value: T | None) -> Condition:
        """None selects the objects that lack this value."""
        return Condition(self.name, "eq", value)

    def gt(self, value: T) -> Condition:
        return Condition(self.name, "gt", value)

    def gte(self, value: T) -> Condition:
        return Condition(self.name, "gte", value)

    def lt(self, value: T) -> Condition:
        return Condition(self.name, "lt", value)

    def lte(self, value: T) -> Condition:
        return Condition(self.name, "lte", value)

    def prefix(self: Field[str], value: str) -> Condition:
        return Condition(self.name, "prefix", value)


class State(Field[T]):
    """A key of the state and its type, for `get`, `set`, `clear` and `index`."""

    def __init__(self, name: str, type_hint: TypeForm[T]) -> None:
        require_readable(type_hint, f"The state {name}")
        self.serde = StateSerde[T](type_hint, f"The state {name}")
        is_plain = re.fullmatch(r"[^.\[\]\s=$]+", name)
        super().__init__(name, type_hint, name if is_plain else f'["{name}"]')

    def field(self, name: str, path: str, type_hint: TypeForm[Part]) -> Field[Part]:
        """Names a part of this value for an index: `turns.field("count", "length", int)`."""
        found = _paths.types_at(path, self.hint, has_length=True)
        if not any(
            it in _hints.alternatives(type_hint) or _hints.kind_of(it) == "any" for it in found
        ):
            raise TypeError(f"The state {self.name} has no {type_hint!r} at {path}")
        separator = "" if path.startswith("[") else "."
        return Field(name, type_hint, f"{name}={self.declaration}{separator}{path}")
