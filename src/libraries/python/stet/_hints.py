"""Describes the JSON form of a type hint, for reading values and for checking paths."""

import collections.abc
import dataclasses
import enum
import functools
import inspect
import types
import typing
from collections.abc import Callable, Mapping
from datetime import date, datetime
from decimal import Decimal
from typing import Any, Literal, TypeGuard
from uuid import UUID

#: The classes whose values are strings in JSON, each with its parser.
TEXT_TYPES: Mapping[object, Callable[[str], object]] = {
    datetime: datetime.fromisoformat,
    date: date.fromisoformat,
    UUID: UUID,
    Decimal: Decimal,
}

_LISTS = (list, tuple, collections.abc.Sequence)
_MAPS = (dict, collections.abc.Mapping)

Kind = Literal["any", "null", "bool", "number", "text", "choice", "list", "map", "record", "other"]


def alternatives(hint: Any) -> list[Any]:
    """Returns the members of a union, or the hint itself, without aliases and annotations."""
    if type(hint) is type:
        return [hint]
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin in (typing.Union, types.UnionType):
        return [each for argument in arguments for each in alternatives(argument)]
    if origin is typing.Annotated:
        return alternatives(arguments[0])
    if isinstance(hint, typing.NewType):
        return alternatives(hint.__supertype__)
    if type(hint).__name__ == "TypeAliasType":
        return alternatives(hint.__value__)
    return [types.NoneType if hint is None else hint]


def kind_of(hint: Any) -> Kind:
    """Classifies one of the `alternatives` of a hint."""
    origin = hint if type(hint) is type else typing.get_origin(hint) or hint
    if origin in (Any, object, inspect.Parameter.empty):
        return "any"
    if origin is types.NoneType:
        return "null"
    if origin is bool:
        return "bool"
    if origin in (int, float):
        return "number"
    if origin is str or origin in TEXT_TYPES:
        return "text"
    if origin is Literal or isinstance(origin, enum.EnumType):
        return "choice"
    if origin in _LISTS:
        is_fixed = origin is tuple and typing.get_args(hint)[1:] != (...,)
        return "other" if is_fixed else "list"
    if origin in _MAPS:
        return "map" if typing.get_args(hint)[:1] in ((), (str,)) else "other"
    is_record = is_model(hint) or typing.is_typeddict(hint) or dataclasses.is_dataclass(hint)
    return "record" if is_record and origin is hint else "other"


def is_model(hint: object) -> TypeGuard[Any]:
    """Recognises a Pydantic model without importing Pydantic."""
    return isinstance(hint, type) and hasattr(hint, "model_validate_json")


def choices_of(hint: Any) -> tuple[Any, ...]:
    """Returns the values of a `Literal`, or the members of an enum."""
    return tuple(hint) if isinstance(hint, enum.EnumType) else typing.get_args(hint)


def item_of(hint: Any) -> Any:
    """Returns the type of the items of a list, or of the values of a map."""
    return next((each for each in reversed(typing.get_args(hint)) if each is not ...), Any)


@functools.cache
def members_of(record: Any) -> Mapping[str, Any]:
    """Returns the types of a record's members, by their names in JSON."""
    if is_model(record):
        return {
            field.alias or name: field.annotation for name, field in record.model_fields.items()
        }
    hints = typing.get_type_hints(record)
    if typing.is_typeddict(record):
        return hints
    return {field.name: hints[field.name] for field in dataclasses.fields(record)}


@functools.cache
def required_of(record: Any) -> frozenset[str]:
    """Returns the names of the members that a record cannot be read without."""
    if is_model(record):
        fields = record.model_fields.items()
        return frozenset(field.alias or name for name, field in fields if field.is_required())
    if typing.is_typeddict(record):
        return frozenset(record.__required_keys__)
    own = dataclasses.fields(record)
    return frozenset(it.name for it in own if it.init and it.default is it.default_factory)


def name_of(hint: object) -> str:
    return hint.__name__ if isinstance(hint, type) else repr(hint)
