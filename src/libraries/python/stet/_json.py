"""Converts values to JSON, and reads them back as the type that a hint names."""

import contextlib
import dataclasses
import enum
import functools
import json
import typing
from collections.abc import Mapping
from datetime import date
from decimal import Decimal
from typing import Any
from uuid import UUID

from . import _hints, _models
from ._readable import TAG_REMEDY


def encode(value: object, form: _models.Form = _models.USUAL) -> bytes:
    """Returns compact JSON, as the library for TypeScript writes it."""
    # Half of a surrogate pair has no UTF-8 form. Its escape is the same in Python and in JSON.
    return _encoder_of(form).encode(value).encode(errors="backslashreplace")


@functools.cache
def _encoder_of(form: _models.Form) -> json.JSONEncoder:
    simplify = functools.partial(_simplify, form=form)
    return json.JSONEncoder(
        default=simplify, separators=(",", ":"), ensure_ascii=False, allow_nan=False
    )


def to_json(value: object, form: _models.Form = _models.USUAL) -> Any:
    return json.loads(encode(value, form))


def present(**members: object) -> dict[str, object]:
    """Returns the members that are not None."""
    return {name: value for name, value in members.items() if value is not None}


def _simplify(value: Any, form: _models.Form = _models.USUAL) -> object:
    if _hints.is_model(type(value)):
        return _models.write(value, form)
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


def read(hint: Any, data: object, path: str = "$", is_trusted: bool = False) -> Any:
    """Converts parsed JSON to a type. Raises a `ValueError` with the path of what does not fit.

    The order of a union's members does not matter. If several fit, the one wins that would write
    this JSON. If that leaves different values, the JSON is refused.

    Args:
        is_trusted: True for the result of a step, which only the library can have written.
    """
    if hint is object or (type(data) is hint and hint in (str, int, float, bool)):
        return data
    values, problems = [], []
    for each in _candidates(_hints.alternatives(hint), data):
        try:
            values.append(_read_one(each, data, path, is_trusted))
        except ValueError as error:
            problems.append(str(error))
    if not values:
        raise ValueError(", or ".join(dict.fromkeys(problems)))
    if len(values) > 1:
        values = [it for it in values if _sorted_json(it) == _sorted_json(data)] or values
    for other in values[1:]:
        if type(other) is not type(values[0]) or other != values[0]:
            names = f"{type(values[0]).__name__} and {type(other).__name__}"
            raise ValueError(f"{path} fits both {names}. {TAG_REMEDY}")
    return values[0]


def _sorted_json(value: object) -> str:
    return json.dumps(value, default=_simplify, sort_keys=True)


def _candidates(hints: list[Any], data: object) -> list[Any]:
    """Leaves out the records of a union that match fewer of an object's members than another.

    So a `Declined` with a wrong `reason` is refused, and not read as a `Paid` that ignores it.
    """
    if len(hints) == 1 or not isinstance(data, dict):
        return hints
    records = [each for each in hints if _hints.kind_of(each) == "record"]
    known = {each: len(data.keys() & _hints.members_of(each).keys()) for each in records}
    matching = [each for each in records if _has_shape(each, data)]
    most = max((known[each] for each in matching), default=0)
    # A model may have validators that accept another shape.
    kept = [each for each in records if each in matching or _hints.is_model(each)]
    best = [each for each in kept if known[each] >= most] if matching else records
    return [each for each in hints if each in best or each not in records]


def _has_shape(record: Any, data: Mapping[str, object]) -> bool:
    """Says whether an object has the required members of a record, and none of another's tags."""
    return _hints.required_of(record) <= data.keys() and all(
        encode(data[name]) in map(encode, _hints.choices_of(member))
        for name, member in _hints.members_of(record).items()
        if name in data and _is_tag(member)
    )


def _is_tag(hint: Any) -> bool:
    return typing.get_origin(hint) is typing.Literal and len(_hints.choices_of(hint)) == 1


def _read_one(hint: Any, data: Any, path: str, is_trusted: bool) -> object:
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
            items = [
                read(item, each, f"{path}[{index}]", is_trusted) for index, each in enumerate(data)
            ]
            return tuple(items) if typing.get_origin(hint) is tuple else items
        case "map" if isinstance(data, dict):
            item = _hints.item_of(hint)
            return {
                name: read(item, each, f"{path}.{name}", is_trusted) for name, each in data.items()
            }
        case "record" if _hints.is_model(hint):
            return _models.read(hint, data, is_trusted)
        case "record" if isinstance(data, dict):
            return _read_record(hint, data, path, is_trusted)
    raise ValueError(f"{path} must have the type {getattr(hint, '__name__', hint)}")


def _read_record(hint: Any, data: Mapping[str, object], path: str, is_trusted: bool) -> object:
    """Ignores unknown members, so that old code can read what newer code has written."""
    members = _hints.members_of(hint)
    names, required = list(members), _hints.required_of(hint)
    if not typing.is_typeddict(hint):
        names = [field.name for field in dataclasses.fields(hint) if field.init]
    for name in names:
        if name in required and name not in data:
            raise ValueError(f"{path}.{name} is missing")
    given = [name for name in names if name in data]
    return hint(**{it: read(members[it], data[it], f"{path}.{it}", is_trusted) for it in given})
