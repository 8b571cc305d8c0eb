/** Asks who calls, for an ingress that takes no calls of strangers. */

import type { Operation } from "#base/operation";
import { ServerError } from "#core/errors/index";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { limitClient } from "#runtime/partition/index";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError } from "#runtime/submit/ingress-error";
import type { AuditEnd } from "#security/audit/audit-log";
import type { Authorizer } from "#security/auth/authorizer";
import type { Credentials, Identity } from "#security/auth/identity";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { RouteAnswer, RouteEnvironment, RouteResponse } from "./http/environment.ts";
import type { IngressRequest } from "./http/ingress-request.ts";

/** What is asked for, and the way to the answer. */
interface Asked {
  readonly operation: Operation;
  /** Is given what the limits of a token leave of the environment. */
  answer(environment: RouteEnvironment): RouteAnswer;
}

/**
 * Answers a request if the client may do what it asks for, at once if a token says who it is.
 *
 * @throws IngressError also as a rejection
 */
export function admitRequest(
  request: IngressRequest,
  authorizer: Authorizer,
  environment: RouteEnvironment,
  { operation, answer }: Asked,
): RouteAnswer {
  const { exchange } = request;
  if (operation === INGRESS_OPERATIONS.serve && hasDialInSecret(exchange, environment)) {
    return answer(environment);
  }
  const credentials = { ...credentialsOf(exchange, operation), target: request.path };
  const goOn = (identity: Identity): RouteAnswer => {
    request.pass = {
      identity,
      watch: (answers) => watch(authorizer.watch(answers, operation, credentials)),
    };
    const allowed = within(identity, environment, () => {
      authorizer.tellRefusal({ operation, credentials, identity, code: "ROLE_INSUFFICIENT" });
    });
    const { audit } = environment;
    // The change feed records its readers by itself.
    if (audit === undefined || operation === INGRESS_OPERATIONS.follow_changes) {
      return answer(allowed);
    }
    const { target, connection } = credentials;
    const event = { operation, identity, target, address: connection.remoteAddress };
    return audit.record(event, () => answer(allowed), describeEnd);
  };
  const admitted = admit(authorizer, operation, credentials);
  return admitted instanceof Promise ? admitted.then(goOn, refuse) : goOn(admitted);
}

/** Handlers that dial in may have a secret of their own. */
function hasDialInSecret(exchange: ServerExchange, { dialIns }: RouteEnvironment): boolean {
  const secret = findHeader(exchange.headers, "stet-secret");
  return dialIns !== undefined && dialIns.findProblem(secret, exchange.connection) === undefined;
}

/** Cookies do not count: browsers send them for pages of other sites, which may call handlers. */
export function credentialsOf(
  { headers, connection }: ServerExchange,
  operation: Operation,
): Credentials {
  const authorization = findHeader(headers, "authorization");
  if (authorization !== undefined || operation !== INGRESS_OPERATIONS.serve) {
    return { headers: { authorization }, connection };
  }
  const secret = findHeader(headers, "stet-secret");
  return { headers: { authorization: secret && `Bearer ${secret}` }, connection };
}

function admit(
  authorizer: Authorizer,
  operation: Operation,
  credentials: Credentials,
): Identity | Promise<Identity> {
  try {
    return authorizer.admit(operation, credentials);
  } catch (error) {
    return refuse(error);
  }
}

async function* watch(answers: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* answers;
  } catch (error) {
    refuse(error);
  }
}

/** @throws always */
function refuse(error: unknown): never {
  if (!(error instanceof ServerError)) throw error;
  const { code, message, details } = error;
  if (code === "RATE_LIMITED") {
    throw new IngressError(code, message, ["retry-after", String(details["retryAfterSeconds"])]);
  }
  const headers = code === "UNAUTHENTICATED" ? ["www-authenticate", "Bearer"] : [];
  throw new IngressError(code, message, headers);
}

function within(
  { limits }: Identity,
  environment: RouteEnvironment,
  onOutside: () => void,
): RouteEnvironment {
  if (limits === undefined) return environment;
  const partitions = limitClient(environment.partitions, limits, onOutside);
  return { ...environment, limits, onOutside, partitions };
}

/** What the audit log says of an answer. */
export function describeEnd(
  outcome: { readonly value: RouteResponse } | { readonly error: unknown },
): AuditEnd {
  if ("error" in outcome) {
    return { error: outcome.error instanceof IngressError ? outcome.error.code : "INTERNAL" };
  }
  const { status } = outcome.value;
  return status < 400 ? {} : { error: `HTTP ${status}` };
}
