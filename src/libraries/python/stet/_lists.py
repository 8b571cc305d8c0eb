"""A handler's call of the built-in service `stet.objects`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from ._json import read
from ._state import Condition, Field

T = TypeVar("T")


@dataclass(frozen=True)
class ListedObject:
    scope: str | None
    key: str
    values: Mapping[str, str | int | float | bool | None]

    def __getitem__(self, field: Field[T]) -> T | None:
        """Returns the value of a field of the index, or None if the state lacks it."""
        data = self.values[field.name]
        value: T | None = None if data is None else read(field.hint, data, field.name)
        return value


@dataclass(frozen=True)
class UnreadableObject:
    scope: str | None
    key: str
    field: str


@dataclass(frozen=True)
class ListPage:
    objects: Sequence[ListedObject]
    cursor: str | None
    """The cursor of the next page, or None on the last page. Earlier pages may be short."""
    building: bool
    """The index is still being built."""
    complete: bool
    """False if objects may be missing, because of `building` or a state that is not JSON."""
    unreadable: UnreadableObject | None = None


def where_of(conditions: Sequence[Condition]) -> dict[str, dict[str, object]]:
    where: dict[str, dict[str, object]] = {}
    for condition in conditions:
        bounds = where.setdefault(condition.field, {})
        if condition.operator in bounds:
            raise TypeError(f"where has {condition.field}.{condition.operator} twice")
        bounds[condition.operator] = condition.value
    return where


def sort_of(field: Field[Any] | None, descending: bool) -> str | None:
    if descending:
        return "-key" if field is None else f"-{field.name}"
    return None if field is None else field.name
