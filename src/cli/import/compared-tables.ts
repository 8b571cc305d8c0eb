/**
 * The tables that the import compares, and the differences allowed in each. All other columns must
 * be equal.
 */

/**
 * Size limits for the journal of a completed invocation, which must fit into one record. Above
 * them, only the result is imported.
 */
export const COMPLETED_JOURNAL_LIMITS = { entriesMax: 16_384, bytesMax: 15 * 1024 * 1024 };

/**
 * A SQL query for the completed invocations whose journal is too large or too old to import. Only
 * their results are imported.
 */
export const SELECT_SKIPPED_JOURNALS = `SELECT id FROM (SELECT id FROM sys_journal GROUP BY id
    HAVING min(version) < 2 OR count(*) > ${COMPLETED_JOURNAL_LIMITS.entriesMax}
      OR sum(raw_length) > ${COMPLETED_JOURNAL_LIMITS.bytesMax})
  WHERE id IN (SELECT id FROM sys_invocation_status WHERE status = 'completed')`;

export const COMPARED_CATEGORIES = [
  "started invocations",
  "queued calls",
  "delayed calls",
  "retained results",
  "journal entries",
  "state values",
  "promises",
  "rules",
] as const;

export type ComparedCategory = (typeof COMPARED_CATEGORIES)[number];
export type ComparedRow = Readonly<Record<string, unknown>>;

export interface ComparisonContext {
  /** The invocations that were already paused before the import. */
  readonly paused: ReadonlySet<unknown>;
  readonly stoppedAtMs: number;
  readonly delayedCount: number;
}

/** Returns whether the difference between two rows in a column is allowed. */
type Difference = (restate: ComparedRow, stet: ComparedRow, context: ComparisonContext) => boolean;

export interface ComparedTable {
  readonly name: string;
  readonly key: readonly string[];
  /**
   * An SQL expression that is added to the row's key. It tells apart keys that differ only in a
   * leading byte-order mark, which the comparison strips.
   */
  readonly path?: string;
  readonly differences: Readonly<Record<string, Difference>>;
  /** Columns whose values must not appear in error messages. */
  readonly payloads?: readonly string[];
  readonly unselected?: readonly string[];
  /**
   * Returns true for a Restate row that the Stet cluster may not have received yet. The comparison
   * skips such a row.
   */
  readonly comesLater?: (restate: ComparedRow, stet: ComparedRow | undefined) => boolean;
  nameOf(row: ComparedRow): string;
  partOf(stet: ComparedRow, restate: ComparedRow): ComparedCategory;
}

function always(...columns: readonly string[]): ComparedTable["differences"] {
  return Object.fromEntries(columns.map((column) => [column, () => true]));
}

function dueMs({ scheduled_start_at: time }: ComparedRow): number {
  return Date.parse(String(time));
}

function isWaiting({ status }: ComparedRow): boolean {
  return status === "inboxed" || status === "scheduled";
}

/**
 * Accepts the expected differences in an invocation's status. What Restate shows as suspended,
 * inboxed, or scheduled and due, the Stet cluster may show as invoked or inboxed.
 */
const statusMayDiffer: Difference = (restate, stet, { paused, stoppedAtMs }) => {
  const isReady = stet["status"] === "invoked" || stet["status"] === "inboxed";
  // The import has suspended all started invocations on Restate. Those that were paused before must
  // be paused in Stet, and the others ready to run.
  if (restate["status"] === "suspended")
    return paused.has(restate["id"]) ? stet["status"] === "paused" : isReady;
  if (restate["status"] === "scheduled") return isReady && dueMs(restate) <= stoppedAtMs;
  return isReady && restate["status"] === "inboxed";
};

/**
 * Accepts a later start time in Stet. The import may postpone a delayed call to keep an object's
 * calls in order, by up to a second plus 1 ms per delayed call.
 */
const startMayDiffer: Difference = (restate, stet, { delayedCount }) => {
  // Stet moves start times after the year 9999 to the end of that year.
  if (String(restate["scheduled_start_at"]).startsWith("+"))
    return String(stet["scheduled_start_at"]).startsWith("9999-12-31");
  const laterMs = dueMs(stet) - dueMs(restate);
  const isOrdered = stet["status"] === "scheduled" && stet["target_service_key"] !== undefined;
  return isOrdered && laterMs >= 0 && laterMs <= 1_000 + delayedCount;
};

/** Stet keeps durations in whole milliseconds, and for at most 8,000 years. */
function retentionMayDiffer(column: string): Difference {
  const seconds = (row: ComparedRow) => Number(/^PT([\d.]+)S$/.exec(String(row[column]))?.[1]);
  const [YEARS_8000, MS] = [8_000 * 365 * 86_400, 0.001];
  return (restate, stet) =>
    Math.abs(Math.min(seconds(restate), YEARS_8000) - Math.min(seconds(stet), YEARS_8000)) < MS;
}

export const INVOCATION_TABLE: ComparedTable = {
  name: "sys_invocation_status",
  key: ["id"],
  differences: {
    // These columns may differ, since each server has its own version, log positions and queue IDs.
    ...always("created_using_restate_version", "canonical_id", "vqueue_id"),
    // These columns record when each server stored or queued the row.
    ...always("modified_at", "inboxed_at", "scheduled_at"),
    // Trace contexts are not imported.
    ...always("trace_id"),
    // These columns may differ: on Restate, they show the artificial signal on which the import has
    // suspended the invocation.
    ...always("suspended_waiting_for_completions", "suspended_waiting_for_signals"),
    ...always("suspended_waiting_future_json"),
    // Journal sizes may differ, since Restate's timers and retention keep running. The journal
    // entries are compared separately.
    ...always("journal_size", "journal_commands_size"),
    status: statusMayDiffer,
    scheduled_start_at: startMayDiffer,
    // The start time may differ for a call that was still waiting on Restate, since the cluster may
    // have marked it as started.
    running_at: isWaiting,
    completion_retention: retentionMayDiffer("completion_retention"),
    journal_retention: retentionMayDiffer("journal_retention"),
  },
  payloads: ["completion_failure"],
  nameOf: ({ id }) => String(id),
  partOf: (stet, restate) => {
    if (stet["status"] === "completed") return "retained results";
    if (stet["status"] === "scheduled") return "delayed calls";
    return isWaiting(restate) ? "queued calls" : "started invocations";
  },
};

export const JOURNAL_TABLE: ComparedTable = {
  name: "sys_journal",
  key: ["id", "index"],
  differences: {},
  payloads: ["raw"],
  // Do not compare the JSON columns. They repeat `raw` at four times its size, and add details that
  // are internal to each server.
  unselected: ["entry_json", "entry_lite_json"],
  // Restate's timers keep firing, so the cluster may still lack the latest sleep notifications. A
  // notification lost from the middle of a journal is still detected, since the entries after it
  // would differ.
  comesLater: (restate, stet) =>
    restate["entry_type"] === "Notification: Sleep" &&
    stet?.["entry_type"] !== restate["entry_type"],
  nameOf: ({ id, index }) => `Entry ${index} in the journal of ${id}`,
  partOf: () => "journal entries",
};

const OF_OBJECT = {
  key: ["scope", "service_name", "service_key", "key"],
  path: "concat('/', service_key, '/', key)",
  differences: {},
};

function ownerOf({ scope, service_name: service, service_key: key }: ComparedRow): string {
  return `${service}/${key}${scope === undefined ? "" : ` in the scope ${scope}`}`;
}

export const STATE_TABLE: ComparedTable = {
  ...OF_OBJECT,
  name: "state",
  payloads: ["value", "value_utf8"],
  nameOf: (row) => `The state ${row["key"]} of ${ownerOf(row)}`,
  partOf: () => "state values",
};

export const PROMISE_TABLE: ComparedTable = {
  ...OF_OBJECT,
  name: "sys_promise",
  payloads: ["completion_success_value", "completion_success_value_utf8", "completion_failure"],
  nameOf: (row) => `The promise ${row["key"]} of ${ownerOf(row)}`,
  partOf: () => "promises",
};

export const RULE_TABLE: ComparedTable = {
  name: "sys_rules",
  key: ["pattern"],
  // Each server has its own version numbers and modification times for rules.
  differences: always("version", "last_modified"),
  nameOf: ({ pattern }) => `The rule ${pattern}`,
  partOf: () => "rules",
};
