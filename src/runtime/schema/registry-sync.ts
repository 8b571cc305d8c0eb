import { sleep, withTimeout } from "#async/sleep";
import type { Scheduler } from "#base/clock";
import type { SchemaRegistry } from "./schema-registry.ts";

export interface RegistrySyncOptions {
  readonly registry: Pick<SchemaRegistry, "view" | "refresh">;
  readonly scheduler: Scheduler;
  /** The other nodes of the cluster. */
  peers(): readonly { readonly nodeId: number; readonly isAlive: boolean }[];
  /** Has a node call its `reach`. */
  tell(nodeId: number, version: number, timeoutMs: number): Promise<unknown>;
}

const PATIENCE_MS = 2_000;
/** The pause between two reads, however many calls name unknown services. */
const READ_PAUSE_MS = 50;

/**
 * Makes a registration count on every node by the time that it is answered. The metadata reaches
 * the nodes a moment after it is committed, so the registering node waits for the others
 * (`spread`). It cannot wait for a node that is away, so a node also reads the latest registry
 * before it calls a service unknown (`catchUp`).
 */
export class RegistrySync {
  readonly #options: RegistrySyncOptions;
  /** The read that has not begun yet. One that is under way may miss the newest change. */
  #nextRead: Promise<boolean> | undefined;
  #mayRead: Promise<void> = Promise.resolve();

  constructor(options: RegistrySyncOptions) {
    this.#options = options;
  }

  /** Waits until all nodes that answer have the registry of this one. Never rejects. */
  async spread(): Promise<void> {
    const { registry, peers, tell } = this.#options;
    const { version } = registry.view();
    const alive = peers().filter(({ isAlive }) => isAlive);
    await Promise.allSettled(alive.map(({ nodeId }) => tell(nodeId, version, PATIENCE_MS)));
  }

  /** Waits until this node has a version that another one has written. */
  async reach(version: number): Promise<void> {
    const { registry } = this.#options;
    if (registry.view().version < version) await registry.refresh();
  }

  /** Waits until this node has all that is registered; false if it cannot reach the metadata. */
  async catchUp(): Promise<boolean> {
    const { registry, scheduler, peers } = this.#options;
    if (peers().length === 0) return true;
    this.#nextRead ??= this.#mayRead.then(() => {
      this.#nextRead = undefined;
      const read = registry.refresh().then(
        () => true,
        () => false,
      );
      this.#mayRead = read.then(() => sleep(scheduler, READ_PAUSE_MS));
      return read;
    });
    return (await withTimeout(scheduler, PATIENCE_MS, this.#nextRead)) ?? false;
  }
}
