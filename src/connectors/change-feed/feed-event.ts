/** A change as readers receive it: decrypted, with service, scope and key as separate fields. */
import { isUtf8 } from "node:buffer";
import { type Failure, splitServiceInstanceKey } from "#core/model/index";
import type { ChangeRow, FeedChange } from "#core/state-machine/index";
import type { Encryption } from "#security/encryption/index";

export interface FeedEvent {
  /** A unique id, which is the same on every delivery of this change. */
  readonly id: string;
  readonly partition: number;
  readonly number: number;
  readonly timeMs: number;
  readonly type: FeedChange["kind"];
  readonly service: string;
  readonly scope: string | undefined;
  readonly key: string | undefined;
  readonly invocationId: string | undefined;
  readonly cause: string | undefined;
  /** The name of the state entry. */
  readonly name: string | undefined;
  readonly handler: string | undefined;
  readonly createdAtMs: number | undefined;
  /** The new value of the state entry, or the result of the invocation. */
  readonly value: Uint8Array | undefined;
  readonly failure: Failure | undefined;
  /** Size of a value or failure that was left out. */
  readonly omittedBytes?: number;
}

/**
 * Decrypts a stored change. Returns undefined if its scope's key was destroyed, since nothing of
 * such a scope may be shown.
 */
export function toFeedEvent(
  partitionId: number,
  row: ChangeRow,
  encryption: Encryption | undefined,
): FeedEvent | undefined {
  const { timeMs, change, origin } = row;
  const { number, mark } = origin ?? row;
  const partition = origin?.partition ?? partitionId;
  const names =
    change.kind === "completed" ? change.target : splitServiceInstanceKey(change.instance);
  const { service, scope, key } = names;
  if (encryption?.problemOf(scope) !== undefined) return undefined;
  const ended = change.kind === "completed" ? change : undefined;
  const result = ended && (encryption?.decryptor.result(ended.result) ?? ended.result);
  const set =
    change.kind === "set" ? (encryption?.decryptor.value(change.value) ?? change.value) : undefined;
  // Build all event types with one object literal, because spreading is several times slower.
  return {
    id: `${partition}-${number}-${mark.toString(16).padStart(8, "0")}`,
    partition,
    number,
    timeMs,
    type: change.kind,
    service,
    scope,
    key,
    invocationId: change.invocationId,
    cause: "cause" in change ? change.cause : undefined,
    name: "name" in change ? change.name : undefined,
    handler: ended?.target.handler,
    createdAtMs: ended?.createdAtMs,
    value: result?.kind === "success" ? result.value : set,
    failure: result?.kind === "failure" ? result.failure : undefined,
  };
}

/**
 * Encodes an event as one line of JSON. The value's text is copied unparsed, so that large numbers
 * keep their digits.
 */
export function encodeFeedEvent(event: FeedEvent): string {
  const { createdAtMs, failure, value } = event;
  const text = JSON.stringify({
    id: event.id,
    partition: event.partition,
    number: event.number,
    time: new Date(event.timeMs).toISOString(),
    type: event.type,
    service: event.service,
    scope: event.scope,
    key: event.key,
    name: event.name,
    cause: event.cause,
    handler: event.handler,
    invocation_id: event.invocationId,
    created_at: createdAtMs === undefined ? undefined : new Date(createdAtMs).toISOString(),
    failure: failure && {
      code: failure.code,
      message: failure.message,
      metadata: failure.metadata && Object.fromEntries(failure.metadata),
    },
    omitted_bytes: event.omittedBytes,
  });
  return value === undefined ? text : `${text.slice(0, -1)},${printValue(value)}}`;
}

function printValue(value: Uint8Array): string {
  const json = jsonTextOf(value);
  // Fitting the JSON on one line drops its line breaks and outer spaces. If that changes the value,
  // also send the exact bytes as base64.
  const line = json?.replace(/[\r\n]/g, " ").trim();
  if (line !== undefined && line === json) return `"value":${line}`;
  const exact = `"value_base64":"${asBuffer(value).toString("base64")}"`;
  return line === undefined ? exact : `"value":${line},${exact}`;
}

/** The value as text, if it is JSON. */
export function jsonTextOf(value: Uint8Array): string | undefined {
  if (value.length === 0 || !isUtf8(value)) return undefined;
  const text = asBuffer(value).toString();
  try {
    JSON.parse(text);
    return text;
  } catch {
    return undefined;
  }
}

function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}
