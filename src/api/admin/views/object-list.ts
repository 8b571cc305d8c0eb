/** Lists the objects of a service in one partition, page by page. */

import { decodeJson, encodeJson } from "#base/json-bytes";
import type { ListedObject } from "#core/api-types/views";
import { splitServiceInstanceKey } from "#core/model/index";
import type { InspectedPartition, InspectorClient } from "#runtime/partition/index";
import {
  allowedScopes,
  isWithinRestrictions,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import type { InspectorContext } from "./invocation-view.ts";
import type { KeyQueueCache } from "./key-queue.ts";

export interface ObjectPageQuery {
  readonly service: string;
  /** Only objects whose key starts with this prefix are listed. */
  readonly prefix: string;
  /** If null, objects of all scopes and objects without a scope are listed. */
  readonly scope: string | null;
  /**
   * The paging cursor: the last object that the previous page scanned, as returned in its `next`.
   * Null for the first page.
   */
  readonly after: string | null;
  readonly limit: number;
  /** The access restrictions of the client's token. */
  readonly limits?: TokenRestrictions | undefined;
}

export interface ObjectPageResponse {
  readonly objects: readonly ListedObject[];
  /** Cursor of the next page, or null at the end of the partition. */
  readonly next: string | null;
  /**
   * True if `next` names an object that the client's token may not see. It must then not be sent to
   * the client.
   */
  readonly isNextOutside?: boolean;
}

type Tables = Awaited<ReturnType<InspectedPartition["tables"]>>;

/** Maximum objects scanned for one response. Most may belong to other services. */
const SCANNED_MAX = 20_000;
/** Maximum bytes of state scanned for one response. */
const STATE_BYTES_MAX = 16 * 1024 * 1024;

export async function listObjects(
  partition: InspectedPartition,
  { service, prefix, scope, after, limit, limits }: ObjectPageQuery,
  { queues }: InspectorContext,
): Promise<ObjectPageResponse> {
  const tables = await partition.tables();
  const objects: ListedObject[] = [];
  let bytes = 0;
  let scanned = 0;
  let last = after;
  const scopes = scope === null ? allowedScopes(limits) : [scope];
  for await (const instance of tables.instances(after ?? undefined, scopes)) {
    if (objects.length >= limit || bytes > STATE_BYTES_MAX || scanned++ >= SCANNED_MAX) {
      return { objects, next: last };
    }
    last = instance;
    const named = splitServiceInstanceKey(instance);
    if (named.service !== service || !named.key.startsWith(prefix)) continue;
    if ((scope !== null && named.scope !== scope) || !isWithinRestrictions(limits, named)) continue;
    const object = await lineOf(partition, instance, { queues, tables });
    if (object !== undefined) objects.push(object);
    bytes += object?.state_bytes ?? 0;
  }
  return { objects, next: null };
}

/**
 * Queries a partition's leader for the objects that a restricted token may see. This also works
 * with a leader of an earlier version.
 */
export async function listPermittedObjects(
  inspection: InspectorClient,
  call: Parameters<InspectorClient["inspect"]>[0],
  limits: TokenRestrictions,
): Promise<Uint8Array | undefined> {
  const query = { ...(call.request as ObjectPageQuery), limits };
  const answer = await inspection.inspect({ ...call, request: query });
  if (answer === undefined) return undefined;
  const { objects, next } = decodeJson<ObjectPageResponse>(answer);
  const { service } = query;
  // Filter again here, because leaders of earlier versions ignore the token's restrictions.
  const shown = objects.filter(({ key, scope }) =>
    isWithinRestrictions(limits, { service, key, scope: scope ?? undefined }),
  );
  const isNextOutside =
    next !== null && !isWithinRestrictions(limits, splitServiceInstanceKey(next));
  return encodeJson({ objects: shown, next, isNextOutside } satisfies ObjectPageResponse);
}

/**
 * Returns an object's list row, or undefined if the object no longer exists. Its state is streamed,
 * since it may be very large.
 */
async function lineOf(
  partition: InspectedPartition,
  instance: string,
  { queues, tables }: { readonly queues: KeyQueueCache; readonly tables: Tables },
): Promise<ListedObject | undefined> {
  const { length: waiting } = await queues.read(partition, instance);
  const holder = (await partition.read((state) => state.objects.lock(instance))) ?? null;
  let [count, bytes] = [0, 0];
  for await (const { key, value } of tables.state(instance)) {
    count++;
    bytes += key.length + value.length;
  }
  if (count === 0 && holder === null && (await isEmpty(tables.promises(instance))))
    return undefined;
  const { key, scope = null } = splitServiceInstanceKey(instance);
  return { key, scope, state_keys: count, state_bytes: bytes, holder, waiting };
}

async function isEmpty(rows: AsyncIterable<unknown>): Promise<boolean> {
  for await (const _row of rows) return false;
  return true;
}
