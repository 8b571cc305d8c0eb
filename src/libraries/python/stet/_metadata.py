"""Typed options of services and handlers, and the `stet.*` metadata that they stand for."""

import logging
import re
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import Any, Generic, Literal, Never, TypedDict, Unpack, get_args

from . import _hints, _paths
from ._durations import print_duration
from ._json import present
from ._limit import (
    AmountsOrTemplates,
    Limit,
    Rate,
    Unit,
    checked_amounts,
    keys_of,
    list_of,
    print_rate,
    publish_rules,
    require_settings,
)
from ._options import names_options
from ._schedule import Schedule, schedule_metadata
from ._serde import PayloadSerde
from ._state import Field, require_comparable

#: From 1 (urgent) to 5. Without one, a call has the priority of its caller, or 3.
Priority = Literal[1, 2, 3, 4, 5]

#: Says whether calls need a scope, and what their handlers reach. See the manual on tenants.
ScopeRule = Literal["confined", "required", "inherit, required", "inherit", "shared", "none"]


@names_options()
@dataclass(frozen=True, kw_only=True)
class Debounce:
    """Runs only the last of many calls, after `quiet` without a newer one."""

    quiet: timedelta
    max_wait: timedelta | None = None


@names_options()
@dataclass(frozen=True, kw_only=True)
class Batch:
    """Runs many calls as one. The handler takes a list, and returns one or nothing."""

    max: int | None = None
    max_wait: timedelta | None = None
    quiet: timedelta | None = None


@names_options()
@dataclass(frozen=True)
class Tool:
    """Offers a handler to MCP clients, which read its docstring and the type of its input.

    With `once`, a call with the same arguments joins the earlier one instead of running again.
    """

    name: str
    _: KW_ONLY
    once: bool = False


class CallOptions(TypedDict, Generic[Unit], total=False):
    """The options for the calls of a handler, or for those of all handlers of a service."""

    limit: Limit[Unit]
    """The limit that calls count against. Its keys are templates: `mail.of("{$.user}")`."""
    cost: AmountsOrTemplates[Unit]
    """What each start reserves: a number, or a field of the input such as `"{$.max_tokens}"`."""
    used: AmountsOrTemplates[Unit]
    """What the call has really used, as a field of its result."""
    concurrency: int
    """How many calls run at a time, for a handler without `limit`."""
    rate: Rate[Never]
    """How many calls start in a period, for a handler without `limit`."""
    priority: Priority
    debounce: Debounce
    batch: Batch
    singleton: Literal["join", "refuse", "replace", "next"]
    """Runs one call at a time, and says what happens to the others."""
    group: str | Sequence[str]
    """The templates whose values name the calls that are combined. `all` combines all keys."""
    about: Sequence[str]
    """The values of the input that lists of invocations show, such as `order=order.id`."""


CALL_OPTIONS = frozenset(CallOptions.__annotations__)


@names_options(CallOptions)
def metadata(
    *,
    scope: ScopeRule = "none",
    expires_after: timedelta | Literal["never"] | None = None,
    on_expiry: str | None = None,
    index: Sequence[Field[Any]] = (),
    **options: Unpack[CallOptions[Unit]],
) -> dict[str, str]:
    """Returns the metadata for a plain service of the SDK, with the rules of all limits so far.

    Unlike `stet.Service`, it confines the service only if `scope` says so.
    """
    # Released versions have taken None for "none", and the server knows further spellings.
    if scope not in (known := get_args(ScopeRule)):
        text = 'A service has the unknown scope %r. Write one of "%s"'
        logging.getLogger("stet").warning(text, scope, '", "'.join(known))
    for field in index:
        _paths.require_scalar("$", field.hint, f"The index cannot have {field.name}")
        require_comparable(field.name, field.hint)
    # The handlers of a service have different inputs, so its templates cannot read any.
    of_calls = call_metadata(options, Never, Never, "A service")
    expiry = "never" if expires_after == "never" else print_duration(expires_after, "expires_after")
    own = present(
        scope=None if scope == "none" else scope,
        expires_after=expiry,
        on_expiry=on_expiry,
        index=", ".join(field.declaration for field in index) or None,
        rules=publish_rules(),
    )
    return _with_prefix(own) | of_calls


@names_options(CallOptions)
def handler_metadata(
    input_type: object,
    output_type: object = None,
    /,
    *,
    tool: str | Tool | None = None,
    schedule: Schedule | Sequence[Schedule] = (),
    **options: Unpack[CallOptions[Unit]],
) -> dict[str, str]:
    """Returns the metadata for a plain handler of the SDK, and checks its templates."""
    of_calls = call_metadata(options, input_type, output_type, "A handler")
    of_schedule = schedule_metadata(schedule, PayloadSerde(input_type, "The input"), "A handler")
    return of_calls | tool_metadata(tool, "A handler") | of_schedule


def tool_metadata(given: str | Tool | None, owner: str) -> dict[str, str]:
    if given is None:
        return {}
    tool = given if isinstance(given, Tool) else Tool(given)
    if tool.name == "wait_for_result":
        raise TypeError(f'{owner} has the tool "{tool.name}", but a built-in tool has that name')
    if not isinstance(tool.name, str) or not re.fullmatch(r"[\w-]{1,64}", tool.name, re.ASCII):
        raise TypeError(f"{owner} needs a name for its tool, of 1 to 64 letters, digits, _ and -")
    return {"stet.tool": tool.name} | ({"stet.tool.once": "true"} if tool.once else {})


def call_metadata(
    options: CallOptions[Any], input_type: object, output_type: object, owner: str
) -> dict[str, str]:
    _check_combination(options, owner)
    _check_templates(options, input_type, owner)
    limit, rate = options.get("limit"), options.get("rate")
    cost, used = options.get("cost", {}), options.get("used")
    debounce, batch = options.get("debounce"), options.get("batch")
    values = present(
        limit=limit and "/".join([limit.name, *keys_of(limit, lambda: "{scope}")]),
        cost=limit and _print_amounts(limit, cost, input_type, f"{owner}, cost"),
        used=_print_amounts(limit, used, output_type, f"{owner}, used") if limit and used else None,
        concurrency=options.get("concurrency"),
        rate=rate and print_rate(rate),
        priority=options.get("priority"),
        debounce=debounce and _print_waits(None, debounce.quiet, debounce.max_wait),
        batch=batch and _print_waits(batch.max, batch.quiet, batch.max_wait),
        singleton=options.get("singleton"),
        group="/".join(list_of(options.get("group", ()))) or None,
        about=", ".join(list_of(options.get("about", ()))) or None,
    )
    return _with_prefix(values)


def _check_combination(options: CallOptions[Any], owner: str) -> None:
    given = set(options)
    require_settings(options, owner)
    groupings = given & {"debounce", "batch", "singleton"}
    if len(groupings) > 1:
        raise TypeError(f"{owner} can have only one of debounce, batch and singleton")
    if "group" in given and not groupings:
        raise TypeError(f"{owner} has group, which needs debounce, batch or singleton")
    if "rate" in options and getattr(options["rate"], "burst", None) is not None:
        raise TypeError(f"{owner} has a rate with a burst, which needs a limit")
    if "limit" not in given and given & {"cost", "used"}:
        raise TypeError(f"{owner} has cost or used, which need the option limit")
    if "limit" in given and given & {"concurrency", "rate"}:
        raise TypeError(f"{owner} has a limit, so concurrency and rate belong into that")


def _check_templates(options: CallOptions[Any], input_type: object, owner: str) -> None:
    if "limit" in options:
        for key in keys_of(options["limit"], lambda: "{scope}"):
            _paths.require_field(key, input_type, f"{owner}, limit")
    if options.get("group") != "all":
        for template in list_of(options.get("group", ())):
            _paths.require_field(template, input_type, f"{owner}, group")
    for field in list_of(options.get("about", ())):
        _paths.require_scalar(field.split("=", 1)[-1].strip(), input_type, f"{owner}, about")
    kinds = {_hints.kind_of(each) for each in _hints.alternatives(input_type)}
    if "batch" in options and not kinds & {"any", "list", "other"}:
        raise TypeError(f"{owner} has batch, so its input must be a list")


def _print_amounts(limit: Limit[Any], given: object, hint: object, option: str) -> str | None:
    amounts = checked_amounts(limit, given, option)
    for amount in amounts.values():
        if isinstance(amount, str):
            _paths.require_amount(amount, hint, option)
    return _print_pairs(amounts) or None


def _print_waits(count: int | None, quiet: timedelta | None, max_wait: timedelta | None) -> str:
    waits = {
        "quiet": print_duration(quiet, "quiet"),
        "max-wait": print_duration(max_wait, "max_wait"),
    }
    return _print_pairs(present(max=count, **waits))


def _print_pairs(values: Mapping[str, object]) -> str:
    return ", ".join(f"{name}={value}" for name, value in values.items())


def _with_prefix(values: Mapping[str, object]) -> dict[str, str]:
    return {f"stet.{name.replace('_', '-')}": str(value) for name, value in values.items()}
