"""Converts values to JSON, and reads them back as the type that a hint names."""

import contextlib
import dataclasses
import enum
import json
import typing
from collections.abc import Mapping
from datetime import date
from decimal import Decimal
from typing import Any, TypeVar
from uuid import UUID

from restate.serde import Serde

from . import _hints

T = TypeVar("T")


def encode(value: object) -> bytes:
    """Returns compact JSON, as the library for TypeScript writes it."""
    text = json.dumps(
        value, default=_simplify, separators=(",", ":"), ensure_ascii=False, allow_nan=False
    )
    # Half of a surrogate pair has no UTF-8 form. Its escape is the same in Python and in JSON.
    return text.encode(errors="backslashreplace")


def to_json(value: object) -> Any:
    return json.loads(encode(value))


def present(**members: object) -> dict[str, object]:
    """Returns the members that are not None."""
    return {name: value for name, value in members.items() if value is not None}


def _simplify(value: Any) -> object:
    if _hints.is_model(type(value)):
        return value.model_dump(mode="json", by_alias=True)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, UUID | Decimal):
        return str(value)
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"A value of the type {type(value).__name__} cannot be written as JSON")


def read(hint: Any, data: object, path: str = "$") -> Any:
    """Converts parsed JSON to a type. Raises a `ValueError` with the path of what does not fit."""
    problems = []
    for each in _hints.alternatives(hint):
        try:
            return _read_one(each, data, path)
        except ValueError as error:
            problems.append(str(error))
    raise ValueError(", or ".join(dict.fromkeys(problems)))


def _read_one(hint: Any, data: Any, path: str) -> object:
    match _hints.kind_of(hint):
        case "any":
            return data
        case "null" | "bool" | "number" | "text" if type(data) is hint:
            return data
        case "number" if hint is float and type(data) is int:
            return float(data)
        case "text" if isinstance(data, str):
            with contextlib.suppress(ValueError, ArithmeticError):
                return _hints.TEXT_TYPES[hint](data)
        case "choice":
            for choice in _hints.choices_of(hint):
                if encode(choice) == encode(data):
                    return choice
            raise ValueError(f"{path} must be one of {encode(_hints.choices_of(hint)).decode()}")
        case "list" if isinstance(data, list):
            item = _hints.item_of(hint)
            items = [read(item, each, f"{path}[{index}]") for index, each in enumerate(data)]
            return tuple(items) if typing.get_origin(hint) is tuple else items
        case "map" if isinstance(data, dict):
            item = _hints.item_of(hint)
            return {name: read(item, each, f"{path}.{name}") for name, each in data.items()}
        case "record" if _hints.is_model(hint):
            return hint.model_validate_json(encode(data))
        case "record" if isinstance(data, dict):
            return _read_record(hint, data, path)
    raise ValueError(f"{path} must have the type {getattr(hint, '__name__', hint)}")


def _read_record(hint: Any, data: Mapping[str, object], path: str) -> object:
    """Ignores unknown members, so that old code can read what newer code has written."""
    members = _hints.members_of(hint)
    if typing.is_typeddict(hint):
        names, required = list(members), hint.__required_keys__
    else:
        fields = [field for field in dataclasses.fields(hint) if field.init]
        names = [field.name for field in fields]
        required = [it.name for it in fields if it.default is it.default_factory]
    for name in names:
        if name in required and name not in data:
            raise ValueError(f"{path}.{name} is missing")
    return hint(**{it: read(members[it], data[it], f"{path}.{it}") for it in names if it in data})


class TypedSerde(Serde[T]):
    """The SDK's interface to `encode` and `read`. As in the SDK, None is an empty payload."""

    def __init__(self, hint: object = object) -> None:
        self._hint = hint

    def serialize(self, obj: T | None) -> bytes:
        return b"" if obj is None else encode(obj)

    def deserialize(self, buf: bytes) -> T | None:
        value: T = read(self._hint, json.loads(buf) if buf else None)
        return value
