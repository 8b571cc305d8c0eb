/** The call and send routes. They run their checks in the same order as Restate. */
import type { Clock } from "#base/clock";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { HandlerEntry, ServiceEntry } from "#runtime/calls/handler-cache";
import {
  type AdmittedCall,
  admitCall,
  buildCallCommand,
  type CallContent,
  type CallReply,
  submitCall,
} from "#runtime/submit/enter-call";
import {
  buildHandlerHeaders,
  findAsciiHeader,
  findHeader,
  findTraceParent,
} from "#runtime/submit/header-fields";
import { handlerNotFound, methodNotAllowed } from "#runtime/submit/ingress-error";
import { overloadedError } from "#runtime/submit/routing-failure";
import { isLateRetry, joinEarlierTry, RETRY_AGE_HEADER, readNumberHeader } from "../late-retry.ts";
import { parseExecutionTime } from "./delay.ts";
import type { RouteEnvironment, RouteResponseOrPromise } from "./environment.ts";
import { credentialsToRedact, type IngressRequest, readBodyThen } from "./ingress-request.ts";
import { LEADERS_HEADER, withLeadersHeader } from "./leaders-header.ts";
import { findQueryParameter } from "./query-parameters.ts";
import { ingressErrorResponse, resultResponse, sendAcknowledgementResponse } from "./responses.ts";

/** The parsed path of a call or send. */
export interface InvokePath {
  readonly service: ServiceEntry;
  readonly handler: string;
  /** The decoded key. It is undefined if and only if the service is a plain service. */
  readonly key: string | undefined;
  /** The decoded scope, not yet validated. */
  readonly scope: string | undefined;
  readonly mode: "call" | "send";
}

/** This response is built once, because under overload half of all requests may get it. */
const OVERLOADED = ingressErrorResponse(overloadedError());

/** Invokes a handler. A call waits for the result, a send only until the invocation is durable. */
export function answerCallOrSend(
  request: IngressRequest,
  path: InvokePath,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  const { service, mode } = path;
  request.call = { service: service.name, mode };
  const entry = environment.handlers.handler(service, path.handler);
  if (entry === undefined) throw handlerNotFound(service.name, path.handler);
  const { headers, method } = request.exchange;
  const idempotencyKey = findAsciiHeader(headers, "idempotency-key");
  const { key, scope } = path;
  const admitted = admitCall({ entry, key, scope, idempotencyKey }, environment);
  // Refuse even HEAD, because a client that sends HEAD does not expect a handler to run.
  if (method !== "POST" && method !== "GET") throw methodNotAllowed("GET, POST");
  if (environment.admission?.refuses("client")) return OVERLOADED;
  return readBodyThen(request, (payload) =>
    submit(request, { admitted, mode, payload }, environment),
  );
}

/** Runs the checks that need the body, then submits the call to its partition. */
function submit(
  request: IngressRequest,
  {
    admitted,
    mode,
    payload,
  }: { readonly admitted: AdmittedCall } & Pick<CallContent, "mode" | "payload">,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  const { headers } = request.exchange;
  const command = buildCallCommand(
    admitted,
    {
      wayIn: "http",
      mode,
      payload,
      contentType: findHeader(headers, "content-type"),
      limitKey: limitKeyOf(request),
      headers: () =>
        buildHandlerHeaders(
          headers,
          ingressPathOf(request),
          credentialsToRedact(request, environment),
        ),
      startMs: () => startOf(request, environment.clock),
      traceParent: findTraceParent(headers),
      clientAddress: request.exchange.connection.remoteAddress,
      caller: request.exchange,
    },
    environment,
  );
  const ageMs = readNumberHeader(headers, RETRY_AGE_HEADER);
  const enter = isLateRetry(ageMs, command) ? joinEarlierTry : submitCall;
  const send = () => enter(command, environment, request.exchange);
  const turn = environment.admission?.enterCall(payload.length);
  const answer = (turn?.then(send) ?? send()).then((reply) => answerOf(reply, admitted.entry));
  const { knownLeaders, limits, endUser } = environment;
  // A restricted token may belong to a tenant, who must not learn the layout of the cluster.
  const isAsked = findHeader(headers, LEADERS_HEADER) !== undefined && !(limits ?? endUser);
  if (!isAsked || knownLeaders === undefined) return answer;
  return answer.then((response) => withLeadersHeader(response, knownLeaders));
}

function startOf({ query }: IngressRequest, clock: Clock): number | undefined {
  const delay = findQueryParameter(query, "delay");
  return delay === undefined ? undefined : parseExecutionTime(delay, clock.nowMs());
}

function ingressPathOf({ path, query }: IngressRequest): string {
  return query === undefined ? path : `${path}?${query}`;
}

/**
 * Returns the flow-control limit key. The header wins over the query parameter, even if the header
 * is empty.
 */
export function limitKeyOf({ exchange, query }: IngressRequest): string | undefined {
  return (
    findAsciiHeader(exchange.headers, "x-restate-limit-key") ??
    findQueryParameter(query, "limit-key")
  );
}

function answerOf(reply: CallReply, entry: HandlerEntry): IngressResponse {
  if (reply.kind === "submitted") return sendAcknowledgementResponse(reply);
  const { setContentTypeIfEmpty } = entry.resolved.output;
  return resultResponse(reply, { contentType: entry.contentType, setContentTypeIfEmpty });
}
