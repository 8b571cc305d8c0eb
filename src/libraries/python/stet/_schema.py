"""Describes the input of a tool as JSON Schema. The SDK does not describe dataclasses."""

import dataclasses
import re
from datetime import date, datetime
from typing import Any
from uuid import UUID

from . import _hints
from ._json import present, to_json

Schema = dict[str, Any]

_TYPES = {"null": "null", "bool": "boolean"}
_FORMATS: dict[object, str] = {datetime: "date-time", date: "date", UUID: "uuid"}


def json_schema(hint: Any) -> Schema:
    """Describes the JSON that `read` accepts for a hint, which `require_readable` has checked."""
    writer = _Writer()
    first, *others = _hints.alternatives(hint)
    # A record at the root is no reference, so that its members become the arguments of the tool.
    is_record = not others and _hints.kind_of(first) == "record"
    root = writer.record(first) if is_record else writer.any_of(hint)
    return root | present(**{"$defs": writer.definitions or None})


def _default_of(field: dataclasses.Field[Any]) -> Schema:
    """With `once`, a member that has its default counts as one that is left out."""
    factory: Any = field.default_factory
    # Another factory may return a new value each time.
    default = factory() if factory in (list, dict) else field.default
    try:
        return {} if default is dataclasses.MISSING else {"default": to_json(default)}
    except TypeError, ValueError:
        # JSON has no form for some defaults, such as an infinite number.
        return {}


class _Writer:
    """Collects each nested record once, so that a record may contain itself."""

    def __init__(self) -> None:
        self.definitions: dict[str, Schema] = {}
        self._names: dict[object, str] = {}

    def any_of(self, hint: Any) -> Schema:
        schemas = [self._one(each) for each in _hints.alternatives(hint)]
        return schemas[0] if len(schemas) == 1 else {"anyOf": schemas}

    def record(self, hint: Any) -> Schema:
        if _hints.is_model(hint):
            return self._model(hint)
        members = dict(_hints.members_of(hint))
        defaults: dict[str, Schema] = {}
        if dataclasses.is_dataclass(hint):
            defaults = {it.name: _default_of(it) for it in dataclasses.fields(hint) if it.init}
            members = {name: members[name] for name in defaults}
        return {
            "type": "object",
            "properties": {
                name: self.any_of(member) | defaults.get(name, {})
                for name, member in members.items()
            },
            "required": [name for name in members if name in _hints.required_of(hint)],
        }

    def _one(self, hint: Any) -> Schema:
        match kind := _hints.kind_of(hint):
            case "null" | "bool":
                return {"type": _TYPES[kind]}
            case "number":
                return {"type": "integer" if hint is int else "number"}
            case "text":
                return present(type="string", format=_FORMATS.get(hint))
            case "choice":
                return {"enum": to_json(_hints.choices_of(hint))}
            case "list":
                return {"type": "array", "items": self.any_of(_hints.item_of(hint))}
            case "map":
                return {"type": "object", "additionalProperties": self.any_of(_hints.item_of(hint))}
            case "record":
                return self._reference(hint)
        return {}

    def _reference(self, hint: Any) -> Schema:
        name = self._name_of(hint)
        if name not in self.definitions:
            self.definitions[name] = {}
            self.definitions[name] = self.record(hint)
        return {"$ref": f"#/$defs/{name}"}

    def _model(self, model: Any) -> Schema:
        """Pydantic's definitions move to the root, under names that no other model uses."""
        prefix = f"{self._name_of(model)}."
        schema = dict(model.model_json_schema(ref_template=f"#/$defs/{prefix}{{model}}"))
        own = {prefix + name: each for name, each in schema.pop("$defs", {}).items()}
        self.definitions |= own
        # The schema of a model that contains itself is only a reference.
        return dict(own.get(schema.get("$ref", "").removeprefix("#/$defs/"), schema))

    def _name_of(self, record: Any) -> str:
        if record not in self._names:
            name = re.sub(r"\W", "_", record.__name__, flags=re.ASCII)
            is_taken = name in self._names.values()
            self._names[record] = f"{name}-{len(self._names)}" if is_taken else name
        return self._names[record]
