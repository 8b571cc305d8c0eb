/** The messages that name a handler and carry its input. */
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import { invalidArgument } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import type { CallMetadata } from "./call-metadata.ts";
import type { ResolvedGrpcCall } from "./invoke-handler.ts";
import { protobufValueToJson } from "./json-value.ts";
import { findNamedHandler } from "./method-names.ts";

/** Makes every field optional, since a client may leave out any field. */
export type OptionalFields<T> = { readonly [K in keyof T]?: T[K] | undefined };

export type TargetMessage = OptionalFields<{
  service: string;
  handler: string;
  key: string;
  scope: string;
}>;

/** A payload: either JSON as an encoded `google.protobuf.Value`, or raw bytes. */
export type PayloadMessage = OptionalFields<{ json: Uint8Array; data: Uint8Array }>;

export type CallMessage = OptionalFields<{
  target: TargetMessage;
  input: PayloadMessage;
  idempotencyKey: string;
  limitKey: string;
}>;

/**
 * Reads a call from its message, and takes missing fields from the gRPC metadata.
 *
 * @throws IngressError if there is no such handler, or the input cannot be read
 */
export function resolveCallMessage(
  { target, input, ...own }: CallMessage,
  metadata: CallMetadata,
  { handlers }: RouteEnvironment,
): Omit<ResolvedGrpcCall, "wayIn" | "isSend" | "delay"> {
  const { service = "", handler = "", key, scope = metadata.scope } = target ?? {};
  const entry = findNamedHandler(handlers, service, handler);
  // Ignore metadata that does not apply, since a client's interceptor sets it on all calls.
  const isRun = entry.plainTarget.handlerType === "workflow";
  const idempotencyKey = own.idempotencyKey ?? (isRun ? undefined : metadata.idempotencyKey);
  const limitKey = own.limitKey ?? (scope === undefined ? undefined : metadata.limitKey);
  const payload = payloadBytesOf(input);
  return {
    entry,
    key,
    keyLocation: "'key' of the target",
    scope,
    limitKey,
    idempotencyKey,
    payload,
  };
}

/**
 * Returns the bytes of a payload message, converting a `google.protobuf.Value` to JSON text.
 *
 * @throws IngressError if the value is malformed
 */
export function payloadBytesOf(payload: PayloadMessage | undefined): Uint8Array {
  if (payload?.json === undefined) return payload?.data ?? EMPTY_BODY;
  try {
    return Buffer.from(protobufValueToJson(payload.json), "utf8");
  } catch (error) {
    throw invalidArgument(`the JSON of the message cannot be read: ${(error as Error).message}`);
  }
}
