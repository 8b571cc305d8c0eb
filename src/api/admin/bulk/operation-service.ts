import { AdminError } from "../admin-error.ts";
import type { BulkOperationRun } from "./operation-run.ts";

const WAITING_MAX = 20;
/** The number of ended operations that are kept for inspection. */
const ENDED_MAX = 100;

/** Runs this node's bulk operations one at a time, in the order in which they were requested. */
export class BulkOperationQueue {
  readonly #runs: BulkOperationRun[] = [];
  #last: Promise<void> = Promise.resolve();

  /**
   * Queues an operation.
   *
   * @throws AdminError if too many operations are waiting
   */
  add(run: BulkOperationRun): void {
    const openCount = this.#runs.filter(({ isOver }) => !isOver).length;
    if (openCount > WAITING_MAX) {
      throw new AdminError(
        "TOO_MANY_REQUESTS",
        `${WAITING_MAX} operations wait already; stop one, or wait until one is over`,
      );
    }
    this.#runs.push(run);
    this.#last = this.#last.then(() => run.run()).then(() => this.#forget());
  }

  /** The waiting, running and recently ended operations, oldest first. */
  get runs(): readonly BulkOperationRun[] {
    return this.#runs;
  }

  close(): void {
    for (const run of this.#runs) run.stop();
  }

  #forget(): void {
    const ended = this.#runs.filter(({ isOver }) => isOver);
    for (const run of ended.slice(0, -ENDED_MAX)) this.#runs.splice(this.#runs.indexOf(run), 1);
  }
}
