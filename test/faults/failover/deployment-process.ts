/** The deployment of a run, as a child process. */
import type { ChildProcess } from "node:child_process";
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

/** A running deployment. */
export class DeploymentProcess {
  readonly uri: string;
  readonly #services: readonly string[];
  #child: ChildProcess;

  private constructor(child: ChildProcess, uri: string, services: readonly string[]) {
    this.#services = services;
    this.#child = child;
    this.uri = uri;
  }

  /**
   * Starts it on a host; resolves once it listens.
   *
   * @param services a file that exports other `services` than the usual ones
   */
  static async start(host: string, port = "0", ...services: string[]): Promise<DeploymentProcess> {
    const child = fork(join(import.meta.dirname, "deployment.ts"), [host, port, ...services]);
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    child.once("message", (port: number) => resolve(port));
    child.once("exit", (code) => reject(new Error(`The deployment ended with ${code}`)));
    return new DeploymentProcess(child, `http://${host}:${await promise}`, services);
  }

  /** Kills it, and starts another one at the same address. */
  async restart(): Promise<void> {
    const { hostname, port } = new URL(this.uri);
    this.stop();
    await once(this.#child, "exit");
    this.#child = (await DeploymentProcess.start(hostname, port, ...this.#services)).#child;
  }

  stop(): void {
    this.#child.kill("SIGKILL");
  }
}
