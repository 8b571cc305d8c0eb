import { join } from "node:path";
import type { PostToDeployment, SendDiscoveryRequest } from "#api/admin/index";
import type { Clock } from "#base/clock";
import type { NamedQueue } from "#base/watched-queue";
import type { Cluster } from "#cluster";
import type { EventService } from "#connectors/events/index";
import type { Conditions } from "#core/conditions/condition-table";
import { outboundOptions } from "#platform/config/outbound-options";
import type { LocalBucketSource } from "#runtime/calls/call-identity";
import {
  type BuiltInCallParser,
  createInvoker,
  DialIns,
  type IngressAddress,
  MESSAGE_OVERHEAD_BYTES,
  type NodeInvoker,
  RequestIdentitySigner,
  SignsOfLife,
  type StartedReplay,
  type Transport,
} from "#runtime/invoker/index";
import { ReleaseCallCounter } from "#runtime/releases/trial-counts";
import {
  parseDeploymentAddress,
  type ResolvedDeployment,
  type SchemaView,
} from "#runtime/schema/index";
import { hasMasterKey } from "../features/keys.ts";
import {
  type DeploymentObserver,
  withDeploymentConditions,
} from "../health/deployment-conditions.ts";
import { invokerObserver } from "../metrics/metrics.ts";
import type { NodeOptions, NodeOptionsWithCaches } from "../options.ts";
import { protocolVersionMax, scopeFeatureFlags } from "../settings.ts";
import { DeploymentTransports } from "./deployment-transports.ts";
import {
  createDiscoverySender,
  createPostSender,
  createUnsignedSender,
  type DeploymentLocation,
  type DeploymentRequestOptions,
  probeDeployment,
  type SendUnsignedDiscovery,
} from "./discover.ts";
import { IdTokenTransportFactory } from "./id-tokens.ts";
import { LambdaTransportFactory } from "./lambda.ts";
import { DeploymentReachability, PROBE_TIMEOUT_MS } from "./reachability.ts";
import { StallWatch } from "./stall-watch.ts";
import type { DeploymentWorker } from "./worker-list.ts";

/**
 * Everything with which a node reaches deployments: their connections, the invoker, and discovery.
 */
export class DeploymentClients {
  readonly invoker: NodeInvoker;
  readonly signsOfLife: SignsOfLife;
  readonly reach: DeploymentReachability;
  readonly discover: SendDiscoveryRequest;
  /** Undefined if the node does not sign its requests. */
  readonly discoverUnsigned: SendUnsignedDiscovery | undefined;
  readonly post: PostToDeployment;
  /** The deployments whose handlers have dialled in. */
  readonly dialIns = new DialIns();
  /**
   * This node's counts of call outcomes for the canary and the old version of each running gradual
   * release.
   */
  readonly trials: ReleaseCallCounter;
  /** Connects to a webhook receiver, under the same outbound rules as for deployments. */
  readonly connectTo: (origin: string) => Transport;
  /**
   * Provides the transports to the built-in deployments that deliver outgoing events. Undefined
   * until such a deployment exists.
   */
  builtIn: Pick<EventService, "transportTo" | "concurrencyOf"> | undefined;
  /** Answers calls of `stet.objects`. It is set before partitions start. */
  lists: BuiltInCallParser = () => ({ notYet: "the node is starting" });
  /** Answers calls of `stet.limits/budgets`. It is set before partitions start. */
  budgets: BuiltInCallParser = () => ({ notYet: "the node is starting" });
  /** Fetches the latest registry. It is set when the features open. */
  refreshSchema: () => Promise<unknown> = () => Promise.resolve();
  readonly #stalls: StallWatch;
  readonly #conditions: Conditions;
  readonly #transports: DeploymentTransports<Transport>;

  /**
   * @param schema returns the current registry; first called once partitions have leaders
   * @param node chooses the partitions for handlers' calls, decodes calls of built-in services,
   *   and knows the address of the ingress
   */
  constructor(
    options: NodeOptionsWithCaches,
    schema: () => SchemaView,
    node: LocalBucketSource & {
      readonly ingress: IngressAddress;
      readonly builtIn: BuiltInCallParser;
      readonly onReplay: (replay: StartedReplay) => void;
    },
  ) {
    const { configuration, world, environment = {} } = options;
    const outbound = outboundOptions(configuration, environment);
    const identity = identityOf(options);
    const settings = {
      ...outbound,
      ...transportSettings(configuration.invoker),
      metrics: options.metrics.connections,
    };
    const functions = new LambdaTransportFactory(options);
    const idTokens = new IdTokenTransportFactory(options);
    const connect = (
      { uri, httpVersion, lambda = {}, googleAuth }: DeploymentLocation,
      overrides: typeof outbound,
    ) => {
      const address = parseDeploymentAddress(uri);
      if (address?.scheme === "dial-in") return this.dialIns.transportTo(address.host);
      if (address?.scheme !== "lambda") {
        const transport = world.connect({ uri, protocol: httpVersion }, overrides);
        return googleAuth === undefined ? transport : idTokens.wrap(transport, googleAuth);
      }
      return functions.transportTo(address, lambda, (endpoint) =>
        world.connect({ uri: endpoint, protocol: "http1" }, overrides),
      );
    };
    this.#transports = new DeploymentTransports<Transport>(
      (deployment) =>
        (deployment.isBuiltIn && this.builtIn?.transportTo(deployment.uri)) ||
        connect(deployment, settings),
      world.scheduler,
    );
    this.connectTo = (uri) => world.connect({ uri, protocol: "http1" }, outbound);
    const asking = { identity, ...configuration.invoker.requests, scheduler: world.scheduler };
    this.discover = createDiscoverySender((address) => connect(address, outbound), asking);
    this.discoverUnsigned =
      identity && createUnsignedSender((address) => connect(address, outbound), world.scheduler);
    // A check of replays needs any one worker.
    const unspread = { ...outbound, spreadConnectionsMax: 1 };
    this.post = createPostSender((address) => connect(address, unspread), asking);
    this.#conditions = options.conditions;
    const observer = withDeploymentConditions(
      options.conditions,
      { ...invokerObserver(options.metrics), onReplay: node.onReplay },
      (id) => schema().deployment(id) !== undefined,
      options.caches,
    );
    this.#stalls = new StallWatch(world.clock);
    this.reach = this.#createReach(world.clock, schema, asking, observer);
    this.trials = new ReleaseCallCounter(world.clock);
    this.signsOfLife = new SignsOfLife(world, (id) => this.invoker.streamOf(id));
    this.invoker = createInvoker({
      ...invokerSettings(options),
      observer,
      reach: this.reach,
      hasStalled: () => this.#stalls.hasStalled(),
      countStalls: () => this.#stalls.count(),
      tracer: options.tracer,
      trials: this.trials,
      schema,
      refreshSchema: () => this.refreshSchema(),
      partitions: node,
      ingress: node.ingress,
      heartbeatTokenOf: (id) => this.signsOfLife.tokenOf(id),
      builtIn: {
        streams: node.builtIn,
        objects: (request, call) => this.lists(request, call),
        budgets: (request, call) => this.budgets(request, call),
      },
      transports: (deployment) => this.#transports.of(deployment),
      slotsMaxOf: (service) => this.builtIn?.concurrencyOf(service),
      identity,
    });
    options.caches.onDrop((isDestroyed) => this.invoker.forgetContents(isDestroyed));
  }

  /**
   * Follows a change of the registry. It closes the connections that no call can need any more, and
   * starts the deliveries for which a destination has got more slots.
   */
  follow(schema: SchemaView): void {
    this.#transports.retain(schema);
    this.invoker.retries.outages.retain((id) => schema.deployment(id) !== undefined);
    for (const [, queue] of this.invoker.queues) queue.wake();
  }

  /** Compares this node's reach with that of its peers. The node calls this every second. */
  checkReach(cluster: Cluster): void {
    this.reach.tick(cluster);
    this.#stalls.tick(cluster.membership.nodes().length > 1);
    // `NODE_CANNOT_LEAD` names the cause. The deployment is up, so nobody should try to start it.
    const { deployment } = cluster.fitness.unfitness ?? {};
    if (deployment !== undefined) this.#conditions.clear("DEPLOYMENT_UNREACHABLE", { deployment });
  }

  #createReach(
    clock: Clock,
    schema: () => SchemaView,
    asking: DeploymentRequestOptions,
    observer: DeploymentObserver,
  ): DeploymentReachability {
    return new DeploymentReachability({
      clock,
      dialsIn: (id) => dialInNameOf(schema().deployment(id)) !== undefined,
      connecting: () => this.#transports.connecting(),
      awaited: () => this.invoker.retries.reviewWaiting(schema),
      onReached: (id, sinceMs) => this.invoker.retries.outages.noteUp(id, sinceMs, "probe"),
      onFailed: (id, isAwaited) => {
        this.invoker.retries.outages.noteDown(id);
        if (isAwaited) observer.onAwaited(id);
      },
      probe: (id) => this.#probe(schema().deployment(id), asking),
    });
  }

  #probe(deployment: ResolvedDeployment | undefined, asking: DeploymentRequestOptions) {
    if (deployment === undefined || deployment.isBuiltIn) return undefined;
    const name = dialInNameOf(deployment);
    if (name !== undefined && !this.dialIns.isConnected(name)) return Promise.resolve(false);
    const options = { ...asking, timeoutMs: PROBE_TIMEOUT_MS };
    return probeDeployment(this.#transports.of(deployment), deployment, options);
  }

  /** Returns the workers of a deployment that this node knows. */
  workersOf(deployment: ResolvedDeployment): DeploymentWorker[] {
    // Handlers dial in before their first call, which would create the transport.
    if (dialInNameOf(deployment) !== undefined) this.#transports.of(deployment);
    return this.#transports
      .allOf(deployment.id)
      .flatMap((transport) => transport.stats().workers?.() ?? [])
      .map((worker) => ({ ...worker, deploymentId: deployment.id }));
  }

  /** Returns the queues in which attempts wait for a slot, for memory and for a connection. */
  queues(): NamedQueue[] {
    const pools = this.#transports.all().flatMap((transport) => transport.stats().queue ?? []);
    return [...this.invoker.queues, ...pools.map((pool) => ["connections", pool] as const)];
  }

  async close(): Promise<void> {
    this.invoker.close();
    await this.#transports.close();
  }
}

/** Returns the name under which the handlers of a deployment dial in, if they do. */
function dialInNameOf(deployment: ResolvedDeployment | undefined): string | undefined {
  const address = deployment && parseDeploymentAddress(deployment.uri);
  return address?.scheme === "dial-in" ? address.host : undefined;
}

function transportSettings(invoker: NodeOptions["configuration"]["invoker"]) {
  return {
    http2Client: invoker.transport,
    resendBytesMax: Math.floor(invoker.memoryBytesMax / 12),
    connectTimeoutMs: invoker.connectTimeoutMs,
    keepAliveIntervalMs: invoker.keepAliveIntervalMs,
    keepAliveTimeoutMs: invoker.keepAliveTimeoutMs,
    idleCloseMs: invoker.idleConnectionTimeoutMs,
    connectionAgeMsMax: invoker.connectionAgeMsMax,
    streamsPerConnectionMax: invoker.streamsPerConnectionMax,
    streamWindowBytes: invoker.streamWindowBytes,
    connectionWindowBytes: invoker.connectionWindowBytes,
  };
}

function invokerSettings({ configuration, world, logger, tuning }: NodeOptions) {
  const { invoker, node } = configuration;
  return {
    suspects: world.openSuspects(join(node.baseFolder, node.folderName, "suspects")),
    clock: world.clock,
    scheduler: world.scheduler,
    random: world.random,
    logger: logger.child({ component: "invoker" }),
    ...invoker.requests,
    features: scopeFeatureFlags(configuration),
    protocolVersionMax: protocolVersionMax(configuration),
    limits: {
      ...tuning?.invoker,
      concurrentAttemptsMax: invoker.concurrentAttemptsMax,
      messageBytesMax: invoker.messageBytesMax + MESSAGE_OVERHEAD_BYTES,
      eagerStateBytesMax: invoker.eagerStateBytesMax,
      futureDepthMax: invoker.awaitedFutureDepthMax,
      memoryBytesMax: invoker.memoryBytesMax,
    },
    countsAppliedReports: true,
    hidesMessages: hasMasterKey({ configuration }),
  };
}

/** Returns the identity that signs requests to deployments, if a key is configured. */
function identityOf({
  configuration,
  world,
  logger,
}: NodeOptions): RequestIdentitySigner | undefined {
  const { requestIdentityKeyFile, requestIdentityExpirationMs } = configuration.invoker;
  if (requestIdentityKeyFile === undefined) return undefined;
  const identity = RequestIdentitySigner.fromFile(requestIdentityKeyFile, {
    clock: world.clock,
    expirationMs: requestIdentityExpirationMs,
  });
  logger.info("Requests to deployments are signed; their SDK needs the public key", {
    publicKey: identity.keyId,
  });
  return identity;
}
