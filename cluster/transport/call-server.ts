import { Abandonable } from "#base/abandonable";
import { ChurningMap } from "#base/churning-map";
import { ClusterError } from "#base/cluster-error";
import { NODE_RPC_BYTES_MAX } from "#base/size-limits";
import type { CallLimits } from "./call-client.ts";
import type { Caller } from "./callers.ts";
import {
  type CallBatchVisitor,
  callReplyParts,
  readCallBatch,
  writeCallFailure,
  writeCallReply,
} from "./calls-codec.ts";
import { FrameQueue, type FrameSink, sinkOfParts, writeToSink } from "./frame-queue.ts";
import type { LocalServices } from "./local-services.ts";
import { isLargePayload } from "./message-parts.ts";
import type { IncomingCall } from "./node-calls.ts";

/** The dependencies of a `CallServer`, which serves the calls of one stream. */
export interface CallServerOptions {
  readonly services: LocalServices;
  readonly caller: Caller;
  readonly defer: (run: () => void) => void;
  readonly limits: CallLimits;
}

/** A response that waits for capacity on the stream. */
interface WaitingResponse {
  readonly payload: Uint8Array;
  /** Called when the response is sent or dropped. */
  readonly release: (() => void) | undefined;
}

/**
 * Responses of at least this size wait for queue capacity. Smaller responses overtake them, and may
 * fill the queue to twice its limit.
 */
const LARGE_BYTES = 64 * 1024;
/** New calls are refused while the waiting responses exceed this multiple of the queue limit. */
const WAITING_FACTOR = 4;
/**
 * The maximum number of calls in one message from a tool or a joining node, since a message is
 * processed without yielding.
 */
const TOOL_BATCH_CALLS_MAX = 1_024;

/**
 * Serves the calls that arrive on one stream.
 *
 * Once a response exists, the call has taken effect, so a response is never dropped under
 * backpressure. It waits instead, and only calls that have not started are refused.
 */
export class CallServer {
  readonly #options: CallServerOptions;
  readonly #queue: FrameQueue;
  readonly #calls = new ChurningMap<number, ServedCall>();
  /** Responses that wait for capacity, by call id, oldest first. */
  readonly #waiting = new Map<number, WaitingResponse>();
  #waitingBytes = 0;
  #isClosed = false;

  constructor(options: CallServerOptions) {
    this.#options = options;
    this.#queue = new FrameQueue({
      bytesMax: Number.POSITIVE_INFINITY,
      defer: options.defer,
      isUnordered: true,
    });
  }

  /** Attaches the stream to which responses are written. */
  attach(sink: FrameSink): void {
    this.#queue.attach(
      sinkOfParts((parts, onWritten) => {
        writeToSink(sink, parts, () => {
          onWritten();
          this.#sendWaiting();
        });
      }),
    );
  }

  /** Handles a batch of requests from the stream. Throws `WireFormatError` if it is malformed. */
  receive(batch: Uint8Array): void {
    const visitor: CallBatchVisitor = {
      request: (id, service, payload) => this.#start(id, service, payload),
      abandoned: (id) => this.#abandon(id),
      reply: () => undefined,
      failure: () => undefined,
    };
    const isMember = this.#options.caller.kind === "members";
    readCallBatch(batch, visitor, isMember ? undefined : TOOL_BATCH_CALLS_MAX);
  }

  /**
   * Abandons all calls because the caller has disconnected. Their handlers are notified, and their
   * responses are dropped.
   */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#queue.detach();
    this.#queue.clear();
    for (const id of [...this.#calls.keys(), ...this.#waiting.keys()]) this.#abandon(id);
  }

  #start(id: number, service: string, payload: Uint8Array): void {
    const { services, caller, limits } = this.#options;
    if (this.#calls.size >= limits.pendingCallsMax) {
      this.#fail(id, overloaded(`Node ${caller.nodeId} has too many calls under way here`));
      return;
    }
    if (this.#waitingBytes > WAITING_FACTOR * limits.callQueueBytesMax) {
      this.#fail(id, overloaded(`Node ${caller.nodeId} has too many answers to read first`));
      return;
    }
    const call = new ServedCall();
    this.#calls.set(id, call);
    services.run({ service, caller }, payload, call).then(
      (reply) => {
        if (this.#calls.delete(id)) this.#reply(id, reply, call);
      },
      (error: unknown) => {
        if (this.#calls.delete(id)) this.#fail(id, error);
      },
    );
  }

  #abandon(id: number): void {
    this.#takeWaiting(id);
    this.#calls.take(id)?.abandon();
  }

  #reply(id: number, payload: Uint8Array, call: ServedCall): void {
    const { length } = payload;
    if (length > NODE_RPC_BYTES_MAX) {
      this.#fail(id, new Error(`The answer has ${length} bytes, more than ${NODE_RPC_BYTES_MAX}`));
    } else if (this.#hasCapacityFor(length)) {
      this.#send(id, payload);
    } else {
      this.#waiting.set(id, { payload, release: call.hold(length) });
      this.#waitingBytes += length;
    }
  }

  #hasCapacityFor(bytes: number): boolean {
    const { callQueueBytesMax } = this.#options.limits;
    if (bytes < LARGE_BYTES) return this.#queue.hasCapacityFor(bytes, 2 * callQueueBytesMax);
    return this.#waiting.size === 0 && this.#queue.hasCapacityFor(bytes, callQueueBytesMax);
  }

  /** Sends waiting responses, oldest first, while the queue has capacity. */
  #sendWaiting(): void {
    const { callQueueBytesMax } = this.#options.limits;
    for (const [id, { payload }] of this.#waiting) {
      if (!this.#queue.hasCapacityFor(payload.length, callQueueBytesMax)) return;
      this.#takeWaiting(id);
      this.#send(id, payload);
    }
  }

  #takeWaiting(id: number): void {
    const answer = this.#waiting.get(id);
    if (answer === undefined) return;
    this.#waiting.delete(id);
    this.#waitingBytes -= answer.payload.length;
    answer.release?.();
  }

  #send(id: number, payload: Uint8Array): void {
    if (isLargePayload(payload)) {
      this.#queue.addParts(callReplyParts(id, payload));
      return;
    }
    writeCallReply(this.#queue.writer, id, payload);
    this.#queue.added();
  }

  #fail(id: number, error: unknown): void {
    writeCallFailure(this.#queue.writer, id, error);
    this.#queue.added();
  }
}

/** An incoming call that is being handled. */
class ServedCall extends Abandonable implements IncomingCall {
  #hold: ((bytes: number) => () => void) | undefined;

  whileWaiting(hold: (bytes: number) => () => void): void {
    this.#hold = hold;
  }

  /**
   * Notifies the handler that its response has to wait for capacity. Returns the function to call
   * when the wait ends.
   */
  hold(bytes: number): (() => void) | undefined {
    return this.#hold?.(bytes);
  }
}

function overloaded(text: string): ClusterError {
  return new ClusterError("OVERLOADED", text);
}
