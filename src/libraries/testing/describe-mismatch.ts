import type { InvocationId } from "#core/model/index";
import {
  describeReplayProblem,
  type QueryRows,
  readJournal,
  toReplayDifference,
} from "#runtime/replay-check/index";
import type { HandlerMessage } from "./api.ts";

export type JournalMismatch = NonNullable<HandlerMessage["failure"]>;

/** Selects the first call that has failed with a journal mismatch. */
const FIRST_CALL =
  "SELECT id FROM (SELECT id, appended_at AS failed_at FROM sys_journal_events WHERE event_json " +
  "LIKE '%RT0016%' UNION ALL SELECT id, modified_at FROM sys_invocation WHERE completion_failure " +
  "LIKE '[570]%') AS failures ORDER BY failed_at LIMIT 1";

/**
 * Names the recorded step that a handler did not repeat. The SDK gives only the step's number, so
 * this reads the journal. If the journal is gone, returns the SDK's message.
 */
export async function describeJournalMismatch(
  adminUrl: string,
  mismatch: JournalMismatch,
): Promise<string> {
  const verdict = toReplayDifference(mismatch);
  if (verdict.step === undefined) return mismatch.message;
  const ask: QueryRows = async <T>(query: string) => {
    const response = await fetch(`${adminUrl}/query`, {
      method: "POST",
      headers: { "content-type": "application/json", accept: "application/json" },
      body: JSON.stringify({ query }),
    });
    return ((await response.json()) as { readonly rows: readonly T[] }).rows;
  };
  try {
    const [call] = await ask<{ readonly id: InvocationId }>(FIRST_CALL);
    if (call === undefined) return mismatch.message;
    const entries = await readJournal(ask, call.id);
    return describeReplayProblem({ id: call.id, entries }, verdict).details.problem;
  } catch {
    return mismatch.message;
  }
}
