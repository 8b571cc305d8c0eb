import { ByteBudget } from "#async/byte-budget";
import { operatingSystem } from "#async/operating-system";
import { withTimeout } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Conditions } from "#core/conditions/condition-table";
import type { ServerError } from "#core/errors/index";
import { Http2Server } from "#platform/http2-server/http2-server";
import type { ConnectionServer } from "#platform/listener/connection-server";
import { Listener, type PortTls } from "#platform/listener/listener";
import type { BoundAddress, ListenAddress } from "#platform/listener/listening-sockets";
import { connectionsMaxOf } from "#platform/listener/open-files";
import type { ExchangeHandler } from "#platform/listener/server-exchange";
import type { CallTracer } from "#runtime/calls/call-tracer";
import { HandlerCache } from "#runtime/calls/handler-cache";
import { ALL_FLOW_FEATURES, type FlowFeatures } from "#runtime/calls/scope-checks";
import type { AdmissionControl, PartitionClient } from "#runtime/partition/index";
import type { SchemaView } from "#runtime/schema/index";
import { shuttingDownError } from "#runtime/submit/routing-failure";
import type { AuditRecorder } from "#security/audit/no-audit";
import type { Authorizer } from "#security/auth/authorizer";
import { RequestRateLimiter } from "#security/auth/request-rates";
import type { FindProviderToken } from "#security/auth/without-credentials";
import { ratePerSecond } from "#security/permissions/rate";
import { answerRequest } from "./answer-request.ts";
import { withCorsHeaders } from "./cross-origin.ts";
import { isDialInPath } from "./grpc/dial-in.ts";
import { HEALTH_SERVICE } from "./grpc/health.ts";
import type { ContractSource, DialInService, RouteEnvironment } from "./http/environment.ts";
import { ingressErrorResponse } from "./http/responses.ts";
import { Http1Server } from "./http1/http1-server.ts";
import type { IngressMetrics } from "./ingress-metrics.ts";
import { LoadBalancerDetector } from "./probe-watch.ts";
import {
  HEALTH_PATH,
  READY_PATH,
  RequestHandler,
  type RequestHandlerOptions,
} from "./request-handler.ts";
import { PortReaderQuotas } from "./streams/port-shares.ts";
import type { IngressStreamOptions } from "./streams/stream-options.ts";
import { StreamRequestHandler } from "./streams/stream-requests.ts";
import { NodeHttp2Server } from "./transport/node-http2-server.ts";

export interface IngressLimits {
  readonly requestBytesMax: number;
  /**
   * Maximum total bytes of request bodies that are still arriving. Requests that do not fit get
   * 429.
   */
  readonly bodiesBytesMax?: number;
  /** Maximum total bytes of responses that clients have not read. Beyond it, requests get 429. */
  readonly answersBytesMax?: number;
  /** The factor by which memory bounds shrink on a small node. The default is 1. */
  readonly memoryScale?: number;
  /**
   * Maximum requests in flight, including long polls. Further requests get 429. Unlimited if
   * undefined.
   */
  readonly concurrentRequestsMax: number | undefined;
  /** Maximum concurrent streams of one HTTP/2 connection. */
  readonly http2ConcurrentStreamsMax: number;
  /** Maximum connections of one listener. Further connections are closed as they arrive. */
  readonly connectionsMax?: number;
  readonly connectionsPerClientMax?: number | undefined;
  readonly requestsPerSecondPerClientMax?: number | undefined;
  /** Time that `close` gives requests in flight before it refuses them. */
  readonly drainMs?: number;
}

export interface IngressOptions {
  /** Returns the current registry. Called for every request. */
  readonly schema: () => SchemaView;
  readonly catchUp?: RouteEnvironment["catchUp"];
  readonly partitions: PartitionClient;
  readonly leaders: RouteEnvironment["leaders"];
  readonly knownLeaders?: RouteEnvironment["knownLeaders"];
  /** Paces new calls. Without it, every call starts immediately. */
  readonly admission?: AdmissionControl | undefined;
  readonly random: Random;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: IngressLimits;
  readonly metrics: IngressMetrics;
  readonly conditions?: Conditions | undefined;
  /** Accepts handlers that dial in. Without it, they are refused. */
  readonly dialIns?: DialInService | undefined;
  readonly changeFeed?: RouteEnvironment["changeFeed"];
  /** The protobuf contracts of the services. */
  readonly contracts?: ContractSource;
  readonly links?: RouteEnvironment["links"];
  readonly userTokens?: RouteEnvironment["userTokens"];
  readonly mcp?: RouteEnvironment["mcp"];
  readonly objects?: RouteEnvironment["objects"];
  readonly budgets?: RouteEnvironment["budgets"];
  /** Flow-control features. Each is enabled by default. */
  readonly features?: Partial<FlowFeatures>;
  /** Whether Restate's integrations may push records. The default is true. */
  readonly takesIngestion?: boolean;
  /** Checks tokens. Without it, anyone may call. */
  readonly authorizer?: Authorizer | undefined;
  /**
   * Finds a token from the identity provider in an `authorization` header. Undefined on nodes
   * without an identity provider.
   */
  readonly findProviderToken?: FindProviderToken | undefined;
  /** Traces calls. Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /** Returns the reason why a scope no longer accepts calls, or undefined if it accepts them. */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
  /**
   * Records the requests that the authorizer lets in, except those for the change feed. Undefined
   * unless calls are audited.
   */
  readonly audit?: AuditRecorder | undefined;
  /** Records readers of the change feed, with or without an authorizer. */
  readonly feedAudit?: AuditRecorder | undefined;
  /** Called on the first request for a stream. Without it, the ingress serves no streams. */
  readonly openStreams?: (() => IngressStreamOptions) | undefined;
  /** Returns why load balancers should avoid this node, or undefined if it is ready. */
  readonly whyUnready?: () => string | undefined;
  /** Selects the HTTP/2 server: Stet's own, or Node's. */
  readonly http2?: "own" | "node";
  /** Enables TLS on an address, in addition to plain connections. */
  openTls?(): PortTls | undefined;
}

/** Paths that load balancers probe. */
const PROBES: ReadonlySet<string> = new Set([
  HEALTH_PATH,
  READY_PATH,
  `/${HEALTH_SERVICE}/Check`,
  "/",
]);
/**
 * Maximum total bytes of partly received request bodies per port. Without it, clients that send
 * most of a large body and then stall could exhaust memory. Complete bodies count against their
 * partition's limits instead.
 */
const BODIES_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Bounds the responses that clients have not read yet, at one port. A client that stops reading
 * keeps its response in memory. Above half of this limit the ingress drops stalled responses, and
 * above the limit it refuses new requests.
 */
const ANSWERS_BYTES_MAX = 1024 * 1024 * 1024;
const DRAIN_MS = 5_000;
/** During shutdown, the time allowed for sending the responses of the last callers. */
const LAST_RESPONSES_MS = 1_000;
/** During shutdown, the time that a new connection has to send its first bytes. */
const SILENT_MS = 200;
/** During shutdown, the time allowed for sending the refusals of unfinished requests. */
const ABANDON_MS = 200;

/** Resolves when `hasCallers` returns false, or when waiting longer is of no use. */
type CallerWait = (hasCallers: () => boolean) => Promise<void>;

type IngressPort = "ingress" | "streams";

/**
 * The servers and memory budgets of one port. Each port has its own, so that traffic on the public
 * port for streams takes no capacity from calls.
 */
interface Serving {
  readonly handle: ExchangeHandler;
  readonly http1: ConnectionServer;
  readonly http2: ConnectionServer;
  readonly handler: RequestHandler;
  readonly bodies: readonly ByteBudget[];
  readonly answers: ByteBudget;
}

/** The HTTP ingress: serves client requests on any number of addresses. */
export class Ingress {
  /**
   * Handles one request. Connections from `listen` use it, and so can requests that arrive by other
   * means.
   */
  readonly handle: ExchangeHandler;
  readonly #options: IngressOptions;
  readonly #ports = new Map<IngressPort, Serving>();
  readonly #servers: ConnectionServer[] = [];
  readonly #listeners: Listener[] = [];
  readonly #stopping = new AbortController();
  readonly #probes = new LoadBalancerDetector();
  /** Serves the requests for streams. Undefined until the first such request. */
  #streams: StreamRequestHandler | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: IngressOptions) {
    this.#options = options;
    this.handle = this.#serve("ingress").handle;
  }

  #serve(port: IngressPort): Serving {
    const { limits, clock, logger, openStreams } = this.#options;
    const { memoryScale = 1, requestBytesMax } = limits;
    const scaled = (bytes: number) => Math.max(bytes * memoryScale, 2 * requestBytesMax);
    const { answersBytesMax = scaled(ANSWERS_BYTES_MAX) } = limits;
    const { connectionsMax = connectionsMaxOf(port, operatingSystem.openFilesMax()) } = limits;
    const answers = new ByteBudget(answersBytesMax);
    const { bodiesBytesMax = scaled(BODIES_BYTES_MAX) } = limits;
    const [budget, ofDialIns] = [new ByteBudget(bodiesBytesMax), new ByteBudget(bodiesBytesMax)];
    // Callers' uploads must leave room for a step's result, since a refused one repeats its step.
    const budgetOf = (target: string) => (isDialInPath(target) ? ofDialIns : budget);
    const handler = requestHandlerOf(this.#options, {
      answers,
      readerShares: new PortReaderQuotas({ connectionsMax, answers, answersBytesMax }),
      bodyBudgetOf: budgetOf,
      stopping: this.#stopping.signal,
      streams:
        openStreams &&
        ((environment) => {
          this.#streams ??= new StreamRequestHandler(openStreams(), environment, logger);
          return this.#streams;
        }),
    });
    const onExchange: ExchangeHandler = (exchange) => {
      if (PROBES.has(exchange.target)) this.#noteProbe();
      handler.handle(exchange);
    };
    const bodies = { requestBytesMax: limits.requestBytesMax, budget, budgetOf };
    const http1 = new Http1Server({ onExchange, bodies, answers, clock });
    const concurrentStreamsMax = limits.http2ConcurrentStreamsMax;
    const shared = { onExchange, bodies, answers, concurrentStreamsMax };
    const http2 =
      this.#options.http2 === "node"
        ? new NodeHttp2Server(shared)
        : new Http2Server({ ...shared, clock });
    const serving = {
      handle: onExchange,
      http1,
      http2,
      handler,
      bodies: [budget, ofDialIns],
      answers,
    };
    this.#servers.push(http1, http2);
    this.#ports.set(port, serving);
    return serving;
  }

  /** Returns counts of the resources held for clients. All are 0 when no client is connected. */
  held(): Readonly<Record<string, number>> {
    const counts = this.#listeners.map((listener) => listener.counts);
    const ports = [...this.#ports.values()];
    return {
      requests: sum(ports.map(({ handler }) => handler.inFlight)),
      bodyBytes: sum(ports.flatMap(({ bodies }) => bodies.map(({ heldBytes }) => heldBytes))),
      answerBytes: sum(ports.map(({ answers }) => answers.heldBytes)),
      ...this.#streams?.readers.held,
      openConnections: sum(counts.map(({ open }) => open)),
      silentConnections: sum(counts.map(({ silent }) => silent)),
      servedConnections: sum(this.#servers.map(({ connectionCount }) => connectionCount)),
    };
  }

  /**
   * Starts to listen. Port 0 picks a free port. Rejects if the address cannot be bound.
   *
   * @param port with `streams`, the address serves only streams and links, and always requires a
   *   token
   */
  listen(address: ListenAddress, port: IngressPort = "ingress"): Promise<BoundAddress> {
    const { metrics } = this.#options;
    const { http1, http2 } = this.#ports.get(port) ?? this.#serve(port);
    const listener = new Listener({
      port,
      servers: { http1, http2, idle: () => [http1, http2].flatMap((server) => server.idle()) },
      conditions: this.#options.conditions,
      tls: this.#options.openTls?.(),
      connectionsMax: this.#options.limits.connectionsMax,
      connectionsPerClientMax: this.#options.limits.connectionsPerClientMax,
      onConnectionOpened: () => metrics.onConnectionOpened(),
      onConnectionClosed: () => metrics.onConnectionClosed(),
      onSilentEnd: () => this.#noteProbe(),
    });
    this.#listeners.push(listener);
    return listener.listen(address);
  }

  /**
   * Sets the URL at which handler processes on other machines can dial in to this ingress. Must be
   * called once that URL is known.
   */
  advertise(url: string): void {
    this.#options.dialIns?.advertise(url);
  }

  /**
   * Returns whether a load balancer probes this node regularly. Such a balancer notices a shutdown
   * only after a delay.
   */
  isWatched(): boolean {
    return this.#probes.isWatched(this.#options.clock.monotonicMs());
  }

  #noteProbe(): void {
    this.#probes.note(this.#options.clock.monotonicMs());
  }

  /**
   * Prepares for shutdown. The ingress keeps serving, even new connections, but fails health checks
   * and closes each connection after its response. Clients thus move to other nodes without an
   * error.
   */
  retire(): void {
    this.#stopping.abort();
    this.#options.dialIns?.retire();
    for (const server of this.#servers) server.retire();
    this.#streams?.readers.dismiss({ isFinal: false });
  }

  /**
   * Stops accepting connections, lets requests in flight finish for up to `drainMs` (5 s by
   * default), and then refuses them. Idempotent.
   *
   * @param awaitCallers gives more time to callers that wait for a result. Streamed responses do
   *   not count, since they may never end.
   */
  close(
    drainMs = this.#options.limits.drainMs ?? DRAIN_MS,
    awaitCallers?: CallerWait,
  ): Promise<void> {
    this.#closing ??= this.#drain(drainMs, awaitCallers);
    return this.#closing;
  }

  #hasCallers(): boolean {
    const isConnected = this.#listeners.some(({ counts }) => counts.open > 0);
    return (
      isConnected && [...this.#ports.values()].some(({ handler }) => handler.hasWaitingCallers)
    );
  }

  async #drain(drainMs: number, awaitCallers: CallerWait | undefined): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#listeners.map((listener) => listener.stopAccepting()));
    const drained = Promise.all(this.#listeners.map((listener) => listener.drained));
    for (const server of this.#servers) server.drain();
    this.#streams?.readers.dismiss({ isFinal: true });
    // Wait briefly before dropping connections that have sent nothing: a client that has just
    // connected is about to send a request.
    await withTimeout(systemScheduler, SILENT_MS, drained);
    await Promise.all(this.#listeners.map((listener) => listener.dropSilent()));
    const usualWait = withTimeout(systemScheduler, drainMs, drained);
    if (awaitCallers !== undefined && this.#hasCallers()) {
      await awaitCallers(() => this.#hasCallers());
      if (!this.#hasCallers()) await withTimeout(systemScheduler, LAST_RESPONSES_MS, drained);
    }
    await usualWait;
    const refusal = withCorsHeaders(ingressErrorResponse(shuttingDownError()), []);
    for (const server of this.#servers) server.abandon(refusal);
    await withTimeout(systemScheduler, ABANDON_MS, drained);
    for (const listener of this.#listeners) listener.destroyConnections();
  }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

interface IngressState extends Pick<RequestHandlerOptions, "answers" | "readerShares" | "streams"> {
  readonly bodyBudgetOf: (target: string) => ByteBudget;
  /** Aborts when the node is about to stop. */
  readonly stopping: AbortSignal;
}

function requestHandlerOf(
  options: IngressOptions,
  { answers, readerShares, bodyBudgetOf, stopping, streams }: IngressState,
): RequestHandler {
  const { schema, partitions, random, clock, logger, limits, features, metrics } = options;
  const { requestsPerSecondPerClientMax: count } = limits;
  const rate = count === undefined ? undefined : ratePerSecond(count);
  const rates = new RequestRateLimiter(clock);
  return new RequestHandler({
    answers,
    readerShares,
    isStopping: () => stopping.aborted,
    whyUnready: options.whyUnready,
    route: answerRequest,
    streams,
    environment: {
      handlers: new HandlerCache(schema),
      catchUp: options.catchUp,
      partitions,
      admission: options.admission,
      random,
      clock,
      features: { ...ALL_FLOW_FEATURES, ...features },
      takesIngestion: options.takesIngestion ?? true,
      requestBytesMax: limits.requestBytesMax,
      bodyBudgetOf,
      stopping,
      dialIns: options.dialIns,
      changeFeed: options.changeFeed,
      contracts: options.contracts,
      links: options.links,
      userTokens: options.userTokens,
      mcp: options.mcp,
      objects: options.objects,
      budgets: options.budgets,
      authorizer: options.authorizer,
      findProviderToken: options.findProviderToken,
      audit: options.audit,
      feedAudit: options.feedAudit,
      limits: undefined,
      tracer: options.tracer,
      problemOfScope: options.problemOfScope,
      leaders: options.leaders,
      knownLeaders: options.knownLeaders,
    },
    concurrentRequestsMax: limits.concurrentRequestsMax,
    waitMsOf: rate && ((client) => rates.waitMsOf(client, rate)),
    metrics,
    logger,
  });
}
