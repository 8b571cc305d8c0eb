/** Runs several nodes on one machine, a process each, so that all of its cores work. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { assertPresent } from "#base/assert";
import { ClusterError } from "#base/cluster-error";
import type { Logger } from "#base/logger";
import type { StetConfiguration } from "#platform/config/index";
import { findPort } from "./find-port.ts";
import { NodeChange } from "./node-change.ts";
import { NodeCountFile, type NodeCounts } from "./node-count.ts";
import { type WorkerPlace, workerFolderOf, workerNameOf } from "./worker.ts";
import { WorkerProcess } from "./worker-process.ts";

/** What a machine is run with. */
export interface MachineOptions {
  readonly configuration: StetConfiguration;
  readonly logger: Logger;
  /** Resolves at the signal to stop. */
  readonly stopped: Promise<void>;
  /** Starts the process of a node. */
  readonly startWorker?: (worker: WorkerPlace) => WorkerProcess;
}

/** Pause before a node is started again: the first time none, then longer and longer. */
const RESTART_MS_MIN = 250;
const RESTART_MS_MAX = 5_000;
/** A node that ran for so long has recovered from what ended the one before. */
const RECOVERED_MS = 30_000;

/**
 * True if this machine runs more than one node: as many as are configured, and those that have data
 * from a start with more.
 */
export function runsSeveralNodes(configuration: StetConfiguration, logger: Logger): boolean {
  const { node, ingress, worker } = configuration;
  if (new NodeCountFile(node).read().present > 1) return true;
  if (worker.threadCount === 1) return false;
  const hasTcp = [node, ingress].every(({ listener }) => listener.listenMode !== "unix");
  if (!hasTcp) logger.warn("Uses one core: more need TCP, and listen-mode is unix");
  return hasTcp;
}

/** Runs the nodes until they are told to stop; resolves with the exit code. */
export function runMachine(options: MachineOptions): Promise<0 | 1> {
  return new Machine(options).run();
}

class Machine {
  readonly #options: MachineOptions;
  readonly #counts: NodeCountFile;
  readonly #processes = new Map<number, WorkerProcess>();
  /** Numbers of nodes that are not started again. */
  readonly #leaving = new Set<number>();
  #isStopping = false;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.#counts = new NodeCountFile(options.configuration.node);
  }

  async run(): Promise<0 | 1> {
    const { configuration, logger, stopped } = this.#options;
    const { node, ingress, streams, worker } = configuration;
    const ports = {
      ingressPort: await findPort("ingress", ingress.listener),
      streamsPort: streams.listener && (await findPort("streams", streams.listener)),
      nodePort: await findPort("node", node.listener),
    };
    void stopped.then(() => this.#stop());
    const before = this.#counts.read();
    const wanted = worker.threadCount;
    const count = Math.max(wanted, before.present);
    this.#refuseStrangers(numbersBetween(before.present, wanted));
    // Those that were about to go are told that they stay: by the next start, if this one dies.
    this.#counts.write({ present: count, wanted: Math.min(wanted, before.wanted) });
    // One that is to go and has no data was being removed, or never started.
    const leaving = numbersBetween(wanted, count);
    const withData = leaving.filter((index) => existsSync(workerFolderOf(node, index)));
    const indexes = [...numbersBetween(0, wanted), ...withData];
    logger.info("Starting a node per core", { nodes: indexes.length });
    const workers = indexes.map((index) => ({ index, count: indexes.length, ...ports }));
    const ready = workers.map(() => Promise.withResolvers<void>());
    const exitCodes = workers.map((worker, at) => this.#keep(worker, () => ready[at]?.resolve()));
    const areReady = Promise.all(ready.map(({ promise }) => promise));
    areReady
      .then(() => this.#adjust(before, { present: count, wanted }))
      .catch((error: unknown) => {
        logger.error("The number of nodes cannot change; the next start tries again", { error });
      });
    return (await Promise.all(exitCodes)).some((code) => code !== 0) ? 1 : 0;
  }

  /** A new node would take over the data of another server, and a later start may delete them. */
  #refuseStrangers(indexes: readonly number[]): void {
    const { node } = this.#options.configuration;
    const directory = indexes.map((index) => workerFolderOf(node, index)).find(existsSync);
    if (directory === undefined) return;
    const text =
      `The data directory "${directory}" cannot be used for a further node of this machine: it ` +
      "is there already, and no start of this server has made it. Move it away, or lower " +
      "worker.threads";
    throw new ClusterError("DATA_DIRECTORY_MISMATCH", text, { details: { directory } });
  }

  /** All nodes answer: takes away those without a core, and keeps those that have one again. */
  async #adjust(before: NodeCounts, { present, wanted }: NodeCounts): Promise<void> {
    const { configuration, logger } = this.#options;
    logger.info("All nodes of this machine are ready", { nodes: present });
    const change = new NodeChange({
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

  /** Keeps a node running; resolves with its exit code when it has ended for good. */
  async #keep(worker: WorkerPlace, onReady: () => void): Promise<number> {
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
        // It has said why, and would do so again. One that is to go holds up no other.
        this.#stop();
        return exitCode || 1;
      }
      if (performance.now() - startedAtMs > RECOVERED_MS) pauseMs = 0;
      logger.error("A node of this machine has ended and is started again", { name, ...end });
      await Promise.race([sleep(pauseMs), stopped]);
      if (isOver()) return exitCode;
      pauseMs = Math.min(Math.max(pauseMs * 2, RESTART_MS_MIN), RESTART_MS_MAX);
    }
  }

  #stop(): void {
    this.#isStopping = true;
    for (const running of this.#processes.values()) running.stop();
  }
}

/** The whole numbers above `low`, up to `high`. */
function numbersBetween(low: number, high: number): readonly number[] {
  return Array.from({ length: Math.max(0, high - low) }, (_, at) => low + 1 + at);
}
