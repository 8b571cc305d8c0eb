"""Runs a step. If that has `max_attempts`, each of its failures goes into the journal."""

import dataclasses
import functools
import json
import math
import traceback
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from time import time
from typing import Any, TypedDict

import restate
from restate import RunOptions, TerminalError
from restate.exceptions import RetryableError

from ._abort import Abort, InterruptedRunError, interruptible
from ._branches import MarkingSerde, watch
from ._causes import describe, recordable, with_causes
from ._failures import failures_of, interval
from ._json import encode, present
from ._operation import AbandonedError, Operation, wait
from ._permits import Permit, limit_error_of_record
from ._provider_errors import Payer, ProviderFailureError, error_of_record, is_unbilled
from ._rounds import Rounds
from ._running_steps import attempt, run_as_step
from ._serde import TypedSerde

Perform = Callable[[], Awaitable[object]]
#: Runs a function under a name, with the retries that its step has.
RunStep = Callable[[str, Perform], Operation[Any]]

#: This many of a provider's refusals use up no attempt, as in Stet's own retries.
_FREE_REFUSALS_MAX = 20
_REFUSAL_DELAY_MS_MAX = 60_000
#: After a provider's unknown error, the default delays of a step's attempts add up to this.
_OUTAGE = timedelta(seconds=24)
#: The metadata of a recorded failure that is retried. Its value is a `_Progress` as JSON.
_RETRY_KEY = "stet-retry"
#: The metadata with the traceback of a recorded failure, of which the end is kept.
_STACK_KEY = "stet-stack"
_STACK_CHARACTERS_MAX = 8_000
#: The metadata of a run that has given up without starting its action.
_UNSTARTED_KEY = "stet-unstarted"
_MILLISECOND = timedelta(milliseconds=1)


class RetryOptions(TypedDict, total=False):
    """The options of the SDK's `RunOptions` for retries."""

    max_attempts: int
    max_duration: timedelta
    initial_retry_interval: timedelta
    max_retry_interval: timedelta
    retry_interval_factor: float


@dataclass(frozen=True)
class _Progress:
    """What the runs of a step have come to after a failure. The names are those of TypeScript."""

    failures: int
    refusals: int
    sinceMs: int  # noqa: N815
    """The time at which the first run began."""
    delayMs: int  # noqa: N815
    lost: int | None = None
    """This many of the failures are runs that ended with their attempt, as in a crash."""


def run_step(
    context: restate.Context,
    name: str,
    perform: Perform,
    retries: RetryOptions | None = None,
    failures: int = 0,
) -> Operation[Any]:
    """Writes one `run`. The SDK alone would let its action go on after a cancellation."""
    abort, serde = Abort(), MarkingSerde(name, TypedSerde())

    async def run() -> object:
        serde.note()
        return await run_as_step(context, abort, perform, failures)

    options: RunOptions[Any] = RunOptions(serde=serde, **(retries or {}))
    try:
        return (yield from wait(context.run_typed(name, run, options)))
    except TerminalError as error:
        abort.abort(error)
        serde.note()
        raise


@dataclass(frozen=True)
class Runner:
    """Runs the actions of one step.

    The SDK retries a step by ending the attempt. That repeats the steps beside it, and its count of
    attempts starts anew when they advance. So a step with `max_attempts` records each failure,
    sleeps, and asks for a new permit.
    """

    context: restate.Context
    retries: RetryOptions
    timeout: timedelta | None
    permit: Permit
    rounds: Rounds | None

    def run(self, name: str, perform: Perform) -> Operation[Any]:
        is_bounded = "max_attempts" in self.retries
        options: RetryOptions = {"max_attempts": 1} if is_bounded else self.retries
        before: _Progress | None = None
        watch(name)
        while True:
            # Only a run that the journal has already can be one that was lost.
            is_replaying = self.rounds is not None and self.rounds.loop.is_replaying()
            lost = self._count_of("stet-lost-attempts") if is_replaying else 0
            once = functools.partial(self._record_failure, name, perform, before, lost)
            if not is_bounded:
                once = functools.partial(self._fail_attempt, name, perform)
            # Stet has counted the lost runs as attempts.
            failures = before.failures + before.refusals - (before.lost or 0) if before else 0
            try:
                return (yield from run_step(self.context, name, once, options, failures))
            except TerminalError as failure:
                # The traceback is for the console. The job's caller must not get it with the error.
                (failure.metadata or {}).pop(_STACK_KEY, None)
                refusal = limit_error_of_record(self.context, failure)
                error = refusal or error_of_record(failure)
                is_free = is_unbilled(failure) or _UNSTARTED_KEY in (failure.metadata or {})
                text = (failure.metadata or {}).get(_RETRY_KEY)
                # Only the SDK knows which run is the last within a duration.
                is_reported = is_bounded or "max_duration" not in self.retries
                is_reported &= refusal is None and not isinstance(failure, AbandonedError)
            after = None if text is None else _Progress(**json.loads(text))
            # The journals of 0.5.0 only count their refusals.
            if is_free or (after and after.refusals > (before.refusals if before else 0)):
                self.permit.refund()
            if after is None:
                if is_reported:
                    failures_of(self.context).reported.append(error)
                raise error
            self.permit.release()
            before = after
            yield from wait(self.context.sleep(after.delayMs * _MILLISECOND, f"{name}: retry"))
            yield from self.permit.acquire()

    @property
    def _payer(self) -> Payer:
        is_shared = self.rounds is not None and self.rounds.step_count > 1
        return Payer(self.context.request().id, self.permit.name, is_shared)

    def _count_of(self, header: str) -> int:
        return int(self.context.request().attempt_headers.get(header, 0))

    async def _report(self, name: str, error: Exception, number: int, is_final: bool) -> None:
        original = error.original if isinstance(error, ProviderFailureError) else error
        await failures_of(self.context).report(original, name, number, is_final)

    async def _fail_attempt(self, name: str, perform: Perform) -> object:
        """Runs the action of a step that follows the handler's retry policy."""
        self.permit.require_paid()
        try:
            return await interruptible(perform)
        except Exception as error:
            outcome = self._outcome_of(error)
            await self._report(name, error, attempt(), isinstance(outcome, TerminalError))
        raise outcome

    def _outcome_of(self, error: Exception) -> Exception:
        if not isinstance(error, ProviderFailureError):
            return error if isinstance(error, TerminalError) else with_causes(error)
        kind, delay_ms = error.sorted.kind, error.sorted.delay_ms
        message = error.message_for(self._payer, is_repeat=False)
        if kind == "hopeless":
            return error.record(message)
        if kind != "busy":
            return RuntimeError(message)
        # Stet would wait as long as the message asks.
        if (delay_ms or 0) * _MILLISECOND > self._max_duration:
            return error.record(message)
        earlier = max(self._count_of("stet-attempt") - 1, 0)
        # A requested delay never counts against the policy, which has to pause a call at last.
        if delay_ms is None and earlier >= _FREE_REFUSALS_MAX:
            return RetryableError(message)
        delay = min(_refusal_delay(delay_ms, earlier), self._max_duration)
        return RetryableError(message, retry_after=delay)

    async def _record_failure(
        self, name: str, perform: Perform, recorded: _Progress | None, lost: int
    ) -> object:
        """The SDK makes the last failure terminal.

        Args:
            lost: This many runs since the last recorded one have ended without an outcome.
        """
        self.permit.require_paid()
        before = recorded or _Progress(0, 0, sinceMs=int(time() * 1_000), delayMs=0)
        if lost > 0:
            all_lost = (before.lost or 0) + lost
            before = dataclasses.replace(before, failures=before.failures + lost, lost=all_lost)
            # The first lost run is always repeated, since a step has to survive a crash.
            if all_lost > 1 and before.failures >= self.retries["max_attempts"]:
                spent = TerminalError(
                    f'The step "{name}" has used up its attempts. {all_lost} of them ended without '
                    "a result, as after a crash, a timeout or a result that is too large",
                    metadata={_UNSTARTED_KEY: ""},
                )
                await self._report(name, spent, before.failures + before.refusals, is_final=True)
                raise spent
        number = before.failures + before.refusals + 1
        try:
            # An action that its own code cancels then fails like any other.
            return await interruptible(perform)
        except TerminalError as error:
            await self._report(name, error, number, is_final=True)
            raise
        except Exception as error:
            after = self._plan_retry(error, before)
            await self._report(name, error, number, is_final=after is None)
            metadata = {_RETRY_KEY: encode(present(**vars(after))).decode()} if after else None
            if isinstance(error, ProviderFailureError):
                message = error.message_for(self._payer, is_repeat=before.refusals > 0)
                raise error.record(message, metadata) from error
            # Under `retry`, no attempt fails with a step, so only its record can have its frames.
            if "retry" in failures_of(self.context).options:
                stack = recordable("".join(traceback.format_exception(error)))
                metadata = {**(metadata or {}), _STACK_KEY: stack[-_STACK_CHARACTERS_MAX:]}
            if metadata is not None:
                raise TerminalError(describe(error), metadata=metadata) from error
            last = with_causes(error)
        raise last

    def _plan_retry(self, error: Exception, before: _Progress) -> _Progress | None:
        """Returns None if no retry is left."""
        kind = error.sorted.kind if isinstance(error, ProviderFailureError) else None
        is_free = kind == "busy" and before.refusals < _FREE_REFUSALS_MAX
        has_attempts = kind != "hopeless" and before.failures + 1 < self.retries["max_attempts"]
        if isinstance(error, InterruptedRunError):
            # This run ends with its attempt, so it counts as a lost one.
            has_attempts = has_attempts or not before.lost
            before = dataclasses.replace(before, lost=(before.lost or 0) + 1)
        elapsed = (time() * 1_000 - before.sinceMs) * _MILLISECOND
        if not (is_free or has_attempts) or elapsed >= self._max_duration:
            return None
        counts = {"refusals": before.refusals + 1} if is_free else {"failures": before.failures + 1}
        left = self._max_duration - max(elapsed, timedelta())
        delay_ms = math.ceil(min(self._delay(error, before), left) / _MILLISECOND)
        return dataclasses.replace(before, **counts, delayMs=delay_ms)

    @property
    def _max_duration(self) -> timedelta:
        return self.retries.get("max_duration", timedelta.max)

    def _delay(self, error: Exception, before: _Progress) -> timedelta:
        usual = interval(self.retries, before.failures + before.refusals)
        if isinstance(error, RetryableError) and error.retry_after is not None:
            return error.retry_after
        if not isinstance(error, ProviderFailureError) or error.sorted.kind == "operator":
            return usual
        if error.sorted.kind == "busy":
            return _refusal_delay(error.sorted.delay_ms, before.refusals)
        # The delays leave half of a step's time to its runs.
        outage = min(_OUTAGE, self._max_duration / 2, (self.timeout or timedelta.max) / 2)
        if self.retries.keys() - {"max_attempts", "max_duration"}:
            outage = timedelta()
        # These shares double, and those of all retries add up to one.
        retries = self.retries["max_attempts"] - 1
        share = 2.0 ** (before.failures - retries) / (1 - 2.0**-retries)
        return max(usual, outage * share, (error.sorted.delay_ms or 0) * _MILLISECOND)


def _refusal_delay(asked_ms: int | None, earlier: int) -> timedelta:
    """The least delay doubles, so that no header can use up the free refusals at once."""
    least_ms = (1_000 if asked_ms is None else 250) << min(earlier, _FREE_REFUSALS_MAX)
    return max(asked_ms or 0, min(least_ms, _REFUSAL_DELAY_MS_MAX)) * _MILLISECOND
