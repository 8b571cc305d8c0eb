/** Converts values and failures to and from gRPC messages. */

import { type Failure, failureOf, type InvocationResult } from "#core/model/index";
import { STACK_KEY } from "#core/model/job-failure";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { invalidArgument } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import { type OptionalFields, type PayloadMessage, payloadBytesOf } from "./call-message.ts";
import { jsonToProtobufValue } from "./json-value.ts";
import { outputPayloadFormOf, type PayloadForm } from "./payload-form.ts";

/** Failure code for an awakeable, promise or signal that a client rejects. */
const REJECTED_CODE = 500;

export interface FailureMessage {
  readonly code: number;
  readonly message: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/**
 * Converts a failure to its message. Lone surrogates are replaced, because clients would refuse the
 * whole message.
 */
export function failureMessageOf({ code, message, metadata = [] }: Failure): FailureMessage {
  // The stack trace of a step is for operators.
  const shown = metadata.filter(([key]) => key !== STACK_KEY);
  return { code, message: message.toWellFormed(), metadata: Object.fromEntries(shown) };
}

/** The fields that carry a result in the events of a stream. */
export type EventResultFields = OptionalFields<{
  value: PayloadMessage;
  failure: FailureMessage;
  omittedBytes: number;
}>;

/**
 * Larger values are omitted from events. Most clients refuse messages above 4 MiB, and could never
 * get past such an event.
 */
const EVENT_VALUE_BYTES_MAX = 1024 * 1024;

/** Returns the fields for a result. A large value is replaced by its size. */
export function eventResultFieldsOf(result: InvocationResult | undefined): EventResultFields {
  if (result?.kind === "failure") {
    return { failure: failureMessageOf(result.failure) };
  }
  if (result === undefined) return {};
  const { length } = result.value;
  const value = length > EVENT_VALUE_BYTES_MAX ? undefined : packPayload(result.value, "json");
  const messageBytes = value?.json?.length ?? length;
  if (messageBytes > EVENT_VALUE_BYTES_MAX) return { omittedBytes: length };
  return { value };
}

/**
 * Packs a value as a `PayloadMessage`. A value that is declared as JSON but is invalid is sent as
 * bytes, so nothing is lost.
 */
export function packPayload(value: Uint8Array, form: PayloadForm): PayloadMessage {
  if (form === "bytes") return { data: value };
  try {
    return { json: jsonToProtobufValue(value) };
  } catch {
    return { data: value };
  }
}

/**
 * Reads the value or failure with which a client completes an awakeable, promise or signal.
 *
 * @param what the thing being completed, for the error message
 * @throws IngressError if neither is given, or the value cannot be read
 */
export function readCompletionResult(
  value: PayloadMessage | undefined,
  failure: string | undefined,
  what: string,
): InvocationResult {
  if (failure !== undefined) {
    return { kind: "failure", failure: failureOf(REJECTED_CODE, failure) };
  }
  if (value !== undefined) return { kind: "success", value: payloadBytesOf(value) };
  throw invalidArgument(`give the ${what} a value or a failure`);
}

/**
 * Returns whether a handler's result is sent as JSON or as bytes. Defaults to JSON if the handler
 * is no longer registered.
 */
export function resultPayloadFormOf(
  { handlers }: RouteEnvironment,
  { service, handler }: { readonly service: string; readonly handler: string },
): PayloadForm {
  const known = handlers.service(service);
  const entry: HandlerEntry | undefined = known && handlers.handler(known, handler);
  return entry === undefined ? "json" : outputPayloadFormOf(entry);
}
