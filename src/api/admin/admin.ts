import { setTimeout as sleep } from "node:timers/promises";
import type { Operation } from "#base/operation";
import {
  type BrowserAddresses,
  findHostRefusal,
  isFromBrowser,
  NO_BROWSER_ADDRESSES,
} from "#platform/listener/browser-hosts";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { HttpHandler, HttpRequest, HttpResponse } from "#platform/listener/http-server";
import { Authorizer, type RateLimitOptions } from "#security/auth/authorizer";
import { tokenAuthenticator } from "#security/auth/known-tokens";
import { UNIX_SOCKET_AUTHENTICATOR } from "#security/auth/local-socket";
import { AdminError } from "./admin-error.ts";
import type { AllAdminServices } from "./admin-services.ts";
import { OperatorBoard } from "./board/board.ts";
import type { SharedListOptions } from "./board/shared-list.ts";
import {
  BodyBudget,
  type BodyReservation,
  LARGE_BODY_BYTES_MAX,
  READ_BODY_BUDGET_BYTES,
  WRITE_BODY_BUDGET_BYTES,
} from "./body-size.ts";
import { BulkOperationDirectory, type BulkOperationPeers } from "./bulk/operation-directory.ts";
import { plainTokenRemovals } from "./cookies.ts";
import { toAdminError } from "./error-mapping.ts";
import {
  emptyResponse,
  errorResponse,
  jsonResponse,
  sendResponse,
  sendStream,
} from "./exchange.ts";
import { isCrossOriginChange } from "./foreign-pages.ts";
import { adminOpenApi } from "./openapi-document.ts";
import { readRequest } from "./read-request.ts";
import { handleWithAudit, requestIdOf } from "./record-request.ts";
import {
  type InvocationScanDependencies,
  RemovedDeploymentCleaner,
} from "./removed-deployments.ts";
import type { RouteReply, RouteRequest } from "./route.ts";
import { type RouteMatch, Router } from "./router.ts";
import { ALL_ROUTES } from "./routes/all-routes.ts";
import { healthRoute } from "./routes/server.ts";
import { FailureCauseTrends } from "./views/cause-trends.ts";
import { EventStreamLimiter } from "./views/event-stream.ts";
import { LongPollCache } from "./views/live-responses.ts";
import { ActivityOverviewService } from "./views/outlook-service.ts";
import { WebUi } from "./web-ui/web-ui.ts";

export type AdminOptions = Omit<
  AllAdminServices,
  | "adminOpenApi"
  | "board"
  | "live"
  | "noteDeploymentChange"
  | "operations"
  | "outlook"
  | "trends"
  | "pause"
  | "streams"
> &
  Pick<SharedListOptions, "documents"> & {
    /**
     * The sleep function that discovery uses between retries of a deployment that is not reachable
     * yet.
     */
    readonly pause?: AllAdminServices["pause"];
    /**
     * Finds the deployments that unfinished invocations still need. Without it, the registry keeps
     * removed deployments forever.
     */
    readonly callInventory?: InvocationScanDependencies;
    /** The maximum number of concurrent requests. Further requests get status 429. */
    readonly concurrentRequestsMax?: number | undefined;
    /** Enforces the rate limits of tokens. Without it, the admin API does not limit rates. */
    readonly rates?: RateLimitOptions | undefined;
    /** Reaches the admin APIs of the other nodes. Without it, the node acts as a single node. */
    readonly peers?: BulkOperationPeers;
    /** The origins and names that the configuration allows to browsers. */
    readonly browserAddresses?: BrowserAddresses;
    /** The folder of the built console. Without it, no console is served. */
    readonly webUiFolder?: string | undefined;
  };

export interface Admin {
  /** Handles an admin request from any HTTP version or listener. */
  readonly handle: HttpHandler;
  /** Handles a request that the admin API of another node has sent through `BulkOperationPeers`. */
  answerPeer(request: Uint8Array): Uint8Array;
  /**
   * Returns the numbers of requests, body bytes and streams currently held for clients. All are 0
   * when idle.
   */
  held(): Readonly<Record<string, number>>;
  /** Stops all background work. It is safe to call this twice. */
  close(): void;
}

const ALONE: BulkOperationPeers = {
  nodeId: 1,
  nodeIds: () => [1],
  ask: () => Promise.reject(new Error("There is no other node")),
};

/** Builds the admin API; the server of the admin port passes requests to it. */
export function createAdmin(options: AdminOptions): Admin {
  const { registry, callInventory, logger } = options;
  const removed = callInventory && new RemovedDeploymentCleaner(registry, callInventory, logger);
  const operations = new BulkOperationDirectory(options.peers ?? ALONE);
  const live = new LongPollCache(options.changes);
  const board = new OperatorBoard({ ...options, onChange: () => live.noteChange() });
  const outlook = new ActivityOverviewService(registry.view());
  const unfollow = registry.onChange((snapshot) => {
    outlook.noteRegistry(snapshot, options.clock.nowMs());
    // Refresh the long-polled invocation lists, because they flag invocations whose deployment was
    // removed.
    live.noteChange();
  });
  options.caches.onDrop(() => live.forget());
  let openApi: Promise<unknown> | undefined;
  const services: AllAdminServices = {
    ...options,
    board,
    operations,
    streams: new EventStreamLimiter(),
    live,
    outlook,
    trends: new FailureCauseTrends(),
    pause: options.pause ?? ((durationMs) => sleep(durationMs)),
    noteDeploymentChange: () => removed?.noteChange(),
    adminOpenApi() {
      openApi ??= adminOpenApi(ALL_ROUTES, options.versionInfo.ownVersion);
      return openApi;
    },
  };
  const webUi = new WebUi(options.webUiFolder, () => options.introspection?.prepare());
  const server = new AdminServer(services, webUi, options);
  return {
    handle: (...exchange) => server.accept(...exchange),
    answerPeer: (request) => operations.answer(request),
    held: () => ({
      adminRequests: server.requestCount,
      adminBodyBytes: server.bodyBytes,
      adminStreams: services.streams.taken,
    }),
    close() {
      unfollow();
      board.close();
      operations.close();
      removed?.close();
    },
  };
}

/**
 * The abort reason when a client disconnects. It is created once, since capturing its stack takes
 * longer than many requests.
 */
const GONE = new DOMException("The client has left", "AbortError");

/** The client's connection, and the signal that aborts when it disconnects. */
type Client = Pick<ParsedRequest, "connection" | "signal">;
type ParsedRequest = RouteRequest<unknown, unknown>;
type Unread = { readonly search: string; readonly hold: BodyReservation };

/**
 * True if the operation may change the registry. Its response then waits until the other nodes have
 * the change, because the client may call any node right afterwards.
 */
function mayChangeRegistry({ access, subject }: Operation): boolean {
  return access === "change" && (subject === "deployments" || subject === "services");
}

/** The same holds for tokens, certificates and keys, which only an administrator may change. */
function mayChangeAccess({ access, subject }: Operation): boolean {
  return access === "change" && subject === "everything";
}

/** Takes requests through routing, validation, handler and error mapping. */
class AdminServer {
  readonly #services: AllAdminServices;
  readonly #router = new Router(ALL_ROUTES);
  readonly #webUi: WebUi;
  readonly #authorizer: Authorizer;
  readonly #browserAddresses: BrowserAddresses;
  readonly #requestsMax: number;
  readonly #readBodyBudget: BodyBudget;
  readonly #changeBodyBudget: BodyBudget;
  #requestCount = 0;

  constructor(
    services: AllAdminServices,
    webUi: WebUi,
    { concurrentRequestsMax = Infinity, rates, memoryScale = 1, browserAddresses }: AdminOptions,
  ) {
    const budgetOf = (bytes: number) =>
      new BodyBudget(Math.max(bytes * memoryScale, LARGE_BODY_BYTES_MAX));
    this.#readBodyBudget = budgetOf(READ_BODY_BUDGET_BYTES);
    this.#changeBodyBudget = budgetOf(WRITE_BODY_BUDGET_BYTES);
    this.#services = services;
    this.#webUi = webUi;
    this.#browserAddresses = browserAddresses ?? NO_BROWSER_ADDRESSES;
    const { tokens, authenticators, logger, clock } = services;
    this.#authorizer = new Authorizer({
      isProtected: () => this.#isProtected,
      authenticators: [UNIX_SOCKET_AUTHENTICATOR, tokenAuthenticator(tokens), ...authenticators],
      logger,
      clock,
      rates,
      onRefused: (refusal) => services.audit?.refuse(refusal),
    });
    this.#requestsMax = concurrentRequestsMax;
  }

  get #isProtected(): boolean {
    return this.#services.tokens.isProtected || this.#services.authenticators.length > 0;
  }

  /** The number of requests in progress, including those whose response is being sent. */
  get requestCount(): number {
    return this.#requestCount;
  }

  /** The bytes held for the large bodies of requests in progress. */
  get bodyBytes(): number {
    return this.#readBodyBudget.heldBytes + this.#changeBodyBudget.heldBytes;
  }

  /** Serves a request; never throws. */
  accept(request: HttpRequest, response: HttpResponse, connection: ConnectionInfo): void {
    // A client that disconnects is not a server failure, so ignore these errors.
    response.on("error", () => undefined);
    request.on("error", () => undefined);
    this.#requestCount++;
    this.#serve(request, response, connection)
      .catch((error: unknown) => this.#fail(request, response, error))
      .finally(() => this.#requestCount--);
  }

  async #serve(
    request: HttpRequest,
    response: HttpResponse,
    connection: ConnectionInfo,
  ): Promise<void> {
    const left = new AbortController();
    response.once("close", () => left.abort(GONE));
    const client = { connection, signal: left.signal };
    const [pathname = "/", search = ""] = (request.url ?? "/").split("?", 2);
    const match = this.#router.match(request.method ?? "GET", pathname);
    // An overloaded node is still healthy, so health probes are exempt from the limit.
    const isProbe = match.kind === "route" && match.route === healthRoute;
    if (this.#requestCount > this.#requestsMax && !isProbe) {
      throw new AdminError("TOO_MANY_REQUESTS", "Too many requests", { form: "empty" });
    }
    if (!isProbe) this.#guardBrowser(request, response, match, connection);
    if (match.kind === "unknown") {
      const { method, headers } = request;
      const visit = { method, pathname, accept: headers.accept, needsSignIn: this.#isProtected };
      const page = await this.#webUi.answer(visit);
      if (page !== undefined) return sendReply(request, response, page, client.signal);
      throw new AdminError(
        "NOT_FOUND",
        `No route has the path '${pathname}'; GET /openapi describes them all`,
      );
    }
    if (match.kind === "wrong-method") {
      const headers = { allow: match.allow };
      const message = `The path '${pathname}' takes ${match.allow}, and not ${request.method}`;
      throw new AdminError("METHOD_NOT_ALLOWED", message, { headers });
    }
    const { route, params } = match;
    const { operation } = route;
    const credentials = {
      headers: request.headers,
      connection,
      target: Object.values(params).join("/") || undefined,
      requestId: this.#nameRequest(request, response),
    };
    const identity = await this.#authorizer.admit(operation, credentials);
    const hold = (
      operation.access === "change" ? this.#changeBodyBudget : this.#readBodyBudget
    ).hold();
    const reply = await this.#read(request, match, { search, hold, identity, ...client })
      .then((parsed) => handleWithAudit(this.#services, { route, identity, credentials }, parsed))
      .finally(hold.release);
    if (mayChangeRegistry(operation)) await this.#services.spreadRegistry?.();
    if (mayChangeAccess(operation)) await this.#services.spreadMetadata?.();
    const { stream } = reply;
    const watched = stream && {
      ...reply,
      stream: { ...stream, chunks: this.#authorizer.watch(stream.chunks, operation, credentials) },
    };
    await sendReply(request, response, watched ?? reply, client.signal);
  }

  /**
   * Keeps pages of other origins away from the port.
   * @throws AdminError `FOREIGN_PAGE`, `HOST_NOT_ALLOWED`
   */
  #guardBrowser(
    request: HttpRequest,
    response: HttpResponse,
    match: RouteMatch,
    connection: ConnectionInfo,
  ): void {
    const { headers } = request;
    const refuse = (code: "FOREIGN_PAGE" | "HOST_NOT_ALLOWED", message: string): never => {
      if (match.kind === "route") {
        const refusal = { operation: match.route.operation, credentials: { headers, connection } };
        this.#authorizer.reportRefusal({ ...refusal, identity: undefined, code });
      }
      throw new AdminError(code, message);
    };
    for (const cookie of plainTokenRemovals(headers.cookie)) {
      response.appendHeader("set-cookie", cookie);
    }
    // Other pages may not embed a response either, such as a payload as an image.
    if (isFromBrowser(headers)) response.setHeader("cross-origin-resource-policy", "same-origin");
    if (isCrossOriginChange(request, connection, this.#browserAddresses.origins)) {
      const remedy = "If the page is yours, add its origin to admin.allowed-origins";
      refuse("FOREIGN_PAGE", `A page of another origin may not change anything here. ${remedy}`);
    }
    // A page under a foreign name has no token, so the name matters only where the connection
    // alone can be enough: on an open port, before the first token, and on the Unix socket.
    const { tokens, oidc } = this.#services;
    if ((tokens.isProtected || oidc !== undefined) && connection.localPort !== undefined) return;
    const reason = findHostRefusal(headers, connection, this.#browserAddresses);
    if (reason !== undefined) refuse("HOST_NOT_ALLOWED", reason);
  }

  /**
   * Returns the request's id and sets it as `x-request-id` on the response, so that operators can
   * find the request in the audit log.
   */
  #nameRequest(request: HttpRequest, response: HttpResponse): string | undefined {
    const { audit, random } = this.#services;
    if (!audit?.isOn) return undefined;
    const id = requestIdOf(request, random);
    response.setHeader("x-request-id", id);
    return id;
  }

  async #read(
    request: HttpRequest,
    { route, params, apiVersion }: Extract<RouteMatch, { readonly kind: "route" }>,
    { search, hold, ...client }: Unread & Client & Pick<ParsedRequest, "identity">,
  ): Promise<ParsedRequest> {
    const { query, body } = await readRequest(request, route, { search, hold });
    const { headers: credentials } = request;
    const { accept, "user-agent": userAgent, "if-none-match": ifNoneMatch } = credentials;
    const lastEventId = request.headers["last-event-id"]?.toString();
    const said = { accept, credentials, userAgent, ifNoneMatch, lastEventId, ...client };
    return { params, query, body, apiVersion, ...said };
  }

  async #fail(request: HttpRequest, response: HttpResponse, error: unknown): Promise<void> {
    const refusal = toAdminError(error) ?? new AdminError("INTERNAL", "Internal server error");
    const { code } = refusal;
    const { logger } = this.#services;
    const { method, url } = request;
    if (code === "INTERNAL") logger.error("Admin request failed", { code, method, url, error });
    else logger.debug("Admin request refused", { code, method, url, reason: refusal.message });
    if (response.headersSent || response.destroyed) {
      response.destroy();
      return;
    }
    await sendResponse(request, response, errorResponse(refusal));
  }
}

async function sendReply(
  request: HttpRequest,
  response: HttpResponse,
  { status, headers = {}, cookies, json, bytes, stream }: RouteReply,
  client: AbortSignal,
): Promise<void> {
  for (const cookie of cookies ?? []) response.appendHeader("set-cookie", cookie);
  if (stream !== undefined) {
    return sendStream(request, response, { status, headers, stream, client });
  }
  if (bytes !== undefined) return sendResponse(request, response, { status, headers, body: bytes });
  const answer =
    json === undefined ? emptyResponse(status, headers) : jsonResponse(status, json, headers);
  return sendResponse(request, response, answer);
}
