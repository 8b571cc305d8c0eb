/** Explains what invocations are doing and why, with the same state and sentence as the console. */
import { urlPath } from "#base/url-path";
import type { InvocationView } from "#core/api-types/views";
import { STATE_WORDS } from "#core/filter-words/index";
import { serviceInstanceKeyOf } from "#core/model/index";
import type { CommandRun } from "../../command.ts";
import type { AdminClient } from "../admin-client.ts";
import { sqlOneOf, whereAll } from "../sql-text.ts";
import type { InvocationRow } from "./invocation-row.ts";
import { fetchInvocationPage } from "./list-page.ts";

/**
 * The number of invocation IDs per list request. The server adds details from the partitions for at
 * most this many rows.
 */
const PAGE = 100;

/** Identifies a virtual object or workflow instance. */
export interface InstanceKey {
  readonly service: string;
  readonly key: string;
  readonly scope?: string | undefined;
}

/** The invocation that holds the lock of a key. */
export interface LockHolder {
  readonly invocation_id: string;
  readonly target: string;
  readonly status: string;
}

/** The state of an invocation and the reason for it, for display. */
export interface StateExplanation {
  /** The state as the console names it. JSON output also has the SQL status. */
  readonly state: string;
  readonly reason: string;
}

/** Returns what each invocation is doing or waiting for, by ID. */
export async function explainInvocations(
  rows: readonly InvocationRow[],
  run: Pick<CommandRun, "client" | "environment" | "note">,
): Promise<ReadonlyMap<string, StateExplanation>> {
  const keys = rows.flatMap((row) => {
    const { status, target_service_name: service, target_service_key: key } = row;
    return status === "pending" && key !== undefined ? [{ service, key }] : [];
  });
  const [known, holders] = await Promise.all([
    fetchStateExplanations(
      rows.map(({ id }) => id),
      run,
    ),
    findLockHolders(keys, run.client),
  ]);
  return new Map(
    rows.map(({ id, status, target_service_name: service, target_service_key: key, scope }) => {
      const { state = displayStateOfSqlStatus(status), reason = "" } = known.get(id) ?? {};
      const holder =
        status === "pending"
          ? holders.get(serviceInstanceKeyOf({ service, key, scope }))
          : undefined;
      // The explanation names the lock's holder only by its target. Append the holder's ID, which
      // commands take as an argument.
      const end = holder && `: ${holder.invocation_id}`;
      return [id, { state, reason: end ? `${reason.replace(/\.$/, "")}${end}` : reason }];
    }),
  );
}

/**
 * Fetches the states of lock holders, and returns a lookup function. It falls back on a holder's
 * SQL status.
 */
export async function fetchLockHolderStateLookup(
  run: Pick<CommandRun, "client" | "environment" | "note">,
  holders: readonly LockHolder[],
): Promise<(holder: LockHolder) => string> {
  const ids = holders.map(({ invocation_id: id }) => id);
  const known = await fetchStateExplanations(ids, run);
  return ({ invocation_id: id, status }) => known.get(id)?.state ?? displayStateOfSqlStatus(status);
}

/** Maps a SQL status to a state. A status that covers several states is returned unchanged. */
export function displayStateOfSqlStatus(status: string): string {
  const [state = status, ...others] = STATE_WORDS.get(status) ?? [];
  return others.length === 0 ? state : status;
}

/** Returns the state and reason of each invocation that still exists, by ID. */
export async function fetchStateExplanations(
  ids: readonly string[],
  run: Pick<CommandRun, "client" | "environment" | "note">,
): Promise<ReadonlyMap<string, StateExplanation>> {
  const [id] = ids;
  if (id !== undefined && ids.length === 1) {
    // Fetch a single invocation by its ID, which unlike a list does not have to wait for the
    // server's SQL index.
    const view = await run.client.find<InvocationView>(urlPath`/stet/invocations/${id}`);
    if (view === undefined) return new Map();
    const { state, sentence } = view;
    return new Map([[id, { state, reason: sentence.map(({ text }) => text).join("") }]]);
  }
  const found = new Map<string, StateExplanation>();
  for (let start = 0; start < ids.length; start += PAGE) {
    const show = `id:${ids.slice(start, start + PAGE).join()}`;
    const { invocations } = await fetchInvocationPage(run, { show, limit: PAGE });
    for (const { id, state, sentence: reason } of invocations) found.set(id, { state, reason });
  }
  return found;
}

/**
 * Returns the holders of keys, indexed by `serviceInstanceKeyOf`. Keys that are not locked are left
 * out.
 */
export async function findLockHolders(
  keys: readonly InstanceKey[],
  client: AdminClient,
): Promise<ReadonlyMap<string, LockHolder>> {
  if (keys.length === 0) return new Map();
  const services = [...new Set(keys.map((each) => each.service))];
  const names = [...new Set(keys.map((each) => each.key))];
  const where = whereAll([sqlOneOf("service_name", services), sqlOneOf("service_key", names)]);
  const locks = await client.rows<Record<"service_name" | "service_key" | "invocation_id", string>>(
    `SELECT service_name, service_key, invocation_id FROM sys_keyed_service_status${where}`,
  );
  if (locks.length === 0) return new Map();
  const ids = locks.map((lock) => lock.invocation_id);
  const holders = await client.rows<{ id: string; target: string; status: string; scope?: string }>(
    `SELECT id, target, status, scope FROM sys_invocation${whereAll([sqlOneOf("id", ids)])}`,
  );
  const byId = new Map(holders.map((holder) => [holder.id, holder]));
  return new Map(
    locks.map((lock) => {
      const {
        target = "another call",
        status = "busy",
        scope,
      } = byId.get(lock.invocation_id) ?? {};
      const { invocation_id, service_name: service, service_key: key } = lock;
      return [serviceInstanceKeyOf({ service, key, scope }), { invocation_id, target, status }];
    }),
  );
}
