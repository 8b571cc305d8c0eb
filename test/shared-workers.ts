import { ForksPoolWorker, type PoolRunnerInitializer, type WorkerRequest } from "vitest/node";
import { FileSlots } from "./file-slots.ts";

/** What `integration/setup.ts` sends when a file has left nothing running in its worker. */
const LEFT_NOTHING = "left nothing";

const slots = new FileSlots();

/** A process that runs a further file only if the one before has left nothing running. */
class SharedWorker extends ForksPoolWorker {
  override readonly name = "shared-workers";
  #isClean = false;

  override async start(): Promise<void> {
    await super.start();
    this.on("exit", () => slots.release(this));
    this.on(
      "message",
      (message: { readonly said?: string; readonly type?: string } | undefined) => {
        if (message?.said === LEFT_NOTHING) this.#isClean = true;
        if (message?.type === "testfileFinished") slots.release(this);
      },
    );
  }

  override send(request: WorkerRequest): void {
    if (request.type === "run") {
      this.#isClean = false;
      slots.take(this, () => super.send(request));
    } else super.send(request);
  }

  canReuse(): boolean {
    return this.#isClean;
  }
}

/**
 * The pool of the integration tests. A new process needs one or two seconds of CPU time to load the
 * sources, which is more than most files need for their tests.
 */
export const SHARED_WORKERS: PoolRunnerInitializer = {
  name: "shared-workers",
  createPoolWorker: (options) => new SharedWorker(options),
};
