"""Limits that code declares, and the rules that they stand for."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from typing import (
    Any,
    Generic,
    Literal,
    Never,
    TypedDict,
    TypeVar,
    TypeVarTuple,
    Unpack,
    overload,
)

from ._durations import print_duration
from ._json import encode, present
from ._options import names_options
from ._provider_errors import PROVIDER_BUSY

# The `Literal` in the bound makes mypy infer `Literal["tokens"]` from "tokens", and not `str`.
Unit = TypeVar("Unit", bound=Literal["calls"] | str, default=Never)
Unit_co = TypeVar("Unit_co", bound=Literal["calls"] | str, default=Never, covariant=True)
Keys = TypeVarTuple("Keys", default=Unpack[tuple[str]])

#: An amount for each unit of a limit. No value has the second type. Its only effect is that mypy
#: looks at the amounts after it has inferred the unit from the limit, and so can check them.
Amounts = Mapping[Unit, float] | Callable[[Unit], Never]
#: The same for a handler, whose amounts may be templates.
AmountsOrTemplates = Mapping[Unit, int | str] | Callable[[Unit], Never]

#: Matches the texts that Stet accepts as one part of a limit's path.
PATH_PART = re.compile(r"[a-zA-Z0-9_.-]{1,36}")
_PERIODS = {"hour": "1h", "day": "1d", "month": "1mo"}
#: The default of a rule's settings. It is not None, which is what an unset variable gives.
_UNSET: Any = object()
_COUNTS = ("amount", "burst", "concurrency", "max_waiting")


def require_settings(settings: Mapping[str, object], owner: str) -> None:
    """Refuses None, NaN and texts for numbers, so that no setting gets lost without an error."""
    for name, value in settings.items():
        if value is None:
            raise TypeError(f"{owner} has None for {name}. Give it a value, or leave it out")
        if name in _COUNTS and value is not _UNSET and type(value) is not int:
            raise TypeError(f"{owner} has {value!r} for {name}, which must be an int")


@names_options()
@dataclass(frozen=True)
class Rate(Generic[Unit_co]):
    """How much may start in any period. Without a unit, it counts calls."""

    amount: int
    unit: Unit_co | None = None
    _: KW_ONLY
    per: timedelta
    burst: int | None = None
    """How much may go at once. The default is a tenth."""

    def __post_init__(self) -> None:
        require_settings(
            {"amount": self.amount, "per": self.per, **present(burst=self.burst)}, "A rate"
        )


@names_options()
@dataclass(frozen=True)
class Budget(Generic[Unit_co]):
    """How much may be used in a calendar period. Without a unit, it counts calls."""

    amount: int
    unit: Unit_co | None = None
    _: KW_ONLY
    per: Literal["hour", "day", "month"]

    def __post_init__(self) -> None:
        require_settings({"amount": self.amount, "per": self.per}, "A budget")
        if self.per not in _PERIODS:
            raise TypeError(f"A budget has {self.per!r} for per. It takes {', '.join(_PERIODS)}")


@names_options()
@dataclass(frozen=True, kw_only=True)
class Rule(Generic[Unit_co]):
    """The settings of one level of a limit."""

    concurrency: int = _UNSET
    """How many calls or steps run at a time."""
    hold: Literal["running", "until-end"] = _UNSET
    """With `until-end`, a call keeps its slot while it is suspended."""
    rate: Rate[Unit_co] | Sequence[Rate[Unit_co]] = ()
    budget: Budget[Unit_co] | Sequence[Budget[Unit_co]] = ()
    time_zone: str = _UNSET
    """The time zone of budgets, such as `Europe/Berlin`. The default is UTC."""
    when_spent: Literal["wait", "refuse"] = _UNSET
    """By default, calls wait for the next period when a budget is spent."""
    max_waiting: int = _UNSET
    """How many calls may wait. Stet refuses further ones, or the oldest with `drop`."""
    drop: Literal["newest", "oldest"] = _UNSET
    max_wait: timedelta = _UNSET
    """Stet refuses a call that has waited for this long."""
    own_api_key: bool = False
    """Each tenant or key has an API key of its own, so a busy provider holds back only that one."""

    def __post_init__(self) -> None:
        require_settings(vars(self), "A limit")


class _RuleOptions(TypedDict, Generic[Unit], total=False):
    concurrency: int
    hold: Literal["running", "until-end"]
    rate: Rate[Unit] | Sequence[Rate[Unit]]
    budget: Budget[Unit] | Sequence[Budget[Unit]]
    time_zone: str
    when_spent: Literal["wait", "refuse"]
    max_waiting: int
    drop: Literal["newest", "oldest"]
    max_wait: timedelta


@dataclass(frozen=True)
class Limit(Generic[Unit]):
    """A limit for steps and handlers. If it has `each`, it counts the handler's tenant."""

    name: str
    units: tuple[Unit, ...]
    has_tenants: bool = False
    keys: tuple[str, ...] | None = None
    #: The last key is that of `each_key`, and no tenant.
    ends_in_key: bool = False

    def of(self, tenant: str) -> Limit[Unit]:
        """Selects the counters of another tenant than the handler's."""
        if not self.has_tenants:
            raise TypeError(f"{self.name}.of() needs the option each")
        return Limit(self.name, self.units, keys=(tenant,))


@dataclass(frozen=True)
class KeyedLimit(Generic[Unit, *Keys]):
    """A limit with `each_key`. Steps and handlers use it through `of`."""

    name: str
    units: tuple[Unit, ...]
    key_count: int

    def of(self, *keys: *Keys) -> Limit[Unit]:
        """Selects the counters of a key. If the limit has `each`, the tenant comes first."""
        if len(keys) != self.key_count:
            problem = "takes one string for each of the options each and each_key"
            raise TypeError(f"{self.name}.of() {problem}")
        texts: Any = keys
        return Limit(self.name, self.units, keys=texts, ends_in_key=True)


#: The rules of each limit in this process. A later limit of the same name replaces the earlier.
_declared: dict[str, list[dict[str, object]]] = {}
_unpublished: set[str] = set()
#: The units of all declarations of each name, since steps may use any of those.
_units: dict[str, tuple[str, ...]] = {}


@overload
def limit(
    name: str,
    *,
    each: Rule[Unit] | None = None,
    units: Sequence[Unit] = (),
    **whole: Unpack[_RuleOptions[Unit]],
) -> Limit[Unit]: ...
@overload
def limit(
    name: str,
    *,
    each_key: Rule[Unit],
    units: Sequence[Unit] = (),
    **whole: Unpack[_RuleOptions[Unit]],
) -> KeyedLimit[Unit, str]: ...
@overload
def limit(
    name: str,
    *,
    each: Rule[Unit],
    each_key: Rule[Unit],
    units: Sequence[Unit] = (),
    **whole: Unpack[_RuleOptions[Unit]],
) -> KeyedLimit[Unit, str, str]: ...
@names_options(Rule)
def limit(
    name: str,
    *,
    each: Rule[Any] | None = None,
    each_key: Rule[Any] | None = None,
    units: Sequence[Any] = (),
    **whole: Any,
) -> object:
    """Declares a limit for the whole cluster. Services that are defined afterwards carry it.

    A limit without settings follows the rules that operators set.

    Args:
        each: The rule for each tenant. Tenants that wait take fair turns, also if it is empty.
        each_key: The rule for each key that you name, such as a user.
        units: Units that only the rules of operators use, such as those in `rules.toml`.
        whole: The settings of a `Rule` for all tenants together.
    """
    if not PATH_PART.fullmatch(name):
        raise TypeError(f'"{name}" cannot name a limit: use 1 to 36 of a-z, A-Z, 0-9 and _.-')
    levels = [rule for rule in (Rule(**whole), each, each_key) if rule is not None]
    settings = [fields_of(rule) for rule in levels]
    key_depth = max((depth for depth, rule in enumerate(levels) if rule.own_api_key), default=0)
    has_settings = key_depth > 0 or any(settings)
    rules = [
        present(
            pattern=name + "/*" * depth,
            back_off_on=[PROVIDER_BUSY] if depth == key_depth and has_settings else None,
            scoped=True if depth == 1 and each is not None else None,
            **fields,
        )
        for depth, fields in enumerate(settings)
    ]
    _declare(name, rules)
    amounts = [it for rule in levels for it in (*list_of(rule.rate), *list_of(rule.budget))]
    named = dict.fromkeys([*units, *(amount.unit for amount in amounts)])
    all_units = tuple(unit for unit in named if unit not in (None, "calls"))
    _units[name] = tuple(dict.fromkeys([*_units.get(name, ()), *all_units]))
    if each_key is None:
        return Limit(name, all_units, has_tenants=each is not None)
    return KeyedLimit(name, all_units, len(levels) - 1)


def _declare(name: str, rules: list[dict[str, object]]) -> None:
    """A limit may be declared anew once services carry it. It never loses its settings."""
    earlier = _declared.get(name)
    # Only a limit with settings backs off.
    has_settings = any("back_off_on" in rule for rule in rules)
    if earlier is not None and any("back_off_on" in rule for rule in earlier):
        if not has_settings or rules == earlier:
            return
        if name in _unpublished:
            raise TypeError(f"The limit {name} is declared twice. Declare it once, and import it")
    _declared[name] = rules
    if has_settings:
        _unpublished.add(name)


def publish_rules() -> str | None:
    """Returns the value of `stet.rules`: the rules of all limits that are declared so far."""
    _unpublished.clear()
    rules = [
        rule
        for name, (first, *others) in _declared.items()
        for rule in ({**first, "units": _units[name]}, *others)
    ]
    return encode(rules).decode() if rules else None


def require_published(selected: Limit[Any]) -> None:
    """Raises a `TypeError` if no service tells Stet about the limit, which would limit nothing."""
    if selected.name in _unpublished:
        remedy = "Declare it before the service; give a plain service metadata=stet.metadata()"
        raise TypeError(f"No service carries the rules of the limit {selected.name}. {remedy}")


def keys_of(selected: Limit[Any], tenant: Callable[[], str]) -> tuple[str, ...]:
    """Returns the parts of a limit's path after its name. It calls `tenant` only if needed."""
    if isinstance(selected, KeyedLimit):
        raise TypeError(f"The limit {selected.name} counts each key: write {selected.name}.of(…)")
    if selected.keys is not None:
        return selected.keys
    return (tenant(),) if selected.has_tenants else ()


def checked_amounts(selected: Limit[Any], amounts: object, option: str) -> Mapping[str, Any]:
    """Raises a `TypeError` unless the amounts have exactly the units of the limit."""
    if isinstance(amounts, Mapping) and set(amounts) == set(selected.units):
        return amounts
    wanted = ", ".join(selected.units) or "none"
    raise TypeError(f"{option} must have the units of the limit {selected.name}: {wanted}")


def fields_of(rule: Rule[Any]) -> dict[str, object]:
    """Converts a rule to the fields of a rules file, without those that are not set."""
    rates: list[Rate[Any]] = list_of(rule.rate)
    budgets: list[Budget[Any]] = list_of(rule.budget)
    given = {name: value for name, value in vars(rule).items() if value is not _UNSET}
    return present(
        concurrency=given.get("concurrency"),
        hold=given.get("hold"),
        rates=[print_rate(rate) for rate in rates] or None,
        burst=[_amount(it.burst, it.unit) for it in rates if it.burst is not None] or None,
        budgets=[f"{_amount(it.amount, it.unit)}/{_PERIODS[it.per]}" for it in budgets] or None,
        time_zone=given.get("time_zone"),
        when_spent=given.get("when_spent"),
        max_waiting=given.get("max_waiting"),
        drop=given.get("drop"),
        max_wait=print_duration(given.get("max_wait"), "max_wait"),
    )


def print_rate(rate: Rate[Any]) -> str:
    if not isinstance(rate, Rate):
        raise TypeError("rate must be a stet.Rate, such as Rate(60, per=timedelta(minutes=1))")
    return f"{_amount(rate.amount, rate.unit)}/{print_duration(rate.per, 'per')}"


def _amount(count: int, unit: str | None) -> str:
    return str(count) if unit in (None, "calls") else f"{count}{unit}"


def list_of(value: object) -> list[Any]:
    """Reads an option that takes one value or several."""
    return list(value) if isinstance(value, Sequence) and not isinstance(value, str) else [value]
