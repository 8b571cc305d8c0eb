/** Waits for the result of a call for a bounded time. */
import { sleep } from "#async/sleep";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import {
  type InvocationProgress,
  type KnownProgress,
  progressTokenOf,
} from "#runtime/partition/progress/progress";
import type { McpRequest } from "./tool-list.ts";

/** The time that a wait has left once its node is stopping. */
const STOPPING_MS = 1_000;
/** The time for one more look at a call that was failing. */
const RECHECK_MS = 500;
/** A leader sends no journal entries to a follower that claims to have this many. */
const ALL_ENTRIES = 2 ** 31 - 1;

/** What a tool call has come to. */
export type CallState = Partial<
  Pick<InvocationProgress, "result" | "state" | "hasStarted" | "isFailing" | "attemptCount">
>;

/**
 * Follows a durable call until it ends, and returns its latest state. Unlike an attach, this writes
 * no log record and leaves nothing behind, however often a model waits. Resolves with undefined if
 * the call has left no result.
 * @param first the call's progress, if the caller has just read it
 */
export async function followCall(
  { id: invocationId, first }: { readonly id: InvocationId; readonly first?: InvocationProgress },
  durationMs: number,
  asked: McpRequest,
): Promise<CallState | undefined> {
  let latest: CallState | undefined = first ?? {};
  const follow = async (signal: AbortSignal) => {
    for (let known = first && knownOf(first); ;) {
      const progress = await asked.environment.partitions.progress({ invocationId, known }, signal);
      if (signal.aborted) return;
      latest = progress;
      if (progress === undefined || progress.result !== undefined) return;
      known = knownOf(progress);
    }
  };
  const recheck = async (signal: AbortSignal) => {
    latest = await asked.environment.partitions.progress(
      { invocationId, known: undefined },
      signal,
    );
  };
  try {
    await waitAtMost(durationMs, asked, follow);
    // A leader does not report that a running attempt has got past the failure.
    if (latest?.isFailing && latest.state === "running")
      await waitAtMost(RECHECK_MS, asked, recheck);
  } catch (error) {
    // The call is durable, so the client has to get its handle. The next wait reports the error if
    // it lasts.
    if (!(error instanceof ServerError)) throw error;
  }
  return latest;
}

function knownOf(progress: InvocationProgress): KnownProgress {
  const { incarnation } = progress;
  return { incarnation, entryCount: ALL_ENTRIES, mark: progressTokenOf(progress) };
}

/** Resolves with undefined once the time has passed, the client has left, or the node stops. */
export async function waitAtMost<T>(
  durationMs: number,
  { request, environment: { stopping }, mcp: { scheduler } }: McpRequest,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const over = new AbortController();
  request.exchange.onAbandoned(() => over.abort());
  const giveUp = async (): Promise<undefined> => {
    await sleep(scheduler, Math.max(0, durationMs), AbortSignal.any([stopping, over.signal]));
    if (stopping.aborted) await sleep(scheduler, STOPPING_MS, over.signal);
  };
  try {
    return await Promise.race([work(over.signal), giveUp()]);
  } finally {
    over.abort();
  }
}
