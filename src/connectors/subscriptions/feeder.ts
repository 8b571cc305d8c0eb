import { setMaxListeners } from "node:events";
import { backoffMs } from "#async/backoff";
import { Semaphore } from "#async/semaphore";
import { sleep } from "#async/sleep";
import { unlessAborted } from "#async/unless-aborted";
import type { Scheduler } from "#base/clock";
import {
  type InvocationRequest,
  SOURCE_ORDER_LIMITS,
  type SourceRecordPosition,
} from "#core/model/index";
import type { CallWithOffset } from "#core/state-machine/index";
import type { CallEntryPoint } from "#runtime/calls/ways-in";
import {
  RecordGate,
  type RecordGatePartitions,
  refusingSingletonIdOf,
  withRecordPosition,
} from "#runtime/submit/record-gate";
import { type PartitionAccess, PartitionBatchSender } from "./producer-link.ts";
import { RecordCallBuilder, type RecordCallBuilderOptions } from "./record-call-builder.ts";
import {
  displayNameOfStream,
  type PoisonRecord,
  type StreamProgress,
  type StreamRecord,
} from "./source.ts";
import { bytesOfRecord } from "./source-call.ts";
import type { StoredSubscription } from "./subscription-registry.ts";

/**
 * Batch limits, which bound the work for one log record. A larger call is sent in a batch by
 * itself.
 */
const BATCH_CALLS_MAX = 256;
const BATCH_BYTES_MAX = 256 * 1024;
/**
 * A delivery of up to this many source records starts immediately. Larger deliveries run one at a
 * time, so that a backlog leaves log capacity for handlers and other callers.
 */
const FEW_RECORDS = 64;
const BACKOFF = { firstMs: 20, maxMs: 1_000 };
/**
 * Time that a delivery in flight gets to finish after the subscription is stopped. Only if it
 * finishes can the source commit those records.
 */
const STOP_GRACE_MS = 1_000;
/**
 * Number of failed attempts that are not reported, since they are normal under load or during an
 * election.
 */
const QUIET_TRIES = 5;
/**
 * Maximum number of concurrent queries to partitions about whether they would refuse a source
 * record's call.
 */
const CHECKS_MAX = 64;
/**
 * Errors after which the schema is refreshed, since another node may have just registered the
 * handler.
 */
const UNREGISTERED = new Set(["SERVICE_NOT_FOUND", "HANDLER_NOT_FOUND"]);

export interface SourceRecordIngesterOptions {
  readonly wayIn: CallEntryPoint;
  readonly reader: RecordCallBuilderOptions;
  readonly partitions: PartitionAccess;
  readonly leaders: RecordGatePartitions;
  readonly scheduler: Scheduler;
  readonly signal: AbortSignal;
  refreshSchema(): Promise<unknown>;
  /** Called when records of a stream have become calls. */
  onTaken(stream: string, count: number): void;
  /** Called with the reason why a stream is blocked, and with undefined when it continues. */
  onProblem(stream: string, problem: string | undefined): void;
}

/** Tracks, across retries, which source records of one delivery are already admitted or durable. */
interface Delivery {
  readonly stream: string;
  readonly durable: Set<number>;
  /**
   * The source records, by offset, whose calls were already admitted to a debounce, batch or
   * singleton. Those calls may be durable, so a retry must not refuse them.
   */
  readonly admitted: Map<number, SourceRecordPosition | undefined>;
}

interface ReadRecord extends CallWithOffset {
  readonly bytes: number;
}

/** The batches for one partition, in order. */
interface BatchQueue {
  readonly batches: CallWithOffset[][];
  /** The size of the last batch. */
  bytes: number;
}

/**
 * Writes the source records of a subscription as calls into the logs of Stet's partitions.
 *
 * A partition drops a call as a duplicate unless its offset is above the highest that the partition
 * has seen from that stream. A batch is therefore sent only when all earlier calls of its stream
 * for that partition are durable. With that rule, any number of concurrent senders is harmless.
 */
export class SourceRecordIngester {
  readonly #subscription: StoredSubscription;
  readonly #options: SourceRecordIngesterOptions;
  readonly #reader: RecordCallBuilder;
  readonly #link: PartitionBatchSender;
  readonly #gate: RecordGate;
  readonly #cutOff = new AbortController();
  readonly #turns = new Semaphore();

  constructor(subscription: StoredSubscription, options: SourceRecordIngesterOptions) {
    this.#subscription = subscription;
    this.#options = options;
    this.#reader = new RecordCallBuilder(subscription, options.wayIn, options.reader);
    this.#gate = new RecordGate(options.leaders, options.reader.clock, { mayReuseOffsets: false });
    this.#link = new PartitionBatchSender(subscription, options.partitions);
    setMaxListeners(0, this.#cutOff.signal);
    const cutOffLater = () => options.scheduler.after(STOP_GRACE_MS, () => this.#cutOff.abort());
    options.signal.addEventListener("abort", cutOffLater);
  }

  /**
   * Turns records into calls and retries until they are durable, up to the first record that cannot
   * become a call. See `SourceContext.deliver`.
   */
  deliver(stream: string, records: readonly StreamRecord[]): Promise<PoisonRecord | undefined> {
    const delivery: Delivery = { stream, durable: new Set(), admitted: new Map() };
    const handOver = () => this.#handOver(delivery, records);
    return this.#retry(stream, () => {
      return records.length <= FEW_RECORDS ? handOver() : this.#turns.run(handOver);
    });
  }

  /**
   * Returns the records that cannot become calls, without delivering any. See
   * `SourceContext.findPoison`.
   */
  async findPoison(
    stream: string,
    records: readonly StreamRecord[],
  ): Promise<readonly PoisonRecord[]> {
    const { wayIn, reader: options, refreshSchema } = this.#options;
    await refreshSchema();
    // These calls are built only for validation and never sent, so they are not traced.
    const reader = new RecordCallBuilder(this.#subscription, wayIn, {
      ...options,
      tracer: undefined,
    });
    const [poison, calls]: [PoisonRecord[], CallWithOffset[]] = [[], []];
    for (const record of records) {
      const request = reader.read(record);
      if ("code" in request) poison.push(request);
      else calls.push({ offset: record.offset, request });
    }
    return this.#retry(stream, async () => {
      const all = [...poison];
      for await (const refused of this.#refusals(stream, calls)) all.push(refused);
      return all;
    });
  }

  /** Queries the partitions for a stream's progress, with retries. */
  standing(stream: string): Promise<StreamProgress> {
    return this.#retry(stream, () => this.#link.standing(stream));
  }

  /** Queries the partitions for the names of the subscription's streams, with retries. */
  streams(): Promise<readonly string[] | undefined> {
    return this.#retry("", () => this.#link.streams());
  }

  /**
   * Makes one attempt to deliver the source records that are not durable yet. It sends them in
   * chunks (see `#read`), though one chunk is usually enough.
   */
  async #handOver(delivery: Delivery, records: readonly StreamRecord[]) {
    const { stream, durable, admitted } = delivery;
    for (let rest = records.filter(({ offset }) => !durable.has(offset)); rest.length > 0;) {
      let { calls, poison } = this.#read(rest);
      if (poison !== undefined && UNREGISTERED.has(poison.code)) {
        await this.#options.refreshSchema();
        ({ calls, poison } = this.#read(rest));
      }
      const unchecked =
        admitted.size === 0 ? calls : calls.filter(({ offset }) => !admitted.has(offset));
      const { value: refused } = await this.#refusals(stream, unchecked).next();
      if (refused) calls = calls.filter(({ offset }) => offset < refused.offset);
      await this.#send(delivery, calls);
      if (refused || poison) return refused || poison;
      rest = rest.slice(calls.length);
    }
    return undefined;
  }

  /**
   * Converts the next chunk of source records into calls. A chunk ends at a record that cannot
   * become a call, when it has as many calls as a debounce, batch or singleton can hold back, or
   * before a second call for the same singleton.
   */
  #read(records: readonly StreamRecord[]) {
    const calls: ReadRecord[] = [];
    const singletons = new Set<string | undefined>();
    const grouped = { count: 0, bytes: 0 };
    for (const record of records) {
      const request = this.#reader.read(record);
      if ("code" in request) return { calls, poison: request };
      const bytes = bytesOfRecord(record);
      if (request.flow?.group !== undefined) {
        const singleton = refusingSingletonIdOf(request);
        if (singleton !== undefined && singletons.has(singleton)) break;
        singletons.add(singleton);
        grouped.count++;
        grouped.bytes += bytes;
      }
      calls.push({ offset: record.offset, request, bytes });
      if (
        grouped.count >= SOURCE_ORDER_LIMITS.callsMax ||
        grouped.bytes >= SOURCE_ORDER_LIMITS.bytesMax
      )
        break;
    }
    return { calls, poison: undefined };
  }

  /**
   * Yields the source records that are refused in advance, such as a call whose cost can never fit
   * a limit. Skips records that their partition has already accepted.
   */
  async *#refusals(
    stream: string,
    all: readonly CallWithOffset[],
  ): AsyncGenerator<PoisonRecord, undefined> {
    const calls = all.filter(({ request }) => this.#gate.mayRefuse(request));
    const taken = new Map<number, number>();
    while (calls.length > 0) {
      const some = calls.splice(0, CHECKS_MAX);
      const refusals = await Promise.all(
        some.map(({ request }) => this.#gate.findRefusal(request)),
      );
      for (const [index, { offset, request }] of some.entries()) {
        const refusal = refusals[index];
        if (refusal === undefined) continue;
        const partitionId = this.#options.partitions.partitionOf(request.id);
        if (!taken.has(partitionId)) {
          const { highestOffset = -1 } = await this.#link.send(partitionId, { stream, calls: [] });
          taken.set(partitionId, highestOffset);
        }
        if (offset > (taken.get(partitionId) as number))
          yield { offset, code: refusal.code, message: refusal.message };
      }
    }
  }

  /** Groups calls by partition, sends them, and records which have become durable. */
  async #send(delivery: Delivery, all: readonly ReadRecord[]): Promise<void> {
    const { stream, durable } = delivery;
    const queues = new Map<number, BatchQueue>();
    for (const { offset, request, bytes } of all) {
      const partitionId = this.#options.partitions.partitionOf(request.id);
      const queue = queues.get(partitionId) ?? { batches: [], bytes: 0 };
      queues.set(partitionId, queue);
      addCall(queue, { offset, request: this.#admit(delivery, offset, request) }, bytes);
    }
    const sent = [...queues].map(async ([partitionId, { batches }]) => {
      for (const calls of batches) {
        this.#cutOff.signal.throwIfAborted();
        const { takenCount } = await this.#link.send(partitionId, { stream, calls });
        for (const { offset } of calls) durable.add(offset);
        this.#options.onTaken(displayNameOfStream(stream), takenCount);
      }
    });
    // Even after a failure, wait for all partitions, so that nothing is in flight during the next
    // attempt.
    await Promise.allSettled(sent);
    await Promise.all(sent);
  }

  /**
   * If a record's call belongs to a call group (debounce, batch or singleton), adds the record's
   * source position to the request. The position stays the same across attempts.
   */
  #admit({ stream, admitted }: Delivery, offset: number, request: InvocationRequest) {
    if (request.flow?.group === undefined) return request;
    if (!admitted.has(offset)) {
      const { id, epoch, soughtStreams } = this.#subscription;
      const source = [id, epoch, soughtStreams[displayNameOfStream(stream)] ?? 0, stream].join("/");
      admitted.set(offset, this.#gate.admit(request, source, offset));
    }
    return withRecordPosition(request, admitted.get(offset));
  }

  /** Retries until the attempt succeeds or the subscription stops. */
  async #retry<Result>(stream: string, attempt: () => Promise<Result>): Promise<Result> {
    const { scheduler, signal, onProblem } = this.#options;
    const name = displayNameOfStream(stream);
    for (let tries = 1; ; tries++) {
      signal.throwIfAborted();
      try {
        // Abandon the attempt soon after the subscription stops. Otherwise a request that searches
        // for a partition's leader could delay the stop by 30 s.
        const result = await unlessAborted(attempt(), this.#cutOff.signal);
        onProblem(name, undefined);
        return result;
      } catch (error) {
        signal.throwIfAborted();
        const { code, message } = error as Error & { readonly code?: string };
        if (tries > QUIET_TRIES || code === "PARTITION_UNAVAILABLE") onProblem(name, message);
        await sleep(scheduler, backoffMs(BACKOFF, tries), signal);
      }
    }
  }
}

function addCall(queue: BatchQueue, call: CallWithOffset, bytes: number): void {
  const last = queue.batches.at(-1);
  if (
    last !== undefined &&
    last.length < BATCH_CALLS_MAX &&
    queue.bytes + bytes <= BATCH_BYTES_MAX
  ) {
    last.push(call);
    queue.bytes += bytes;
  } else {
    queue.batches.push([call]);
    queue.bytes = bytes;
  }
}
