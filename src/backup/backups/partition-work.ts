/**
 * The work that a node does on its replicas when the backup controller requests it: marking cuts,
 * and writing records and images.
 */

import { sleep } from "#async/sleep";
import { decodeJson, encodeJson } from "#base/json-bytes";
import { ServerError } from "#core/errors/index";
import { readLogBlocks } from "#runtime/partition/backup/read-log";
import { notLeaderError } from "#runtime/partition/inspection/leader-query";
import type { PartitionProcessor } from "#runtime/partition/processor";
import type { PartitionImage } from "#runtime/partition-store/index";
import { type BackupPart, CATALOG_KEY, partsPrefix } from "./backup-format.ts";
import type { BackupNodeContext } from "./backup-host.ts";
import { BackupThrottle, type NodeLoadSample } from "./backup-pace.ts";
import { readCatalog } from "./catalog.ts";
import { recordsContinueFromCut } from "./cut-marks.ts";
import { PartitionLeaderRpc } from "./leader-call.ts";
import { createPartSplitter } from "./part-bounds.ts";
import { PartWriter } from "./parts.ts";

interface IndexAndTerm {
  readonly index: number;
  readonly term: number;
}

export interface SaveRecordsRequest {
  readonly after: number;
  /**
   * The number of the backup cut at the index `after`, if the log records have to continue from
   * that cut.
   */
  readonly cut?: number | undefined;
  readonly upTo: number;
  readonly isFollowed: boolean;
  readonly prefix: string;
  readonly inlineBytesMax: number;
}

/**
 * The response to a `SaveRecordsRequest`. `parts` is missing if the replica cannot provide the
 * records.
 */
export interface SaveRecordsResponse {
  readonly term: number;
  readonly parts?: BackupPart[];
  /** Set if the records in the log do not continue from the given cut. */
  readonly isForeign?: true;
  /** Set if the replica has not applied all requested records. */
  readonly isBehind?: true;
}

interface PartitionChoice {
  readonly partitionId: number;
}

export interface SaveImageRequest extends PartitionChoice {
  readonly id: number;
  /**
   * The log index of the partition snapshot that `TAKE_IMAGE_RPC` took. If that call was retried,
   * the node may hold a later snapshot by now.
   */
  readonly index: number;
  readonly known: readonly BackupPart[];
}

/**
 * Asks a partition's leader to mark a backup cut with the given number in its log. Returns the
 * partition's latest cut, which has a higher number if another node has made a cut meanwhile.
 */
export const MARK_CUT_RPC = new PartitionLeaderRpc<
  number,
  IndexAndTerm & { readonly number: number }
>("mark");
/** Asks a partition's leader to write a range of its log records to the object store. */
export const SAVE_RECORDS_RPC = new PartitionLeaderRpc<SaveRecordsRequest, SaveRecordsResponse>(
  "records",
);
/**
 * The RPC service with which any replica, not only the leader, writes a range of its log records to
 * the object store. A node without a usable replica of the partition responds with null.
 */
export const SAVE_RECORDS_SERVICE = "backups.records";
/**
 * Asks a partition's leader to take a snapshot for the backup with the given id. The node holds the
 * snapshot until `SAVE_IMAGE_SERVICE` writes it.
 */
export const TAKE_IMAGE_RPC = new PartitionLeaderRpc<
  number,
  IndexAndTerm & { readonly nodeId: number }
>("open");
export const SAVE_IMAGE_SERVICE = "backups.image";

const RECORDS_PART_BYTES = 4 * 1024 * 1024;
const IMAGE_INLINE_BYTES = 1024;
/**
 * A node drops a partition snapshot when the controller has not confirmed for this long that its
 * backup is still running.
 */
const IMAGE_LEASE_MS = 60_000;
/** Caps the pause after a large row, so that a stopping node does not wait long. */
const REST_MS_MAX = 1_000;

interface OpenImage {
  readonly id: number;
  readonly image: PartitionImage;
  untilMs: number;
}

/**
 * Serves the backup controller's requests for this node's replicas. An image is taken in two steps:
 * `TAKE_IMAGE_RPC` takes a snapshot of the engine and holds it under a lease, and
 * `SAVE_IMAGE_SERVICE` later writes it to the store at a throttled pace.
 */
export class PartitionBackupWorker {
  readonly #host: BackupNodeContext;
  /** The snapshots that are held open for a backup, by partition. */
  readonly #images = new Map<number, OpenImage>();
  readonly #running = new Set<Promise<unknown>>();
  /**
   * The last backup for which this node has checked that it sees the same folder as the controller.
   */
  #sharing: { readonly id: number; readonly checked: Promise<void> } | undefined;
  readonly #pace = new BackupThrottle();
  #isClosed = false;

  constructor(host: BackupNodeContext) {
    this.#host = host;
    MARK_CUT_RPC.answer(host, async (number, processor) => {
      return { ...(await processor.markCut(number)), term: processor.log.term };
    });
    SAVE_RECORDS_RPC.answer(host, (request, processor) =>
      this.#track(this.#records(request, processor, () => processor.isLeader)),
    );
    host.cluster.calls.register(SAVE_RECORDS_SERVICE, async (payload) => {
      const { partitionId, ...request } = decodeJson<SaveRecordsRequest & PartitionChoice>(payload);
      const processor = host.partitions.processor(partitionId);
      if (processor === undefined || processor.isQuarantined) return encodeJson(null);
      const isThere = () => host.partitions.processor(partitionId) === processor;
      const range = { ...request, isFollowed: false };
      return encodeJson(await this.#track(this.#records(range, processor, isThere)));
    });
    TAKE_IMAGE_RPC.answer(host, (id, processor) => this.#track(this.#open(id, processor)));
    host.cluster.calls.register(SAVE_IMAGE_SERVICE, async (payload, _node, call) => {
      const caller = new AbortController();
      call.onAbandoned(() => caller.abort());
      return encodeJson(await this.#track(this.#write(decodeJson(payload), caller.signal)));
    });
  }

  /**
   * Returns the index of the partition's open image, if any. The records after that index are still
   * needed.
   */
  neededIndex(partitionId: number): number | undefined {
    return this.#images.get(partitionId)?.image.index;
  }

  /**
   * Extends the leases of the running backup's images. Drops the images of backups up to `endedId`,
   * and those whose lease has expired.
   */
  updateLeases(runningId: number | undefined, endedId: number): void {
    const nowMs = this.#host.clock.monotonicMs();
    for (const open of this.#images.values()) {
      if (open.id === runningId) open.untilMs = nowMs + IMAGE_LEASE_MS;
    }
    this.#drop(({ id, untilMs }) => id <= endedId || untilMs < nowMs);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#drop(() => true);
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  async #records(
    request: SaveRecordsRequest,
    processor: PartitionProcessor,
    mayGoOn: () => boolean,
  ): Promise<SaveRecordsResponse> {
    const { store, scheduler } = this.#host;
    const { term } = processor.log;
    if (request.upTo > processor.log.appliedIndex) return { term, isBehind: true };
    const writer = new PartWriter({ ...request, store });
    let mark =
      request.cut === undefined ? undefined : { number: request.cut, index: request.after };
    let isFirst = true;
    for (const block of readLogBlocks(processor, request)) {
      if (block === undefined) return { term };
      const continues = mark && (await recordsContinueFromCut(mark, block));
      if (continues === false) break;
      if (continues === true) mark = undefined;
      if (writer.bytes >= RECORDS_PART_BYTES) await writer.endPart();
      writer.add(block);
      if (!isFirst) await sleep(scheduler, 0);
      isFirst = false;
      if (this.#isClosed || !mayGoOn()) throw notLeaderError(processor.partitionId);
    }
    return mark === undefined ? { term, parts: await writer.finish() } : { term, isForeign: true };
  }

  async #open(id: number, processor: PartitionProcessor) {
    const { partitionId, log } = processor;
    if (this.#sharing?.id !== id) this.#sharing = { id, checked: requireShared(this.#host, id) };
    await this.#sharing.checked;
    if (this.#isClosed || !processor.isLeader) throw notLeaderError(partitionId);
    const { term } = log;
    const image = await processor.snapshot();
    const before = this.#images.get(partitionId);
    if (this.#isClosed || (before !== undefined && before.id > id)) {
      await image.close();
      throw notLeaderError(partitionId);
    }
    this.#drop((open) => open === before);
    const untilMs = this.#host.clock.monotonicMs() + IMAGE_LEASE_MS;
    this.#images.set(partitionId, { id, image, untilMs });
    return { nodeId: this.#host.cluster.membership.self.nodeId, index: image.index, term };
  }

  async #write(request: SaveImageRequest, signal: AbortSignal): Promise<BackupPart[]> {
    const { id, partitionId, index, known } = request;
    const { store } = this.#host;
    const open = this.#images.get(partitionId);
    if (open?.id !== id || open.image.index !== index) {
      throw new Error(`The image of partition ${partitionId} is gone`);
    }
    this.#images.delete(partitionId);
    const prefix = partsPrefix(partitionId, id);
    const writer = new PartWriter({ store, prefix, known, inlineBytesMax: IMAGE_INLINE_BYTES });
    const bounds = createPartSplitter();
    let read = { bytes: 0, rows: 0 };
    const startsPart = (key: Uint8Array, rowBytes: number): boolean => {
      read.rows++;
      read.bytes += rowBytes;
      return bounds(key, rowBytes);
    };
    try {
      for await (const { bytes, endsPart } of open.image.blocks(startsPart)) {
        if (signal.aborted || this.#isClosed) throw new Error("A node has stopped");
        writer.add(bytes);
        if (endsPart) await writer.endPart();
        const restMs = this.#pace.restAfter(read, this.#load());
        read = { bytes: 0, rows: 0 };
        if (restMs > 0) await sleep(this.#host.scheduler, Math.min(restMs, REST_MS_MAX));
      }
    } finally {
      await open.image.close();
    }
    return writer.finish();
  }

  #load(): NodeLoadSample {
    const { partitions, clock, busyShare } = this.#host;
    let applied = 0;
    for (const id of partitions.partitionIds)
      applied += partitions.processor(id)?.appliedIndex ?? 0;
    return { nowMs: clock.monotonicMs(), busyShare: busyShare(), applied };
  }

  #drop(isUseless: (open: OpenImage) => boolean): void {
    for (const [partitionId, open] of this.#images) {
      if (!isUseless(open)) continue;
      this.#images.delete(partitionId);
      void this.#track(open.image.close());
    }
  }

  /** Makes `close` wait for `work`, so that the engine stays open until the work has ended. */
  #track<T>(work: Promise<T>): Promise<T> {
    const forget = () => this.#running.delete(ended);
    const ended: Promise<unknown> = work.then(forget, forget);
    this.#running.add(ended);
    return work;
  }
}

/**
 * Checks that this node sees the same backup folder as the controller, by finding this backup's id
 * in the catalog. The controller could never remove parts that a node writes elsewhere.
 */
async function requireShared({ store, cluster }: BackupNodeContext, id: number): Promise<void> {
  const { catalog } = await readCatalog(store);
  if (catalog !== undefined && catalog.lastId >= id) return;
  throw new ServerError(
    "OBJECT_STORE_REFUSED",
    `Node ${cluster.membership.self.nodeId} does not find this backup in ${store.location}. All ` +
      "nodes need the same backup.destination, and a folder has to be shared",
    { details: { location: store.location, key: CATALOG_KEY } },
  );
}
