/** The process with the services, which a run kills and starts again. */
import type { ChildProcess } from "node:child_process";
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { DeploymentReport } from "./deployment-report.ts";

const STOP_TIMEOUT_MS = 20_000;
const DEPLOYMENT = fileURLToPath(new URL("./deployment.ts", import.meta.url));

/** The services, in a Node process that knows the ledger. */
export class DeploymentProcess {
  readonly #port: number;
  readonly #onReport: (report: DeploymentReport) => void;
  #child: ChildProcess | undefined;

  constructor(port: number, onReport: (report: DeploymentReport) => void) {
    this.#port = port;
    this.#onReport = onReport;
  }

  /** Starts it; resolves once it listens. */
  async start(): Promise<void> {
    const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
    const child = fork(DEPLOYMENT, [String(this.#port)], { stdio: [...stdio] });
    this.#child = child;
    const ready = Promise.withResolvers<void>();
    child.on("message", (message: DeploymentReport) => {
      if (message.kind === "ready") ready.resolve();
      else this.#onReport(message);
    });
    child.once("exit", (code) => ready.reject(new Error(`The deployment ended with ${code}`)));
    await ready.promise;
  }

  async kill(): Promise<void> {
    await stop(this.#child, "SIGKILL");
  }
}

async function stop(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, "exit");
  child.kill(signal);
  const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
  await exited;
  clearTimeout(timer);
}
