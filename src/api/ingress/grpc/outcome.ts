/** Values and failures in messages, in both directions. */

import { type Failure, failureOf, type InvocationResult } from "#core/model/index";
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import { invalidArgument } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import { type Maybe, type Payload, payloadOf } from "./call-message.ts";
import { encodeJson } from "./json-value.ts";
import { outputFormOf, type PayloadForm } from "./payload-form.ts";

/** Code of the failure that clients end something with. */
const REJECTED_CODE = 500;

export interface FailureMessage {
  readonly code: number;
  readonly message: string;
  readonly metadata: Readonly<Record<string, string>>;
}

/** A failure as clients are told; they refuse a whole message for half a character in its text. */
export function failureMessageOf({ code, message, metadata = [] }: Failure): FailureMessage {
  return { code, message: message.toWellFormed(), metadata: Object.fromEntries(metadata) };
}

/** How something ended, among others that are told in one stream. */
export type OutcomeFields = Maybe<{
  value: Payload;
  failure: FailureMessage;
  omittedBytes: number;
}>;

/** Most clients refuse messages above 4 MiB, and could never get past a larger one. */
const TOLD_BYTES_MAX = 1024 * 1024;

/** What is told of a result; of a large one, how large it is. */
export function toldOutcome(result: InvocationResult | undefined): OutcomeFields {
  if (result?.kind === "failure") {
    return { failure: failureMessageOf(result.failure) };
  }
  if (result === undefined) return {};
  const { length } = result.value;
  const value = length > TOLD_BYTES_MAX ? undefined : packed(result.value, "json");
  const messageBytes = value?.json?.length ?? length;
  if (messageBytes > TOLD_BYTES_MAX) return { omittedBytes: length };
  return { value };
}

/** What says to be JSON and is none goes as bytes: nothing is lost. */
export function packed(value: Uint8Array, form: PayloadForm): Payload {
  if (form === "bytes") return { data: value };
  try {
    return { json: encodeJson(value) };
  } catch {
    return { data: value };
  }
}

/**
 * What a client wants something to end with.
 *
 * @param what is to end, for the reason of a refusal
 * @throws IngressError if it says neither, or the value cannot be read
 */
export function outcomeOf(
  value: Payload | undefined,
  failure: string | undefined,
  what: string,
): InvocationResult {
  if (failure !== undefined) {
    return { kind: "failure", failure: failureOf(REJECTED_CODE, failure) };
  }
  if (value !== undefined) return { kind: "success", value: payloadOf(value) };
  throw invalidArgument(`give the ${what} a value or a failure`);
}

/** The form in which a handler gives its result; JSON if it is not known any more. */
export function formOf(
  { handlers }: RouteEnvironment,
  { service, handler }: { readonly service: string; readonly handler: string },
): PayloadForm {
  const known = handlers.service(service);
  const entry: HandlerEntry | undefined = known && handlers.handler(known, handler);
  return entry === undefined ? "json" : outputFormOf(entry);
}
