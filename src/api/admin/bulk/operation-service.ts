import { AdminError } from "../admin-error.ts";
import type { OperationRun } from "./operation-run.ts";

const WAITING_MAX = 20;
/** Operations that can be looked at after their end. */
const ENDED_MAX = 100;

/** The operations of this node on many invocations: one runs at a time, in the order asked for. */
export class OperationService {
  readonly #runs: OperationRun[] = [];
  #last: Promise<void> = Promise.resolve();

  /** Runs it when its turn comes. @throws AdminError if too many wait */
  add(run: OperationRun): void {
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

  /** The oldest first. */
  get runs(): readonly OperationRun[] {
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
