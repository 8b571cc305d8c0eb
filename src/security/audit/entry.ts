import type { Operation } from "#base/operation";
import { hideSignedTokens } from "#core/model/index";
import type { Identity } from "#security/auth/identity";
import { AUDIT_TEXT_LENGTH_MAX, type PrintedAuditFields } from "./audit-fields.ts";

/** A request that the audit log records. */
export interface AuditEvent extends PrintedAuditFields {
  /** Undefined if the caller is not authenticated. */
  readonly identity: Pick<Identity, "name" | "proof" | "roles"> | undefined;
  readonly operation: Pick<Operation, "port" | "name" | "access">;
  /** The client's IP address, or undefined for a Unix socket of the node. */
  readonly address: string | undefined;
  readonly isDryRun?: boolean | undefined;
  readonly requestId?: string | undefined;
}

/** The outcome of a request. */
export interface AuditOutcome {
  /**
   * `refused` means that the request was not authorized, and `unknown` that it has not ended yet.
   */
  readonly result: "done" | "refused" | "failed" | "unknown";
  readonly error?: string | undefined;
  /** The number of identical requests that this entry stands for. Defaults to 1. */
  readonly count?: number | undefined;
}

/**
 * Returns the first JSON members of an audit entry, which do not depend on the request's outcome.
 * The text has no enclosing braces.
 */
export function auditEventJson(event: AuditEvent, timeMs: number, node: number): string {
  const { identity, operation, address, target, details, isDryRun, requestId } = event;
  return membersOf({
    time: new Date(timeMs).toISOString(),
    node,
    port: operation.port,
    operation: operation.name,
    access: operation.access,
    identity: identity?.name,
    proof: identity?.proof,
    roles: identity?.roles.join(" "),
    address,
    target,
    details,
    dry_run: isDryRun || undefined,
    request_id: requestId,
  });
}

/** The source of a cluster's restore. Restores by early versions recorded fewer of these fields. */
export interface AuditedRestore {
  /** The name of the source, such as `backup nightly`. */
  readonly source: string;
  readonly location: string | undefined;
  /** The restored moment, in ISO 8601. No entry from the previous cluster is later. */
  readonly moment: string | undefined;
  /** The fingerprint of the previous cluster. */
  readonly cluster: string | undefined;
}

/**
 * Returns the JSON members of the audit entry for a cluster restore. The member `target` holds a
 * summary of the restore, since lists and SQL show it.
 */
export function auditRestoreJson(restore: AuditedRestore, timeMs: number, node: number): string {
  const { source, location, moment, cluster } = restore;
  const parts = [cluster && `of cluster ${cluster}`, moment && `as of ${moment}`];
  return membersOf({
    time: new Date(timeMs).toISOString(),
    node,
    port: "node",
    operation: "restore_cluster",
    access: "change",
    identity: "the cluster",
    target: [source, ...parts, location && `from ${location}`].filter(Boolean).join(" "),
    restored_place: location,
    restored_moment: moment,
    restored_cluster: cluster,
    result: "done",
  });
}

/** Returns the JSON members of the entry for a change that the cluster made by itself. */
export function auditDecisionJson(
  operation: string,
  fields: PrintedAuditFields,
  timeMs: number,
  node: number,
): string {
  const time = new Date(timeMs).toISOString();
  const change = { port: "node", operation, access: "change", identity: "the cluster" };
  return membersOf({ time, node, ...change, ...fields, result: "done" });
}

export function auditOutcomeJson({ result, error, count }: AuditOutcome): string {
  return membersOf({ result, error, count: count === 1 ? undefined : count });
}

/**
 * Characters to escape in an audit entry: the control characters that JSON leaves unescaped, and
 * the line and paragraph separators, which break verification in earlier versions.
 */
const CONTROLS = /[\u007F-\u009F\u2028\u2029]/g;

function escapeControl(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

function membersOf(values: Readonly<Record<string, unknown>>): string {
  // Only strings are truncated here. Details have their own size limits.
  const members = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === "string" && value.length > AUDIT_TEXT_LENGTH_MAX
      ? `${value.slice(0, AUDIT_TEXT_LENGTH_MAX)}…`
      : value,
  ]);
  const text = hideSignedTokens(JSON.stringify(Object.fromEntries(members)));
  // Escape the remaining control characters now. If a terminal escaped them when printing, the line
  // would no longer match its hash.
  return text.slice(1, -1).replace(CONTROLS, escapeControl);
}
