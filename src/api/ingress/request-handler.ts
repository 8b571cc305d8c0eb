/** The checks and accounting around every route, for all transports. */

import type { ByteBudget } from "#async/byte-budget";
import type { Logger } from "#base/logger";
import { clientKeyOf } from "#platform/listener/client-connection-counts";
import type { IngressResponse, ServerExchange } from "#platform/listener/server-exchange";
import type { StreamedResponse } from "#platform/listener/streamed-response";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, inputTooLarge } from "#runtime/submit/ingress-error";
import { overloadedError, shuttingDownError } from "#runtime/submit/routing-failure";
import { buildRefusalResponse } from "./answer-request.ts";
import { appendCorsHeaders, preflightResponse, withCorsHeaders } from "./cross-origin.ts";
import { isDialInPath } from "./grpc/dial-in.ts";
import type { Route, RouteEnvironment, RouteResponse } from "./http/environment.ts";
import type { CallMetricLabels, IngressRequest } from "./http/ingress-request.ts";
import { parseRequestPath } from "./http/request-path.ts";
import { emptyResponse } from "./http/responses.ts";
import { classifyRequestOutcome, type IngressMetrics } from "./ingress-metrics.ts";
import { LINKS_PATH } from "./links/answer-link.ts";
import { HEARTBEAT_PATH } from "./streams/heartbeat.ts";
import type { PortReaderQuotas } from "./streams/port-shares.ts";
import type { StreamRequestHandler } from "./streams/stream-requests.ts";
import { STREAMS_PATH } from "./streams/stream-target.ts";

export interface RequestHandlerOptions {
  /** Handles the requests that are admitted. */
  readonly route: Route;
  readonly environment: RouteEnvironment;
  /**
   * Maximum requests in flight, including long polls. Unlimited if undefined. Handlers that dial in
   * do not count, because callers wait for them and the limit must not lock them out.
   */
  readonly concurrentRequestsMax: number | undefined;
  /**
   * Counts a request against the rate of a client address, and returns how long the client must
   * wait. Without it, rates are unlimited.
   */
  readonly waitMsOf?: ((client: string) => number) | undefined;
  readonly answers: ByteBudget;
  readonly readerShares: PortReaderQuotas;
  /** Returns the handler of requests for streams. Without it, the port serves no streams. */
  readonly streams?: ((environment: RouteEnvironment) => StreamRequestHandler) | undefined;
  /**
   * Returns true once the node is about to stop. Health checks then fail while other requests are
   * still served.
   */
  readonly isStopping: () => boolean;
  /** Returns why load balancers should avoid this node, or undefined if it is ready. */
  readonly whyUnready?: (() => string | undefined) | undefined;
  readonly metrics: IngressMetrics;
  readonly logger: Logger;
}

/** Path of the health check, which must be answered even under overload. */
export const HEALTH_PATH = "/restate/health";
/** Path of the readiness check. It needs no token, and no limit applies to it. */
export const READY_PATH = "/restate/ready";
/**
 * This header makes `HEALTH_PATH` answer as `READY_PATH` does. Earlier versions ignore it, so one
 * probe suits the images of all versions.
 */
const PROBE_HEADER = "stet-probe";
const ONLY_STREAMS = "this port serves only streams and signed links; call handlers at the ingress";

/**
 * Handles the HTTP requests of a port. For a call it checks, in this order, the body limit, CORS
 * preflight, health probes, overload and the client's request rate, and then runs the route.
 * Heartbeats and requests for streams go to `StreamRequestHandler`.
 */
export class RequestHandler {
  readonly #options: RequestHandlerOptions;
  #inFlight = 0;
  #streaming = 0;

  constructor(options: RequestHandlerOptions) {
    this.#options = options;
  }

  /** Number of callers' requests that were admitted and have no response yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** True while a caller waits for a response that has not begun. */
  get hasWaitingCallers(): boolean {
    return this.#inFlight > this.#streaming;
  }

  /** Answers one exchange; never throws. */
  handle(exchange: ServerExchange): void {
    const { streams, environment } = this.#options;
    const { target } = exchange;
    if (isReadinessProbe(exchange)) {
      exchange.respond(withCorsHeaders(this.#readiness(exchange), exchange.headers));
    } else if (
      streams !== undefined &&
      (target.startsWith(STREAMS_PATH) || target === HEARTBEAT_PATH)
    ) {
      this.#handleStream(exchange, streams(environment));
    } else if (exchange.connection.port === "streams" && !target.startsWith(LINKS_PATH)) {
      this.#handleOtherOnStreamsPort(exchange);
    } else this.#handleCall(exchange);
  }

  #readiness(exchange: ServerExchange): IngressResponse {
    const { isStopping, whyUnready } = this.#options;
    if (isStopping()) return buildRefusalResponse(exchange, shuttingDownError());
    const reason = whyUnready?.();
    if (reason === undefined) return emptyResponse(200);
    return buildRefusalResponse(exchange, new IngressError("NODE_NOT_READY", reason));
  }

  #handleStream(exchange: ServerExchange, streams: StreamRequestHandler): void {
    const { metrics, answers } = this.#options;
    if (exchange.method === "OPTIONS") {
      exchange.respond(preflightResponse(exchange.headers));
    } else if (exchange.method === "GET" && answers.isExceeded) {
      // Only a read gets a large answer. A refused heartbeat or append could repeat a step.
      metrics.onRequestRateLimited();
      exchange.respond(
        withCorsHeaders(buildRefusalResponse(exchange, overloadedError()), exchange.headers),
      );
    } else if (!this.#isInRate(exchange)) {
      metrics.onRequestRateLimited();
    } else {
      void streams.handle(exchange, this.#options.readerShares);
    }
  }

  /**
   * Handles other paths on the public port for streams. Health checks succeed there, but do not
   * list the services.
   */
  #handleOtherOnStreamsPort(exchange: ServerExchange): void {
    const { method, target, headers } = exchange;
    const isProbe = target === HEALTH_PATH;
    if (method === "OPTIONS") exchange.respond(preflightResponse(headers));
    else if (isProbe && !this.#options.isStopping()) exchange.respond(emptyResponse(200));
    else {
      const error = isProbe ? shuttingDownError() : new IngressError("NOT_FOUND", ONLY_STREAMS);
      exchange.respond(withCorsHeaders(buildRefusalResponse(exchange, error), headers));
    }
  }

  #handleCall(exchange: ServerExchange): void {
    const { environment, metrics } = this.#options;
    const { headers, contentLength } = exchange;
    const isOfCaller = !isDialInPath(exchange.target);
    if (contentLength !== undefined && contentLength > environment.requestBytesMax) {
      exchange.respond(tooLong(exchange, environment.requestBytesMax));
    } else if (exchange.method === "OPTIONS") {
      exchange.respond(preflightResponse(headers));
    } else if (exchange.target === HEALTH_PATH && this.#options.isStopping()) {
      exchange.respond(
        withCorsHeaders(buildRefusalResponse(exchange, shuttingDownError()), headers),
      );
    } else if (isOfCaller && this.#isFull && exchange.target !== HEALTH_PATH) {
      metrics.onRequestRateLimited();
      exchange.respond(withCorsHeaders(buildRefusalResponse(exchange, overloadedError()), headers));
    } else if (!this.#isInRate(exchange)) {
      metrics.onRequestRateLimited();
    } else {
      if (isOfCaller) {
        this.#inFlight += 1;
        metrics.onRequestAdmitted();
      }
      this.#route(exchange, isOfCaller);
    }
  }

  /** Checks the client's request rate. If it is exceeded, sends the refusal and returns false. */
  #isInRate(exchange: ServerExchange): boolean {
    const { waitMsOf } = this.#options;
    const { remoteAddress } = exchange.connection;
    if (waitMsOf === undefined || remoteAddress === undefined) return true;
    const waitMs = waitMsOf(clientKeyOf(remoteAddress));
    if (waitMs === 0 || exchange.target === HEALTH_PATH) return true;
    const error = new IngressError("TOO_MANY_REQUESTS", "too many requests of this client");
    const refusal = buildRefusalResponse(exchange, error);
    const headers = [...refusal.headers, "retry-after", `${Math.ceil(waitMs / 1_000)}`];
    exchange.respond(withCorsHeaders({ ...refusal, headers }, exchange.headers));
    return false;
  }

  get #isFull(): boolean {
    const { concurrentRequestsMax = Number.POSITIVE_INFINITY, answers } = this.#options;
    return this.#inFlight >= concurrentRequestsMax || answers.isExceeded;
  }

  #route(exchange: ServerExchange, isOfCaller: boolean): void {
    const admission: Admission = {
      exchange,
      isOfCaller,
      startedAtMs: this.#options.environment.clock.monotonicMs(),
      request: undefined,
    };
    try {
      const { path, query, segments } = parseRequestPath(exchange.target);
      const request: IngressRequest = {
        path,
        query,
        segments,
        exchange,
        operation: undefined,
        pass: undefined,
        call: undefined,
      };
      admission.request = request;
      const answer = this.#options.route(request, this.#options.environment);
      if (!(answer instanceof Promise)) {
        this.#finish(admission, answer);
        return;
      }
      answer.then(
        (response) => this.#finish(admission, response),
        (error: unknown) => this.#finish(admission, this.#refusal(error, admission)),
      );
    } catch (error) {
      this.#finish(admission, this.#refusal(error, admission));
    }
  }

  #finish(admission: Admission, response: RouteResponse): void {
    if ("parts" in response) {
      void this.#stream(admission, response);
      return;
    }
    const { exchange } = admission;
    // Decrement the in-flight count first, since the connection's next request may begin before
    // `respond` returns.
    if (admission.isOfCaller) this.#inFlight -= 1;
    try {
      exchange.respond(withCorsHeaders(response, exchange.headers));
    } catch (error) {
      this.#logUnsent(exchange, error);
    }
    this.#count(admission, response);
  }

  /** Sends a streamed response. The request counts as in flight until the stream ends. */
  async #stream(admission: Admission, response: StreamedResponse): Promise<void> {
    const { exchange } = admission;
    const { status, trailers, whenSendable } = response;
    const headers = appendCorsHeaders(response.headers, exchange.headers);
    const parts = (signal: AbortSignal) => response.parts(signal);
    if (admission.isOfCaller) this.#streaming += 1;
    try {
      await exchange.stream({
        status,
        headers,
        parts,
        whenSendable,
        ...(trailers && { trailers }),
      });
    } catch (error) {
      this.#logUnsent(exchange, error);
    }
    if (admission.isOfCaller) {
      this.#streaming -= 1;
      this.#inFlight -= 1;
    }
    this.#count(admission, response);
  }

  #count({ request, startedAtMs, isOfCaller }: Admission, response: RouteResponse): void {
    if (!isOfCaller) return;
    const { metrics, environment } = this.#options;
    const durationMs = environment.clock.monotonicMs() - startedAtMs;
    metrics.onRequestFinished(finishedOf(request?.call, response, durationMs));
  }

  /** Logs a response that could not be sent, instead of letting the error take the server down. */
  #logUnsent({ method, target }: ServerExchange, error: unknown): void {
    this.#options.logger.error("Response could not be sent", { method, target, error });
  }

  #refusal(error: unknown, { exchange, request }: Admission): IngressResponse {
    const { method, target } = exchange;
    const operation = request?.operation?.name;
    const { logger } = this.#options;
    if (error instanceof IngressError) {
      const { code, message } = error;
      logger.debug("Request refused", { code, method, target, operation, reason: message });
      return buildRefusalResponse(exchange, error);
    }
    const code = "INTERNAL";
    logger.error("Request failed inside the ingress", { code, method, target, operation, error });
    return buildRefusalResponse(exchange, new IngressError("INTERNAL", "internal server error"));
  }
}

function isReadinessProbe({ method, target, headers }: ServerExchange): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  if (target === READY_PATH) return true;
  return target === HEALTH_PATH && findHeader(headers, PROBE_HEADER) === "ready";
}

/** Builds the response to a request whose `content-length` exceeds the limit. */
function tooLong(exchange: ServerExchange, bytesMax: number): IngressResponse {
  const problem = `length limit exceeded: the request has ${exchange.contentLength} bytes`;
  const error = inputTooLarge(problem, bytesMax);
  const refusal = buildRefusalResponse(exchange, error);
  // A gRPC refusal has HTTP status 200, and reports the error in its trailers.
  if (refusal.status === 200) return withCorsHeaders(refusal, exchange.headers);
  // As in Restate, this is the only error that is not JSON.
  const headers = ["content-type", "text/plain; charset=utf-8"];
  return withCorsHeaders(
    { status: 413, headers, body: Buffer.from(error.message) },
    exchange.headers,
  );
}

interface Admission {
  readonly exchange: ServerExchange;
  /**
   * True if the request counts towards the limit on requests in flight. False for requests from
   * handler processes that connect to Stet (dial in).
   */
  readonly isOfCaller: boolean;
  readonly startedAtMs: number;
  /** Undefined until the request's path has been parsed. */
  request: IngressRequest | undefined;
}

function finishedOf(
  call: CallMetricLabels | undefined,
  response: RouteResponse,
  durationMs: number,
): Parameters<IngressMetrics["onRequestFinished"]>[0] {
  if (call === undefined) return undefined;
  const errorSource = findHeader(response.headers, "x-restate-error-source");
  const outcome = classifyRequestOutcome(response.status, errorSource);
  return { service: call.service, mode: call.mode, outcome, durationMs };
}
