"""Refuses an unknown option with the names of the known ones, which Python's own error lacks."""

import functools
import inspect
import typing
from collections.abc import Callable, Collection, Iterable
from typing import Any, TypeVar

Target = TypeVar("Target")


def refuse_unknown(given: Iterable[str], owner: str, known: Collection[str]) -> None:
    for name in given:
        if name not in known:
            raise TypeError(f'{owner} has no option "{name}". It takes {", ".join(known)}')


def options_of(*sources: Any) -> Collection[str]:
    """Returns the keys of `TypedDict`s, and the parameters of functions that can have a keyword."""
    names: list[str] = []
    for source in sources:
        if typing.is_typeddict(source):
            names += source.__annotations__
            continue
        for name, each in inspect.signature(source).parameters.items():
            if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY) and name != "self":
                names.append(name)
    return dict.fromkeys(names)


def names_options(*others: Any) -> Callable[[Target], Target]:
    """Makes a function, or the constructor of a class, refuse unknown options.

    Args:
        others: The `TypedDict`s and the SDK's functions that say what its `**options` may be.
    """

    def decorate(target: Any) -> Any:
        if isinstance(target, type):
            owner: Any = target
            owner.__init__ = _checking(owner.__init__, target.__name__, others)
            return target
        return _checking(target, target.__name__, others)

    return decorate


def _checking(function: Any, owner: str, others: tuple[Any, ...]) -> Any:
    known = options_of(function, *others)

    def check(*args: object, **options: object) -> Any:
        # The methods of contexts and streams keep Python's own error in a call of an older order.
        scheduler = getattr(args[0], "_scheduler", None) if args else None
        if getattr(scheduler, "is_newest_order", True):
            refuse_unknown(options, owner, known)
        return function(*args, **options)

    async def check_async(*args: object, **options: object) -> Any:
        return await check(*args, **options)

    is_async = inspect.iscoroutinefunction(function)
    return functools.wraps(function)(check_async if is_async else check)
