/** Runs several nodes on one machine, each in a child process, so that all cores are used. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { assertPresent } from "#base/assert";
import { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { StetConfiguration } from "#platform/config/index";
import { checkOrPickPorts } from "./find-port.ts";
import { NodeCountFile, type NodeCounts } from "./node-count.ts";
import { NodeCountChange } from "./node-count-change.ts";
import { type WorkerAssignment, workerFolderOf, workerNameOf } from "./worker.ts";
import { WorkerProcess } from "./worker-process.ts";

export interface SupervisorOptions {
  readonly configuration: StetConfiguration;
  readonly logger: Logger;
  /** Resolves when the process receives a stop signal. */
  readonly stopped: Promise<void>;
  /** Starts the process of a node. */
  readonly startWorker?: (worker: WorkerAssignment) => WorkerProcess;
}

/** Bounds of the backoff before a node is restarted. The first restart is immediate. */
const RESTART_MS_MIN = 250;
const RESTART_MS_MAX = 5_000;
/** The restart backoff is reset once a node has run for this long. */
const RECOVERED_MS = 30_000;

/**
 * Returns whether this machine runs more than one node: several are configured and can listen on
 * TCP, or nodes from an earlier start with a higher count still have data.
 */
export function runsSeveralNodes(configuration: StetConfiguration, logger: Logger): boolean {
  const { node, ingress, worker } = configuration;
  if (new NodeCountFile(node).read().present > 1) return true;
  if (worker.threadCount === 1) return false;
  const hasTcp = [node, ingress].every(({ listener }) => listener.listenMode !== "unix");
  if (!hasTcp) logger.warn("Using one core: more need TCP, and listen-mode is unix");
  return hasTcp;
}

/**
 * Runs the nodes until the stop signal, or until a node fails to start. Resolves with the exit
 * code.
 */
export function runSupervisor(options: SupervisorOptions): Promise<0 | 1> {
  return new Machine(options).run();
}

/**
 * The supervisor in the parent process. It starts a child process for each node, and restarts nodes
 * that exit. If `worker.threads` has been lowered, it also starts the surplus nodes that have data,
 * and drains and removes them once all nodes are ready.
 */
class Machine {
  readonly #options: SupervisorOptions;
  readonly #counts: NodeCountFile;
  readonly #processes = new Map<number, WorkerProcess>();
  /** Indexes of the nodes that are being removed, and must not be restarted. */
  readonly #leaving = new Set<number>();
  readonly #portLocks = new DisposableStack();
  #isStopping = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#counts = new NodeCountFile(options.configuration.node);
  }

  async run(): Promise<0 | 1> {
    const { configuration, logger, stopped } = this.#options;
    const { node, worker } = configuration;
    using locks = this.#portLocks;
    const ports = await checkOrPickPorts(configuration, locks);
    void stopped.then(() => this.#stop());
    const before = this.#counts.read();
    const wanted = worker.threadCount;
    const count = Math.max(wanted, before.present);
    this.#refuseExistingFolders(numbersBetween(before.present, wanted));
    // Do not store a higher `wanted` count yet. `#adjust` must first reactivate the nodes whose
    // removal had begun, and after a crash the next start finds those by the lower count.
    this.#counts.write({ present: count, wanted: Math.min(wanted, before.wanted) });
    // Start a surplus node only if it has a data folder. Without one, it is already being removed
    // or has never run.
    const leaving = numbersBetween(wanted, count);
    const withData = leaving.filter((index) => existsSync(workerFolderOf(node, index)));
    const indexes = [...numbersBetween(0, wanted), ...withData];
    logger.info("Starting a node per core", { nodes: indexes.length });
    const machine = node.nodeName;
    const workers = indexes.map((index) => ({ index, count: indexes.length, machine, ...ports }));
    const ready = workers.map(() => Promise.withResolvers<void>());
    const exitCodes = workers.map((worker, at) =>
      this.#supervise(worker, () => ready[at]?.resolve()),
    );
    const areReady = Promise.all(ready.map(({ promise }) => promise));
    areReady
      .then(() => this.#adjust(before, { present: count, wanted }))
      .catch((error: unknown) => {
        logger.error("The number of nodes cannot change; the next start tries again", { error });
      });
    return (await Promise.all(exitCodes)).some((code) => code !== 0) ? 1 : 0;
  }

  /**
   * Throws if the folder for a new node already exists. The node would take over another server's
   * data, and a later start might delete that data.
   */
  #refuseExistingFolders(indexes: readonly number[]): void {
    const { node } = this.#options.configuration;
    const directory = indexes.map((index) => workerFolderOf(node, index)).find(existsSync);
    if (directory === undefined) return;
    const text =
      `The data directory "${directory}" cannot be used for a further node of this machine: it ` +
      "is there already, and no start of this server has made it. Move it away, or lower " +
      "worker.threads";
    throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { directory } });
  }

  /**
   * Runs once all nodes are ready. Reactivates nodes whose removal had begun but that are wanted
   * again, and removes the surplus nodes.
   */
  async #adjust(before: NodeCounts, { present, wanted }: NodeCounts): Promise<void> {
    const { configuration, logger } = this.#options;
    logger.info("All nodes of this machine are ready", { nodes: present });
    const change = new NodeCountChange({
      node: configuration.node,
      logger,
      first: () => assertPresent(this.#processes.get(1), "the first node is kept running"),
      stop: async (index) => {
        this.#leaving.add(index);
        const leaving = this.#processes.get(index);
        leaving?.stop();
        await leaving?.ended;
      },
      isStopping: () => this.#isStopping,
    });
    change.clean(numbersBetween(1, wanted));
    const staying = numbersBetween(before.wanted, Math.min(before.present, wanted));
    if (!(await change.keep(staying))) return;
    this.#counts.write({ present, wanted });
    if (!(await change.retire(numbersBetween(wanted, present)))) return;
    this.#counts.write({ present: wanted, wanted });
  }

  /** Runs a node and restarts it when it exits. Resolves with its exit code once it stays down. */
  async #supervise(worker: WorkerAssignment, onReady: () => void): Promise<number> {
    const { configuration, logger, stopped, startWorker = WorkerProcess.start } = this.#options;
    const name = workerNameOf(configuration.node.nodeName, worker.index);
    const isWanted = worker.index <= configuration.worker.threadCount;
    let pauseMs = 0;
    for (;;) {
      const startedAtMs = performance.now();
      const running = startWorker(worker);
      this.#processes.set(worker.index, running);
      void running.ready.then(onReady);
      const end = await running.ended;
      const exitCode = end.exitCode ?? 1;
      const isOver = () => this.#isStopping || this.#leaving.has(worker.index);
      if (isOver()) return exitCode;
      if (!running.wasReady && pauseMs === 0 && end.signal === null && isWanted) {
        // The node failed at its first start and has logged why. A restart would fail again, so
        // stop all nodes of the machine. Surplus nodes, which are about to be removed, never get
        // here: their failure must not stop the others.
        this.#stop();
        return exitCode || 1;
      }
      if (performance.now() - startedAtMs > RECOVERED_MS) pauseMs = 0;
      logger.error("A node process exited; restarting it", { name, ...end });
      await Promise.race([sleep(pauseMs), stopped]);
      if (isOver()) return exitCode;
      pauseMs = Math.min(Math.max(pauseMs * 2, RESTART_MS_MIN), RESTART_MS_MAX);
    }
  }

  #stop(): void {
    this.#isStopping = true;
    // A successor may take the ports as soon as the nodes have closed them, while they still drain.
    this.#portLocks.dispose();
    for (const running of this.#processes.values()) running.stop();
  }
}

/** Returns the integers from `low + 1` to `high`, inclusive. */
function numbersBetween(low: number, high: number): readonly number[] {
  return Array.from({ length: Math.max(0, high - low) }, (_, at) => low + 1 + at);
}
