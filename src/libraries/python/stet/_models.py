"""Writes and reads Pydantic models, whose usual JSON is not always one that they accept."""

import contextlib
import importlib
import json
import typing
from collections.abc import Mapping
from typing import Any, Literal, NamedTuple

from . import _hints

#: This member of a model's JSON says how to read it. It is part of what journals and state store.
_MARK = "$stet"


class Form(NamedTuple):
    by_alias: bool = True
    #: Leaves out computed fields, and writes a `Json` field as text.
    round_trip: bool = False
    mark: Literal["names", "unchecked"] | None = None


USUAL = Form()
#: A value is recorded in the first of these forms that restores it.
FORMS = (USUAL, Form(True, True), Form(False, True), Form(False, True, "names"))
#: The clients of providers build their results without validation, and a step has paid for those.
UNCHECKED = Form(False, True, "unchecked")


def write(model: Any, form: Form) -> object:
    options = {"by_alias": form.by_alias, "round_trip": form.round_trip}
    data = model.model_dump(mode="json", warnings=False, **options)
    return {**data, _MARK: form.mark} if form.mark and isinstance(data, dict) else data


def read(model: Any, data: object, is_trusted: bool) -> object:
    """Only JSON that `is_trusted` can ask to be read without validation."""
    mark = data.get(_MARK) if isinstance(data, dict) else None
    if isinstance(data, dict) and (mark == "names" or (mark == "unchecked" and is_trusted)):
        members = {name: value for name, value in data.items() if name != _MARK}
        if mark == "unchecked":
            return _construct(model, members)
        return model.model_validate_json(json.dumps(members), by_alias=False, by_name=True)
    return model.model_validate_json(json.dumps(data))


def _construct(model: Any, data: Mapping[str, object]) -> object:
    values = {}
    for name, value in data.items():
        field = model.model_fields.get(name)
        key = (field and field.alias) or name
        values[key] = value if field is None else _read_leniently(field.rebuild_annotation(), value)
    return model.model_construct(**values)


def _read_leniently(hint: Any, data: object) -> object:
    """Gives each part its type if it fits that, and otherwise leaves it as JSON."""
    with contextlib.suppress(ValueError, RuntimeError):
        adapter = importlib.import_module("pydantic").TypeAdapter(hint)
        return adapter.validate_json(json.dumps(data), strict=True, by_alias=False, by_name=True)
    alternatives = _hints.alternatives(hint)
    models = [each for each in alternatives if _hints.is_model(each)]
    if models and isinstance(data, dict):
        return _construct(max(models, key=lambda model: _likeness(model, data)), data)
    for each in alternatives:
        if _hints.kind_of(each) == "list" and isinstance(data, list):
            return [_read_leniently(_hints.item_of(each), item) for item in data]
        if _hints.kind_of(each) == "map" and isinstance(data, dict):
            return {name: _read_leniently(_hints.item_of(each), it) for name, it in data.items()}
    return data


def _likeness(model: Any, data: Mapping[str, object]) -> tuple[int, int]:
    """Counts the tags that an object shares with a model, and then the names."""
    hints = {name: it.annotation for name, it in model.model_fields.items() if name in data}
    tags = [name for name, hint in hints.items() if typing.get_origin(hint) is Literal]
    return sum(data[name] in _hints.choices_of(hints[name]) for name in tags), len(hints)
