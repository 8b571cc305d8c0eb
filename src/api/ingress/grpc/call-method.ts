/** Handlers as methods: `/Greeter/greet` calls the handler `greet` of the service `Greeter`. */
import type { HandlerEntry } from "#runtime/calls/handler-cache";
import type { CallReply } from "#runtime/submit/enter-call";
import { findAsciiHeader, findHeader } from "#runtime/submit/header-fields";
import { invalidArgument } from "#runtime/submit/ingress-error";
import type { RouteEnvironment } from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import { CALL_METADATA_NAMES, readCallMetadata } from "./call-metadata.ts";
import type { GrpcFormat, UnaryResponse } from "./grpc-format.ts";
import { failureTrailers, okTrailers } from "./grpc-status.ts";
import { invokeHandler, type ResolvedGrpcCall } from "./invoke-handler.ts";
import {
  inputPayloadFormOf,
  messageToPayload,
  outputPayloadFormOf,
  type PayloadForm,
  payloadToMessage,
} from "./payload-form.ts";

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A call with its message, which is already unframed and decompressed. */
export interface GrpcCallWithMessage {
  readonly request: IngressRequest;
  readonly received: Uint8Array;
  readonly format: GrpcFormat;
  readonly environment: RouteEnvironment;
}

/** Calls the handler that the path names. */
export async function callHandlerAsMethod(
  entry: HandlerEntry,
  { request, received, format, environment }: GrpcCallWithMessage,
): Promise<UnaryResponse> {
  const metadata = readHandlerCallOptions(request.exchange.headers);
  const payload = format.isJson ? received : messageToPayload(received, inputPayloadFormOf(entry));
  const reply = await invokeHandler(
    request,
    { ...metadata, wayIn: "grpc", entry, payload },
    environment,
  );
  return answerOf(reply, { format, form: outputPayloadFormOf(entry) });
}

/**
 * Reads the options of a call from its gRPC metadata.
 *
 * @throws IngressError if a value is malformed
 */
export function readHandlerCallOptions(
  headers: readonly string[],
): Omit<ResolvedGrpcCall, "wayIn" | "entry" | "payload"> {
  const send = findAsciiHeader(headers, CALL_METADATA_NAMES.send);
  return {
    key: keyOf(headers),
    keyLocation: `'${CALL_METADATA_NAMES.key}' in the metadata`,
    ...readCallMetadata(headers),
    isSend: send !== undefined && send !== "false",
    delay: findAsciiHeader(headers, CALL_METADATA_NAMES.delay),
  };
}

function keyOf(headers: readonly string[]): string | undefined {
  const binary = findHeader(headers, CALL_METADATA_NAMES.binaryKey);
  if (binary === undefined) return findAsciiHeader(headers, CALL_METADATA_NAMES.key);
  try {
    return strictUtf8.decode(Buffer.from(binary, "base64"));
  } catch {
    throw invalidArgument(`the key in ${CALL_METADATA_NAMES.binaryKey} is not UTF-8`);
  }
}

function answerOf(
  reply: CallReply,
  { format, form }: { readonly format: GrpcFormat; readonly form: PayloadForm },
): UnaryResponse {
  const headers = ["x-restate-id", reply.invocationId];
  if (reply.kind === "submitted") {
    const message = format.isJson ? Buffer.from("null") : payloadToMessage(new Uint8Array(0), form);
    return { headers, message, trailers: okTrailers() };
  }
  const { result } = reply;
  if (result.kind === "failure") {
    const trailers = failureTrailers(reply, result.failure);
    return { headers, message: undefined, trailers };
  }
  const message = format.isJson ? result.value : payloadToMessage(result.value, form);
  return { headers, message, trailers: okTrailers() };
}
