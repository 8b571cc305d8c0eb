/**
 * Hand-written codec for Raft messages on the wire: `RaftBatch` of proto/node.proto.
 *
 * It is the hottest codec between nodes. Zero values take no bytes. Entry payloads are copied once,
 * into the batch, and decoding returns views into the batch.
 */
import { ByteReader, WireFormatError } from "#base/byte-reader";
import type { ByteWriter } from "#base/byte-writer";
import {
  bool,
  bytes,
  field,
  message as messageOf,
  omittedIfEmpty,
  optional,
  repeated,
  stringEnum,
  uint,
} from "#base/wire-codec";
import {
  type ConfState,
  createMessage,
  type Entry,
  type Message,
  type MessageType,
  NO_NODE,
  type Snapshot,
} from "#raft";
import { fieldParts, isLargePayload, messageParts, type Parts } from "./message-parts.ts";
import { type Vitals, vitalsCodec } from "./vitals.ts";

/**
 * A liveness message between nodes. Times are in microseconds, from clocks with an arbitrary
 * origin.
 */
export interface Ping {
  /** The time of sending, by the sender's clock. */
  readonly sentAtUs: number;
  /** The `sentAtUs` of the last ping that the sender received from this peer, or 0. */
  readonly echoedUs: number;
  /**
   * Microseconds between receiving the echoed ping and sending this one. The round-trip time
   * excludes them.
   */
  readonly heldUs: number;
  /** The fraction of time in which the sender is busy, in thousandths. Older versions send 0. */
  readonly busyPermille: number;
  /**
   * One of `REQUESTED_PING_RATES`, stating whether the sender needs regular pings. Older versions
   * send 0.
   */
  readonly need: number;
  /**
   * A node that has been silent toward the sender for a while, or 0. The receiver checks that node
   * itself.
   */
  readonly silentNode: number;
  /** A node that has just gone down for the sender or for one of its peers, or 0. */
  readonly lostNode: number;
  /** All nodes that are down for the sender. Older versions send none. */
  readonly downNodes: readonly number[];
  /** Older versions send none. */
  readonly vitals?: Vitals | undefined;
}

/** The ping rates that a node can request from a peer. */
export const REQUESTED_PING_RATES = {
  /** An occasional ping is enough for now. */
  rest: 1,
  /** The node needs regular pings, so that it notices silence quickly. */
  pings: 2,
} as const;

/** Receives the messages and pings of a batch, in order. */
export interface RaftBatchVisitor {
  message(group: number, message: Message): void;
  ping(ping: Ping): void;
  /** Gets a piece of a `CallBatch` with requests, which is complete with its last piece. */
  requests?(piece: Uint8Array, isLast: boolean): void;
  responses?(batch: Uint8Array): void;
}

/** The tags of the fields of `RaftBatch` that carry calls. */
export const CALL_TAGS = { requests: 0x1a, requestsPart: 0x22, responses: 0x2a } as const;

type NetworkMessageType = Exclude<
  MessageType,
  | "hup"
  | "beat"
  | "check-quorum"
  | "unreachable"
  | "snapshot-status"
  | "storage-append"
  | "storage-append-response"
  | "storage-apply"
  | "storage-apply-response"
>;

/**
 * Wire numbers of the message types, which are never reused. Types that are missing here never
 * leave the process.
 */
const TYPE_NUMBERS: Record<NetworkMessageType, number> = {
  propose: 1,
  append: 2,
  "append-response": 3,
  vote: 4,
  "vote-response": 5,
  "pre-vote": 6,
  "pre-vote-response": 7,
  snapshot: 8,
  heartbeat: 9,
  "heartbeat-response": 10,
  "transfer-leader": 11,
  "timeout-now": 12,
  "read-index": 13,
  "read-index-response": 14,
  "forget-leader": 15,
};
const NUMBERS_BY_TYPE: Readonly<Record<string, number | undefined>> = TYPE_NUMBERS;
const TYPES: readonly (MessageType | undefined)[] = invert(TYPE_NUMBERS);

const EMPTY = new Uint8Array(0);

const entryCodec = messageOf<Entry>({
  term: omittedIfEmpty(1, uint, 0),
  index: omittedIfEmpty(2, uint, 0),
  type: omittedIfEmpty(
    3,
    stringEnum("normal", "conf-change", "conf-change-v2", "part", "last-part"),
    "normal",
  ),
  data: omittedIfEmpty(4, bytes, EMPTY),
});

const snapshotCodec = messageOf<Snapshot>({
  index: omittedIfEmpty(1, uint, 0),
  term: omittedIfEmpty(2, uint, 0),
  confState: field(
    3,
    messageOf<ConfState>({
      voters: repeated(1, uint),
      learners: repeated(2, uint),
      votersOutgoing: repeated(3, uint),
      learnersNext: repeated(4, uint),
      autoLeave: omittedIfEmpty(5, bool, false),
    }),
  ),
  data: omittedIfEmpty(4, bytes, EMPTY),
});

const pingCodec = messageOf<Ping>({
  sentAtUs: omittedIfEmpty(1, uint, 0),
  echoedUs: omittedIfEmpty(2, uint, 0),
  heldUs: omittedIfEmpty(3, uint, 0),
  busyPermille: omittedIfEmpty(4, uint, 0),
  need: omittedIfEmpty(5, uint, 0),
  silentNode: omittedIfEmpty(6, uint, 0),
  lostNode: omittedIfEmpty(7, uint, 0),
  downNodes: repeated(8, uint),
  vitals: optional(9, vitalsCodec),
});

/** The protobuf tag of a Raft message in a batch: field 1, length-delimited. */
const BATCH_MESSAGE_TAG = 1 * 8 + 2;
const BATCH_PING_TAG = 2 * 8 + 2;

/** Appends a Raft message to the batch in `writer`. */
export function writeRaftMessage(writer: ByteWriter, group: number, message: Message): void {
  writer.writeVarint(BATCH_MESSAGE_TAG);
  writeRaftEnvelope(writer, group, message);
}

/** A message with more entries is copied, since each entry costs several parts. */
const PARTED_ENTRIES_MAX = 128;

/** Returns true if `raftMessageParts` is cheaper for the message than `writeRaftMessage`. */
export function prefersParts({ entries }: Message): boolean {
  return entries.length <= PARTED_ENTRIES_MAX && entries.some(({ data }) => isLargePayload(data));
}

/** Encodes a Raft message for a batch without copying the data of its entries. */
export function raftMessageParts(group: number, message: Message): Parts {
  const entries = message.entries.flatMap(({ term, index, type, data }) =>
    messageParts(
      8 * 8 + 2,
      (writer) => entryCodec.write(writer, { term, index, type, data: EMPTY }),
      fieldParts(4 * 8 + 2, [data]),
    ),
  );
  const rest = { ...message, entries: [] };
  return messageParts(BATCH_MESSAGE_TAG, (to) => writeRaftEnvelope(to, group, rest), entries);
}

/** Appends a ping to the batch in `writer`. */
export function writePing(writer: ByteWriter, ping: Ping): void {
  writer.writeVarint(BATCH_PING_TAG);
  pingCodec.write(writer, ping);
}

/**
 * Decodes a batch and passes its parts to the visitor in order. Payloads are views into `batch`.
 *
 * @throws WireFormatError if the batch is malformed. The visitor has received the parts before the
 *   fault.
 */
export function readRaftBatch(batch: Uint8Array, visitor: RaftBatchVisitor): void {
  const reader = new ByteReader(batch);
  while (reader.hasMore) {
    const tag = reader.readVarint();
    if (tag === BATCH_MESSAGE_TAG) {
      const { group, message } = readRaftEnvelope(reader);
      visitor.message(group, message);
    } else if (tag === BATCH_PING_TAG) {
      visitor.ping(pingCodec.read(reader));
    } else if (tag === CALL_TAGS.requests || tag === CALL_TAGS.requestsPart) {
      const piece = reader.readBytes();
      visitor.requests?.(piece, tag === CALL_TAGS.requests);
    } else if (tag === CALL_TAGS.responses) {
      const responses = reader.readBytes();
      visitor.responses?.(responses);
    } else {
      reader.skip(tag);
    }
  }
}

/** Writes a group id and a Raft message, with a length prefix. */
export function writeRaftEnvelope(writer: ByteWriter, group: number, message: Message): void {
  const mark = writer.beginLength();
  writeNumber(writer, 1, group);
  writer.writeVarint(2 * 8);
  writer.writeVarint(numberOf(message.type));
  writeNumber(writer, 3, message.to);
  writeNumber(writer, 4, message.from);
  writeNumber(writer, 5, message.term);
  writeNumber(writer, 6, message.logTerm);
  writeNumber(writer, 7, message.index);
  for (const entry of message.entries) {
    writer.writeVarint(8 * 8 + 2);
    entryCodec.write(writer, entry);
  }
  writeNumber(writer, 9, message.commit);
  writeNumber(writer, 10, message.reject ? 1 : 0);
  writeNumber(writer, 11, message.rejectHint);
  if (message.context.length > 0) {
    writer.writeVarint(12 * 8 + 2);
    writer.writeBytes(message.context);
  }
  if (message.snapshot !== undefined) {
    writer.writeVarint(13 * 8 + 2);
    snapshotCodec.write(writer, message.snapshot);
  }
  writer.endLength(mark);
}

/** Decodes the output of `writeRaftEnvelope`. Payloads are views into the source. */
export function readRaftEnvelope(reader: ByteReader): { group: number; message: Message } {
  const outerEnd = reader.enter();
  let group = 0;
  let isKnown = false;
  let entries: Entry[] | undefined;
  const message = createMessage("append", NO_NODE);
  while (reader.hasMore) {
    const tag = reader.readVarint();
    if (tag === 1 * 8) group = reader.readVarint();
    else if (tag === 2 * 8) {
      const type = TYPES[reader.readVarint()];
      isKnown = type !== undefined;
      message.type = type ?? message.type;
    } else if (tag === 3 * 8) message.to = reader.readVarint();
    else if (tag === 4 * 8) message.from = reader.readVarint();
    else if (tag === 5 * 8) message.term = reader.readVarint();
    else if (tag === 6 * 8) message.logTerm = reader.readVarint();
    else if (tag === 7 * 8) message.index = reader.readVarint();
    else if (tag === 8 * 8 + 2) {
      entries ??= [];
      entries.push(entryCodec.read(reader));
    } else if (tag === 9 * 8) message.commit = reader.readVarint();
    else if (tag === 10 * 8) message.reject = reader.readVarint() !== 0;
    else if (tag === 11 * 8) message.rejectHint = reader.readVarint();
    else if (tag === 12 * 8 + 2) message.context = reader.readBytes();
    else if (tag === 13 * 8 + 2) message.snapshot = snapshotCodec.read(reader);
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  if (!isKnown) throw new WireFormatError("A Raft message has an unknown kind");
  if (entries !== undefined) message.entries = entries;
  return { group, message };
}

function writeNumber(writer: ByteWriter, field: number, value: number): void {
  if (value === 0) return;
  writer.writeVarint(field * 8);
  writer.writeVarint(value);
}

function numberOf(type: MessageType): number {
  const number = NUMBERS_BY_TYPE[type];
  if (number === undefined) throw new WireFormatError(`Message "${type}" stays in the process`);
  return number;
}

function invert(numbers: Readonly<Record<string, number>>): (MessageType | undefined)[] {
  const types: (MessageType | undefined)[] = [];
  for (const [type, number] of Object.entries(numbers)) types[number] = type as MessageType;
  return types;
}
