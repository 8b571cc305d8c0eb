/**
 * Converts handlers' inputs and results to and from messages: JSON as a `Value`, anything else as
 * bytes.
 */

import { protoCodecOf } from "#core/messages/message";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";
import { matchesContentType } from "#runtime/submit/input-rules";
import { jsonToProtobufValue, protobufValueToJson } from "./json-value.ts";

/** The message type that carries a payload: `Value` for JSON, or `BytesValue`. */
export type PayloadForm = "json" | "bytes";

const JSON_TYPE = "application/json";
const BYTES_TYPE = "application/octet-stream";

const bytesMessage = protoCodecOf<{ value: Uint8Array }>("google.protobuf.BytesValue");

/** Returns whether a handler takes its input as JSON or as bytes. */
export function inputPayloadFormOf({ resolved }: HandlerEntry): PayloadForm {
  const takesJson = resolved.inputRules.every(
    (rule) => rule.kind === "nothing" || matchesContentType(JSON_TYPE, rule.contentType),
  );
  return takesJson ? "json" : "bytes";
}

/** Returns the content type for a handler's input, since gRPC messages carry none. */
export function inputContentTypeOf(entry: HandlerEntry): string {
  if (inputPayloadFormOf(entry) === "json") return JSON_TYPE;
  for (const rule of entry.resolved.inputRules) {
    if (rule.kind === "content-type" && !rule.contentType.includes("*")) return rule.contentType;
  }
  return BYTES_TYPE;
}

/** Returns whether a handler's result is JSON or bytes. */
export function outputPayloadFormOf({ resolved }: HandlerEntry): PayloadForm {
  const { contentType } = resolved.output;
  return contentType === undefined || matchesContentType(contentType, JSON_TYPE) ? "json" : "bytes";
}

/**
 * Converts a `google.protobuf.Value` or `BytesValue` message to a handler's input.
 *
 * @throws IngressError if the message is not of the type that `form` selects
 */
export function messageToPayload(received: Uint8Array, form: PayloadForm): Uint8Array {
  try {
    if (form === "bytes") return bytesMessage.decode(received).value ?? EMPTY_BODY;
    return Buffer.from(protobufValueToJson(received), "utf8");
  } catch (error) {
    const name = form === "bytes" ? "BytesValue" : "Value";
    throw invalidArgument(`the message is no google.protobuf.${name}: ${(error as Error).message}`);
  }
}

/**
 * Converts a handler's result to a `google.protobuf.Value` or `BytesValue` message.
 *
 * @throws IngressError if `form` is JSON but the result is not
 */
export function payloadToMessage(payload: Uint8Array, form: PayloadForm): Uint8Array {
  if (form === "bytes") return bytesMessage.encode({ value: payload });
  try {
    return jsonToProtobufValue(payload);
  } catch (error) {
    const reason = `the result of the handler is not JSON: ${(error as Error).message}`;
    throw new IngressError("RESULT_UNREADABLE", `${reason}; ask for it over HTTP`);
  }
}
