"""Writes only values that come back from JSON as they were."""

import dataclasses
import json
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple, TypeVar

from restate.serde import Serde

from . import _hints, _models
from ._json import encode, read, to_json

T = TypeVar("T")


class _Change(NamedTuple):
    path: str
    written: object
    read: object

    def __str__(self) -> str:
        """Names only types, since a value may be a secret."""
        before, after = type(self.written).__name__, type(self.read).__name__
        if before == after:
            return f"{self.path} would be read back as another value of the type {after}"
        remedy = "Annotate its own type, and give the classes of a union a Literal tag"
        return f"{self.path} has the type {before}, and would be read back as {after}. {remedy}"


def checked_json(hint: object, value: object, owner: str, is_trusted: bool = False) -> Any:
    """Returns a value as parsed JSON. Raises a `TypeError` unless `read` would restore it."""
    problems = []
    for form in (*_models.FORMS, _models.UNCHECKED) if is_trusted else _models.FORMS:
        try:
            data = to_json(value, form)
            for change in _changes(value, read(hint, data, is_trusted=is_trusted), "$"):
                raise ValueError(change)
        except (TypeError, ValueError) as error:
            problems.append(error)
        else:
            return data
    raise TypeError(f"{owner} cannot be recorded: {problems[0]}") from problems[0]


def _changes(written: Any, back: Any, path: str) -> Iterator[_Change]:
    """Compares part by part, since `==` may ignore a class or a field, or compare identities."""
    if type(written) in (str, int, float, bool) and written == back:
        return
    before, after = _members_of(written), _members_of(back)
    if before is not None and after is not None and _class_of(written) is _class_of(back):
        if before.keys() != after.keys():
            yield _Change(path, written, back)
        for name in (name for name in before if name in after):
            yield from _changes(before[name], after[name], f"{path}.{name}")
    elif isinstance(written, list | tuple) and isinstance(back, list | tuple):
        if len(written) != len(back):
            yield _Change(path, written, back)
        for index, (item, item_back) in enumerate(zip(written, back, strict=False)):
            yield from _changes(item, item_back, f"{path}[{index}]")
    elif before is not None or not (written == back or _is_same_text(written, back)):
        yield _Change(path, written, back)


def _is_same_text(written: object, back: object) -> bool:
    """A decimal NaN, and a time in the hour that a time zone repeats, do not equal their copies."""
    is_text = type(written) is type(back) and type(back) in _hints.TEXT_TYPES
    return is_text and str(written) == str(back)


def _members_of(value: Any) -> Mapping[Any, object] | None:
    if isinstance(value, Mapping):
        return value
    if _hints.is_model(type(value)):
        fields = {name: getattr(value, name, None) for name in type(value).model_fields}
        return {**fields, **(value.model_extra or {})}
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def _class_of(value: object) -> object:
    """Pydantic makes a subclass for `Page[int]`, whose values are also those of `Page`."""
    generic = getattr(value, "__pydantic_generic_metadata__", {})
    return dict if isinstance(value, Mapping) else generic.get("origin") or type(value)


class TypedSerde(Serde[T]):
    """The SDK's interface to `encode` and `read`. As in the SDK, None is an empty payload."""

    def __init__(self, hint: object = object, owner: str = "A value") -> None:
        self._hint = hint
        self._owner = owner

    def serialize(self, obj: T | None) -> bytes:
        return b"" if obj is None else encode(obj)

    def deserialize(self, buf: bytes) -> T | None:
        try:
            value: T = read(self._hint, json.loads(buf) if buf else None)
        except ValueError as error:
            raise ValueError(f"{self._owner} is wrong: {error}") from error
        return value


class StateSerde(TypedSerde[T]):
    def serialize(self, obj: T | None) -> bytes:
        return super().serialize(checked_json(self._hint, obj, self._owner))


class PayloadSerde(TypedSerde[T]):
    """For a handler's input and result, whose other side may have only JSON.

    So a result may mask a secret, or be a dataclass under `Any`, and a test may send a wrong input.
    It refuses only a value that would arrive as one of another class.
    """

    def serialize(self, obj: T | None) -> bytes:
        payload = super().serialize(obj)
        try:
            back = super().deserialize(payload)
        except ValueError:
            return payload
        for change in _changes(obj, back, "$"):
            classes = {_class_of(change.written), _class_of(change.read)}
            if len(classes) > 1 and not classes & {dict, list, str, int, float, bool, type(None)}:
                raise TypeError(f"{self._owner} cannot be sent: {change}")
        return payload
