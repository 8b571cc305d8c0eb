/** Appends to the change feed, in the same record as the change itself. */
import type { InvocationId, InvocationMetadata, InvocationResult } from "#core/model/index";
import {
  type ChangeLogHead,
  type ChangeLogSettings,
  type ChangePosition,
  type ChangeRow,
  type ChangeSegment,
  changeLogEndPosition,
  type FeedChange,
} from "./change-log.ts";
import type { Turn } from "./turn.ts";

/**
 * A segment of the change feed covers at most 1/`SEGMENTS` of the retention time and of the size
 * limit.
 */
const SEGMENTS = 32;
/** The overhead that is counted for each row, in addition to its names and contents. */
const ROW_BYTES = 80;

/** Appends a change to the feed, if the feed is on for the service. */
export function appendFeedChange(turn: Turn, service: string, change: FeedChange): void {
  const { changes } = turn.state;
  const { head } = changes;
  if (head?.settings === undefined) return;
  const { only } = head.settings;
  if (only !== undefined && !only.services.includes(service)) return;
  const row = nextChangeRow(changeLogEndPosition(head), change, turn);
  changes.add(row);
  const segments = countChangeInSegments(head.segments, row, head.settings);
  const hasNewSegment = segments.length > head.segments.length;
  changes.putHead(hasNewSegment ? trimChanges(turn, { ...head, segments }) : { ...head, segments });
}

/** Builds the change feed's next row. `end` is the position of the feed's current last row. */
export function nextChangeRow(
  end: ChangePosition,
  change: FeedChange,
  { nowMs, logIndex }: Pick<Turn, "nowMs" | "logIndex">,
): ChangeRow {
  const mark = mix(mix(end.mark, nowMs), logIndex);
  return { number: end.number + 1, mark, previousMark: end.mark, timeMs: nowMs, change };
}

/**
 * Adds a new change feed row to the totals of the feed's newest segment, or of a new segment if
 * that is full. Returns the updated segments.
 */
export function countChangeInSegments(
  before: readonly ChangeSegment[],
  { number, mark, timeMs, change }: ChangeRow,
  { bytesMax, retentionMs }: ChangeLogSettings,
): readonly ChangeSegment[] {
  const size = sizeOf(change);
  const newest = before.at(-1);
  const hasSpace =
    newest !== undefined &&
    newest.bytes < bytesMax / SEGMENTS &&
    timeMs - newest.startMs < retentionMs / SEGMENTS;
  const open = hasSpace ? newest : { bytes: 0, largestBytes: 0, startMs: timeMs, endMs: timeMs };
  const segments = before.slice(0, hasSpace ? -1 : undefined);
  segments.push({
    number,
    mark,
    bytes: open.bytes + size,
    largestBytes: Math.max(open.largestBytes, size),
    startMs: open.startMs,
    endMs: Math.max(open.endMs, timeMs),
  });
  return segments;
}

export function appendCompletionToFeed(
  turn: Turn,
  invocationId: InvocationId,
  { target, createdAtMs }: InvocationMetadata,
  result: InvocationResult,
): void {
  if (turn.state.changes.head === undefined) return;
  const change = { kind: "completed", invocationId, target, createdAtMs, result } as const;
  appendFeedChange(turn, target.service, change);
}

/**
 * Removes the oldest segments until age and size are within the settings. The size limit never
 * removes the newest segment.
 */
export function trimChanges(turn: Turn, head: ChangeLogHead): ChangeLogHead {
  const { settings, segments } = head;
  if (settings === undefined) return head;
  let bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
  let count = 0;
  for (const segment of segments) {
    const isTooLarge = bytes > settings.bytesMax && count < segments.length - 1;
    if (!isTooLarge && segment.endMs >= turn.nowMs - settings.retentionMs) break;
    bytes -= segment.bytes;
    count++;
  }
  const last = segments[count - 1];
  if (last === undefined) return head;
  const { number, mark } = last;
  turn.state.changes.removeUpTo(number);
  return { ...head, start: { number, mark }, segments: segments.slice(count) };
}

function sizeOf(change: FeedChange): number {
  if (change.kind === "completed") {
    const { target, result } = change;
    const { service, handler, key = "", scope = "" } = target;
    const names = ROW_BYTES + service.length + handler.length + key.length + scope.length;
    if (result.kind === "success") return names + result.value.length;
    const { message, stacktrace = "", metadata = [] } = result.failure;
    return [message, stacktrace, ...metadata.flat()].reduce((sum, t) => sum + t.length, names);
  }
  const name = change.kind === "clear-all" ? 0 : change.name.length;
  const value = change.kind === "set" ? change.value.length : 0;
  return ROW_BYTES + change.instance.length + name + value;
}

/**
 * Mixes a value into the change feed's running checksum. The step is reversible, so two histories
 * whose checksums differ still differ after the same value is mixed into both.
 */
function mix(mark: number, value: number): number {
  const mixed = Math.imul(mark ^ value, 0x9e3779b1);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}
