"""Typed keys of an object's state, and the fields by which objects are listed."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Generic, TypeVar

from . import _hints, _paths

if TYPE_CHECKING:
    from typing_extensions import TypeForm

T = TypeVar("T")
Part = TypeVar("Part")


@dataclass(frozen=True)
class Condition:
    """A condition of `list`, made by a method of a `Field`."""

    field: str
    operator: str
    value: object


class Field(Generic[T]):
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
        _hints.require_readable(type_hint, f"The state {name}")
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
