import { plural } from "#base/plural";
import { REPLAYED_JOURNAL_BYTES_MAX, type SkippedCalls } from "#core/api-types/replay-check";

export interface SkippedCall {
  readonly id: string;
  readonly cause: SkippedCalls["cause"];
}

const EXAMPLES_MAX = 5;

/** Groups the calls that a replay check skipped by cause, each with its remedy. */
export function describeSkippedCalls(
  skipped: readonly SkippedCall[],
  journalBytesMax: number,
): SkippedCalls[] {
  return [...Map.groupBy(skipped, ({ cause }) => cause)].map(([cause, calls]) => {
    const count = calls.length;
    const examples = calls.slice(0, EXAMPLES_MAX).map(({ id }) => id);
    const { reason, remedy } = explain(cause, journalBytesMax);
    const message =
      `${count} ${plural(count, "call")} ${count === 1 ? "was" : "were"} NOT checked, since ` +
      `${reason}: ${examples.join(", ")}${count > EXAMPLES_MAX ? ", …" : ""}. ${remedy}`;
    return { cause, count, examples, message };
  });
}

function explain(cause: SkippedCalls["cause"], journalBytesMax: number) {
  if (cause === "out-of-time") {
    const remedy = 'Check fewer at a time, with "stet replay" and --service or --invocation';
    return { reason: "the time of the check ran out", remedy };
  }
  const keep = "keep the old code running at its address until such calls have ended";
  if (cause === "not-accepted") {
    const remedy = `If a proxy limits the size of requests, raise that limit. Otherwise, ${keep}`;
    return { reason: "the new code did not answer the replay of a long journal", remedy };
  }
  const remedy =
    journalBytesMax < REPLAYED_JOURNAL_BYTES_MAX
      ? `A node with 2 GiB, or "stet replay" on your machine, checks up to ` +
        `${inMib(REPLAYED_JOURNAL_BYTES_MAX)}. Otherwise, ${keep}`
      : `To be safe, ${keep}`;
  return { reason: `a journal may have at most ${inMib(journalBytesMax)}`, remedy };
}

function inMib(bytes: number): string {
  return `${Math.floor(bytes / 1024 ** 2)} MiB`;
}
