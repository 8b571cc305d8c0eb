import type { AttemptEvent } from "#core/model/index";
import { formatAllows } from "#core/records/formats";

/**
 * A shared `end` event with the `notesCancel` flag already set. Nearly every call ends with this
 * event, and copying it each time to add the flag is slow.
 */
const END: AttemptEvent = { kind: "end", notesCancel: true };

/**
 * Adapts an attempt's events to the storage format that the cluster has enabled: sets the feature
 * flags that the format allows, and removes the fields that it does not.
 */
export function adaptEventsToFormat(
  reported: readonly AttemptEvent[],
  format: number,
): readonly AttemptEvent[] {
  const charged = formatAllows(format, "lost-step-charges")
    ? reported
    : reported.map(withoutLostSteps);
  const paused = formatAllows(format, "pause-refunds") ? charged : charged.map(withoutRefund);
  const counted = formatAllows(format, "own-failures") ? paused : paused.map(withoutOwnFailures);
  const retried = formatAllows(format, "stored-retries") ? counted : counted.map(withoutRetry);
  const traced = formatAllows(format, "trace-contexts") ? retried : retried.map(withoutTrace);
  const sided = formatAllows(format, "release-sides") ? traced : traced.map(withoutSide);
  const events = formatAllows(format, "waits") ? sided : sided.map(withoutRejection);
  const last = events.at(-1);
  if (last === undefined || !formatAllows(format, "event-notes")) return events;
  if (last.kind === "fail-attempt") return events.with(-1, { isOwnEvent: true, ...last });
  if (last.kind === "end") return events.with(-1, END);
  return last.kind === "fail" ? events.with(-1, { ...last, notesCancel: true }) : events;
}

function withoutLostSteps(event: AttemptEvent): AttemptEvent {
  if (event.kind === "ask-limits") return { ...event, mayLackSteps: undefined };
  if (event.kind !== "fail-attempt" || event.limits?.mayLackSteps === undefined) return event;
  return { ...event, limits: { ...event.limits, mayLackSteps: undefined } };
}

function withoutRefund(event: AttemptEvent): AttemptEvent {
  return event.kind === "pause" ? { ...event, neverStarted: undefined } : event;
}

function withoutRetry(event: AttemptEvent): AttemptEvent {
  return event.kind === "fail-attempt" ? { ...event, retry: undefined } : event;
}

function withoutTrace(event: AttemptEvent): AttemptEvent {
  if (event.kind !== "command" || !("call" in event.command)) return event;
  const { traceParent, ...call } = event.command.call;
  return traceParent === undefined ? event : { ...event, command: { ...event.command, call } };
}

function withoutSide(event: AttemptEvent): AttemptEvent {
  if (event.kind !== "command" || !("call" in event.command)) return event;
  const { side, ...call } = event.command.call;
  return side === undefined ? event : { ...event, command: { ...event.command, call } };
}

function withoutRejection(event: AttemptEvent): AttemptEvent {
  if (event.kind !== "run-completion" || event.rejection === undefined) return event;
  return { ...event, rejection: undefined };
}

function withoutOwnFailures(event: AttemptEvent): AttemptEvent {
  if (event.kind === "fail" && event.onFailure) return { ...event, onFailure: undefined };
  if (event.kind !== "fail-attempt" || event.retry?.ownFailures === undefined) return event;
  return { ...event, retry: { ...event.retry, ownFailures: undefined } };
}
