/** The tables that the import compares, and all that may differ in them. The rest must be equal. */

/** The journal of a completed invocation moves in one record, or only its result does. */
export const ENDED_JOURNAL = { entriesMax: 16_384, bytesMax: 15 * 1024 * 1024 };

/** Selects the completed invocations that keep only their result. */
export const JOURNALS_LEFT_BEHIND = `SELECT id FROM (SELECT id FROM sys_journal GROUP BY id
    HAVING min(version) < 2 OR count(*) > ${ENDED_JOURNAL.entriesMax}
      OR sum(raw_length) > ${ENDED_JOURNAL.bytesMax})
  WHERE id IN (SELECT id FROM sys_invocation_status WHERE status = 'completed')`;

export const PARTS = [
  ...(["started invocations", "queued calls", "delayed calls", "retained results"] as const),
  ...(["journal entries", "state values", "promises", "rules"] as const),
];

export type Part = (typeof PARTS)[number];
export type Row = Readonly<Record<string, unknown>>;

export interface Context {
  /** The invocations that were paused before the import. */
  readonly paused: ReadonlySet<unknown>;
  readonly stoppedAtMs: number;
  readonly delayedCount: number;
}

/** Tells whether two rows may differ in a column as they do. */
type Difference = (restate: Row, stet: Row, context: Context) => boolean;

export interface Table {
  readonly name: string;
  readonly key: readonly string[];
  /** An expression that tells keys apart which differ only in a byte order mark at their start. */
  readonly path?: string;
  readonly differences: Readonly<Record<string, Difference>>;
  /** No message shows the values of these columns. */
  readonly payloads?: readonly string[];
  readonly unselected?: readonly string[];
  /** Tells whether the import sends a row only after the comparison. */
  readonly comesLater?: (restate: Row, stet: Row | undefined) => boolean;
  nameOf(row: Row): string;
  partOf(stet: Row, restate: Row): Part;
}

function always(...columns: readonly string[]): Table["differences"] {
  return Object.fromEntries(columns.map((column) => [column, () => true]));
}

function dueMs({ scheduled_start_at: time }: Row): number {
  return Date.parse(String(time));
}

function isWaiting({ status }: Row): boolean {
  return status === "inboxed" || status === "scheduled";
}

/** The paused cluster shows an invocation that is ready to run as invoked, or as inboxed. */
const statusMayDiffer: Difference = (restate, stet, { paused, stoppedAtMs }) => {
  const isReady = stet["status"] === "invoked" || stet["status"] === "inboxed";
  // The import has suspended all started invocations on Restate, also the paused ones.
  if (restate["status"] === "suspended")
    return paused.has(restate["id"]) ? stet["status"] === "paused" : isReady;
  if (restate["status"] === "scheduled") return isReady && dueMs(restate) <= stoppedAtMs;
  return isReady && restate["status"] === "inboxed";
};

/** To keep an object's calls in order, one may move within its second, and 1 ms for each other. */
const startMayDiffer: Difference = (restate, stet, { delayedCount }) => {
  // Stet starts calls for years after 9999 at the end of that year.
  if (String(restate["scheduled_start_at"]).startsWith("+"))
    return String(stet["scheduled_start_at"]).startsWith("9999-12-31");
  const laterMs = dueMs(stet) - dueMs(restate);
  const isOrdered = stet["status"] === "scheduled" && stet["target_service_key"] !== undefined;
  return isOrdered && laterMs >= 0 && laterMs <= 1_000 + delayedCount;
};

/** Stet keeps durations in whole milliseconds, and for at most 8,000 years. */
function retentionMayDiffer(column: string): Difference {
  const seconds = (row: Row) => Number(/^PT([\d.]+)S$/.exec(String(row[column]))?.[1]);
  const [YEARS_8000, MS] = [8_000 * 365 * 86_400, 0.001];
  return (restate, stet) =>
    Math.abs(Math.min(seconds(restate), YEARS_8000) - Math.min(seconds(stet), YEARS_8000)) < MS;
}

export const INVOCATIONS: Table = {
  name: "sys_invocation_status",
  key: ["id"],
  differences: {
    // Each server has its own version, log positions and numbers of queues.
    ...always("created_using_restate_version", "canonical_id", "vqueue_id"),
    // These tell when a server has stored or queued the row.
    ...always("modified_at", "inboxed_at", "scheduled_at"),
    // Trace contexts stay behind.
    ...always("trace_id"),
    // On Restate, these name the signal on which the import holds the invocation.
    ...always("suspended_waiting_for_completions", "suspended_waiting_for_signals"),
    ...always("suspended_waiting_future_json"),
    // Timers and retention still change journals. Their entries are compared one by one.
    ...always("journal_size", "journal_commands_size"),
    status: statusMayDiffer,
    scheduled_start_at: startMayDiffer,
    // The cluster has given a waiting call its turn.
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

export const ENTRIES: Table = {
  name: "sys_journal",
  key: ["id", "index"],
  differences: {},
  payloads: ["raw"],
  // These repeat `raw` at four times its size, with the internals of each server.
  unselected: ["entry_json", "entry_lite_json"],
  // Restate's timers keep firing. If such an entry were lost among others, those would differ.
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

function ownerOf({ scope, service_name: service, service_key: key }: Row): string {
  return `${service}/${key}${scope === undefined ? "" : ` in the scope ${scope}`}`;
}

export const STATE: Table = {
  ...OF_OBJECT,
  name: "state",
  payloads: ["value", "value_utf8"],
  nameOf: (row) => `The state ${row["key"]} of ${ownerOf(row)}`,
  partOf: () => "state values",
};

export const PROMISES: Table = {
  ...OF_OBJECT,
  name: "sys_promise",
  payloads: ["completion_success_value", "completion_success_value_utf8", "completion_failure"],
  nameOf: (row) => `The promise ${row["key"]} of ${ownerOf(row)}`,
  partOf: () => "promises",
};

export const RULES: Table = {
  name: "sys_rules",
  key: ["pattern"],
  // Each server counts and dates its own changes.
  differences: always("version", "last_modified"),
  nameOf: ({ pattern }) => `The rule ${pattern}`,
  partOf: () => "rules",
};
