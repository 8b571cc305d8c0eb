import type { Operation } from "#base/operation";
import { hideSignedTokens } from "#core/model/index";
import type { Identity } from "#security/auth/identity";
import { type PrintedFacts, TEXT_LENGTH_MAX } from "./facts.ts";

/** A request of which the audit log says how it ended. */
export interface AuditEvent extends PrintedFacts {
  /** Undefined if they did not prove who they are. */
  readonly identity: Pick<Identity, "name" | "proof" | "roles"> | undefined;
  readonly operation: Pick<Operation, "port" | "name" | "access">;
  /** IP address; undefined for a Unix socket of the node. */
  readonly address: string | undefined;
  readonly isDryRun?: boolean | undefined;
  readonly requestId?: string | undefined;
}

/** How a request ended. */
export interface AuditOutcome {
  /** `refused`: the authorizer did not let it in. `unknown`: it has not ended yet. */
  readonly result: "done" | "refused" | "failed" | "unknown";
  readonly error?: string | undefined;
  /** Such requests that ended like this within a moment; 1 if left out. */
  readonly count?: number | undefined;
}

/** The first members of an entry, before its result is known. */
export function eventText(event: AuditEvent, timeMs: number, node: number): string {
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

/** What a cluster was restored from. Restores of early releases have left less. */
export interface Restore {
  /** Such as `backup nightly`. */
  readonly source: string;
  readonly place: string | undefined;
  /** In ISO 8601: no entry of the cluster before is later. */
  readonly moment: string | undefined;
  /** The fingerprint of the cluster before. */
  readonly cluster: string | undefined;
}

/** The members of the entry for a restore. Lists and SQL show its target. */
export function restoreText(restore: Restore, timeMs: number, node: number): string {
  const { source, place, moment, cluster } = restore;
  const parts = [cluster && `of cluster ${cluster}`, moment && `as of ${moment}`];
  return membersOf({
    time: new Date(timeMs).toISOString(),
    node,
    port: "node",
    operation: "restore_cluster",
    access: "change",
    identity: "the cluster",
    target: [source, ...parts, place && `from ${place}`].filter(Boolean).join(" "),
    restored_place: place,
    restored_moment: moment,
    restored_cluster: cluster,
    result: "done",
  });
}

/** The members of the entry for a change that the cluster has made by itself. */
export function decisionText(
  operation: string,
  facts: PrintedFacts,
  timeMs: number,
  node: number,
): string {
  const time = new Date(timeMs).toISOString();
  const change = { port: "node", operation, access: "change", identity: "the cluster" };
  return membersOf({ time, node, ...change, ...facts, result: "done" });
}

export function outcomeText({ result, error, count }: AuditOutcome): string {
  return membersOf({ result, error, count: count === 1 ? undefined : count });
}

/** With the separators of lines and paragraphs, at which checks of earlier releases would stop. */
const CONTROLS = /[\u007F-\u009F\u2028\u2029]/g;

function escapeControl(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

function membersOf(values: Readonly<Record<string, unknown>>): string {
  // Details have their own bounds.
  const members = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === "string" && value.length > TEXT_LENGTH_MAX
      ? `${value.slice(0, TEXT_LENGTH_MAX)}…`
      : value,
  ]);
  const text = hideSignedTokens(JSON.stringify(Object.fromEntries(members)));
  // Terminals would escape the rest of the controls when they print the line, which has a hash.
  return text.slice(1, -1).replace(CONTROLS, escapeControl);
}
