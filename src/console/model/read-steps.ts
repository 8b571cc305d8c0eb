/** Converts a journal from the API's columnar format to a list of steps. */
import type { StepColumns, TargetView } from "#core/api-types/views";
import { withoutCounts } from "#core/fan-outs/fan-outs";
import { traitsOfStepKind } from "#core/journal/step-kinds";
import type { Payload, Step } from "./step.ts";

const encoder = new TextEncoder();

export function stepsFromColumns(columns: StepColumns): readonly Step[] {
  const { index: indexes, kind: kinds, name: names, start_ms, took_ms } = columns;
  const epochMs = Date.parse(columns.epoch);
  const failures = new Map(columns.failures.map((each) => [each.row, each]));
  const called = new Map(columns.called.map((each) => [each.row, each]));
  const until = new Map(columns.until.map((each) => [each.row, each.at]));
  const builtIn = new Map(columns.built_in?.map((each) => [each.row, each]));
  /**
   * Estimates when the wait for a signal began: at the end of the previous step, or at the signal's
   * arrival if that was earlier.
   */
  const awaitedSince = (row: number): number => {
    const endedMs = (start_ms[row - 1] ?? Infinity) + (took_ms[row - 1] ?? 0);
    return Math.min(endedMs, start_ms[row] ?? 0);
  };
  return indexes.map((index, row): Step => {
    const kind = kinds[row] ?? "other";
    const { word = kind, waits = false } = traitsOfStepKind(kind);
    const link = called.get(row);
    const failure = failures.get(row);
    const startMs = epochMs + (start_ms[row] ?? 0);
    const tookMs = took_ms[row];
    const wakeAt = until.get(row);
    const offset = columns.result_offset?.[row];
    return {
      index,
      kind: word,
      name: withoutCounts(names[row] ?? "") || printTarget(link?.target ?? null),
      startMs: kind === "signal" ? epochMs + awaitedSince(row) : startMs,
      endMs: typeof tookMs === "number" ? startMs + tookMs : undefined,
      works: !waits,
      input: payloadOf(columns.input[row], columns.input_bytes[row]),
      result: payloadOf(columns.result[row], columns.result_bytes[row]),
      failure: failure && `[${failure.code}] ${failure.message}`,
      ...(failure?.stack && { stack: failure.stack }),
      calledId: link?.id ?? undefined,
      callName: (link && names[row]) || undefined,
      called: link?.target ?? undefined,
      wakeAtMs: wakeAt === undefined ? undefined : Date.parse(wakeAt),
      endIndex: typeof offset === "number" ? index + offset : undefined,
      builtIn: builtIn.get(row),
    };
  });
}

/** Formats a target as `Service / key / handler`. */
export function printTarget(target: Omit<TargetView, "scope"> | null): string {
  if (target === null) return "";
  const { service, key, handler } = target;
  return [service, key, handler].filter((part) => part !== null).join(" / ");
}

/**
 * Builds a payload from the possibly truncated text that the API sends.
 * @param byteCount the size of the whole value, negated if the value is binary
 */
function payloadOf(text: string | null | undefined, byteCount = 0): Payload | undefined {
  if (text === null || text === undefined) return undefined;
  const length = Math.abs(byteCount);
  const shown = byteCount < 0 ? text.length / 2 : text.length;
  const isWhole = shown >= length || (byteCount > 0 && encoder.encode(text).length >= length);
  return { text, byteCount: length, isWhole };
}
