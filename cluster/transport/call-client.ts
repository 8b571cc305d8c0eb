import type { Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { NODE_RPC_BYTES_MAX } from "#base/size-limits";
import {
  callRequestParts,
  readCallBatch,
  writeCallAbandoned,
  writeCallRequest,
} from "./calls-codec.ts";
import { FrameQueue, type FrameSink } from "./frame-queue.ts";
import { isLargePayload } from "./message-parts.ts";
import type { NodeCallOptions } from "./node-calls.ts";
import { PendingCalls } from "./pending-calls.ts";

export interface CallLimits {
  readonly callQueueBytesMax: number;
  readonly pendingCallsMax: number;
}

export interface CallClientOptions {
  /** The name by which error messages refer to the called node. */
  readonly node: string;
  readonly scheduler: Scheduler;
  readonly defer: (run: () => void) => void;
  readonly limits: CallLimits;
}

/** Makes calls to one node, over the stream that is currently attached. */
export class CallClient {
  readonly #options: CallClientOptions;
  readonly #queue: FrameQueue;
  readonly #pending: PendingCalls;

  constructor(options: CallClientOptions) {
    this.#options = options;
    // Do not let frames overtake each other in this queue, since the cancellation of a request must
    // not arrive before the request.
    this.#queue = new FrameQueue({ bytesMax: Number.POSITIVE_INFINITY, defer: options.defer });
    this.#pending = new PendingCalls(options.scheduler, (id) => {
      writeCallAbandoned(this.#queue.writer, id);
      this.#queue.added();
    });
  }

  get pendingCount(): number {
    return this.#pending.count;
  }

  get queuedBytes(): number {
    return this.#queue.queuedBytes;
  }

  /** Makes a call. If no stream is attached, the call waits for a stream or for `fail`. */
  call(service: string, payload: Uint8Array, options: NodeCallOptions): Promise<Uint8Array> {
    const { node, limits } = this.#options;
    const isFull =
      !this.#queue.hasCapacityFor(payload.length, limits.callQueueBytesMax) ||
      this.#pending.count >= limits.pendingCallsMax;
    if (isFull || payload.length > NODE_RPC_BYTES_MAX) {
      const text = isFull
        ? `Too many calls wait for ${node}`
        : `A call of "${service}" has ${payload.length} bytes, more than ${NODE_RPC_BYTES_MAX}`;
      return Promise.reject(
        new ClusterError("OVERLOADED", text, {
          details: { node, service, queuedBytes: this.queuedBytes, pending: this.pendingCount },
        }),
      );
    }
    return this.#pending.add({ service, node }, options, (id) => {
      if (isLargePayload(payload)) {
        this.#queue.addParts(callRequestParts({ id, service, payload }));
        return;
      }
      writeCallRequest(this.#queue.writer, { id, service, payload });
      this.#queue.added();
    });
  }

  /** Attaches a stream, and sends the queued calls immediately. */
  attach(sink: FrameSink): void {
    this.#queue.attach(sink);
  }

  /** Handles a batch of responses from the stream. Throws `WireFormatError` if it is malformed. */
  receive(batch: Uint8Array): void {
    readCallBatch(batch, {
      request: () => undefined,
      abandoned: () => undefined,
      reply: (id, payload) => this.#pending.resolve(id, payload),
      failure: (id, error) => this.#pending.reject(id, error),
    });
  }

  /** Fails all calls, because the stream has ended or cannot be opened. */
  fail(makeError: () => Error): void {
    this.#queue.detach();
    this.#queue.clear();
    this.#pending.rejectAll(makeError);
  }
}
