/**
 * Wire form of notifications, hand-written: the state machine
 * builds them as journal entries, and reads them back to resolve what is awaited.
 */

import { assert, assertNever } from "#base/assert";
import { ByteReader, WireFormatError } from "#base/byte-reader";
import { ByteWriter, lengthDelimitedSize, varintSize } from "#base/byte-writer";
import { utf8Length } from "#base/utf8";
import type { NotificationResult, SignalId } from "../command.ts";
import {
  failureSize,
  readFailure,
  readValueMessage,
  valueMessageSize,
  writeFailure,
  writeValueMessage,
} from "./failure-codec.ts";
import { NOTIFICATION_TYPES } from "./message-type.ts";

const COMPLETION_ID = 0x08;
const SIGNAL_INDEX = 0x10;
const SIGNAL_NAME = 0x1a;
const VOID = 0x22;
const VALUE = 0x2a;
const FAILURE = 0x32;
const INVOCATION_ID = 0x82;
const STATE_KEYS = 0x8a;
const SUCCESSES = [VOID, VALUE, INVOCATION_ID, STATE_KEYS];

/** The completion or signal that a notification belongs to, and its result. */
export interface DecodedNotification {
  readonly id:
    | { readonly kind: "completion"; readonly completionId: number }
    | { readonly kind: "signal"; readonly signal: SignalId };
  readonly result: NotificationResult;
}

/** Encodes the body of a completion notification; the caller owns it. */
export function encodeCompletion(
  type: number,
  completionId: number,
  result: NotificationResult,
): Uint8Array {
  assert(type > 0x8000 && type < NOTIFICATION_TYPES.signal, "a completion has a completion type");
  const contentSize = resultContentSize(result);
  const size = 1 + varintSize(completionId) + resultSize(result, contentSize);
  const writer = new ByteWriter(size);
  writer.varintField(COMPLETION_ID, completionId);
  writeResult(writer, result, contentSize);
  return writer.finishFull();
}

/** Encodes the body of a signal notification; the caller owns it. */
export function encodeSignal(signal: SignalId, result: NotificationResult): Uint8Array {
  const contentSize = resultContentSize(result);
  const nameBytes = typeof signal === "string" ? utf8Length(signal) : 0;
  const idSize =
    typeof signal === "number" ? 1 + varintSize(signal) : lengthDelimitedSize(nameBytes);
  const writer = new ByteWriter(idSize + resultSize(result, contentSize));
  if (typeof signal === "number") writer.varintField(SIGNAL_INDEX, signal);
  else writer.stringField(SIGNAL_NAME, signal, nameBytes);
  writeResult(writer, result, contentSize);
  return writer.finishFull();
}

/** Decodes the body of any notification. Throws `WireFormatError`. */
export function decodeNotification(body: Uint8Array): DecodedNotification {
  const reader = new ByteReader(body);
  let id: DecodedNotification["id"] | undefined;
  let result: NotificationResult | undefined;
  while (reader.hasMore) {
    const tag = reader.readTag();
    const found = readId(reader, tag);
    if (found === undefined) result = readResult(reader, tag) ?? result;
    else id = found;
  }
  if (id === undefined) throw new WireFormatError("A notification lacks its id");
  if (result === undefined) throw new WireFormatError("A notification lacks its result");
  return { id, result };
}

/** Reads a notification's id and whether it is a failure, without copying its result. */
export function peekNotification(
  body: Uint8Array,
): Pick<DecodedNotification, "id"> & { readonly hasFailed: boolean } {
  const reader = new ByteReader(body);
  let id: DecodedNotification["id"] | undefined;
  let hasFailed = false;
  while (reader.hasMore) {
    const tag = reader.readTag();
    const found = readId(reader, tag);
    if (found === undefined) reader.skip(tag);
    else id = found;
    // An entry imported from another server may have several result fields. As usual in protobuf,
    // the last one counts.
    hasFailed = tag === FAILURE || (hasFailed && !SUCCESSES.includes(tag));
  }
  if (id === undefined) throw new WireFormatError("A notification lacks its id");
  return { id, hasFailed };
}

function readId(reader: ByteReader, tag: number): DecodedNotification["id"] | undefined {
  if (tag === COMPLETION_ID) return { kind: "completion", completionId: reader.readUint32() };
  if (tag === SIGNAL_INDEX) return { kind: "signal", signal: reader.readUint32() };
  return tag === SIGNAL_NAME ? { kind: "signal", signal: reader.readString() } : undefined;
}

function readResult(reader: ByteReader, tag: number): NotificationResult | undefined {
  if (tag === VALUE) return { kind: "success", value: readValueMessage(reader) };
  if (tag === FAILURE) return { kind: "failure", failure: readFailure(reader) };
  if (tag === INVOCATION_ID) return { kind: "invocation-id", invocationId: reader.readString() };
  if (tag === STATE_KEYS) return { kind: "state-keys", keys: readStateKeys(reader) };
  reader.skip(tag);
  return tag === VOID ? { kind: "void" } : undefined;
}

/** Reads a StateKeys message. */
export function readStateKeys(reader: ByteReader): string[] {
  const outerEnd = reader.enter();
  const keys: string[] = [];
  while (reader.hasMore) {
    const tag = reader.readTag();
    if (tag === 0x0a) keys.push(reader.readString());
    else reader.skip(tag);
  }
  reader.leave(outerEnd);
  return keys;
}

/** Returns the encoded size of a notification's result, without its field tag and length prefix. */
function resultContentSize(result: NotificationResult): number {
  switch (result.kind) {
    case "void":
      return 0;
    case "success":
      return valueMessageSize(result.value);
    case "failure":
      return failureSize(result.failure);
    case "invocation-id":
      return utf8Length(result.invocationId);
    case "state-keys":
      return stateKeysSize(result.keys);
    default:
      return assertNever(result);
  }
}

function stateKeysSize(keys: readonly string[]): number {
  let size = 0;
  for (const key of keys) size += lengthDelimitedSize(utf8Length(key));
  return size;
}

function resultSize(result: NotificationResult, contentSize: number): number {
  const isLateField = result.kind === "invocation-id" || result.kind === "state-keys";
  return lengthDelimitedSize(contentSize) + (isLateField ? 1 : 0);
}

function writeResult(writer: ByteWriter, result: NotificationResult, contentSize: number): void {
  switch (result.kind) {
    case "void":
      writer.varintField(VOID, 0);
      return;
    case "success":
      writer.varintField(VALUE, contentSize);
      writeValueMessage(writer, result.value);
      return;
    case "failure":
      writer.varintField(FAILURE, contentSize);
      writeFailure(writer, result.failure);
      return;
    case "invocation-id":
      writer.stringField(INVOCATION_ID, result.invocationId, contentSize);
      return;
    case "state-keys":
      writer.varintField(STATE_KEYS, contentSize);
      for (const key of result.keys) writer.stringField(0x0a, key, utf8Length(key));
      return;
    default:
      assertNever(result);
  }
}
