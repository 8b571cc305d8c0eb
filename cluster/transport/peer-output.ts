import type { Message } from "#raft";
import { CallClient } from "./call-client.ts";
import { FrameQueue, type FrameSink, sinkOfParts, writeToSink } from "./frame-queue.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import { byteCountOf, type Parts, PartsWriter, splitParts } from "./message-parts.ts";
import type { PeerStreams } from "./peer-dialer.ts";
import {
  CALL_TAGS,
  type Ping,
  prefersParts,
  raftMessageParts,
  writePing,
  writeRaftMessage,
} from "./raft-codec.ts";

/**
 * Raft messages that carry log entries are dropped while this many bytes are queued for the peer.
 */
const CROWDED_BYTES = 8 * 1024 * 1024;
/** A message has at most this many bytes of requests, and as many of responses. */
const PIECE_BYTES = 256 * 1024;

/** Message types that maintain or elect a leader. Like pings, they overtake queued entries. */
const URGENT: ReadonlySet<Message["type"]> = new Set([
  "heartbeat",
  "heartbeat-response",
  "pre-vote",
  "pre-vote-response",
  "vote",
  "vote-response",
  "timeout-now",
]);

/** A batch of one queue that waits for the next message. */
interface Batch {
  readonly parts: Parts;
  readonly onWritten: () => void;
}

/**
 * Everything that this node sends to one peer: Raft messages, its requests, and its responses to
 * the peer's. Those of one turn of the event loop leave as one message on the Raft stream.
 */
export class PeerOutput {
  readonly raft: FrameQueue;
  readonly calls: CallClient;
  readonly #deferTurn: (run: () => void) => void;
  readonly #writer = new PartsWriter();
  /** The Raft stream, if the peer takes calls on it. */
  #shared: FrameSink | undefined;
  #raftBatch: Batch | undefined;
  #requests: Batch | undefined;
  #responses: Batch | undefined;
  /** The flushes that the queues have asked for. */
  #due: (() => void)[] = [];
  #isFlushDeferred = false;
  #isBusy = false;

  constructor({ defer, scheduler, settings }: SharedLinkDependencies, nodeId: number) {
    this.#deferTurn = defer;
    this.raft = new FrameQueue({ bytesMax: settings.raftQueueBytesMax, defer: this.defer });
    const node = `node ${nodeId}`;
    this.calls = new CallClient({ node, scheduler, defer: this.defer, limits: settings });
  }

  /** Runs a queue's flush just before the next message is put together. */
  readonly defer = (flush: () => void): void => {
    this.#due.push(flush);
    this.#flushLater();
  };

  /** Sends the queued frames immediately. A peer of an earlier version has a stream for calls. */
  attach({ raft, calls }: PeerStreams): void {
    this.#shared = calls === undefined ? raft : undefined;
    this.calls.attach(calls ?? this.#sinkOf((batch) => (this.#requests = batch)));
    this.raft.attach(calls ? raft : this.#sinkOf((batch) => (this.#raftBatch = batch)));
  }

  /** Fails all calls. Queued Raft messages are kept for the next stream. */
  detach(makeError: () => Error): void {
    this.#shared = undefined;
    this.#raftBatch = this.#requests = this.#responses = undefined;
    this.#isBusy = false;
    this.raft.detach();
    this.calls.fail(makeError);
    this.flush();
  }

  /** Returns false if the message is dropped. */
  queueMessage(group: number, message: Message): boolean {
    // In a long queue, large entries of many Raft groups would evict each other forever. So new
    // ones are dropped, and Raft resends them after the queued ones are sent.
    if (message.entries.length > 0 && this.raft.queuedBytes >= CROWDED_BYTES) return false;
    if (prefersParts(message)) {
      this.raft.addParts(raftMessageParts(group, message));
      return true;
    }
    writeRaftMessage(this.raft.writer, group, message);
    if (URGENT.has(message.type)) this.raft.addedUrgent();
    else this.raft.added();
    return true;
  }

  sendPing(ping: Ping): void {
    writePing(this.raft.writer, ping);
    this.raft.addedUrgent(0);
    this.flush();
  }

  /**
   * Adds a `CallBatch` of responses to the next message. Returns false if there is no shared stream
   * or if the batch is large: it then has to go back over the stream of its requests.
   */
  takeResponses(parts: Parts, onWritten: () => void): boolean {
    const isFree = this.#shared !== undefined && this.#responses === undefined;
    if (!isFree || byteCountOf(parts) > PIECE_BYTES) return false;
    this.#responses = { parts, onWritten };
    this.#flushLater();
    return true;
  }

  /** Sends what all queues have, unless the stream is busy. */
  flush(): void {
    if (this.#isBusy) return;
    // The queues hand over their batches now, so those need no further turn.
    const wasDeferred = this.#isFlushDeferred;
    this.#isFlushDeferred = true;
    while (this.#due.length > 0) for (const flush of this.#due.splice(0)) flush();
    this.#isFlushDeferred = wasDeferred;
    if (this.#raftBatch ?? this.#requests ?? this.#responses) this.#send();
  }

  #sinkOf(take: (batch: Batch) => void): FrameSink {
    return sinkOfParts((parts, onWritten) => {
      take({ parts, onWritten });
      this.#flushLater();
    });
  }

  #flushLater(): void {
    if (this.#isFlushDeferred || this.#isBusy) return;
    this.#isFlushDeferred = true;
    this.#deferTurn(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    this.#isFlushDeferred = false;
    this.flush();
  };

  #send(): void {
    const [stream, raft, responses] = [this.#shared, this.#raftBatch, this.#responses];
    this.#raftBatch = this.#responses = undefined;
    const writer = this.#writer;
    // A message with only Raft's batch needs no copy.
    const alone = responses === undefined && this.#requests === undefined ? raft : undefined;
    if (raft !== undefined && alone === undefined) writer.writeRaw(raft.parts);
    if (responses !== undefined) writer.writeField(CALL_TAGS.responses, responses.parts);
    const requests = this.#writeRequests();
    const parts = alone?.parts ?? writer.finish();
    this.#isBusy = true;
    const goOn = (): void => {
      if (this.#shared !== stream) return;
      raft?.onWritten();
      responses?.onWritten();
      requests?.onWritten();
      this.#isBusy = false;
      this.flush();
    };
    // The rest of this turn goes into the next message, even if the socket takes this one at once.
    if (stream !== undefined) writeToSink(stream, parts, () => this.#deferTurn(goOn));
  }

  /** Writes the next piece of the requests, and returns their batch if that was its last. */
  #writeRequests(): Batch | undefined {
    const batch = this.#requests;
    if (batch === undefined) return undefined;
    const { parts, onWritten } = batch;
    if (byteCountOf(parts) <= PIECE_BYTES) {
      this.#requests = undefined;
      this.#writer.writeField(CALL_TAGS.requests, parts);
      return batch;
    }
    const [piece, rest] = splitParts(parts, PIECE_BYTES);
    this.#requests = { parts: rest, onWritten };
    this.#writer.writeField(CALL_TAGS.requestsPart, piece);
    return undefined;
  }
}
