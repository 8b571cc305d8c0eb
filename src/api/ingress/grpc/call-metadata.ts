/** Names of the gRPC metadata entries that control a call. */
import { findAsciiHeader } from "#runtime/submit/header-fields";

export const CALL_METADATA_NAMES = {
  key: "stet-key",
  /**
   * The metadata entry for an object or workflow key that is not ASCII. gRPC sends `-bin` entries
   * as base64.
   */
  binaryKey: "stet-key-bin",
  scope: "stet-scope",
  limitKey: "stet-limit-key",
  /** The metadata key that makes a call one-way (a send), with any value except "false". */
  send: "stet-send",
  delay: "stet-delay",
  idempotencyKey: "idempotency-key",
  /** With any value except "false", a full limit ends an `Ingest` stream instead of one record. */
  endAtLimit: "stet-end-at-limit",
  /** The last offset of an `Ingest` stream to which `stet-retry-age` applies. */
  retriedOffset: "stet-retried-offset",
} as const;

/**
 * Call options from the gRPC metadata. They are the defaults for fields that a request to the
 * `Ingress` service leaves out.
 */
export interface CallMetadata {
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
}

/** @throws IngressError if a value is not ASCII */
export function readCallMetadata(headers: readonly string[]): CallMetadata {
  return {
    scope: findAsciiHeader(headers, CALL_METADATA_NAMES.scope),
    limitKey: findAsciiHeader(headers, CALL_METADATA_NAMES.limitKey),
    idempotencyKey: findAsciiHeader(headers, CALL_METADATA_NAMES.idempotencyKey),
  };
}
