/** Builds the call that a schedule makes for one due time, by the same rules as a client's call. */
import { hasCode } from "#core/errors/index";
import { findHeaderValue } from "#core/model/flow/call-template";
import {
  PRIORITY_HEADER,
  type ResolvedScheduleCallee,
  type ScheduleDefinition,
  type ScheduledCallee,
  scheduledCallOf,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { SchemaView } from "#runtime/schema/index";
import { lacksScope } from "#runtime/schema/scope-rule";
import type { Encryption } from "#security/encryption/index";
import { buildRetentionAndFlow } from "./build-call.ts";
import { findScopeLevel } from "./call-flow.ts";
import { findHandler } from "./handler-cache.ts";

export interface ScheduleCalleeDependencies {
  readonly schema: SchemaView;
  /** Decrypts the payload and the headers, which flow control may have to read. */
  readonly encryption?: Encryption | undefined;
  /** The storage format version in which records may be written. */
  readonly format: number;
}

/**
 * Resolves the handler that a schedule calls. Returns undefined if it is not registered, or if the
 * call lacks a key that the service needs, or has one that it does not.
 * @param dueMs the due time of the call, or undefined if the log record starts no call
 */
export function resolveScheduleCallee(
  { schema, encryption, format }: ScheduleCalleeDependencies,
  { name, call }: Pick<ScheduleDefinition, "name" | "call">,
  dueMs: number | undefined,
): ResolvedScheduleCallee | undefined {
  const { key, scope, limitKey } = call;
  const entry = findHandler(schema, call);
  if (entry === undefined) return undefined;
  if ((entry.plainTarget.serviceType === "service") !== (key === undefined)) return undefined;
  const target = { ...entry.plainTarget, key, scope };
  const retention = entry.retentionWithKey;
  const callee = { target, retention, ...(lacksScope(schema, target) && { lacksScope: true }) };
  const read = (timeMs: number) => {
    const hasPriority = findHeaderValue(call.headers, PRIORITY_HEADER) !== undefined;
    if (!entry.flow && !hasPriority && findScopeLevel(entry, scope) === undefined) return {};
    const definition = { name, call: readable(call, encryption) };
    const fired = scheduledCallOf(definition, callee, { dueMs: timeMs, cause: "time" });
    const contents = { ...fired, wayIn: "schedule", limitKey } as const;
    const { flow, problem } = buildRetentionAndFlow(entry, contents, { hasIdempotencyKey: true });
    return { flow, problem };
  };
  // In storage format 5, read the flow-control options even without a due time: any log record may
  // start the schedule's queued calls, with the options that were read last.
  if (!formatAllows(format, "read-firings")) return { ...callee, flow: read(dueMs ?? 0).flow };
  return {
    ...callee,
    isReadPerCall: true,
    readForMs: dueMs,
    ...(dueMs !== undefined && read(dueMs)),
  };
}

function readable(call: ScheduledCallee, encryption: Encryption | undefined): ScheduledCallee {
  if (encryption === undefined) return call;
  const { decryptor } = encryption;
  const headers = call.headers.map((header) => decryptor.header(header));
  try {
    return { ...call, headers, payload: decryptor.value(call.payload) };
  } catch (error) {
    // If the payload cannot be decrypted, pass it on as it is. Templates then find no values in it,
    // which fails only this call and not the partition.
    if (hasCode(error, "SEALED_DATA_DAMAGED")) return { ...call, headers };
    throw error;
  }
}
