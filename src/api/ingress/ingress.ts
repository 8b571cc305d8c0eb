import { ByteBudget } from "#async/byte-budget";
import { operatingSystem } from "#async/operating-system";
import { withTimeout } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { Conditions } from "#core/conditions/condition-table";
import type { ServerError } from "#core/errors/index";
import type { ConnectionServer } from "#platform/listener/connection-server";
import {
  type BoundAddress,
  type ListenAddress,
  Listener,
  type PortTls,
} from "#platform/listener/listener";
import { connectionsMaxOf } from "#platform/listener/open-files";
import type { ExchangeHandler } from "#platform/listener/server-exchange";
import type { CallTracer } from "#runtime/calls/call-tracer";
import { HandlerCache } from "#runtime/calls/handler-cache";
import { ALL_FLOW_FEATURES, type FlowFeatures } from "#runtime/calls/scope-checks";
import type { Admission, PartitionClient } from "#runtime/partition/index";
import type { SchemaView } from "#runtime/schema/index";
import { shuttingDown } from "#runtime/submit/routing-failure";
import type { Audit } from "#security/audit/no-audit";
import type { Authorizer } from "#security/auth/authorizer";
import { RequestRates } from "#security/auth/request-rates";
import type { FindProviderToken } from "#security/auth/without-credentials";
import { perSecond } from "#security/permissions/rate";
import { answerRequest } from "./answer-request.ts";
import { allowCrossOrigin } from "./cross-origin.ts";
import { HEALTH_SERVICE } from "./grpc/health.ts";
import type { ContractSource, DialInService, RouteEnvironment } from "./http/environment.ts";
import { ingressErrorResponse } from "./http/responses.ts";
import { Http1Server } from "./http1/http1-server.ts";
import { Http2Server } from "./http2/http2-server.ts";
import type { IngressMetrics } from "./ingress-metrics.ts";
import { ProbeWatch } from "./probe-watch.ts";
import { HEALTH_PATH, RequestHandler, type RequestHandlerOptions } from "./request-handler.ts";
import { PortShares } from "./streams/port-shares.ts";
import type { StreamOptions } from "./streams/stream-options.ts";
import { StreamRequests } from "./streams/stream-requests.ts";
import { NodeHttp2Server } from "./transport/node-http2-server.ts";

export interface IngressLimits {
  readonly requestBytesMax: number;
  /** Bytes of all bodies that are arriving; what does not fit is refused with 429. */
  readonly bodiesBytesMax?: number;
  /** Bytes of all answers that clients have not read; beyond it requests are refused with 429. */
  readonly answersBytesMax?: number;
  /** Requests in flight, long polls included; more are refused with 429. Undefined: unlimited. */
  readonly concurrentRequestsMax: number | undefined;
  /** Streams of one HTTP/2 connection. */
  readonly http2ConcurrentStreamsMax: number;
  /** Connections of one listener; more are closed as they arrive. */
  readonly connectionsMax?: number;
  readonly connectionsPerClientMax?: number | undefined;
  readonly requestsPerSecondPerClientMax?: number | undefined;
  /** Time that `close` leaves to what is in flight; then it is refused. */
  readonly drainMs?: number;
}

export interface IngressOptions {
  /** The registry as it is now; called for every request. */
  readonly schema: () => SchemaView;
  readonly catchUp?: RouteEnvironment["catchUp"];
  readonly partitions: PartitionClient;
  readonly leaders: RouteEnvironment["leaders"];
  /** Paces new calls; without it, all start at once. */
  readonly admission?: Admission | undefined;
  readonly random: Random;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: IngressLimits;
  readonly metrics: IngressMetrics;
  readonly conditions?: Conditions | undefined;
  /** Handlers may dial in here. */
  readonly dialIns?: DialInService | undefined;
  readonly changeFeed?: RouteEnvironment["changeFeed"];
  /** Messages that users have given their services. */
  readonly contracts?: ContractSource;
  readonly links?: RouteEnvironment["links"];
  readonly objects?: RouteEnvironment["objects"];
  /** Both on unless switched off. */
  readonly features?: Partial<FlowFeatures>;
  /** Integrations of Restate may push records; they may unless that is switched off. */
  readonly takesIngestion?: boolean;
  /** Asks for tokens; everyone may call without it. */
  readonly authorizer?: Authorizer | undefined;
  /** Undefined on nodes that know no identity provider. */
  readonly findProviderToken?: FindProviderToken | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: CallTracer | undefined;
  /** Why a scope takes no calls any more; undefined if it does. */
  readonly problemOfScope?: ((scope: string | undefined) => ServerError | undefined) | undefined;
  /** Records every request that the authorizer lets in. */
  readonly audit?: Audit | undefined;
  /** Records readers of the change feed, with or without an authorizer. */
  readonly feedAudit?: Audit | undefined;
  /** Called with the first request for a stream. Without it, there are none. */
  readonly openStreams?: (() => StreamOptions) | undefined;
  /** Which HTTP/2 server to use: the own one, or that of Node. */
  readonly http2?: "own" | "node";
  /** Lets an address speak TLS, too. */
  openTls?(): PortTls | undefined;
}

/** What load balancers ask. */
const PROBES: ReadonlySet<string> = new Set([HEALTH_PATH, `/${HEALTH_SERVICE}/Check`, "/"]);
/**
 * Bounds the request bodies that are still arriving at one port. Without it, every client that
 * sends most of a large body and then stalls would hold that much memory. Once a body is
 * complete, its partition bounds it.
 */
const BODIES_BYTES_MAX = 512 * 1024 * 1024;
/**
 * Bounds the answers that clients have not read yet, at one port. A client that stops
 * reading keeps its answer in memory. Above half of this limit the ingress drops stalled answers,
 * and above the limit it refuses new requests.
 */
const ANSWERS_BYTES_MAX = 1024 * 1024 * 1024;
const DRAIN_MS = 5_000;
/** Time in which connections may still begin to speak. */
const SILENT_MS = 200;
/** Time in which the refusals of what was not finished may leave. */
const ABANDON_MS = 200;

type IngressPort = "ingress" | "streams";

/** Each port has servers and budgets of its own, so the public one takes no room from calls. */
interface Serving {
  readonly handle: ExchangeHandler;
  readonly http1: ConnectionServer;
  readonly http2: ConnectionServer;
  readonly handler: RequestHandler;
  readonly bodies: ByteBudget;
  readonly answers: ByteBudget;
}

/** The HTTP ingress: serves client requests on any number of addresses. */
export class Ingress {
  /**
   * Answers a request, also one that came another way; connections of `listen` end here as well.
   */
  readonly handle: ExchangeHandler;
  readonly #options: IngressOptions;
  readonly #ports = new Map<IngressPort, Serving>();
  readonly #servers: ConnectionServer[] = [];
  readonly #listeners: Listener[] = [];
  readonly #stopping = new AbortController();
  readonly #probes = new ProbeWatch();
  /** Undefined until a client has asked for a stream. */
  #streams: StreamRequests | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: IngressOptions) {
    this.#options = options;
    this.handle = this.#serve("ingress").handle;
  }

  #serve(port: IngressPort): Serving {
    const { limits, clock, logger, openStreams } = this.#options;
    const { answersBytesMax = ANSWERS_BYTES_MAX } = limits;
    const { connectionsMax = connectionsMaxOf(port, operatingSystem.openFilesMax()) } = limits;
    const answers = new ByteBudget(answersBytesMax);
    const budget = new ByteBudget(limits.bodiesBytesMax ?? BODIES_BYTES_MAX);
    const handler = requestHandlerOf(this.#options, {
      answers,
      readerShares: new PortShares({ connectionsMax, answers, answersBytesMax }),
      bodies: budget,
      stopping: this.#stopping.signal,
      streams:
        openStreams &&
        ((environment) => {
          this.#streams ??= new StreamRequests(openStreams(), environment, logger);
          return this.#streams;
        }),
    });
    const onExchange: ExchangeHandler = (exchange) => {
      if (PROBES.has(exchange.target)) this.#noteProbe();
      handler.handle(exchange);
    };
    const bodies = { requestBytesMax: limits.requestBytesMax, budget };
    const http1 = new Http1Server({ onExchange, bodies, answers, clock });
    const concurrentStreamsMax = limits.http2ConcurrentStreamsMax;
    const shared = { onExchange, bodies, answers, concurrentStreamsMax };
    const http2 =
      this.#options.http2 === "node"
        ? new NodeHttp2Server(shared)
        : new Http2Server({ ...shared, clock });
    const serving = { handle: onExchange, http1, http2, handler, bodies: budget, answers };
    this.#servers.push(http1, http2);
    this.#ports.set(port, serving);
    return serving;
  }

  /** How much of everything is held for clients now; all 0 when there are none. */
  held(): Readonly<Record<string, number>> {
    const counts = this.#listeners.map((listener) => listener.counts);
    const ports = [...this.#ports.values()];
    return {
      requests: sum(ports.map(({ handler }) => handler.inFlight)),
      bodyBytes: sum(ports.map(({ bodies }) => bodies.heldBytes)),
      answerBytes: sum(ports.map(({ answers }) => answers.heldBytes)),
      ...this.#streams?.readers.held,
      openConnections: sum(counts.map(({ open }) => open)),
      silentConnections: sum(counts.map(({ silent }) => silent)),
      servedConnections: sum(this.#servers.map(({ connectionCount }) => connectionCount)),
    };
  }

  /**
   * Starts to listen; port 0 picks one. Rejects if the address cannot be bound.
   *
   * @param port `streams` serves only streams and links there, and always asks for a token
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

  /** Must be called with the URL for other machines, once it is known. */
  advertise(url: string): void {
    this.#options.dialIns?.advertise(url);
  }

  /** Whether a load balancer asks regularly how this node is, and so learns late that it stops. */
  isWatched(): boolean {
    return this.#probes.isWatched(this.#options.clock.monotonicMs());
  }

  #noteProbe(): void {
    this.#probes.note(this.#options.clock.monotonicMs());
  }

  /**
   * Serves on, new connections included, but lets probes know that the node will stop, and ends
   * connections with their answers: clients go elsewhere without an error.
   */
  retire(): void {
    this.#stopping.abort();
    this.#options.dialIns?.retire();
    for (const server of this.#servers) server.retire();
    this.#streams?.readers.dismiss({ isFinal: false });
  }

  /** Stops accepting, finishes what is in flight for up to 5 s, then refuses it. Idempotent. */
  close(drainMs = this.#options.limits.drainMs ?? DRAIN_MS): Promise<void> {
    this.#closing ??= this.#drain(drainMs);
    return this.#closing;
  }

  async #drain(drainMs: number): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#listeners.map((listener) => listener.stopAccepting()));
    const drained = Promise.all(this.#listeners.map((listener) => listener.drained));
    for (const server of this.#servers) server.drain();
    this.#streams?.readers.dismiss({ isFinal: true });
    // A client that has just connected is about to send a request.
    await withTimeout(systemScheduler, SILENT_MS, drained);
    await Promise.all(this.#listeners.map((listener) => listener.dropSilent()));
    await withTimeout(systemScheduler, drainMs, drained);
    const refusal = allowCrossOrigin(ingressErrorResponse(shuttingDown()), []);
    for (const server of this.#servers) server.abandon(refusal);
    await withTimeout(systemScheduler, ABANDON_MS, drained);
    for (const listener of this.#listeners) listener.destroyConnections();
  }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}

interface IngressState extends Pick<RequestHandlerOptions, "answers" | "readerShares" | "streams"> {
  readonly bodies: ByteBudget;
  /** Aborts when the node is about to stop. */
  readonly stopping: AbortSignal;
}

function requestHandlerOf(
  options: IngressOptions,
  { answers, readerShares, bodies, stopping, streams }: IngressState,
): RequestHandler {
  const { schema, partitions, random, clock, logger, limits, features, metrics } = options;
  const { requestsPerSecondPerClientMax: count } = limits;
  const rate = count === undefined ? undefined : perSecond(count);
  const rates = new RequestRates(clock);
  return new RequestHandler({
    answers,
    readerShares,
    isStopping: () => stopping.aborted,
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
      bodies,
      stopping,
      dialIns: options.dialIns,
      changeFeed: options.changeFeed,
      contracts: options.contracts,
      links: options.links,
      objects: options.objects,
      authorizer: options.authorizer,
      findProviderToken: options.findProviderToken,
      audit: options.audit,
      feedAudit: options.feedAudit,
      limits: undefined,
      tracer: options.tracer,
      problemOfScope: options.problemOfScope,
      leaders: options.leaders,
    },
    concurrentRequestsMax: limits.concurrentRequestsMax,
    waitMsOf: rate && ((client) => rates.waitMsOf(client, rate)),
    metrics,
    logger,
  });
}
