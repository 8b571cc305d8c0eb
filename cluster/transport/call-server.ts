import { Abandonable } from "#base/abandonable";
import { ChurningMap } from "#base/churning-map";
import { ClusterError } from "#base/cluster-error";
import { CALL_BYTES_MAX } from "#base/size-limits";
import type { CallLimits } from "./call-client.ts";
import type { Caller } from "./callers.ts";
import { type CallBatchVisitor, readCallBatch, writeFailure, writeReply } from "./calls-codec.ts";
import { FrameQueue, type FrameSink } from "./frame-queue.ts";
import type { LocalServices } from "./local-services.ts";
import type { IncomingCall } from "./node-calls.ts";

/** What answering the calls of one stream takes. */
export interface CallServerOptions {
  readonly services: LocalServices;
  readonly caller: Caller;
  readonly defer: (run: () => void) => void;
  readonly limits: CallLimits;
}

/** An answer that waits for room on the stream. */
interface WaitingAnswer {
  readonly payload: Uint8Array;
  /** Called when the answer is sent or dropped. */
  readonly release: (() => void) | undefined;
}

/** Answers from that size on wait for room; smaller ones pass them, up to twice the bound. */
const LARGE_BYTES = 64 * 1024;
/** While answers of so many times the bound wait for room, no further calls are let in. */
const WAITING_FACTOR = 4;
/** Calls in one message of a tool, or of a node that joins; a message is read without a pause. */
const TOOL_BATCH_CALLS_MAX = 1_024;

/**
 * Answers the calls that come over one stream, for as long as it lasts.
 *
 * What was asked for has happened when its answer is there, so an answer is never dropped for want
 * of room: it waits. Refused are calls that have not begun.
 */
export class CallServer {
  readonly #options: CallServerOptions;
  readonly #queue: FrameQueue;
  readonly #calls = new ChurningMap<number, ServedCall>();
  /** In the order in which they came. */
  readonly #waiting = new Map<number, WaitingAnswer>();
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

  /** Sets where replies go. */
  attach(sink: FrameSink): void {
    this.#queue.attach({
      write: (bytes, onWritten) => {
        sink.write(bytes, () => {
          onWritten();
          this.#sendWaiting();
        });
      },
    });
  }

  /** Takes what the stream brings; throws `WireFormatError`. */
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

  /** The caller is gone: handlers hear of it, and their answers are dropped. */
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
    if (length > CALL_BYTES_MAX) {
      this.#fail(id, new Error(`The answer has ${length} bytes, more than ${CALL_BYTES_MAX}`));
    } else if (this.#hasRoomFor(length)) {
      this.#send(id, payload);
    } else {
      this.#waiting.set(id, { payload, release: call.hold(length) });
      this.#waitingBytes += length;
    }
  }

  #hasRoomFor(bytes: number): boolean {
    const { callQueueBytesMax } = this.#options.limits;
    if (bytes < LARGE_BYTES) return this.#queue.hasRoomFor(bytes, 2 * callQueueBytesMax);
    return this.#waiting.size === 0 && this.#queue.hasRoomFor(bytes, callQueueBytesMax);
  }

  /** Sends the answers that have waited longest, as far as the stream has room again. */
  #sendWaiting(): void {
    const { callQueueBytesMax } = this.#options.limits;
    for (const [id, { payload }] of this.#waiting) {
      if (!this.#queue.hasRoomFor(payload.length, callQueueBytesMax)) return;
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
    writeReply(this.#queue.writer, id, payload);
    this.#queue.added();
  }

  #fail(id: number, error: unknown): void {
    writeFailure(this.#queue.writer, id, error);
    this.#queue.added();
  }
}

/** One call under way. */
class ServedCall extends Abandonable implements IncomingCall {
  #hold: ((bytes: number) => () => void) | undefined;

  whileWaiting(hold: (bytes: number) => () => void): void {
    this.#hold = hold;
  }

  /** Its answer has to wait for room. */
  hold(bytes: number): (() => void) | undefined {
    return this.#hold?.(bytes);
  }
}

function overloaded(text: string): ClusterError {
  return new ClusterError("OVERLOADED", text);
}
