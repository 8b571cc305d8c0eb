import { existsSync, renameSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "#base/logger";
import type { ListedNodeReply } from "#cluster";
import type { StetConfiguration } from "#platform/config/index";
import { workerFolderOf, workerNameOf } from "./worker.ts";
import type { WorkerProcess } from "./worker-process.ts";

export interface NodeCountChangeOptions {
  readonly node: StetConfiguration["node"];
  readonly logger: Logger;
  /** Returns the process of the first node, through which requests go to the cluster. */
  first(): Pick<WorkerProcess, "ask">;
  /** Stops the process of a node. Resolves when it has exited. */
  stop(index: number): Promise<void>;
  /** True once the machine is stopping. The next start then continues the change. */
  isStopping(): boolean;
}

type WorkerState = ListedNodeReply["workerState"];

const POLL_MS = 250;
const RETRY_MS = 5_000;
/**
 * The warning about replicas that have not moved is repeated after this many polls: once a minute.
 */
const POLLS_PER_WARNING = 240;

/** Changes the number of nodes of a machine while the nodes are running. */
export class NodeCountChange {
  readonly #options: NodeCountChangeOptions;

  constructor(options: NodeCountChangeOptions) {
    this.#options = options;
  }

  /**
   * Reactivates nodes whose removal had begun when the machine last stopped, unless an operator has
   * drained the machine. Resolves with false if the machine stops before that is done.
   */
  async keep(indexes: readonly number[]): Promise<boolean> {
    await this.#retry(async () => {
      if (indexes.length === 0) return;
      const isDrained = (await this.#list([1])).some(({ workerState }) => workerState !== "active");
      await this.#setStates(indexes, isDrained ? "draining" : "active");
    });
    return !this.#options.isStopping();
  }

  /**
   * Deletes the `.removed` folders that interrupted removals left. Those nodes were already
   * drained.
   */
  clean(indexes: readonly number[]): void {
    for (const index of indexes) rmSync(this.#remainsOf(index), { recursive: true, force: true });
  }

  /**
   * Moves the replicas of these nodes to other nodes, then removes the nodes from the cluster and
   * from the disk. Resolves with false if the machine stops before that is done.
   */
  async retire(indexes: readonly number[]): Promise<boolean> {
    if (indexes.length === 0) return true;
    const { logger, isStopping } = this.#options;
    const nodes = indexes.map((index) => this.#nameOf(index));
    logger.info("Draining the nodes that exceed the core count", { nodes });
    await this.#retry(() => this.#setStates(indexes, "draining"));
    await this.#retry(() => this.#untilEmpty(indexes));
    for (const index of indexes) await this.#retry(() => this.#remove(index));
    if (!isStopping()) logger.info("Removed the nodes that exceeded the core count", { nodes });
    return !isStopping();
  }

  /** Retries a step until it succeeds or the machine stops. */
  async #retry(step: () => Promise<void>): Promise<void> {
    const { logger, isStopping } = this.#options;
    while (!isStopping()) {
      try {
        await step();
        return;
      } catch (error) {
        if (isStopping()) return;
        logger.warn("The number of nodes cannot change now; retrying", { error });
        await sleep(RETRY_MS);
      }
    }
  }

  async #setStates(indexes: readonly number[], workerState: WorkerState): Promise<void> {
    const changing = (await this.#list(indexes)).filter((node) => node.workerState !== workerState);
    const [nodeId, ...otherNodeIds] = changing.map((node) => node.nodeId);
    if (nodeId === undefined) return;
    await this.#options.first().ask("nodes.setWorkerState", { nodeId, workerState, otherNodeIds });
  }

  async #untilEmpty(indexes: readonly number[]): Promise<void> {
    const { logger, isStopping } = this.#options;
    for (let polls = 1; !isStopping(); polls++) {
      const nodes = await this.#list(indexes);
      if (nodes.every(({ replicas, leaders = 0 }) => replicas + leaders === 0)) return;
      if (polls % POLLS_PER_WARNING === 0) {
        const text = "Nodes without a core keep replicas: unfreeze those with a frozen placement";
        logger.warn(text, { replicas: nodes.reduce((sum, node) => sum + node.replicas, 0) });
      }
      await sleep(POLL_MS);
    }
  }

  /**
   * Removes a drained node. It renames the node's folder before it removes the node from the
   * cluster, so that a crash never leaves a regular node folder whose node is not a member.
   */
  async #remove(index: number): Promise<void> {
    const { node, first, stop, isStopping } = this.#options;
    // Disable the node and wait again until it is empty. A replica may have been moving to it
    // during the first check, and may now be the only copy.
    await this.#setStates([index], "disabled");
    await this.#untilEmpty([index]);
    if (isStopping()) return;
    await stop(index);
    const folder = workerFolderOf(node, index);
    // On a retry, the folder may be renamed already. After a crash, an older `.removed` folder may
    // exist.
    if (existsSync(folder)) {
      this.clean([index]);
      renameSync(folder, this.#remainsOf(index));
    }
    for (const { nodeId } of await this.#list([index]))
      await first().ask("nodes.remove", { nodeId });
    this.clean([index]);
  }

  async #list(indexes: readonly number[]): Promise<readonly ListedNodeReply[]> {
    if (indexes.length === 0) return [];
    const { node, first } = this.#options;
    const byName = new Map(indexes.map((index) => [this.#nameOf(index), index]));
    // Read the metadata first, so that the first node's list of nodes includes all earlier changes.
    // A stale list is dangerous, because the data of a node that seems empty or absent is deleted.
    await first().ask("metadata.get", { name: "nodes" });
    const { nodes } = await first().ask("nodes.list");
    return nodes.filter(({ nodeName, machine }) => {
      const index = byName.get(nodeName);
      if (index === undefined) return false;
      // An older Stet version may have dropped the `machine` field from the list. Then the node
      // counts as ours if its data is on this machine.
      return machine === undefined ? this.#hasData(index) : machine === node.nodeName;
    });
  }

  #hasData(index: number): boolean {
    return (
      existsSync(workerFolderOf(this.#options.node, index)) || existsSync(this.#remainsOf(index))
    );
  }

  #remainsOf(index: number): string {
    return `${workerFolderOf(this.#options.node, index)}.removed`;
  }

  #nameOf(index: number): string {
    return workerNameOf(this.#options.node.nodeName, index);
  }
}
