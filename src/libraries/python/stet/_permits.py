"""A handler's calls of the built-in service `stet.limits`: permits for steps, and budgets."""

import hashlib
import json
import logging
import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Generic, Literal, TypedDict, TypeVar

import restate
from restate import TerminalError

from ._durations import print_duration
from ._json import encode, present, read
from ._limit import (
    PATH_PART,
    Amounts,
    Limit,
    Unit,
    checked_amounts,
    keys_of,
    require_published,
    require_settings,
)
from ._metadata import Priority
from ._operation import AbandonedError, Operation, wait_for_json
from ._rounds import ORDER, ORDER_HEADER

T = TypeVar("T")

LIMITS = "stet.limits"
#: The metadata of a run that a budget has refused. Its value is the refusal as JSON.
_REFUSAL_KEY = "stet-refusal"
#: With this header, Stet names the open permits that a spent budget has not paid for again.
_REFUSED_HEADER = "stet-refused-permits"
_HASH_DIGITS = 32
_HASH = re.compile(r"[0-9a-f]{32}")
_logger = logging.getLogger("stet")
_logger.addFilter(restate.RestateLoggingFilter())


@dataclass(frozen=True)
class BudgetStatus:
    """The state of a budget in its current period."""

    level: str
    """The level that has the budget, such as `model/acme`."""
    unit: str
    amount: int
    left: int
    per: Literal["hour", "day", "month"]
    resets_at: datetime


class LimitError(TerminalError):
    """A limit has refused a step. If the handler does not catch this, its caller gets a 429."""

    budget: BudgetStatus | None
    """The budget that is spent. It is None if the step has waited too long, or too many wait."""

    def __init__(self, refusal: TerminalError, tenant: str | None = None) -> None:
        """`tenant` is the scope of the call, whose caller may get the message and the metadata."""
        message, metadata = refusal.message, dict(refusal.metadata or {})
        budget = json.loads(metadata.get("budget", "null"))
        self.budget = read(BudgetStatus | None, budget)
        if budget is not None and (*budget["level"].split("/"), "")[1] != tenant:
            # The remainder of a shared budget would tell a tenant how much the others use.
            level, resets_at = budget["level"], budget["resets_at"]
            message = f'The budget of the limit "{level}" is spent until {resets_at}'
            del metadata["budget"]
        super().__init__(message, refusal.status_code, metadata)


def limit_error_of_record(context: restate.Context, failure: TerminalError) -> LimitError | None:
    """Returns the error for a run's recorded failure, if `require_paid` has raised that."""
    text = (failure.metadata or {}).get(_REFUSAL_KEY)
    if text is None:
        return None
    return LimitError(TerminalError(status_code=429, **json.loads(text)), context.request().scope)


class PermitOptions(TypedDict, Generic[T, Unit], total=False):
    limit: Limit[Unit]
    """The step takes a permit of this limit before it runs, and gives it back when it has ended."""
    cost: Amounts[Unit]
    """What the step reserves. Each retry reserves it again, and keeps it if it may be billed."""
    used: Callable[[T], Mapping[Unit, int | None]]
    """Reads from the step's result what it has really used, which replaces its cost."""
    priority: Priority
    max_wait: timedelta
    """The step fails with a `LimitError` if it has no permit after this time."""


class Permit:
    """The permit of one step, which takes it anew for each recorded retry.

    For a step without a limit, it does nothing.
    """

    def __init__(self, context: restate.Context, options: PermitOptions[Any, Any]) -> None:
        if "limit" in options:
            require_settings({"limit": options["limit"]}, "A step")
        elif options.keys() & PermitOptions.__annotations__.keys():
            raise TypeError("cost, used, priority and max_wait need the option limit")
        self._context = context
        self._options = options
        self._cost: dict[str, int] = {}
        #: This is None while the step has no permit.
        self.name: str | None = None

    def require_paid(self) -> None:
        """Raises an error for the run to record, if a budget has refused this attempt's retry."""
        header = self._context.request().attempt_headers.get(_REFUSED_HEADER)
        if self.name is None or not isinstance(header, str):
            return
        refusal = json.loads(header)
        if self.name.endswith(tuple(f".{index}" for index in refusal["permits"])):
            # The refusal's own message has numbers, and a rule may back off on one of them.
            record = encode(present(message=refusal["message"], metadata=refusal.get("metadata")))
            metadata = {_REFUSAL_KEY: record.decode()}
            raise TerminalError("A budget has refused the retry", metadata=metadata)

    def acquire(self) -> Operation[None]:
        context, options = self._context, self._options
        if "limit" not in options:
            return
        cost = checked_amounts(options["limit"], options.get("cost", {}), "cost")
        self._cost = {unit: math.ceil(amount) for unit, amount in cost.items()}
        parameter = present(
            limit=path_of(context, options["limit"]),
            cost=self._cost,
            priority=options.get("priority"),
            max_wait=print_duration(options.get("max_wait"), "max_wait"),
            free_on_backoff=True,
        )
        request = context.generic_call(LIMITS, "acquire", encode(parameter))
        try:
            self.name = yield from wait_for_json(request)
        except AbandonedError:
            # Only a cancellation withdraws a request, so the step gives its late permit back.
            self.name = yield from wait_for_json(request)
            self.refund()
            raise
        except TerminalError as error:
            if error.status_code == 429:
                raise LimitError(error, context.request().scope) from None
            raise

    def release(self, used: Mapping[str, object] | None = None) -> None:
        """Gives the permit back, if the step has it. Without `used`, it keeps its cost."""
        if self.name is not None:
            parameter = present(permit=self.name, used=used)
            self._context.generic_send(LIMITS, "release", encode(parameter))
        self.name = None

    def settle(self, result: object) -> None:
        """Gives it back with what the step's result has used."""
        used = self._options.get("used")
        if used is None:
            # Amounts tell Stet that the step has finished, so that a replay does not pay again.
            self.release(self._cost if self._cost and has_newest_order(self._context) else None)
        else:
            self.release(_read_used(self._options["limit"], lambda: used(result)))

    def refund(self) -> None:
        """Gives it back with nothing used."""
        if "limit" in self._options:
            self.release(dict.fromkeys(self._options["limit"].units, 0))


def _read_used(limit: Limit[Any], used: Callable[[], Mapping[str, object]]) -> dict[str, object]:
    """An amount that cannot be read becomes null. The permit then keeps its cost.

    Raising would lose a result that is paid for.
    """
    try:
        amounts = dict(used())
        encode(amounts)
    except Exception:
        _logger.warning("The option used has failed, so the step keeps its cost", exc_info=True)
        amounts = {}
    return {unit: amounts.get(unit) for unit in limit.units}


def lowest_budget(answer: Any, unit: str) -> BudgetStatus | None:
    """Returns the budget in this unit that has the least left, on any level of the limit."""
    budgets = [read(BudgetStatus, each) for each in answer["budgets"] if each["unit"] == unit]
    lowest: BudgetStatus | None = min(budgets, key=lambda budget: budget.left, default=None)
    return lowest


def has_newest_order(context: restate.Context) -> bool:
    """Paths, amounts and results are in the journal, so a call keeps the form it began with."""
    return context.request().headers.get(ORDER_HEADER) == ORDER


def path_of(context: restate.Context, limit: Limit[Any]) -> str:
    """Each key stays one part of the path, so a slash in a user's text selects no other counter."""
    require_published(limit)
    keys = keys_of(limit, lambda: context.request().scope or "")
    if all(isinstance(key, str) and key for key in keys):
        hashes_keys = has_newest_order(context)
        key_at = len(keys) - 1 if hashes_keys and limit.ends_in_key else None
        parts = [_as_path_part(key, may_be_hash=at != key_at) for at, key in enumerate(keys)]
        return "/".join([limit.name, *parts])
    remedy = ". Without tenants, use each_key" if has_newest_order(context) else ""
    unscoped = f"this call has no scope{remedy}"
    problem = unscoped if limit.keys is None else "a key is empty or no string"
    raise TerminalError(f"The limit {limit.name} counts each tenant or key, and {problem}", 400)


def _as_path_part(key: str, *, may_be_hash: bool) -> str:
    """Hashes a key as Stet does, which replaces half of a surrogate pair with U+FFFD."""
    if PATH_PART.fullmatch(key) and (may_be_hash or not _HASH.fullmatch(key)):
        return key
    text = key.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    return hashlib.sha256(text.encode()).hexdigest()[:_HASH_DIGITS]
