/**
 * Serves reads of the change feed on a partition's leader: checks the reader's position, waits for
 * changes, and sends a page of them.
 */

import { withTimeout } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import {
  bytes,
  decode,
  field,
  message,
  optional,
  repeated,
  stringEnum,
  uint,
} from "#base/wire-codec";
import { changeHeadCodec, changeRowCodec } from "#core/records/change-codec";
import {
  type ChangeLogHead,
  type ChangePosition,
  changeLogEndPosition,
} from "#core/state-machine/index";
import type { ChangeFeedRows } from "#runtime/partition-store/index";

export const FEED_READ_QUERY_NAME = "change-feed.read";

export interface FeedReadQuery {
  readonly feedId: number;
  /**
   * The position to read after. Without it, the response has no changes, only the change log's
   * summary (`head`).
   */
  readonly after?: ChangePosition;
  /** Maximum time to wait if there is no change after the position yet. */
  readonly waitMs?: number;
  /** If true, the leader checks the position and waits, but returns no changes. */
  readonly isPeek?: boolean;
}

export interface FeedReadResponse {
  readonly head: ChangeLogHead | undefined;
  readonly problem: "other-feed" | "expired" | "foreign" | undefined;
  /** Changes up to this number can be read. */
  readonly readableUpTo: number;
  /** The rows in their stored encoding. */
  readonly rows: readonly Uint8Array[];
}

export const feedReadResponseCodec = message<FeedReadResponse>({
  head: optional(1, changeHeadCodec),
  problem: optional(2, stringEnum("other-feed", "expired", "foreign")),
  readableUpTo: field(3, uint),
  rows: repeated(4, bytes),
});

/**
 * Serves a read on the partition's leader. It never forces a flush of the store: a change becomes
 * readable with the next regular write.
 */
export async function serveFeedRead(
  table: ChangeFeedRows,
  query: FeedReadQuery,
  scheduler: Scheduler,
): Promise<FeedReadResponse> {
  const { after, waitMs = 0, isPeek = false } = query;
  let rows: readonly Uint8Array[] = [];
  if (after !== undefined && findProblem(table.head, query) === undefined) {
    if (waitMs > 0) await whenWritten(table, after.number + 1, { waitMs, scheduler });
    if (table.writtenUpTo > after.number)
      rows = await table.page(after.number, isPeek ? 1 : undefined);
  }
  // Read the change log's summary again, since the partition may have applied log records during
  // the wait.
  const { head, writtenUpTo: readableUpTo } = table;
  const isOtherHistory = rows[0] && decode(changeRowCodec, rows[0]).previousMark !== after?.mark;
  const problem = findProblem(head, query) ?? (isOtherHistory ? "foreign" : undefined);
  return { head, problem, readableUpTo, rows: isPeek || problem !== undefined ? [] : rows };
}

function findProblem(
  head: ChangeLogHead | undefined,
  { feedId, after }: FeedReadQuery,
): FeedReadResponse["problem"] {
  if (head?.settings?.feedId !== feedId) return "other-feed";
  if (after === undefined) return undefined;
  if (after.number < head.start.number) return "expired";
  const end = changeLogEndPosition(head);
  if (after.number < end.number) return undefined;
  return after.number === end.number && after.mark === end.mark ? undefined : "foreign";
}

async function whenWritten(
  table: ChangeFeedRows,
  number: number,
  { waitMs, scheduler }: { readonly waitMs: number; readonly scheduler: Scheduler },
): Promise<void> {
  if (table.writtenUpTo >= number) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const listener = (): void => {
    if (table.writtenUpTo >= number) resolve();
  };
  table.listeners.add(listener);
  await withTimeout(scheduler, waitMs, promise);
  table.listeners.delete(listener);
}
