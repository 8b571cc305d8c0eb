"""Checks paths into JSON values, such as `{$.order.id}`, against the type hints of the values."""

import re
from typing import Any, Never

from . import _hints

_STEP = re.compile(r'(?:^|\.)([^.\[\]\s=]+)|\[(\d{1,6})\]|\["([^"]+)"\]')
_OTHER_FIELD = re.compile(r"\{(scope|key|header\.[^{}\s]+)\}")
_SCALARS = ("any", "bool", "number", "text", "choice")


def require_field(template: str, hint: object, option: str) -> None:
    """Requires `{scope}`, `{key}`, `{header.NAME}`, or the path of a scalar in braces."""
    if not _OTHER_FIELD.fullmatch(template):
        require_scalar(_path_in(template, option), hint, option)


def require_amount(template: str, hint: object, option: str) -> None:
    """Requires the path of a number in braces."""
    if not any(kind in ("any", "number") for kind in _kinds_at(_path_in(template, option), hint)):
        raise TypeError(f"{option}: {template} is no number in {_name_of(hint)}")


def require_scalar(path: str, hint: object, option: str) -> None:
    if not any(kind in _SCALARS for kind in _kinds_at(path, hint)):
        raise TypeError(f"{option}: {path} is no string, number or boolean in {_name_of(hint)}")


def _kinds_at(path: str, hint: object) -> list[_hints.Kind]:
    return [_hints.kind_of(each) for each in types_at(path, hint)]


def types_at(path: str, hint: object, *, has_length: bool = False) -> list[Any]:
    """Returns the types that the value at a path can have. Without any, there is no such value."""
    rest = re.sub(r"^\$(?![^.\[])", "", path)
    steps = list(_STEP.finditer(rest))
    if "".join(step[0] for step in steps) != rest:
        return []
    found = _hints.alternatives(hint)
    for step in steps:
        parts = [part for it in found for part in _parts(it, step[1] or step[3], has_length)]
        found = [each for part in parts for each in _hints.alternatives(part)]
    return found


def _parts(hint: Any, member: str | None, has_length: bool) -> list[Any]:
    """Takes one step: to a member, or to an item if `member` is None."""
    match _hints.kind_of(hint):
        case "any" | "other" if hint is not Never:
            return [Any]
        case "list" if member is None:
            return [_hints.item_of(hint)]
        case "list" if member == "length" and has_length:
            return [int]
        case "map" if member is not None:
            return [_hints.item_of(hint)]
        case "record" if member is not None and member in _hints.members_of(hint):
            return [_hints.members_of(hint)[member]]
    return []


def _path_in(template: str, option: str) -> str:
    if template.startswith("{$") and template.endswith("}"):
        return template[1:-1]
    raise TypeError(f'{option}: "{template}" is no template, such as "{{$.order.id}}"')


def _name_of(hint: object) -> str:
    if hint is Never:
        return "every handler's input: give the option to a handler"
    return _hints.name_of(hint)
