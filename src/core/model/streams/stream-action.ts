/** The requests that clients and handlers make to a stream, and their responses. */

import type { ErrorCode } from "#core/errors/index";
import type { InvocationResult } from "../failure.ts";
import type { InvocationId } from "../ids/id-types.ts";
import type { StreamAddress, StreamOffset } from "./stream.ts";
import type { StreamMessages } from "./stream-messages.ts";

/**
 * The size and retention limits for streams, from the settings of the node that received a request.
 * They are copied into the request's log record.
 */
export interface StreamBounds {
  readonly bytesMax: number;
  readonly producersMax: number;
  /** The time for which a stream without an explicit expiry is kept after its last append. */
  readonly retentionMs: number;
}

/** The expiry of a stream. At most one of the two fields is set. */
export interface StreamExpiry {
  /** Time without a read or an append after which the stream expires. */
  readonly ttlMs: number | undefined;
  readonly expiresAtMs: number | undefined;
}

/**
 * The values of the headers `Producer-Id`, `Producer-Epoch` and `Producer-Seq`, with which a stream
 * deduplicates a client's appends.
 */
export interface StreamProducer {
  readonly id: string;
  readonly epoch: number;
  readonly sequence: number;
}

/** A change that a client requests over HTTP. */
export type StreamWrite =
  | (StreamExpiry & {
      /** Succeeds without a change if the stream exists with the same settings. */
      readonly kind: "create";
      readonly contentType: string;
      readonly messages: StreamMessages | undefined;
      readonly closes: boolean;
    })
  | {
      readonly kind: "append";
      /**
       * The content type of the append. It must match the stream's, unless the append has no
       * messages.
       */
      readonly contentType: string;
      readonly messages: StreamMessages | undefined;
      readonly closes: boolean;
      /** The header `Stream-Seq`, which must increase from one append to the next. */
      readonly order: string | undefined;
      readonly producer: StreamProducer | undefined;
      /**
       * The id of the draft (a step's uncommitted messages) that these messages belong to. An
       * append to a draft cannot close the stream.
       */
      readonly draft: string | undefined;
    }
  | { readonly kind: "delete" }
  /** Creates an empty JSON stream, unless the stream already exists with any content type. */
  | { readonly kind: "ensure" }
  /**
   * Discards the writer's uncommitted messages (its draft), and begins a new draft. `attemptMs` is
   * the time at which the asking attempt started, if the request names it. Format 8.
   */
  | { readonly kind: "begin"; readonly writer: string; readonly attemptMs?: number | undefined }
  /** Records a read, which extends a TTL. */
  | { readonly kind: "touch" }
  /**
   * A placeholder for a write that the leader refused before it wrote the batch to the log. It
   * carries the error for the client.
   */
  | { readonly kind: "refuse"; readonly code: ErrorCode; readonly message: string };

/**
 * A handler's call of the built-in virtual object `stet.streams`. Most calls create a JSON stream
 * if none exists.
 */
export type StreamCall =
  | { readonly kind: "append"; readonly messages: StreamMessages }
  /** Changes the stream's settings. Undefined fields keep their value. */
  | (StreamExpiry & {
      readonly kind: "configure";
      readonly keptBytes: number | undefined;
      readonly closesWithCaller: boolean;
    })
  | { readonly kind: "ensure" }
  | {
      readonly kind: "open";
      readonly writer: string;
      /**
       * JSON members, without braces, to add to this writer's reset messages. A reset message tells
       * readers to discard uncommitted messages.
       */
      readonly reset: Uint8Array;
      /** Whether uncommitted messages stay in the stream if the writer ends without a commit. */
      readonly keeps: boolean;
    }
  /** Reads from an offset, or from the start if there is none. */
  | {
      readonly kind: "read";
      readonly from: StreamOffset | undefined;
      /** If true, the handler gets an empty page instead of waiting. It needs format 6. */
      readonly isImmediate?: boolean | undefined;
    }
  | { readonly kind: "close" }
  | { readonly kind: "delete" }
  | {
      readonly kind: "commit";
      readonly draft: string;
      /**
       * The number of messages that the step has appended to the draft being committed, if the
       * handler knows it.
       */
      readonly count: number | undefined;
    }
  /**
   * Closes the stream writer that the calling invocation has opened, without committing its
   * messages.
   */
  | { readonly kind: "abandon" };

/** A handler's call for one stream. */
export interface StreamRequest {
  readonly kind: "stream";
  readonly address: StreamAddress;
  readonly bounds: StreamBounds;
  readonly action: StreamCall;
  /**
   * The precomputed result that the handler gets on success. Set only if the result contains a
   * signed token, since the state machine cannot sign.
   */
  readonly answer: Uint8Array | undefined;
}

/** A handler's call of `stet.streams` or `stet.links`. */
export type BuiltInRequest =
  | StreamRequest
  /** The node has already computed the result, so the partition has nothing to carry out. */
  | {
      readonly kind: "answered";
      readonly result: InvocationResult;
      /** Set if the result is a link that takes an answer. It needs the feature `guarded-links`. */
      readonly link?: LinkedWait | undefined;
    };

/** What a signed link is for: an awakeable, a promise, or with neither the invocation's result. */
export interface LinkedWait {
  readonly invocationId: InvocationId;
  /** The signal index of an awakeable. */
  readonly signal: number | undefined;
  readonly promise: string | undefined;
}

export interface StreamRefusal {
  readonly kind: "refused";
  readonly code: ErrorCode;
  readonly message: string;
  /** The end of the stream, for the code `STREAM_CLOSED`. */
  readonly end?: StreamOffset | undefined;
  /**
   * The value that the producer should have sent: the current epoch for `STREAM_PRODUCER_FENCED`,
   * or the next sequence number for `…_GAP`.
   */
  readonly expected?: number | undefined;
}

export interface StreamSuccess {
  readonly kind: "done";
  /** False if the stream existed, or the producer has sent this append before. */
  readonly isNew: boolean;
  readonly end: StreamOffset;
  readonly isClosed: boolean;
  /** The highest sequence number of the requesting producer. */
  readonly sequence?: number | undefined;
  /**
   * In the response to `begin`: the id of the new draft, under which the writer appends uncommitted
   * messages.
   */
  readonly draft?: string | undefined;
}

export type StreamOutcome = StreamSuccess | StreamRefusal;

/** Writes that one node has collected for one partition. It sends one batch at a time. */
export interface StreamBatch {
  /**
   * Identifies the sending node's process, and changes when it restarts. Together with `number`, it
   * detects a repeated batch.
   */
  readonly sender: string;
  readonly number: number;
  readonly bounds: StreamBounds;
  readonly writes: readonly AddressedStreamWrite[];
}

export interface AddressedStreamWrite {
  /** The stream's id, derived from the address in advance so that replicas need not compute it. */
  readonly id: InvocationId;
  readonly address: StreamAddress;
  readonly write: StreamWrite;
}

/** Returns the size of the user data in a write or a call. */
export function streamBytesOf(action: StreamWrite | StreamCall): number {
  if (action.kind === "open") return action.reset.length;
  return "messages" in action ? (action.messages?.data.length ?? 0) : 0;
}

/** A stream that must be notified when an invocation ends. */
export interface AttachedStream {
  readonly id: InvocationId;
  /**
   * If true, the stream closes when the invocation ends. Otherwise the invocation is one of its
   * writers.
   */
  readonly isOwner: boolean;
}
