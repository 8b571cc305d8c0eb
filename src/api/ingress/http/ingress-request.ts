import type { Operation } from "#base/operation";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { BodyError } from "#platform/listener/server-exchange";
import { IngressError, unreadableBody } from "#runtime/submit/ingress-error";
import { overloaded } from "#runtime/submit/routing-failure";
import type { Identity } from "#security/auth/identity";
import type { KnownCredentials } from "#security/auth/without-credentials";
import type { RequestPath } from "./request-path.ts";

/** Strangers and readers may ask for facts. Parsing more of them would hold up calls. */
export const READ_BYTES_MAX = 1024 * 1024;

/** A request on its way through a route. */
export interface IngressRequest extends RequestPath {
  readonly exchange: ServerExchange;
  /** What it asks for; undefined until its route is found. */
  operation: Operation | undefined;
  /** Who asks, if the ingress wants to know. */
  pass: Pass | undefined;
  /** What the request is, for metrics; set by the route as soon as it is known. */
  call: CallFacts | undefined;
}

/** With what a request was let in. */
export interface Pass {
  readonly identity: Identity;
  /** Passes on an answer that may take days, as long as the token is valid. */
  watch(answers: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>;
}

/** What the headers of a request have to lose before they are recorded. */
export function credentialsIn(
  { pass }: IngressRequest,
  { findProviderToken }: Partial<Pick<KnownCredentials, "findProviderToken">>,
): KnownCredentials {
  return { accepted: pass?.identity.secret, findProviderToken };
}

/** Labels of calls and sends in metrics. */
export interface CallFacts {
  readonly service: string;
  readonly mode: "call" | "send";
}

/**
 * Reads the body and continues, without a detour if the body is already here.
 *
 * @throws IngressError also as a rejection, if the body cannot be read
 */
export function withBody<T>(
  { exchange, operation }: IngressRequest,
  next: (body: Uint8Array) => T | Promise<T>,
): T | Promise<T> {
  const body = exchange.readBody();
  const take = operation?.access === "read" ? (all: Uint8Array) => next(requireSmall(all)) : next;
  return body instanceof Promise ? body.catch(refuseBody).then(take) : take(body);
}

/**
 * Reads a body that has a bound of its own, and refuses it as soon as it passes that.
 *
 * @param problem names the bound
 * @throws IngressError also as a rejection
 */
export function readBoundedBody(
  exchange: ServerExchange,
  bytesMax: number,
  problem: string,
): Uint8Array | Promise<Uint8Array> {
  if ((exchange.contentLength ?? 0) > bytesMax)
    throw new IngressError("PAYLOAD_TOO_LARGE", problem);
  const body = exchange.readBody(bytesMax);
  if (!(body instanceof Promise)) return body;
  return body.catch((error: unknown) => {
    // A body that says it fits has passed the bound of the port.
    const isOver = error instanceof BodyError && error.reason === "too-large";
    if (!isOver || exchange.contentLength !== undefined) return refuseBody(error);
    throw new IngressError("PAYLOAD_TOO_LARGE", problem);
  });
}

function requireSmall(body: Uint8Array): Uint8Array {
  if (body.length <= READ_BYTES_MAX) return body;
  throw new IngressError("PAYLOAD_TOO_LARGE", "a request without a payload has at most 1 MiB");
}

function refuseBody(error: unknown): never {
  throw error instanceof BodyError ? bodyRefusal(error) : error;
}

/** What a client is told of a body that cannot be read. */
export function bodyRefusal({ reason, message }: BodyError): IngressError {
  if (reason === "overloaded") return overloaded();
  if (reason !== "too-large") return unreadableBody(message);
  return new IngressError("PAYLOAD_TOO_LARGE", `cannot read body: ${message}`);
}
