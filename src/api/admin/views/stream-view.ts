/** Lists and describes streams. Runs on the leader of their partition. */
import type { ListedStream, StreamDetails } from "#core/api-types/streams";
import {
  formatOffset,
  formatRfc3339,
  formatStreamAddress,
  type InvocationId,
  type StreamOffset,
} from "#core/model/index";
import {
  isStreamExpired,
  type StreamHead,
  stateOfStream,
  streamExpiresAtMs,
} from "#core/state-machine/streams/stream-rows";
import type { InspectedPartition } from "#runtime/partition/index";
import { seesStream } from "#security/permissions/stream-visibility";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";

export interface StreamPageQuery {
  /** Only streams whose name starts with this prefix are listed. */
  readonly prefix: string;
  /** If undefined, streams of all scopes and streams without a scope are listed. */
  readonly scope: string | undefined;
  readonly after: InvocationId | undefined;
  readonly limit: number;
  /** The access restrictions of the client's token. */
  readonly limits: TokenRestrictions | undefined;
}

export interface StreamPageResponse {
  readonly streams: readonly ListedStream[];
  /** The last stream that was scanned. Left out at the end of the partition. */
  readonly next?: InvocationId | undefined;
}

interface Now {
  readonly nowMs: number;
}

/**
 * Maximum work for one page of the stream list. Each scanned stream counts as one unit, plus more
 * if its metadata row has long lists.
 */
const WORK_UNITS_MAX = 5_000;
const ITEMS_PER_WORK_UNIT = 10;
const WAITING_SHOWN = 20;

export async function listStreams(
  partition: Pick<InspectedPartition, "tables">,
  { prefix, scope, after, limit, limits }: StreamPageQuery,
  { nowMs }: Now,
): Promise<StreamPageResponse> {
  const tables = await partition.tables();
  const streams: ListedStream[] = [];
  let [workUnits, next] = [0, after];
  for await (const [id, head] of tables.streams({ scope, after })) {
    if (streams.length >= limit || workUnits >= WORK_UNITS_MAX) return { streams, next };
    next = id;
    const items = head.producers.length + head.discarded.length + head.waiting.length;
    workUnits += 1 + items / ITEMS_PER_WORK_UNIT;
    const isWanted = head.name.startsWith(prefix) && (scope ?? head.scope) === head.scope;
    if (isWanted && !isStreamExpired(head, nowMs) && seesStream(limits, head)) {
      streams.push(listedStream(head));
    }
  }
  return { streams };
}

function listedStream(head: StreamHead): ListedStream {
  const { scope = null, name, start, end } = head;
  return {
    stream: formatStreamAddress(head),
    scope,
    name,
    content_type: head.contentType,
    state: stateOfStream(head),
    messages: end.count - start.count,
    bytes: end.bytes - start.bytes,
    waiting: head.waiting.length,
    created_at: formatRfc3339(head.createdAtMs),
    used_at: formatRfc3339(head.touchedAtMs),
    expires_at: formatRfc3339(streamExpiresAtMs(head)),
  };
}

/** Returns the details of a stream, or undefined if there is no such stream. */
export async function viewStream(
  partition: InspectedPartition,
  { id }: { readonly id: InvocationId },
  { nowMs }: Now,
): Promise<StreamDetails | undefined> {
  const head = await partition.read((state) => state.streams.head(id));
  if (head === undefined || isStreamExpired(head, nowMs)) return undefined;
  const { writer, owner, waiting } = head;
  const waiters = new Set(waiting.map(({ invocationId }) => invocationId));
  return {
    ...listedStream(head),
    first_offset: formatOffset(head.start),
    next_offset: formatOffset(head.end),
    ttl_ms: head.ttlMs ?? null,
    max_bytes: head.keptBytes ?? null,
    writer:
      writer === undefined
        ? null
        : { invocation: writer.caller.invocationId, draft_messages: writer.draft?.count ?? null },
    closes_with: owner?.invocationId ?? null,
    waiting_invocations: [...waiters].slice(0, WAITING_SHOWN),
  };
}

export interface LastAppendsQuery {
  readonly id: InvocationId;
  readonly count: number;
}

/**
 * Returns the offset before the last `count` appends, or undefined if the stream has no earlier
 * appends.
 */
export async function findOffsetOfLastAppends(
  partition: InspectedPartition,
  { id, count }: LastAppendsQuery,
): Promise<StreamOffset | undefined> {
  const head = await partition.read((state) => state.streams.head(id));
  if (head === undefined || head.end.position - count <= head.start.position) return undefined;
  if (count === 0) return { position: head.end.position, hash: head.end.hash };
  const from = head.end.position - count;
  const tables = await partition.tables();
  for await (const [position, { before }] of tables.streamAppends(id, from, from + 1)) {
    return { position, hash: before };
  }
  return undefined;
}
