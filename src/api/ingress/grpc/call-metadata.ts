/** The metadata that says how to call a handler. */
import { findAsciiHeader } from "#runtime/submit/header-fields";

export const METADATA = {
  key: "stet-key",
  /** For keys that are not ASCII: gRPC sends it as base64. */
  binaryKey: "stet-key-bin",
  scope: "stet-scope",
  limitKey: "stet-limit-key",
  /** Any value but false. */
  send: "stet-send",
  delay: "stet-delay",
  idempotencyKey: "idempotency-key",
} as const;

/** Also the methods of `Ingress` obey these, where their message leaves them out. */
export interface CallMetadata {
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
}

/** @throws IngressError if a value is not ASCII */
export function readCallMetadata(headers: readonly string[]): CallMetadata {
  return {
    scope: findAsciiHeader(headers, METADATA.scope),
    limitKey: findAsciiHeader(headers, METADATA.limitKey),
    idempotencyKey: findAsciiHeader(headers, METADATA.idempotencyKey),
  };
}
