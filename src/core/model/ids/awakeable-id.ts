import { decodeBase64Url, encodeBase64Url } from "../encoding/base64-url.ts";
import type { InvocationId } from "./id-types.ts";
import {
  INVOCATION_ID_BYTES,
  invocationIdFromBytes,
  invocationIdToBytes,
} from "./invocation-id.ts";
import { checkIdPrefix, idError, type ParsedId } from "./resource-id.ts";

/** The parts of an awakeable id. */
export interface AwakeableId {
  /**
   * The form of the id: `signal` (`sign_1…`) names a signal, and `legacy` (`prom_1…`) names a
   * journal entry of an invocation with an old protocol version.
   */
  readonly kind: "signal" | "legacy";
  readonly invocationId: InvocationId;
  /** Signal index, or legacy entry index. */
  readonly index: number;
  /** Set if a rerun under the same invocation id has made the awakeable; see `rerunTagOf`. */
  readonly rerunTag?: number;
}

const INDEX_BYTES = 4;
/** A tag is a time in milliseconds, for which six bytes last until the year 10889. */
const TAG_BYTES = 6;
const PAYLOAD_BYTES = INVOCATION_ID_BYTES + INDEX_BYTES;
const LOW_RANGE = 2 ** 32;

/**
 * Returns the number that tells a rerun under its key from the other runs with its invocation id,
 * or undefined for any other invocation. The rerun's awakeable ids contain it, so that an answer
 * reaches only the run that has asked for it.
 */
export function rerunTagOf(
  id: string,
  run: { readonly restartedFrom: string | undefined; readonly createdAtMs: number },
): number | undefined {
  return run.restartedFrom === id ? run.createdAtMs : undefined;
}

/**
 * Returns the id that the Start message gives to the SDK. SDKs treat it as opaque bytes, and append
 * a signal index to make an awakeable id.
 */
export function startIdOf(invocationId: InvocationId, rerunTag: number | undefined): Uint8Array {
  const id = invocationIdToBytes(invocationId);
  if (rerunTag === undefined) return id;
  const bytes = new Uint8Array(INVOCATION_ID_BYTES + TAG_BYTES);
  bytes.set(id);
  const view = new DataView(bytes.buffer, INVOCATION_ID_BYTES);
  view.setUint16(0, Math.floor(rerunTag / LOW_RANGE));
  view.setUint32(2, rerunTag % LOW_RANGE);
  return bytes;
}

/** Returns the text with which the awakeable ids of all runs of an invocation begin. */
export function awakeableIdPrefixOf(invocationId: InvocationId): string {
  return `sign_1${encodeBase64Url(invocationIdToBytes(invocationId))}`;
}

/** Formats the awakeable id of a signal index. */
export function formatAwakeableId(
  invocationId: InvocationId,
  signalIndex: number,
  rerunTag?: number,
): string {
  const start = startIdOf(invocationId, rerunTag);
  const bytes = new Uint8Array(start.length + INDEX_BYTES);
  bytes.set(start);
  new DataView(bytes.buffer).setUint32(start.length, signalIndex);
  return `sign_1${encodeBase64Url(bytes)}`;
}

/** Parses an awakeable id. The error messages are the same as Restate's. */
export function parseAwakeableId(text: string): ParsedId<AwakeableId> {
  const signal = checkIdPrefix(text, "sign");
  if (signal.ok) {
    const parsed = parsePayload(text, signal.value, "signal");
    return parsed.ok ? parsed : idError("id doesn't match the expected type");
  }
  const legacy = checkIdPrefix(text, "prom");
  return legacy.ok ? parsePayload(text, legacy.value, "legacy") : legacy;
}

function parsePayload(
  text: string,
  start: number,
  kind: AwakeableId["kind"],
): ParsedId<AwakeableId> {
  const bytes = decodeBase64Url(text, start);
  if (bytes === undefined) return idError("base62 decode error");
  const hasTag = kind === "signal" && bytes.length === PAYLOAD_BYTES + TAG_BYTES;
  if (bytes.length !== PAYLOAD_BYTES && !hasTag) return idError("bad length");
  const invocationId = invocationIdFromBytes(bytes);
  const view = new DataView(bytes.buffer, INVOCATION_ID_BYTES);
  const id = { kind, invocationId, index: view.getUint32(hasTag ? TAG_BYTES : 0) };
  if (!hasTag) return { ok: true, value: id };
  const rerunTag = view.getUint16(0) * LOW_RANGE + view.getUint32(2);
  return { ok: true, value: { ...id, rerunTag } };
}
