import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Logger } from "#base/logger";

const REMINDER_MS = 60_000;

/**
 * Lets a pod of the Helm chart wait once its node has been removed from the cluster, since
 * Kubernetes would restart it without end. The node ends as always, but leaves a mark for its next
 * start. The mark is in the temporary folder, which lasts exactly as long as the pod.
 */
export class PodRemoval {
  readonly #pod: string;
  readonly #claim: string;
  readonly #mark: string;

  /** Returns undefined outside the chart's pods. */
  static of(environment: Readonly<Record<string, string | undefined>>): PodRemoval | undefined {
    const { POD_NAME: pod, POD_VOLUME_CLAIM: claim } = environment;
    return pod && claim ? new PodRemoval(pod, claim) : undefined;
  }

  private constructor(pod: string, claim: string) {
    this.#pod = pod;
    this.#claim = claim;
    this.#mark = join(tmpdir(), `${claim}.removed`);
  }

  get isMarked(): boolean {
    return existsSync(this.#mark);
  }

  mark(): void {
    writeFileSync(this.#mark, "");
  }

  /** Logs the remedy until the process is told to stop. Resolves with the exit code. */
  async wait(logger: Logger, stopped: Promise<void>): Promise<0> {
    const remind = () =>
      logger.warn(
        "The node on this volume was removed from the cluster, so this pod waits. Scale down, or " +
          `let it join as a new node: kubectl delete pvc ${this.#claim} --wait=false && ` +
          `kubectl delete pod ${this.#pod}`,
        { code: "NODE_REMOVED" },
      );
    remind();
    const timer = setInterval(remind, REMINDER_MS);
    await stopped;
    clearInterval(timer);
    return 0;
  }
}
