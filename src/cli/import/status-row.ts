/** Converts a row of Restate's `sys_invocation_status` to the data that Stet stores. */
import type { ServiceReply } from "#core/api-types/registry";
import type {
  DeploymentId,
  Failure,
  InvocationId,
  InvocationTarget,
  InvokedBy,
} from "#core/model/index";
import type { ImportedInvocation } from "#core/state-machine/imported-rows";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { ColumnReader } from "./columns.ts";
import type { ImportFile } from "./import-file.ts";

const STATUSES = ["scheduled", "inboxed", "invoked", "suspended", "paused", "completed"] as const;
const CALLERS = ["ingress", "service", "subscription", "restart_as_new"] as const;
const SERVICE_TYPES = ["service", "virtual_object", "workflow"] as const;

/** A row of `sys_invocation_status`. Restate omits null columns. */
export interface InvocationStatusRow {
  readonly id: InvocationId;
  readonly status: (typeof STATUSES)[number];
  readonly target_service_name?: string;
  readonly target_service_key?: string;
  readonly target_handler_name?: string;
  readonly target_service_ty: (typeof SERVICE_TYPES)[number];
  readonly scope?: string;
  readonly limit_key?: string;
  readonly idempotency_key?: string;
  readonly invoked_by: (typeof CALLERS)[number];
  readonly invoked_by_id?: InvocationId;
  readonly invoked_by_target?: string;
  readonly invoked_by_subscription_id?: string;
  readonly restarted_from?: InvocationId;
  readonly pinned_deployment_id?: DeploymentId;
  readonly pinned_service_protocol_version?: number;
  readonly journal_size?: number;
  readonly created_at?: string;
  readonly scheduled_at?: string;
  readonly scheduled_start_at?: string;
  readonly running_at?: string;
  readonly completed_at?: string;
  readonly completion_retention?: string;
  readonly journal_retention?: string;
  readonly completion_result?: "success" | "failure";
  readonly completion_failure?: string;
  readonly suspended_waiting_future_json?: string;
}

/**
 * Selects all columns, because Restate fills some only together with others: 1.8.1 leaves
 * `scheduled_start_at` null unless the query also selects `scheduled_at`.
 */
export const SELECT_INVOCATION_STATUS = "SELECT * FROM sys_invocation_status";

type Named = Pick<InvocationTarget, "service" | "handler" | "key">;

/**
 * Converts a status row to an invocation to import, without its journal and stage.
 * @param needsLock whether the invocation needs its object's lock; if undefined, as for completed
 *   invocations, the registered handler type decides
 * @throws UnreadableValue
 */
export function parseInvocationRow(
  row: InvocationStatusRow,
  file: ImportFile,
  needsLock?: boolean,
): Omit<ImportedInvocation, "entries" | "stage"> {
  const columns = new ColumnReader(row.id, row);
  const status = columns.oneOf("status", STATUSES);
  const hasTime = status === "scheduled" || (row.scheduled_at ?? row.scheduled_start_at);
  const metadata = {
    target: targetOf(row, file, needsLock),
    idempotencyKey: row.idempotency_key,
    limitKey: row.limit_key || undefined,
    retention: {
      completionMs: columns.durationMs("completion_retention"),
      journalMs: columns.durationMs("journal_retention"),
    },
    invokedBy: callerOf(row, file),
    createdAtMs: columns.timeMs("created_at"),
    executionTimeMs: hasTime ? columns.timeMs("scheduled_start_at") : undefined,
    randomSeed: undefined,
  };
  const isPinned = row.pinned_deployment_id ?? row.pinned_service_protocol_version;
  const pin = isPinned
    ? {
        deploymentId: columns.get("pinned_deployment_id"),
        protocolVersion: columns.get("pinned_service_protocol_version"),
      }
    : undefined;
  const hasRun = status === "invoked" || status === "suspended" || row.running_at !== undefined;
  // Stet stores 0 for an invocation that has never run.
  const runningAtMs = hasRun ? columns.timeMs("running_at") : 0;
  return { kind: "invocation", id: columns.get("id"), metadata, pin, runningAtMs };
}

/**
 * Returns the completion time of a completed invocation, and its failure if any.
 * @throws UnreadableValue
 */
export function parseInvocationOutcome(row: InvocationStatusRow): {
  atMs: number;
  failure: Failure | undefined;
} {
  const columns = new ColumnReader(row.id, row);
  const hasFailed = columns.oneOf("completion_result", ["success", "failure"]) === "failure";
  const failure = hasFailed ? columns.failure("completion_failure") : undefined;
  return { atMs: columns.timeMs("completed_at"), failure };
}

function targetOf(
  row: InvocationStatusRow,
  file: ImportFile,
  needsLock?: boolean,
): InvocationTarget {
  const columns = new ColumnReader(row.id, row);
  const type = columns.oneOf("target_service_ty", SERVICE_TYPES);
  const [service, scope] = [columns.get("target_service_name"), row.scope];
  const key = type === "service" ? undefined : columns.get("target_service_key");
  const named = { service, handler: columns.get("target_handler_name"), key };
  const isRun =
    type === "workflow" &&
    row.id ===
      invocationIdOfLookupKey({ kind: "workflow", workflow: service, key: key as string, scope });
  const isExclusive = type === "virtual_object" && (needsLock ?? !isShared(named, file));
  return {
    ...named,
    scope,
    serviceType: type === "virtual_object" ? "virtual-object" : type,
    handlerType: isRun ? "workflow" : isExclusive ? "exclusive" : "shared",
  };
}

function serviceOf({ service }: Named, file: ImportFile): ServiceReply | undefined {
  return file.services.find(({ name }) => name === service);
}

function isShared(named: Named, file: ImportFile): boolean {
  const handlers = serviceOf(named, file)?.handlers;
  return handlers?.find(({ name }) => name === named.handler)?.ty === "Shared";
}

function callerOf(row: InvocationStatusRow, file: ImportFile): InvokedBy {
  const columns = new ColumnReader(row.id, row);
  const kind = columns.oneOf("invoked_by", CALLERS);
  if (kind === "ingress") return { kind };
  if (kind === "subscription")
    return { kind, subscriptionId: columns.get("invoked_by_subscription_id") };
  if (kind === "restart_as_new")
    return { kind: "restart-as-new", invocationId: columns.get("restarted_from") };
  // Restate shows only the name of the calling handler, so infer its service and handler types.
  // Stet uses them only for display.
  const named = columns.parse("invoked_by_target", (text) => {
    const [, service, key, handler] = /^([^/]+)(?:\/(.*))?\/([^/]+)$/s.exec(text) ?? [];
    return service && handler ? { service, key, handler } : undefined;
  });
  const isWorkflow = serviceOf(named, file)?.ty === "Workflow";
  const isPlain = named.key === undefined;
  const target: InvocationTarget = {
    ...named,
    scope: undefined,
    serviceType: isPlain ? "service" : isWorkflow ? "workflow" : "virtual-object",
    handlerType:
      isPlain || isShared(named, file) ? "shared" : isWorkflow ? "workflow" : "exclusive",
  };
  return { kind, invocationId: columns.get("invoked_by_id"), target };
}
