/** What clients and handlers ask of a stream, and what they are answered. */

import type { ErrorCode } from "#core/errors/index";
import type { InvocationResult } from "./failure.ts";
import type { InvocationId } from "./ids.ts";
import type { StreamAddress, StreamOffset } from "./stream.ts";
import type { StreamMessages } from "./stream-messages.ts";

/** The settings of the node that has taken a request. They go into the record with it. */
export interface StreamBounds {
  readonly bytesMax: number;
  readonly producersMax: number;
  /** How long a stream without an expiry of its own is kept after its last append. */
  readonly retentionMs: number;
}

/** At most one of the two is set. */
export interface StreamExpiry {
  /** Time without a read or an append after which the stream expires. */
  readonly ttlMs: number | undefined;
  readonly expiresAtMs: number | undefined;
}

/** The headers `Producer-Id`, `Producer-Epoch` and `Producer-Seq`. */
export interface StreamProducer {
  readonly id: string;
  readonly epoch: number;
  readonly sequence: number;
}

/** What clients ask over HTTP. */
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
      /** Compared only if there are messages. */
      readonly contentType: string;
      readonly messages: StreamMessages | undefined;
      readonly closes: boolean;
      /** The header `Stream-Seq`. */
      readonly order: string | undefined;
      readonly producer: StreamProducer | undefined;
      /** The id of the draft that the messages belong to. A draft cannot close its stream. */
      readonly draft: string | undefined;
    }
  | { readonly kind: "delete" }
  /** Creates an empty JSON stream unless there is a stream of any kind. */
  | { readonly kind: "ensure" }
  /** Discards the writer's draft, and begins another. */
  | { readonly kind: "begin"; readonly writer: string }
  /** Notes a read, which extends a TTL. */
  | { readonly kind: "touch" }
  /** Stands in a batch for a write that its leader has refused. */
  | { readonly kind: "refuse"; readonly code: ErrorCode; readonly message: string };

/** What handlers ask of the built-in object. Most calls create a missing JSON stream. */
export type StreamCall =
  | { readonly kind: "append"; readonly messages: StreamMessages }
  /** What it leaves out stays as it is. */
  | (StreamExpiry & {
      readonly kind: "configure";
      readonly keptBytes: number | undefined;
      readonly closesWithCaller: boolean;
    })
  | { readonly kind: "ensure" }
  | {
      readonly kind: "open";
      readonly writer: string;
      /** Members for the writer's resets, without their braces. */
      readonly reset: Uint8Array;
      /** Whether a draft stays if the writer ends without a commit. */
      readonly keeps: boolean;
    }
  /** Without an offset, it reads from the start. */
  | { readonly kind: "read"; readonly from: StreamOffset | undefined }
  | { readonly kind: "close" }
  | { readonly kind: "delete" }
  | {
      readonly kind: "commit";
      readonly draft: string;
      /** The number of messages that the step has sent, if the handler knows it. */
      readonly count: number | undefined;
    }
  /** Ends the caller's writer without a commit. */
  | { readonly kind: "abandon" };

/** A handler's call for one stream. */
export interface StreamRequest {
  readonly kind: "stream";
  readonly address: StreamAddress;
  readonly bounds: StreamBounds;
  readonly action: StreamCall;
  /** The result if it succeeds, where only the node can make that: it has a signed token. */
  readonly answer: Uint8Array | undefined;
}

/** A handler's call of `stet.streams` or `stet.links`. */
export type BuiltInRequest =
  | StreamRequest
  /** The node has answered it by itself. */
  | { readonly kind: "answered"; readonly result: InvocationResult };

export interface StreamRefusal {
  readonly kind: "refused";
  readonly code: ErrorCode;
  readonly message: string;
  /** With `STREAM_CLOSED`: the end of the stream. */
  readonly end?: StreamOffset | undefined;
  /** With `STREAM_PRODUCER_FENCED` the present epoch, with `…_GAP` the next sequence number. */
  readonly expected?: number | undefined;
}

export interface StreamSuccess {
  readonly kind: "done";
  /** False if the stream existed, or the producer has sent this append before. */
  readonly isNew: boolean;
  readonly end: StreamOffset;
  readonly isClosed: boolean;
  /** The highest sequence number of the producer that has asked. */
  readonly sequence?: number | undefined;
  /** After `begin`: the id of the new draft. */
  readonly draft?: string | undefined;
}

export type StreamOutcome = StreamSuccess | StreamRefusal;

/** Writes that one node has collected for one partition. It sends one batch at a time. */
export interface StreamBatch {
  /** Names a run of the node. With the number, it tells a batch that comes again. */
  readonly sender: string;
  readonly number: number;
  readonly bounds: StreamBounds;
  readonly writes: readonly AddressedWrite[];
}

export interface AddressedWrite {
  /** It follows from the address; replicas need not compute it again. */
  readonly id: InvocationId;
  readonly address: StreamAddress;
  readonly write: StreamWrite;
}

/** The bytes of users that a write or a call carries. */
export function streamBytesOf(action: StreamWrite | StreamCall): number {
  if (action.kind === "open") return action.reset.length;
  return "messages" in action ? (action.messages?.data.length ?? 0) : 0;
}

/** A stream that has to hear of the end of an invocation. */
export interface StreamTie {
  readonly id: InvocationId;
  /** The stream closes with the invocation. Otherwise the invocation has its writer. */
  readonly isOwner: boolean;
}
