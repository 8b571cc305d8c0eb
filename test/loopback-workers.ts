import process from "node:process";
import { ForksPoolWorker, type PoolRunnerInitializer } from "vitest/node";
import { unshareParameters } from "./fixtures/loopback.ts";

/** A worker in a network namespace of its own. Its channel to vitest needs no network. */
class LoopbackWorker extends ForksPoolWorker {
  override readonly name = "loopback-workers";

  override start(): Promise<void> {
    const { execPath } = process;
    this.execArgv = [...unshareParameters(), execPath, ...this.execArgv];
    // Vitest has no option for the program that it forks. It reads this one before it returns.
    process.execPath = "unshare";
    try {
      return super.start();
    } finally {
      process.execPath = execPath;
    }
  }
}

/** The pool for tests that start programs of others: they see loopback alone. */
export const LOOPBACK_WORKERS: PoolRunnerInitializer = {
  name: "loopback-workers",
  createPoolWorker: (options) => new LoopbackWorker(options),
};
