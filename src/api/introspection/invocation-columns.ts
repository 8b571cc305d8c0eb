import { INVOCATION_STATES } from "#core/filter-words/index";
import {
  formatFailure,
  formatTarget,
  futureToJson,
  partitionKeyOf,
  queueIdOf,
  queueNumberOf,
} from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";
import { formatAttemptFailure } from "./failure-text.ts";
import { errorSummaryOf, holdsKeyLock, normalizedErrorOf } from "./lists/problem.ts";
import {
  QUEUE_ENTRY_STATUSES,
  QUEUE_STAGES,
  queueEntryStatusOf,
  queueIdSql,
  queueStageOf,
  WAIT_CAUSES,
  waitCauseOf,
} from "./queue-values.ts";
import type { Cell, Column, ColumnType, TableContext } from "./table.ts";

/** The names of service types in the tables. */
export const SQL_SERVICE_TYPE_NAMES = {
  service: "service",
  "virtual-object": "virtual_object",
  workflow: "workflow",
} as const;
const INVOKED_BY = {
  ingress: "ingress",
  service: "service",
  subscription: "subscription",
  "restart-as-new": "restart_as_new",
} as const;
const STORED_STATUSES = {
  pending: "inboxed",
  scheduled: "scheduled",
  ready: "invoked",
  running: "invoked",
  "backing-off": "invoked",
  suspended: "suspended",
  paused: "paused",
  completed: "completed",
} as const;

/** A column: its type, its description for users, and the function that computes its value. */
export type InvocationColumn = readonly [
  type: ColumnType,
  description: string,
  value: (row: InvocationRow, context: TableContext) => Cell,
  /**
   * All values that the column can have, if they are few. Storing it as an enum makes counting and
   * filtering a hundred times faster.
   */
  words?: readonly string[] | undefined,
  /**
   * An SQL expression that computes the column from other columns, so that the index need not store
   * it.
   */
  sql?: string,
];

/** The value function for columns that are always null. */
export const alwaysNull = (): undefined => undefined;
/** The value function for columns that show the server's version. */
export const serverVersionCell = (_row: unknown, context: TableContext): string =>
  context.serverVersion;

/**
 * All columns of an invocation, by name. Each table picks some of them, and the SQL index has all.
 * To add a column, add an entry here.
 */
export const INVOCATION_COLUMNS: Readonly<Record<string, InvocationColumn>> = {
  partition_key: [
    "uint64",
    "Number that determines the partition",
    (row) => partitionKeyOf(row.id),
  ],
  id: ["text", "Id of the invocation", (row) => row.id],
  canonical_id: [
    "text",
    "Its id, and the position in the log where it was created",
    (row) => `${row.id}_${row.incarnation}`,
    undefined,
    `"id" || '_' || "sequence_number"`,
  ],
  vqueue_id: [
    "text",
    "Queue in which it waits, or has waited",
    queueIdOf,
    undefined,
    queueIdSql('"id"', '"queue_number"'),
  ],
  queue_number: ["uint64", "Number in the id of its queue", queueNumberOf],
  sequence_number: ["uint64", "Position in the log where it was created", (row) => row.incarnation],
  stage: ["text", QUEUE_STAGES.join(", "), queueStageOf, QUEUE_STAGES],
  entry_status: ["text", QUEUE_ENTRY_STATUSES.join(", "), queueEntryStatusOf, QUEUE_ENTRY_STATUSES],
  cause: ["text", "What it waits for, or has waited for", waitCauseOf, WAIT_CAUSES],
  target: [
    "text",
    "Service, key and handler, as service/key/handler",
    (row) => formatTarget(row.target),
  ],
  target_service_name: ["text", "Service that is called", (row) => row.target.service],
  target_service_key: ["text", "Key of the object or workflow", (row) => row.target.key],
  target_handler_name: ["text", "Handler that is called", (row) => row.target.handler],
  target_service_ty: [
    "text",
    "service, virtual_object or workflow",
    (row) => SQL_SERVICE_TYPE_NAMES[row.target.serviceType],
    Object.values(SQL_SERVICE_TYPE_NAMES),
  ],
  scope: ["text", "Scope of the call", (row) => row.target.scope],
  limit_key: ["text", "Limit key of the call", (row) => row.limitKey],
  idempotency_key: [
    "text",
    "Idempotency key; generated if the client sent none",
    (row) => row.idempotencyKey,
  ],
  invoked_by: [
    "text",
    "ingress, service, subscription or restart_as_new",
    (row) => INVOKED_BY[row.invokedBy.kind],
    Object.values(INVOKED_BY),
  ],
  invoked_by_service_name: [
    "text",
    "Service of the handler that called",
    (row) => callerOf(row)?.target.service,
  ],
  invoked_by_id: ["text", "Invocation that called", (row) => callerOf(row)?.invocationId],
  invoked_by_subscription_id: [
    "text",
    "Subscription that called",
    ({ invokedBy }) => (invokedBy.kind === "subscription" ? invokedBy.subscriptionId : undefined),
  ],
  invoked_by_target: [
    "text",
    "Handler that called, as service/key/handler",
    (row) => {
      const caller = callerOf(row);
      return caller === undefined ? undefined : formatTarget(caller.target);
    },
  ],
  restarted_from: ["text", "Invocation of which this one is a restart", (row) => row.restartedFrom],
  pinned_deployment_id: [
    "text",
    "Deployment that runs it to its end",
    (row) => row.pinnedDeploymentId,
  ],
  pinned_service_protocol_version: [
    "uint32",
    "Protocol version that it keeps",
    (row) => row.pinnedProtocolVersion,
  ],
  library_order: [
    "text",
    "Order in which stet-library writes its journal",
    (row) => row.libraryOrder,
  ],
  kept_random_seed: [
    "text",
    "Random seed that a rerun from a step has kept",
    (row) => row.keptSeed,
  ],
  trace_id: [
    "text",
    "OpenTelemetry trace that it belongs to",
    (row) => row.traceParent?.split("-")[1],
  ],
  journal_size: [
    "uint32",
    "Entries in the journal",
    (row) => (hasStarted(row) ? row.journalSize : undefined),
  ],
  journal_commands_size: [
    "uint32",
    "Steps in the journal",
    (row) => (hasStarted(row) ? row.journalCommandsSize : undefined),
  ],
  created_at: ["timestamp", "When it was accepted", (row) => row.createdAtMs],
  created_using_restate_version: ["text", "Version of the server", serverVersionCell],
  modified_at: ["timestamp", "When its state last changed", (row) => row.modifiedAtMs],
  inboxed_at: ["timestamp", "When it joined the queue of its key", (row) => row.inboxedAtMs],
  scheduled_at: [
    "timestamp",
    "When it began to wait for its start time",
    (row) => row.scheduledAtMs,
  ],
  scheduled_start_at: ["timestamp", "When it should start", (row) => row.scheduledStartAtMs],
  running_at: ["timestamp", "When it first ran", (row) => row.runningAtMs],
  completed_at: ["timestamp", "When it ended", (row) => row.completedAtMs],
  completion_retention: [
    "duration",
    "How long its result is kept",
    (row) => row.completionRetentionMs,
  ],
  journal_retention: ["duration", "How long its journal is kept", (row) => row.journalRetentionMs],
  // As in Restate, the next two columns list only the top level of what a suspended invocation
  // awaits. The JSON column below also has nested promise combinators.
  suspended_waiting_for_completions: [
    "uint32-list",
    "Steps that it waits for, if suspended",
    (row) => ifSuspended(row, ({ completions }) => completions),
  ],
  suspended_waiting_for_signals: [
    "uint32-list",
    "Signals that it waits for, if suspended",
    (row) => ifSuspended(row, ({ signals }) => signals),
  ],
  suspended_waiting_future_json: [
    "text",
    "All that it waits for, if suspended",
    (row) => ifSuspended(row, (future) => JSON.stringify(futureToJson(future))),
  ],
  in_flight: [
    "boolean",
    "Whether an attempt runs now",
    ({ attempt }) => attempt && attempt.phase === "running",
  ],
  retry_count: ["uint64", "Attempts so far", (row) => row.attempt?.retryCount],
  last_start_at: [
    "timestamp",
    "When the last attempt started",
    (row) => row.attempt?.lastStartAtMs,
  ],
  next_retry_at: ["timestamp", "When the next attempt starts", (row) => row.attempt?.nextRetryAtMs],
  last_attempt_deployment_id: [
    "text",
    "Deployment of the last attempt",
    (row) => row.attempt?.lastAttemptDeploymentId,
  ],
  last_attempt_server: ["text", "SDK of the last attempt", (row) => row.attempt?.lastAttemptServer],
  last_failure: [
    "text",
    "Why the last attempt failed",
    (row) => withFailure(row, formatAttemptFailure),
  ],
  last_failure_error_code: [
    "text",
    "Code of that error, such as RT0010: see errors.md",
    (row) => row.attempt?.lastFailure?.documentedCode,
  ],
  // These columns are always null: only service protocol versions that are no longer supported
  // filled them.
  last_failure_related_entry_index: ["uint64", "Always null", alwaysNull],
  last_failure_related_entry_name: ["text", "Always null", alwaysNull],
  last_failure_related_entry_type: ["text", "Always null", alwaysNull],
  last_failure_related_command_index: [
    "uint64",
    "Step at which it failed",
    (row) => row.attempt?.lastFailure?.relatedCommandIndex,
  ],
  last_failure_related_command_name: [
    "text",
    "Name of that step",
    (row) => row.attempt?.lastFailure?.relatedCommandName,
  ],
  last_failure_related_command_type: [
    "text",
    "Kind of that step",
    (row) => row.attempt?.lastFailure?.relatedCommandType,
  ],
  last_awaiting_on_future_json: [
    "text",
    "What the attempt waits for, if it says so",
    ({ attempt }) =>
      attempt?.lastAwaitingOn && JSON.stringify(futureToJson(attempt.lastAwaitingOn)),
  ],
  status: [
    "text",
    "pending, scheduled, ready, running, backing-off, suspended, paused or completed",
    (row) => row.status,
    Object.keys(STORED_STATUSES),
  ],
  stored_status: [
    "text",
    "inboxed, scheduled, invoked, suspended, paused or completed",
    (row) => STORED_STATUSES[row.status],
    Object.values(STORED_STATUSES),
  ],
  completion_result: [
    "text",
    "success or failure, once it has ended",
    (row) => row.completionResult,
    ["success", "failure"],
  ],
  completion_failure: [
    "text",
    "Error with which it ended",
    ({ completionFailure }) =>
      completionFailure === undefined ? undefined : formatFailure(completionFailure),
  ],
  // The following columns are internal. The queries behind lists and queue tables read them, but
  // no table shows them to users.
  state: ["text", "A word of STATES", (row) => row.state, INVOCATION_STATES],
  answered_by: ["text", "Run of its group whose result it has taken", (row) => row.answeredBy],
  superseded_by: ["text", "Restart that has taken over its work", (row) => row.supersededBy],
  journal_bytes: ["uint64", "Size of the journal, if it is known", (row) => row.journalBytes],
  failing_since: ["timestamp", "When its retries began", (row) => row.attempt?.failingSinceMs],
  holds_key: ["boolean", "Whether others wait for their turn until it ends", holdsKeyLock],
  error: ["text", "First line of the last error, without its code", errorSummaryOf],
  problem: ["text", "The same without what differs between invocations", normalizedErrorOf],
};

/**
 * Picks columns by name, in the order of a table.
 *
 * @param names separated by spaces; `status=stored_status` renames
 */
export function invocationColumns(names: string): readonly Column<InvocationRow>[] {
  return names
    .trim()
    .split(/\s+/)
    .map((entry) => {
      const [name = "", source = name] = entry.split("=");
      const definition = INVOCATION_COLUMNS[source];
      if (definition === undefined) throw new Error(`There is no column "${source}"`);
      const [type, description, value] = definition;
      return { name, type, description, value, source };
    });
}

function callerOf({
  invokedBy,
}: InvocationRow): Extract<InvocationRow["invokedBy"], { readonly kind: "service" }> | undefined {
  return invokedBy.kind === "service" ? invokedBy : undefined;
}

function hasStarted(row: InvocationRow): boolean {
  return row.runningAtMs !== undefined || row.journalSize > 0;
}

function ifSuspended<T>(
  row: InvocationRow,
  print: (future: NonNullable<InvocationRow["awaiting"]>) => T,
): T | undefined {
  return row.status === "suspended" && row.awaiting !== undefined ? print(row.awaiting) : undefined;
}

function withFailure(
  { attempt }: InvocationRow,
  print: (failure: NonNullable<NonNullable<InvocationRow["attempt"]>["lastFailure"]>) => string,
): string | undefined {
  return attempt?.lastFailure === undefined ? undefined : print(attempt.lastFailure);
}
