"""Refuses the types whose values would not come back from JSON, before any value is written."""

import enum
import functools
import itertools
import typing
from collections.abc import Mapping
from typing import Any

from ._hints import alternatives, choices_of, is_model, item_of, kind_of, members_of, name_of

TAG_REMEDY = 'Use dataclasses that each have a tag, such as type: Literal["paid"] = "paid"'

_Seen = frozenset[object]


def require_readable(hint: Any, owner: str, seen: _Seen = frozenset()) -> None:
    """Raises a `TypeError` unless the library can read values of this type from JSON.

    The fields of a Pydantic model are left to Pydantic, which has its own types and rules.
    """
    members = alternatives(hint)
    for each in members:
        kind = kind_of(each)
        if kind == "other":
            problem = f"has the type {name_of(each)}, which JSON cannot carry"
            raise TypeError(f"{owner} {problem}. {_remedy_for(each)}")
        if each not in seen and not is_model(each):
            for part in _parts_of(each):
                require_readable(part, owner, seen | {each})
    for one, other in itertools.combinations(dict.fromkeys(members), 2):
        if _are_confusable(one, other):
            problem = f"can be {name_of(one)} or {name_of(other)}, which JSON cannot tell apart"
            raise TypeError(f"{owner} {problem}. {TAG_REMEDY}")


def _remedy_for(hint: Any) -> str:
    origin = typing.get_origin(hint) or hint
    if origin is tuple:
        return "Use a dataclass, or tuple[T, ...] for items of one type"
    if origin in (dict, Mapping):
        return "Use str for the keys"
    if origin in (bytes, bytearray):
        return "Use a str, for example in Base64"
    if origin in (set, frozenset):
        return "Use a list"
    return "Use a dataclass without type parameters, a Pydantic model or a TypedDict"


def _parts_of(hint: Any) -> list[Any]:
    if kind_of(hint) == "record":
        return list(members_of(hint).values())
    return [item_of(hint)] if kind_of(hint) in ("list", "map") else []


@functools.lru_cache(maxsize=4_096)
def _are_confusable(one: Any, other: Any) -> bool:
    """Types may share JSON if both read it as it is, as `Literal["a"]` and `str` do."""
    return _overlap(one, other, frozenset()) and not (_is_plain(one) and _is_plain(other))


def _is_plain(hint: Any, seen: _Seen = frozenset()) -> bool:
    match kind_of(hint):
        case "text":
            return hint is str
        case "choice":
            return not any(isinstance(choice, enum.Enum) for choice in choices_of(hint))
        case "list" if typing.get_origin(hint) is tuple:
            return False
        case "record" if not typing.is_typeddict(hint):
            return False
    parts = [each for part in _parts_of(hint) for each in alternatives(part)]
    return hint in seen or all(_is_plain(each, seen | {hint}) for each in parts)


def _overlap(first: Any, second: Any, seen: _Seen) -> bool:
    """Says whether two types can write the same JSON.

    Empty lists and maps do not count. The check of each written value finds those cases.
    """
    return any(
        (one, other) in seen
        or _covers(one, other, seen | {(one, other)})
        or _covers(other, one, seen | {(one, other)})
        for one, other in itertools.product(alternatives(first), alternatives(second))
    )


def _covers(one: Any, other: Any, seen: _Seen) -> bool:
    """Has the cases of `_overlap`, each for one order of the two types."""
    match kind_of(one), kind_of(other):
        case "any", _:
            return True
        case "text", "text" if one is str:
            return True
        case "choice", "choice":
            return bool(_written_choices(one) & _written_choices(other))
        case "choice", _:
            return any(kind is other for kind, _ in _written_choices(one))
        case ("list", "list") | ("map", "map"):
            return _overlap(item_of(one), item_of(other), seen)
        case "map", "record":
            members = members_of(other)
            return all(_overlap(item_of(one), members[it], seen) for it in _written_names(other))
        case "record", "record":
            ours, theirs = members_of(one), members_of(other)
            names = _written_names(one) | _written_names(other)
            return names <= ours.keys() & theirs.keys() and all(
                _overlap(ours[name], theirs[name], seen) for name in names
            )
    return bool(one == other)


def _written_choices(hint: Any) -> set[tuple[type, str]]:
    values = [it.value if isinstance(it, enum.Enum) else it for it in choices_of(hint)]
    return {(type(value), repr(value)) for value in values}


def _written_names(record: Any) -> set[str]:
    """Returns the members that each value of a record writes, also those that have a default."""
    return set(record.__required_keys__ if typing.is_typeddict(record) else members_of(record))
