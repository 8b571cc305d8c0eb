import { hasCode } from "#core/errors/index";
import { formatOffset, formatStreamAddress } from "#core/model/index";
import type { StreamReadOptions } from "#runtime/streams/stream-service";
import { IngressError } from "#runtime/submit/ingress-error";
import { StreamBatch } from "./batch.ts";
import type { IngressStreamOptions } from "./stream-options.ts";

export type StreamPageReadOptions = Omit<StreamReadOptions, "waitMs">;

/** Maximum number of concurrent reads per partition. It bounds the pages that are being loaded. */
const RUNNING_MAX = 4;

interface Queue {
  running: number;
  readonly waiting: Map<
    string,
    PromiseWithResolvers<StreamBatch> & { readonly read: StreamPageReadOptions }
  >;
}

/**
 * Runs the reads that do not wait for an append: first reads, and reads of readers that are behind.
 *
 * Identical queued reads are merged. A read never joins another that has already started, since
 * that read may miss what the reader has just written.
 */
export class PageReadQueue {
  readonly #service: IngressStreamOptions["service"];
  readonly #queues = new Map<number, Queue>();

  constructor(service: IngressStreamOptions["service"]) {
    this.#service = service;
  }

  /**
   * Reads a page, or queues the read if its partition has too many running. Rejects with
   * `IngressError` if the read is refused, or with the errors of `StreamService`.
   */
  read(read: StreamPageReadOptions): Promise<StreamBatch> {
    const partitionId = this.#service.partitionOf(read.address);
    const queue = this.#queues.get(partitionId) ?? { running: 0, waiting: new Map() };
    this.#queues.set(partitionId, queue);
    if (queue.running < RUNNING_MAX) return this.#run(queue, read);
    const key = keyOf(read);
    const waiting = queue.waiting.get(key) ?? { read, ...Promise.withResolvers<StreamBatch>() };
    queue.waiting.set(key, waiting);
    return waiting.promise;
  }

  async #run(queue: Queue, read: StreamPageReadOptions): Promise<StreamBatch> {
    queue.running++;
    try {
      const page = await this.#service.read({ ...read, waitMs: 0 });
      if (page.kind === "refused") throw new IngressError(page.code, page.message);
      return new StreamBatch(page);
    } catch (error) {
      // If the partition is unavailable, fail its queued reads too, since each would otherwise wait
      // for the same timeout.
      if (hasCode(error, "PARTITION_UNAVAILABLE")) {
        for (const { reject } of queue.waiting.values()) reject(error);
        queue.waiting.clear();
      }
      throw error;
    } finally {
      queue.running--;
      const [next] = queue.waiting;
      if (next !== undefined) {
        const [key, { read: waited, resolve }] = next;
        queue.waiting.delete(key);
        resolve(this.#run(queue, waited));
      }
    }
  }
}

function keyOf({ address, from, view, bytesMax, born, isQuiet }: StreamPageReadOptions): string {
  const offset = typeof from === "string" ? from : formatOffset(from);
  return `${offset} ${view} ${bytesMax} ${born} ${isQuiet} ${formatStreamAddress(address)}`;
}
