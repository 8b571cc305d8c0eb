/** Turns a row of Restate's `sys_invocation_status` into what Stet stores. */
import { parseDurationMs } from "#base/duration";
import type { ServiceReply } from "#core/api-types/registry";
import {
  type DeploymentId,
  type Failure,
  failureOf,
  type InvocationId,
  type InvocationTarget,
  type InvokedBy,
  TIME_MS_MAX,
} from "#core/model/index";
import type { ImportedInvocation } from "#core/state-machine/imported-rows";
import { invocationIdOf } from "#runtime/calls/call-subject";
import type { ImportFile } from "./import-file.ts";

export interface StatusRow {
  readonly id: InvocationId;
  readonly status: string;
  readonly service: string;
  readonly key?: string;
  readonly handler: string;
  readonly ty: "service" | "virtual_object" | "workflow";
  readonly scope?: string;
  readonly limit_key?: string;
  readonly idempotency_key?: string;
  readonly invoked_by_id?: InvocationId;
  readonly invoked_by_target?: string;
  readonly subscription?: string;
  readonly restarted_from?: InvocationId;
  readonly deployment?: DeploymentId;
  readonly protocol?: number;
  readonly journal_size?: number;
  readonly created_at: string;
  readonly scheduled_start_at?: string;
  readonly running_at?: string;
  readonly completed_at?: string;
  readonly completion_retention?: string;
  readonly journal_retention?: string;
  readonly completion_failure?: string;
  readonly future?: string;
}

/** Restate 1.8.1 fills `scheduled_start_at` only if the query also selects `scheduled_at`. */
export const SELECT_STATUS = `SELECT id, status, target_service_name AS service,
  target_service_key AS key, target_handler_name AS handler, target_service_ty AS ty, scope,
  limit_key, idempotency_key, invoked_by_id, invoked_by_target, restarted_from, journal_size,
  invoked_by_subscription_id AS subscription, pinned_deployment_id AS deployment,
  pinned_service_protocol_version AS protocol, created_at, scheduled_at, scheduled_start_at,
  running_at, completed_at, completion_retention, journal_retention, completion_failure,
  suspended_waiting_future_json AS future FROM sys_invocation_status`;

type Named = Pick<StatusRow, "service" | "handler"> & {
  readonly key?: string | undefined;
  readonly scope?: string | undefined;
};

/** @param needsLock known for unfinished invocations; for others, the registry decides */
export function invocationOf(
  row: StatusRow,
  file: ImportFile,
  needsLock?: boolean,
): Omit<ImportedInvocation, "entries" | "stage"> {
  const { id, deployment: deploymentId, protocol: protocolVersion = 0 } = row;
  const isRun = row.ty === "workflow" && id === runIdOf(row);
  const isExclusive = row.ty === "virtual_object" && (needsLock ?? !isShared(row, file));
  const { service, handler, key, scope } = row;
  const target: InvocationTarget = {
    ...{ service, handler, key, scope },
    serviceType: row.ty === "virtual_object" ? "virtual-object" : row.ty,
    handlerType: isRun ? "workflow" : isExclusive ? "exclusive" : "shared",
  };
  const metadata = {
    target,
    idempotencyKey: row.idempotency_key,
    limitKey: row.limit_key || undefined,
    retention: {
      completionMs: durationOf(row.completion_retention),
      journalMs: durationOf(row.journal_retention),
    },
    invokedBy: callerOf(row, file),
    createdAtMs: timeOf(row.created_at),
    executionTimeMs: row.scheduled_start_at ? timeOf(row.scheduled_start_at) : undefined,
    randomSeed: undefined,
  };
  const pin = deploymentId && { deploymentId, protocolVersion };
  const runningAtMs = timeOf(row.running_at ?? row.created_at);
  return { kind: "invocation", id, metadata, pin, runningAtMs };
}

function runIdOf({ service: workflow, key = "", scope }: Named): InvocationId {
  return invocationIdOf({ kind: "workflow", workflow, key, scope });
}

function serviceOf({ service }: Named, file: ImportFile): ServiceReply | undefined {
  return file.services.find(({ name }) => name === service);
}

function isShared(named: Named, file: ImportFile): boolean {
  const handlers = serviceOf(named, file)?.handlers;
  return handlers?.find(({ name }) => name === named.handler)?.ty === "Shared";
}

function callerOf(row: StatusRow, file: ImportFile): InvokedBy {
  const { invoked_by_id: invocationId, subscription, restarted_from: restarted } = row;
  if (restarted !== undefined) return { kind: "restart-as-new", invocationId: restarted };
  if (subscription !== undefined) return { kind: "subscription", subscriptionId: subscription };
  if (invocationId === undefined) return { kind: "ingress" };
  // Restate shows only the caller's name, and Stet keeps it only to show it.
  const [service = "", ...rest] = (row.invoked_by_target ?? "").split("/");
  const handler = rest.pop() ?? "";
  const named = { service, handler, key: rest.length > 0 ? rest.join("/") : undefined };
  const isWorkflow = serviceOf(named, file)?.ty === "Workflow";
  const isPlain = named.key === undefined;
  const target: InvocationTarget = {
    ...named,
    scope: undefined,
    serviceType: isPlain ? "service" : isWorkflow ? "workflow" : "virtual-object",
    handlerType:
      isPlain || isShared(named, file) ? "shared" : isWorkflow ? "workflow" : "exclusive",
  };
  return { kind: "service", invocationId, target };
}

/** Reads `[409] killed` or `[500 Internal] message`. */
export function failureIn(text: string): Failure {
  const [head = "", code = 500] = /^\[(\d+)[^\]]*\] ?/.exec(text) ?? [];
  return failureOf(Number(code), text.slice(head.length));
}

/** Restate prints years after 9999 with a plus sign. */
export function timeOf(text: string): number {
  return text.startsWith("+") ? TIME_MS_MAX : Date.parse(text);
}

function durationOf(text = "P0D"): number {
  return Math.min(Math.round(parseDurationMs(text)), TIME_MS_MAX);
}
