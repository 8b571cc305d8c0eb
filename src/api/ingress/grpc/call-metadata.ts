/** Names of the gRPC metadata entries that control a call. */
import { findAsciiHeader } from "#runtime/submit/header-fields";

export const CALL_METADATA_NAMES = {
  key: "stet-key",
  /** For keys that are not ASCII. gRPC sends `-bin` entries as base64. */
  binaryKey: "stet-key-bin",
  scope: "stet-scope",
  limitKey: "stet-limit-key",
  /** Any value except "false" makes the call a send. */
  send: "stet-send",
  delay: "stet-delay",
  idempotencyKey: "idempotency-key",
} as const;

/**
 * Metadata that the methods of the `Ingress` service use too, for fields that their message leaves
 * out.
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
