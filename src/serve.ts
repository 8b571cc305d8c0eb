import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import process from "node:process";
import { isatty } from "node:tty";
import { operatingSystem } from "#async/operating-system";
import { sleep } from "#async/sleep";
import { backgroundScheduler, systemScheduler } from "#async/timers";
import { ClusterError } from "#base/cluster-error";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { delayAlignedToSecondMs } from "#base/next-second";
import type { ServerArguments } from "#cli/program";
import type { Conditions } from "#core/conditions/condition-table";
import { markDrill, refuseDrill } from "#node/drill-marker";
import type { LocatedConfiguration } from "#node/former-location";
import type { RunningNode } from "#node/index";
import { findOwnName, refuseRunningOwner } from "#node/own-name";
import { findProtectionError, protectionOptionsOf } from "#node/ports/open-ports";
import { PodRemoval } from "#node/removed-pod";
import { autoNodeCount, readMachineSize } from "#node/supervisor/auto-threads";
import { runSupervisor, runsSeveralNodes } from "#node/supervisor/machine";
import { extendStopTimeout } from "#node/supervisor/systemd";
import { configureWorker } from "#node/supervisor/worker";
import { ParentProcessLink, type SendOperatorRequest } from "#node/supervisor/worker-process";
import type { NodeWorld } from "#node/world";
import type { ConfigurationSources, StetConfiguration } from "#platform/config/index";
import {
  ConfigurationError,
  dumpConfiguration,
  fileMayExist,
  formerPresetPrecedencesOf,
  loadConfiguration,
} from "#platform/config/index";
import {
  ConditionRegistry,
  createLogger,
  createMetrics,
  systemClock,
} from "#platform/telemetry/index";
import {
  hastenLateCollection,
  tuneBufferCollection,
  tuneV8,
  withDefaultV8Flags,
} from "#platform/v8-flags";
import { REVISION, VERSION } from "#platform/version";
import { AccessFolder } from "#security/ca/access-folder";
import { parseJoinToken } from "#security/ca/join-token";
import type { NodeCertificates, NodeCertificatesOptions } from "#security/tls/certificates";

/**
 * If the stop signal arrives while the node is still starting, the start gets this long to finish
 * before it is abandoned.
 */
const START_STOP_MS = 1_000;
/** The part of `shutdown-timeout` that is kept for closing the node. Running steps get the rest. */
const CLOSING_MS = 5_000;

/**
 * The timeout of a request to this node's cluster services. It is long because removing a node
 * waits until that node has no vote.
 */
const CLUSTER_REQUEST_TIMEOUT_MS = 30_000;

/**
 * After this uptime, a node has compiled the code that its next start needs, so the compile cache
 * is worth saving.
 */
const COMPILED_AFTER_MS = 5_000;
const LATE_COLLECTION_MS = 30_000;

/**
 * V8's four threads collect garbage and compile. Where CPU is short, they would leave the event
 * loop a fifth of the node's share, and a node that stands still for a second counts as down.
 * Compactions keep their priority, since writes and a stop can wait for them.
 */
const V8_THREADS = { name: "node-V8Worker", niceness: 10 } as const;

type ExitCode = 0 | 1;

/** A program that embeds the node in its own process, such as `stet dev`. */
export interface EmbeddingHost {
  /** Settings by key, which the file, the environment and flags override. */
  readonly defaults: Readonly<Record<string, unknown>>;
  /** Returns true for the keys that are ignored in the configuration file and the environment. */
  readonly omits?: (key: string) => boolean;
  /** Resolves when the node should stop, with the same effect as a signal. */
  readonly stopped?: Promise<void>;
  /** See `NodeOptions.isDrill`. */
  readonly isDrill?: boolean;
  /** Receives the log lines, instead of stdout and stderr. */
  writeLog(line: string): void;
  /** Called once, when the node is ready. */
  onReady(node: RunningNode): void;
}

/**
 * Runs a node until a signal stops it. The first SIGTERM or SIGINT stops it gracefully, and a
 * second exits immediately. `shutdown-timeout` ends a graceful stop that takes too long.
 *
 * This function reads the configuration and the environment for the whole process. Lower layers
 * read neither.
 */
export async function serve(
  request: ServerArguments,
  companion?: EmbeddingHost,
): Promise<ExitCode> {
  const loaded = await load(request, companion);
  if (loaded === undefined) return 1;
  const { machinePart } = request;
  const { values, notices } = loaded;
  const machine = withJoinAddress(loaded.configuration);
  const configuration = machinePart === undefined ? machine : configureWorker(machine, machinePart);
  if (request.dumpConfiguration) {
    process.stdout.write(dumpConfiguration(values));
    return 0;
  }

  const refusal = operatingSystem.refusal ?? findProtectionError(configuration);
  if (refusal !== undefined) {
    process.stderr.write(`${refusal}\n`);
    return 1;
  }
  const { logger, metrics, conditions } = openTelemetry(configuration, companion);
  stopOnDefect(logger);
  logWarnings(logger);
  const isFirstNode = (machinePart?.index ?? 1) === 1;
  const unkept = reportConfiguration(conditions, loaded, isFirstNode);
  const link = machinePart && new ParentProcessLink();
  const stopped = link?.stopped ?? stopSignal(logger, companion);
  if (link === undefined) {
    // The condition has logged the settings that are not kept, but `stet dev` hides that line.
    const unlogged = notices.filter((each) => companion !== undefined || !unkept.includes(each));
    for (const notice of unlogged) logger[notice.level](notice.message);
    answerOtherSignals(logger, values);
    void stopped.then(() => extendStopTimeout(configuration.node, process.env, logger));
    try {
      await joinProtectedCluster(configuration, logger, stopped);
      if (companion === undefined && runsSeveralNodes(configuration, logger)) {
        return await runSupervisor({ configuration, logger, stopped });
      }
    } catch (error) {
      logger.error("Failed to start", { error });
      return 1;
    }
  }

  const removal = PodRemoval.of(process.env, machinePart);
  if (removal?.isMarked) return await removal.wait(logger, stopped);
  const stopping = new AbortController();
  const stop = stopped.then(() => stopping.abort());
  logStart(logger, configuration.node);
  let node: RunningNode;
  try {
    if (companion?.isDrill) markDrill(configuration.node);
    const certificates = await openCertificates(configuration, { logger, conditions });
    const { startNode, systemWorld } = await import("#node/index");
    const starting = startNode({
      configuration,
      logger,
      metrics,
      conditions,
      world: companion ? systemWorld : withRestarts(systemWorld, request, removal),
      mayAskInstance: true,
      version: VERSION,
      certificates,
      ...protectionOptionsOf(configuration, request.production),
      lostNodes: isFirstNode ? request.lostNodes : [],
      trustsClock: request.trustsClock,
      isDrill: companion?.isDrill,
      signal: stopping.signal,
      environment: process.env,
    });
    node = await Promise.race([starting, giveUp(stop)]);
  } catch (error) {
    if (stopping.signal.aborted) {
      logger.info("Stopped before the node was ready");
      return 0;
    }
    logger.error("Failed to start", { error });
    return 1;
  }
  logger.info("Node is ready", { ...node.addresses, startMs: Math.round(performance.now()) });
  companion?.onReady(node);
  link?.open(askClusterOf(node));
  tuneReadyProcess(configuration.worker.memoryScale);
  await stop;
  const { shutdownTimeoutMs } = configuration.node;
  return await closeWithin(node, shutdownTimeoutMs, { logger, awaitsSteps: !companion });
}

/** Returns the settings that are not honoured. Only a machine's first node reports them. */
function reportConfiguration(
  conditions: Conditions,
  { former, notices }: LocatedConfiguration,
  isFirstNode: boolean,
): LocatedConfiguration["notices"] {
  if (former !== undefined) conditions.report("DATA_IN_FORMER_PLACE", { detail: former });
  const unkept = isFirstNode ? notices.filter(({ weakens }) => weakens) : [];
  for (const { key, message } of unkept) {
    conditions.report("SETTING_NOT_KEPT", { setting: key, detail: message });
  }
  return unkept;
}

function logStart(logger: Logger, { clusterName, nodeName }: StetConfiguration["node"]): void {
  const build = { version: VERSION, revision: REVISION || "unknown" };
  logger.info("Starting", { ...build, clusterName, nodeName, pid: process.pid });
}

function answerOtherSignals(logger: Logger, values: LocatedConfiguration["values"]): void {
  process.on("SIGUSR1", () => printToStderr(dumpConfiguration(values)));
  process.on("SIGHUP", () => logger.info("Ignored SIGHUP: stop with SIGTERM or SIGINT"));
}

function tuneReadyProcess(memoryScale: number): void {
  tuneV8();
  operatingSystem.lowerThreadPriority(V8_THREADS.name, V8_THREADS.niceness);
  backgroundScheduler.after(COMPILED_AFTER_MS, () => {
    withDefaultV8Flags(() => import.meta.keepCompiled?.("node"));
  });
  const tuneBuffers = (): void => {
    tuneBufferCollection(memoryScale);
    backgroundScheduler.after(delayAlignedToSecondMs(performance.now()), tuneBuffers);
  };
  tuneBuffers();
  setInterval(hastenLateCollection, LATE_COLLECTION_MS).unref();
}

/** Adds the ways in which a server starts again. `stet dev` has children, and so has none. */
function withRestarts(
  world: NodeWorld,
  { machinePart }: ServerArguments,
  removal: PodRemoval | undefined,
): NodeWorld {
  const onRemoved = (): void => {
    if (removal === undefined) return;
    removal.mark();
    if (machinePart === undefined) runAgain();
    process.exit(1);
  };
  // A parent process restarts its nodes itself.
  return machinePart ? { ...world, onRemoved } : { ...world, onRemoved, restart: runAgain };
}

/** Replaces this process by a new run of the same command, under the same process id. */
function runAgain(): void {
  const { execPath, execArgv, argv, env } = process;
  process.execve?.(execPath, [execPath, ...execArgv, ...argv.slice(1)], env);
}

/** Adds the address in the join token, if there is a token, to the node's seed addresses. */
function withJoinAddress(configuration: StetConfiguration): StetConfiguration {
  const { node, tls } = configuration;
  const token = parseJoinToken(tls.joinToken?.reveal() ?? "");
  if (token === undefined) return configuration;
  const seedAddresses = [...node.seedAddresses, token.address];
  return { ...configuration, node: { ...node, seedAddresses } };
}

/** Gets the first certificate of this node, if it has a join token. */
async function joinProtectedCluster(
  configuration: StetConfiguration,
  logger: Logger,
  stopped: Promise<void>,
): Promise<void> {
  const { tls, node } = configuration;
  const folder = new AccessFolder(tls.accessFolder);
  if (tls.joinToken === undefined || tls.certFile !== folder.pathOf("certificate")) return;
  const { joinWithToken } = await import("#security/ca/join-cluster");
  const { certificateHostsOf } = await import("#security/ca/own-hosts");
  const stopping = new AbortController();
  void stopped.then(() => stopping.abort());
  await joinWithToken({
    token: tls.joinToken.reveal(),
    folder,
    nodeName: node.nodeName,
    hosts: certificateHostsOf(configuration),
    logger,
    timeoutMs: node.initializationTimeoutMs,
    signal: stopping.signal,
  });
}

/**
 * Loads this node's certificate, unless TLS is off. Rejects with a description of any problem in
 * the files.
 */
async function openCertificates(
  { tls, node }: StetConfiguration,
  environment: Pick<NodeCertificatesOptions, "logger" | "conditions">,
): Promise<NodeCertificates | undefined> {
  if (tls.mode === "off") return undefined;
  const { NodeCertificates } = await import("#security/tls/certificates");
  const certificates = new NodeCertificates({ ...environment, ...tls, files: tls });
  // No self-check is needed: the cluster's own CA issues only certificates that its nodes accept.
  if (tls.certFile === new AccessFolder(tls.accessFolder).pathOf("certificate"))
    return certificates;
  const { watchOwnCertificateAcceptance } = await import("#security/tls/self-check");
  const { advertisedAddress, advertisedHost } = node.listener;
  const host = URL.parse(advertisedAddress ?? "")?.hostname || advertisedHost;
  await watchOwnCertificateAcceptance(certificates, {
    ...environment,
    ...tls,
    host,
    variables: process.env,
  });
  return certificates;
}

/**
 * Returns a function that sends operator requests to this node's own cluster services, as a command
 * would.
 */
function askClusterOf({ cluster }: RunningNode): SendOperatorRequest {
  const { nodeId } = cluster.membership.self;
  return async (service, request) => {
    const options = { timeoutMs: CLUSTER_REQUEST_TIMEOUT_MS };
    const reply = await cluster.calls.call({ nodeId, service }, encodeJson(request), options);
    return decodeJson(reply);
  };
}

/** Creates the process's logger, metrics and condition registry. */
function openTelemetry({ node, telemetry }: StetConfiguration, companion?: EmbeddingHost) {
  const { clusterName, nodeName, machine } = node;
  const metrics = createMetrics({ clusterName, nodeName, version: VERSION });
  // Export each log level's line counter from zero. Otherwise a query for the metric's increase
  // would miss the first line at that level.
  const lineCounts = new Map<string, number>(
    ["error", "warn", "info", "debug"].map((level) => [level, 0]),
  );
  metrics.node.logLines.from(() => Array.from(lineCounts, ([level, count]) => [[level], count]));
  const root = createLogger({
    ...telemetry,
    isTerminal: isatty(1),
    ...(companion === undefined
      ? {}
      : { write: (_: unknown, line: string) => companion.writeLog(line) }),
    onLine: (level) => lineCounts.set(level, (lineCounts.get(level) ?? 0) + 1),
    onDropped: (reason) => {
      metrics.node.logLinesDropped.add();
      conditions.report("LOG_LINES_DROPPED", { detail: reason });
    },
  });
  // Add the node's name if the machine runs several nodes, since they write to the same log.
  const logger = machine === undefined ? root : root.child({ nodeName });
  const conditions = new ConditionRegistry({
    clock: systemClock,
    scheduler: backgroundScheduler,
    logger: logger.child({ component: "health" }),
  });
  metrics.node.conditions.from(() =>
    conditions.counts().map(([code, severity, count]) => [[code, severity], count]),
  );
  return { logger, metrics, conditions };
}

/**
 * Sends runtime warnings to the log, because Node's own printing blocks until its output is read.
 */
function logWarnings(logger: Logger): void {
  process.removeAllListeners("warning");
  process.on("warning", (warning) => logger.warn("Node.js warning", { error: warning }));
}

/** Prints plain text to stderr. The node keeps running if stderr has been closed. */
function printToStderr(text: string): void {
  if (process.stderr.listenerCount("error") === 0) process.stderr.on("error", () => {});
  process.stderr.write(text);
}

/** Loads the configuration. If it is invalid, prints the problems and returns `undefined`. */
async function load(
  request: ServerArguments,
  companion?: EmbeddingHost,
): Promise<LocatedConfiguration | undefined> {
  const machineSize = readMachineSize();
  const sources: ConfigurationSources = {
    defaults: companion?.defaults ?? {},
    omits: companion?.omits,
    configFile: request.configFile,
    flags: request.flags,
    environment: process.env,
    hostName: hostname(),
    findNodeName: (baseFolder) => request.machinePart?.machine ?? nameIn(baseFolder, request),
    autoThreads: autoNodeCount(machineSize),
    memoryBytes: machineSize.memoryBytes,
    production: request.production,
    hasFile: fileMayExist,
    readFile: (path) => readFileSync(path),
  };
  try {
    const hasPresets = companion === undefined && formerPresetPrecedencesOf(process.env).length > 0;
    const loaded = hasPresets
      ? (await import("#node/former-location")).loadWithFormerLocation(sources)
      : loadConfiguration(sources);
    const isStart = request.machinePart === undefined && !request.dumpConfiguration;
    if (isStart && loaded.hasFoundName) await refuseRunningOwner(loaded.configuration.node);
    if (isStart) refuseDrill(loaded.configuration.node);
    return loaded;
  } catch (error) {
    if (!(error instanceof ConfigurationError || error instanceof ClusterError)) throw error;
    const problems = error instanceof ClusterError ? [error.message] : error.problems;
    for (const problem of problems) process.stderr.write(`[${error.code}] ${problem}\n`);
    return undefined;
  }
}

/** Names a node without `node-name`. A dump opens no data, so it only warns if that fails. */
function nameIn(baseFolder: string, request: ServerArguments): string {
  try {
    return findOwnName(baseFolder, hostname());
  } catch (error) {
    if (!request.dumpConfiguration || !(error instanceof ClusterError)) throw error;
    process.stderr.write(`${error.message}\n`);
    return hostname();
  }
}

/** Resolves at the first SIGTERM or SIGINT. A second signal ends the process. */
function stopSignal(logger: Logger, companion?: EmbeddingHost): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  void companion?.stopped?.then(resolve);
  let signals = 0;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      signals += 1;
      if (signals > 1) process.exit(1);
      logger.info("Shutting down", { signal });
      resolve();
    });
  }
  return promise;
}

/** Rejects `START_STOP_MS` after the signal to stop. Interrupting a start loses no data. */
async function giveUp(stop: Promise<void>): Promise<never> {
  await stop;
  await sleep(systemScheduler, START_STOP_MS);
  throw new Error("The node was told to stop before it was ready");
}

/** @param awaitsSteps is false for a developer, who does not wait for long steps after Ctrl-C */
async function closeWithin(
  node: RunningNode,
  timeoutMs: number,
  { logger, awaitsSteps }: { readonly logger: Logger; readonly awaitsSteps: boolean },
): Promise<ExitCode> {
  const hardStop = backgroundScheduler.after(timeoutMs, () => {
    logger.error("Forced shutdown: the graceful shutdown exceeded shutdown-timeout", {
      timeoutMs,
    });
    process.exit(1);
  });
  const startedMs = performance.now();
  try {
    await node.close(awaitsSteps ? Math.max(timeoutMs - CLOSING_MS, timeoutMs / 2) : undefined);
    const durationMs = Math.round(performance.now() - startedMs);
    logger.info("Shutdown completed", { durationMs });
    return 0;
  } catch (error) {
    logger.error("Failed to stop cleanly", { error });
    return 1;
  } finally {
    hardStop.cancel();
  }
}

/** Logs an uncaught error and exits, because the process may be in an inconsistent state. */
function stopOnDefect(logger: Logger): void {
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) => {
      logger.error("Stopped by an internal error", { error });
      process.exit(1);
    });
  }
}
