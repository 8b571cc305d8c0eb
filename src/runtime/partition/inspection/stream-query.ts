/** Reads a stream, from the local replica or through a query to the leader. */
import type { Clock, Scheduler } from "#base/clock";
import {
  bool,
  type Codec,
  field,
  message,
  optional,
  repeated,
  string,
  stringEnum,
  uint,
  union,
  variant,
} from "#base/wire-codec";
import type {
  InvocationId,
  StreamAddress,
  StreamExpiry,
  StreamOffset,
  StreamRefusal,
} from "#core/model/index";
import { invocationIdCodec } from "#core/records/model-codec";
import {
  streamAddressCodec,
  streamChunkCodec,
  streamOffsetCodec,
  streamRefusalCase,
} from "#core/records/stream-codec";
import {
  type ChunkPage,
  readPage,
  type StreamReadMode,
  unknownOffsetRefusal,
} from "#core/state-machine/streams/read-page";
import { streamNotFoundRefusal } from "#core/state-machine/streams/stream-edit";
import { isStreamExpired } from "#core/state-machine/streams/stream-rows";
import type { PartitionStore } from "#runtime/partition-store/index";
import { requestAbortedError } from "../leadership/refusals.ts";
import { checkInvocationId } from "../routing/incoming-check.ts";
import { type LeaderQuery, type PartitionQueryRequest, requireLeader } from "./leader-query.ts";

export interface StreamReadRequest {
  readonly id: InvocationId;
  readonly address: StreamAddress;
  /**
   * The offset to read from. Without it, the read begins at the stream's start or current end, as
   * `edge` says.
   */
  readonly offset: StreamOffset | undefined;
  readonly edge: "start" | "now";
  readonly view: StreamReadMode;
  readonly bytesMax: number;
  /** Longest wait for messages if there is nothing to read. */
  readonly waitMs: number;
  /**
   * Identifies the stream that the previous page came from, so that the reader does not continue on
   * a recreated stream with the same name.
   */
  readonly born: number | undefined;
  /**
   * If set, the read starts at the append with this number instead of at `offset`, and skips the
   * check of the offset's hash.
   */
  readonly position?: number | undefined;
}

/** Metadata of a stream that readers receive with each page. */
export interface StreamMetadata extends StreamExpiry {
  readonly contentType: string;
  readonly born: number;
  readonly touchedAtMs: number;
}

/** A page of a stream, with contents as they are stored (possibly encrypted). */
export type StoredStreamPage = ChunkPage & StreamMetadata;

const APPENDS_MAX = 4_096;

const answerCodec: Codec<StoredStreamPage | StreamRefusal> = union<
  StoredStreamPage | StreamRefusal
>({
  page: variant(1, {
    from: field(1, streamOffsetCodec),
    chunks: repeated(2, streamChunkCodec),
    next: field(3, streamOffsetCodec),
    isUpToDate: field(4, bool),
    isAtEnd: field(5, bool),
    contentType: field(6, string),
    born: field(7, uint),
    touchedAtMs: field(8, uint),
    ttlMs: optional(9, uint),
    expiresAtMs: optional(10, uint),
  }),
  refused: streamRefusalCase,
});

export const STREAM_QUERY: LeaderQuery<
  PartitionQueryRequest & StreamReadRequest,
  StoredStreamPage | StreamRefusal
> = {
  service: "partition.stream",
  request: message({
    partitionId: field(1, uint),
    id: field(2, invocationIdCodec),
    address: field(3, streamAddressCodec),
    offset: optional(4, streamOffsetCodec),
    edge: field(5, stringEnum("start", "now")),
    view: field(6, stringEnum("all", "committed")),
    bytesMax: field(7, uint),
    waitMs: field(8, uint),
    born: optional(9, uint),
    position: optional(10, uint),
  }),
  answer: answerCodec,
  async find(request, { processor, node, signal }) {
    checkInvocationId(request.id);
    const { clock, scheduler } = node;
    const read = () => readStream(processor.store, request, { clock, scheduler, signal });
    const leader = requireLeader(processor);
    // A reader that continues a stream can get a page without confirming leadership, since even a
    // stale leader's messages are never retracted. Any other response needs the confirmation.
    if (request.born !== undefined) {
      const answer = await read();
      if (answer.kind === "page") return answer;
    }
    await leader.confirm();
    return await read();
  },
};

export interface StreamReadContext {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly signal: AbortSignal | undefined;
}

/**
 * Reads a page from any replica. Rejects with `REQUEST_ABORTED` if the signal ends a wait, and with
 * `PARTITION_NOT_LEADER` if the replica is closed meanwhile.
 */
export async function readStream(
  store: PartitionStore,
  request: StreamReadRequest,
  world: StreamReadContext,
): Promise<StoredStreamPage | StreamRefusal> {
  const untilMs = world.clock.monotonicMs() + request.waitMs;
  for (let current = request; ;) {
    let answer = readNow(store, current, world.clock);
    let hasChanged = false;
    if (answer instanceof Promise) {
      // A read that waits for the disk may miss an append.
      const unwatch = store.streams.watch(request.id, () => {
        hasChanged = true;
      });
      try {
        answer = await answer;
      } finally {
        unwatch();
      }
    }
    store.reader.requireOpen();
    if (answer.kind !== "page" || answer.chunks.length > 0 || answer.isAtEnd) return answer;
    const leftMs = untilMs - world.clock.monotonicMs();
    if (leftMs <= 0) return answer;
    if (current.offset === undefined || current.born === undefined) {
      current = { ...request, offset: answer.from, born: answer.born };
    }
    if (!hasChanged) await untilChanged(store, { id: request.id, leftMs }, world);
    if (world.signal?.aborted === true) throw requestAbortedError();
  }
}

/** Resolves when a record changes the stream, the time is over, or the signal aborts. */
function untilChanged(
  store: PartitionStore,
  { id, leftMs }: { readonly id: InvocationId; readonly leftMs: number },
  { scheduler, signal }: StreamReadContext,
): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      unwatch();
      timer.cancel();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const unwatch = store.streams.watch(id, end);
    const timer = scheduler.after(leftMs, end);
    signal?.addEventListener("abort", end);
  });
}

function readNow(store: PartitionStore, request: StreamReadRequest, clock: Clock) {
  const { id, address, offset, edge, view, bytesMax, position } = request;
  const query = store.streams.reader<StoredStreamPage | StreamRefusal>(id, (head, fetch) => {
    if (head === undefined || isStreamExpired(head, clock.nowMs()))
      return streamNotFoundRefusal(address);
    const { contentType, born, touchedAtMs, ttlMs, expiresAtMs } = head;
    if (born !== (request.born ?? born)) return unknownOffsetRefusal(head);
    const isKept =
      position !== undefined && position >= head.start.position && position < head.end.position;
    const [chunk] = isKept ? fetch({ from: position, to: position + 1, bytesMax: 1 }) : [];
    const from = position === undefined ? (offset ?? edge) : { position, hash: chunk?.before ?? 0 };
    const page = readPage(head, { from, view, bytesMax, appendsMax: APPENDS_MAX }, fetch);
    if (page.kind !== "page") return page;
    return Object.assign(page, { contentType, born, touchedAtMs, ttlMs, expiresAtMs });
  });
  return store.readStored(query);
}
