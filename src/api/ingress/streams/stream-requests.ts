import type { Logger } from "#base/logger";
import type { Operation } from "#base/operation";
import { ServerError } from "#core/errors/index";
import { JSON_STREAM_TYPE } from "#core/model/index";
import {
  EMPTY_BODY,
  type IngressResponse,
  type ServerExchange,
} from "#platform/listener/server-exchange";
import { IngressError, methodNotAllowed } from "#runtime/submit/ingress-error";
import { STREAM_OPERATIONS } from "#security/permissions/ingress-operations";
import { appendCorsHeaders } from "../cross-origin.ts";
import type {
  RouteEnvironment,
  RouteResponse,
  RouteResponseOrPromise,
} from "../http/environment.ts";
import { ingressErrorResponse } from "../http/responses.ts";
import { answerHeartbeat, HEARTBEAT_PATH } from "./heartbeat.ts";
import type { PortReaderQuotas } from "./port-shares.ts";
import { ReaderStalled } from "./reader.ts";
import { StreamReaders } from "./readers.ts";
import {
  type ParsedStreamRequest,
  StreamAuthorizer,
  type StreamCredentials,
} from "./stream-access.ts";
import type { IngressStreamOptions } from "./stream-options.ts";
import { StreamReadHandler } from "./stream-reads.ts";
import { parseStreamTarget } from "./stream-target.ts";
import { StreamWriteHandler } from "./stream-writes.ts";

const OPERATIONS: ReadonlyMap<string, Operation> = new Map([
  ["GET", STREAM_OPERATIONS.read],
  ["HEAD", STREAM_OPERATIONS.read],
  ["PUT", STREAM_OPERATIONS.write],
  ["POST", STREAM_OPERATIONS.write],
  ["DELETE", STREAM_OPERATIONS.delete],
]);

/**
 * Security headers that keep browsers from running a stream's content, since users choose its
 * content type.
 */
const PROTECTION = [
  ["x-content-type-options", "nosniff"],
  ["content-security-policy", "sandbox; default-src 'none'"],
  ["cross-origin-resource-policy", "same-origin"],
].flat();

/**
 * The response to `HEAD` for a token that may only append to a draft (a step's uncommitted writes).
 * It shows only the content type, which clients request before they append.
 */
const DRAFT_HEAD: IngressResponse = {
  status: 200,
  headers: ["content-type", JSON_STREAM_TYPE, "cache-control", "no-store"],
  body: EMPTY_BODY,
};

/** Handles requests for streams, and heartbeats. They are not calls, and have separate limits. */
export class StreamRequestHandler {
  readonly readers: StreamReaders;
  readonly #options: IngressStreamOptions;
  readonly #logger: Logger;
  readonly #access: StreamAuthorizer;
  readonly #reads: StreamReadHandler;
  readonly #writes: StreamWriteHandler;

  constructor(options: IngressStreamOptions, environment: RouteEnvironment, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
    this.readers = new StreamReaders(options, environment.clock);
    this.#access = new StreamAuthorizer(options, environment);
    this.#reads = new StreamReadHandler(this.readers, options.longPollMs);
    this.#writes = new StreamWriteHandler(options);
  }

  /** Authorizes and answers one stream request. Never rejects. */
  async handle(exchange: ServerExchange, port: PortReaderQuotas): Promise<void> {
    let request: ParsedStreamRequest | undefined;
    let response: RouteResponse;
    try {
      const known =
        exchange.target === HEARTBEAT_PATH ? undefined : parseStreamRequest(exchange, port);
      request = known;
      response = await (known === undefined
        ? answerHeartbeat(exchange, this.#options)
        : this.#access.admit(known, (pass) => this.#answer(known, pass)));
    } catch (error) {
      response = this.#refusal(exchange, error);
    }
    const headers = appendCorsHeaders(response.headers, exchange.headers);
    headers.push(...PROTECTION);
    try {
      if ("parts" in response) await exchange.stream({ ...response, headers });
      else exchange.respond({ status: response.status, headers, body: response.body });
    } catch (error) {
      if (error instanceof ReaderStalled) return;
      this.#logger.error("Response could not be sent", { ...logFieldsOf(exchange), error });
    } finally {
      request?.reader?.end();
    }
  }

  #answer(request: ParsedStreamRequest, pass: StreamCredentials): RouteResponseOrPromise {
    const { grant } = pass;
    const draft = grant?.kind === "draft" ? grant.draft : undefined;
    switch (request.exchange.method) {
      case "POST":
        if (grant?.kind === "writer") return this.#writes.begin(request, grant.writer);
        return this.#writes.append(request, draft);
      case "GET":
        return this.#reads.get(request, pass);
      case "HEAD":
        return draft === undefined ? this.#reads.head(request, pass) : DRAFT_HEAD;
      case "PUT":
        return this.#writes.create(request);
      default:
        return this.#writes.delete(request);
    }
  }

  #refusal(exchange: ServerExchange, error: unknown): IngressResponse {
    const refusal = asRefusal(error);
    const { code, message: reason } = refusal;
    const logFields = { code, ...logFieldsOf(exchange) };
    if (code !== "INTERNAL") this.#logger.debug("Request refused", { ...logFields, reason });
    else this.#logger.error("Request failed inside the ingress", { ...logFields, error });
    this.#options.metrics.onRefused(code);
    const response = ingressErrorResponse(refusal);
    // Forbid caching of errors, since caches may store a 404 or a 410 by default.
    return { ...response, headers: [...response.headers, "cache-control", "no-store"] };
  }
}

/**
 * Determines the operation and the target stream of a request.
 *
 * @throws IngressError if the method or the path is invalid
 */
function parseStreamRequest(exchange: ServerExchange, port: PortReaderQuotas): ParsedStreamRequest {
  const operation = OPERATIONS.get(exchange.method);
  if (operation === undefined) throw methodNotAllowed([...OPERATIONS.keys()].join(","));
  return {
    exchange,
    port,
    target: parseStreamTarget(exchange.target),
    operation,
    reader: undefined,
  };
}

function asRefusal(error: unknown): IngressError {
  if (error instanceof IngressError) return error;
  if (!(error instanceof ServerError) || error.code === "INTERNAL") {
    return new IngressError("INTERNAL", "internal server error");
  }
  const headers = error.status === 429 ? ["retry-after", "1"] : [];
  return new IngressError(error.code, error.message, headers);
}

/** Returns the fields to log for a request. The query is omitted, since it may contain a token. */
function logFieldsOf({ method, target }: ServerExchange) {
  return { method, target: target.split("?", 1)[0] };
}
