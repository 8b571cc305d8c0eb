import type { AttemptEvent } from "#core/model/index";
import { formatAllows } from "#core/records/formats";

/**
 * The `end` event with its format flag set. It is shared, because nearly every call ends this way
 * and copying an event to add a field is slow.
 */
const END: AttemptEvent = { kind: "end", notesCancel: true };

/**
 * Adapts reported events to the storage format: sets the flags that it supports, and removes the
 * fields that earlier versions do not store.
 */
export function adaptEventsToFormat(
  reported: readonly AttemptEvent[],
  format: number,
): readonly AttemptEvent[] {
  const traced = formatAllows(format, "trace-contexts") ? reported : reported.map(withoutTrace);
  const sided = formatAllows(format, "release-sides") ? traced : traced.map(withoutSide);
  const events = formatAllows(format, "waits") ? sided : sided.map(withoutRejection);
  const last = events.at(-1);
  if (last?.kind === "suspend" && last.earlierRaces && !formatAllows(format, "short-links")) {
    return events.with(-1, { ...last, earlierRaces: undefined });
  }
  if (last === undefined || !formatAllows(format, "event-notes")) return events;
  if (last.kind === "fail-attempt") return events.with(-1, { ...last, isOwnEvent: true });
  if (last.kind === "end") return events.with(-1, END);
  return last.kind === "fail" ? events.with(-1, { ...last, notesCancel: true }) : events;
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
