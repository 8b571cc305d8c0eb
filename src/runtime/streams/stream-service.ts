import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { hasCode, ServerError } from "#core/errors/index";
import {
  type AddressedStreamWrite,
  encodeResetMessage,
  type InvocationId,
  isTextStream,
  type StreamAddress,
  type StreamBounds,
  type StreamMessages,
  type StreamOffset,
  type StreamOutcome,
  type StreamRefusal,
  type StreamWrite,
  streamBytesOf,
  streamIdOf,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { ChunkPage, StreamReadMode } from "#core/state-machine/streams/read-page";
import { needsTtlRefresh } from "#core/state-machine/streams/stream-rows";
import { isStoreFailure } from "#engine";
import type { PartitionHost } from "#runtime/partition/index";
import {
  readStream,
  STREAM_QUERY,
  type StoredStreamPage,
  type StreamMetadata,
  type StreamReadRequest,
} from "#runtime/partition/inspection/stream-query";
import { clusterPausedError } from "#runtime/partition/leadership/refusals";
import type { Encryption } from "#security/encryption/index";
import { StreamBatchPacer } from "./batch-pace.ts";
import { findStreamNameUpgradeProblem } from "./early-names.ts";
import {
  isUtf8ContinuationByte,
  PARTIAL_UTF8_BYTES_MAX,
  trailingPartialUtf8,
} from "./split-character.ts";
import { StreamWriteQueue } from "./write-queue.ts";

/** A node that is cut off keeps its lead for longer, so no later attempt has begun by then. */
const BEGIN_ANSWER_MS_MAX = 1_000;
/** This changes nothing, and is refused unless its draft is open. */
const EMPTY_APPEND = {
  kind: "append",
  contentType: "",
  messages: undefined,
  closes: false,
  order: undefined,
  producer: undefined,
} as const;

export interface StreamReadOptions {
  readonly address: StreamAddress;
  readonly from: StreamOffset | "start" | "now";
  readonly view: StreamReadMode;
  /** The page ends with the append that reaches this size. */
  readonly bytesMax: number;
  /** The longest time to wait for data if there is nothing to read. */
  readonly waitMs: number;
  /**
   * Identifies the incarnation of the stream that the reader has followed so far, as the previous
   * page gave it. If it is set, this node's replica may serve the read, although it can lag behind
   * the leader.
   */
  readonly born?: number | undefined;
  /** If true, the read does not extend the stream's TTL. */
  readonly isQuiet?: boolean | undefined;
}

/** An append or a reset, in the form that readers receive. */
export interface StreamPageChunk extends StreamMessages {
  /**
   * The hash in the stream offset that follows this append. An offset is a position and a hash; in
   * the view `all`, positions count up from the page's `from`.
   */
  readonly after: number;
  /** Set only for a reset: the number of messages that readers must discard. */
  readonly drop?: number | undefined;
}

export interface StreamPage extends Omit<ChunkPage, "chunks">, StreamMetadata {
  readonly chunks: readonly StreamPageChunk[];
  /**
   * If a text page starts in the middle of a character, the bytes of that character from earlier
   * appends.
   */
  readonly lead?: Uint8Array | undefined;
}

export interface StreamServiceOptions {
  readonly host: Pick<PartitionHost, "request" | "partitionOf" | "processor" | "ask">;
  readonly bounds: StreamBounds;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  defer(run: () => void): void;
  format(): number;
  encryption(): Encryption | undefined;
  /**
   * Whether the cluster is paused and no service has been resumed. Writes are allowed once a
   * service is resumed, since its steps may have to write.
   */
  isHeld?(): boolean;
}

/** The most writes that may be queued or in flight on one node. */
const WAITING_WRITES_MAX = 50_000;
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
const IDS_MAX = 20_000;

/**
 * Writes and reads streams from any node. If the stream itself refuses a request, the refusal is
 * returned as a result. Writes and reads reject with `ServerError` if there is no leader or the
 * node is overloaded. A write also rejects in a paused cluster, and a read if the scope's key is
 * destroyed.
 */
export class StreamService {
  readonly #options: StreamServiceOptions;
  readonly #pacer: StreamBatchPacer;
  readonly #writeQueues = new Map<number, StreamWriteQueue>();
  readonly #ids = new Map<string, InvocationId>();
  readonly #touching = new Map<InvocationId, Promise<unknown>>();
  #sender: string | undefined;
  #waitingCount = 0;
  #waitingBytes = 0;

  constructor(options: StreamServiceOptions) {
    this.#options = options;
    this.#pacer = new StreamBatchPacer(options);
  }

  /** Resolves when the write is durable. Writes through the same node keep their order. */
  async write(address: StreamAddress, write: StreamWrite): Promise<StreamOutcome> {
    this.#requireFormat();
    const problem = findStreamNameUpgradeProblem(address, this.#options.format());
    if (problem !== undefined) throw new ServerError("UPGRADE_UNFINISHED", problem);
    if (write.kind !== "delete" && this.#options.isHeld?.() === true) {
      throw clusterPausedError(this.#options.host.partitionOf(this.#idOf(address)), undefined);
    }
    const bytes = streamBytesOf(write);
    const isFull = this.#waitingCount >= WAITING_WRITES_MAX;
    if (isFull || (this.#waitingCount > 0 && this.#waitingBytes + bytes > WAITING_BYTES_MAX)) {
      const bound = `${WAITING_WRITES_MAX} appends or ${WAITING_BYTES_MAX} bytes`;
      throw new ServerError("TOO_MANY_REQUESTS", `At most ${bound} can wait for the log of a node`);
    }
    const id = this.#idOf(address);
    this.#pacer.noteWrite(id);
    this.#waitingCount++;
    this.#waitingBytes += bytes;
    try {
      return await this.#writeQueueOf(id).write({ id, address, write });
    } finally {
      this.#pacer.noteConfirmed(id);
      this.#waitingCount--;
      this.#waitingBytes -= bytes;
    }
  }

  /** Begins a draft. A success without one means that a later attempt has begun its own. */
  async begin(address: StreamAddress, writer: string, attemptMs?: number): Promise<StreamOutcome> {
    const { clock, format } = this.#options;
    const isOrdered = formatAllows(format(), "ordered-drafts");
    let askedMs = clock.monotonicMs();
    const begun = await this.write(address, {
      kind: "begin",
      writer,
      ...(isOrdered && { attemptMs }),
    });
    if (begun.kind !== "done" || begun.draft === undefined) return begun;
    // A node that was cut off gets the remembered answer, though a later attempt may run by now.
    // The same holds for a confirmation. Its bound doubles, so that a slow cluster gets through.
    for (let boundMs = BEGIN_ANSWER_MS_MAX; clock.monotonicMs() - askedMs > boundMs; boundMs *= 2) {
      askedMs = clock.monotonicMs();
      const { kind } = await this.write(address, { ...EMPTY_APPEND, draft: begun.draft });
      if (kind !== "done") return { ...begun, draft: undefined };
    }
    return begun;
  }

  /** Reads a page of a stream. Rejects with `REQUEST_ABORTED` if `signal` aborts a wait. */
  async read(
    request: StreamReadOptions,
    signal?: AbortSignal,
  ): Promise<StreamPage | StreamRefusal> {
    this.#requireFormat();
    const { address, from, view, bytesMax, waitMs, born } = request;
    const isEdge = typeof from === "string";
    const [offset, edge] = isEdge ? [undefined, from] : [from, "start" as const];
    const id = this.#idOf(address);
    const stored = { id, address, offset, edge, view, bytesMax, waitMs, born };
    const page = await this.#find(stored, signal);
    const encryption = this.#options.encryption();
    encryption?.requireKey(address.scope);
    if (page.kind !== "page") return page;
    if (request.isQuiet !== true && needsTtlRefresh(page, this.#options.clock.nowMs())) {
      await this.#touch(id, address);
    }
    const clear = readable(page, encryption);
    const isSplit =
      isUtf8ContinuationByte(clear.chunks[0]?.data[0]) && isTextStream(page.contentType);
    return isSplit ? { ...clear, lead: await this.#findLead(stored, page) } : clear;
  }

  /**
   * Reads backwards to the append in which a page's first character begins, and returns the
   * character's earlier bytes.
   */
  async #findLead(read: StreamReadRequest, { from, born }: StoredStreamPage): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    const first = Math.max(0, from.position - PARTIAL_UTF8_BYTES_MAX);
    for (let position = from.position - 1; position >= first; position--) {
      const page = await this.#find({ ...read, position, born, bytesMax: 1, waitMs: 0 }, undefined);
      const [chunk] = page.kind === "page" ? readable(page, this.#options.encryption()).chunks : [];
      if (chunk === undefined) break;
      parts.unshift(chunk.data);
      if (!chunk.data.subarray(-PARTIAL_UTF8_BYTES_MAX).every(isUtf8ContinuationByte)) break;
    }
    return trailingPartialUtf8(parts);
  }

  partitionOf(address: StreamAddress): number {
    return this.#options.host.partitionOf(this.#idOf(address));
  }

  async #find(read: StreamReadRequest, signal: AbortSignal | undefined) {
    const { host, clock, scheduler } = this.#options;
    const partitionId = host.partitionOf(read.id);
    const replica = read.born === undefined ? undefined : host.processor(partitionId);
    if (replica === undefined || replica.isQuarantined) {
      return host.ask(STREAM_QUERY, { partitionId, ...read }, signal);
    }
    const startedAtMs = clock.monotonicMs();
    try {
      const page = await readStream(replica.store, read, { clock, scheduler, signal });
      if (page.kind === "page" && (page.chunks.length > 0 || page.isAtEnd)) return page;
    } catch (error) {
      if (!hasCode(error, "PARTITION_NOT_LEADER") && !isStoreFailure(error)) throw error;
    }
    // Ask the leader. The local replica may be stale, disconnected or gone, so it cannot confirm
    // that there is nothing to read.
    const waitMs = Math.max(0, Math.floor(read.waitMs - (clock.monotonicMs() - startedAtMs)));
    return host.ask(STREAM_QUERY, { partitionId, ...read, waitMs }, signal);
  }

  /**
   * Extends the stream's TTL. Errors are ignored, so that the reader gets its page even if the log
   * cannot take the write.
   */
  #touch(id: InvocationId, address: StreamAddress): Promise<unknown> {
    const forget = () => this.#touching.delete(id);
    const touching =
      this.#touching.get(id) ?? this.write(address, { kind: "touch" }).then(forget, forget);
    this.#touching.set(id, touching);
    return touching;
  }

  #writeQueueOf(id: InvocationId): StreamWriteQueue {
    const partitionId = this.#options.host.partitionOf(id);
    let queue = this.#writeQueues.get(partitionId);
    if (queue === undefined) {
      const send = (number: number, writes: readonly AddressedStreamWrite[]) =>
        this.#send(id, number, writes);
      queue = new StreamWriteQueue({ defer: this.#pacer.schedule, send });
      this.#writeQueues.set(partitionId, queue);
    }
    return queue;
  }

  async #send(id: InvocationId, number: number, writes: readonly AddressedStreamWrite[]) {
    const { host, bounds, random } = this.#options;
    this.#sender ??= Buffer.from(random.nextBytes(9)).toString("base64url");
    const batch = { kind: "write-streams", sender: this.#sender, number, bounds, writes } as const;
    const reply = await host.request(id, batch);
    return reply.kind === "streams-written" ? reply.outcomes : [];
  }

  /**
   * Returns the id of a stream. Ids are cached, since computing one costs as much as the rest of an
   * append.
   */
  #idOf(address: StreamAddress): InvocationId {
    const name = `${address.scope ?? ""}/${address.name}`;
    let id = this.#ids.get(name);
    if (id === undefined) {
      if (this.#ids.size >= IDS_MAX) this.#ids.clear();
      id = streamIdOf(address);
      this.#ids.set(name, id);
    }
    return id;
  }

  #requireFormat(): void {
    if (formatAllows(this.#options.format(), "streams")) return;
    const text = 'Streams can be used after "stet cluster finish-upgrade"';
    throw new ServerError("UPGRADE_UNFINISHED", text);
  }
}

/**
 * Converts a stored page to the form that readers receive: decrypted, and with resets as messages.
 *
 * @throws ServerError `KEY_DESTROYED`, `SEALED_DATA_DAMAGED`
 */
function readable(page: StoredStreamPage, encryption: Encryption | undefined): StreamPage {
  if (encryption === undefined && page.chunks.every(({ drop }) => drop === undefined)) return page;
  const chunks = page.chunks.map(({ data: stored, count, after, drop }) => {
    const data = encryption?.decryptor.requireValue(stored) ?? stored;
    return { data: drop === undefined ? data : encodeResetMessage(drop, data), count, after, drop };
  });
  return { ...page, chunks };
}
