import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Logger } from "#base/logger";

const REMINDER_MS = 60_000;

/** With `worker.threads`, a pod has `count` nodes, whose indexes begin at 1. */
interface NodeOfPod {
  readonly index: number;
  readonly count: number;
}

/**
 * Lets a pod of the Helm chart wait once its node has been removed from the cluster, since
 * Kubernetes would restart it without end. The node ends as always, but leaves a mark for its next
 * start. The mark is in the temporary folder, which lasts exactly as long as the pod.
 */
export class PodRemoval {
  readonly #pod: string;
  readonly #claim: string;
  readonly #node: NodeOfPod;

  /** Returns undefined outside the chart's pods. */
  static of(
    environment: Readonly<Record<string, string | undefined>>,
    node: NodeOfPod = { index: 1, count: 1 },
  ): PodRemoval | undefined {
    const { POD_NAME: pod, POD_VOLUME_CLAIM: claim } = environment;
    return pod && claim ? new PodRemoval(pod, claim, node) : undefined;
  }

  private constructor(pod: string, claim: string, node: NodeOfPod) {
    this.#pod = pod;
    this.#claim = claim;
    this.#node = node;
  }

  get isMarked(): boolean {
    return existsSync(this.#markOf(this.#node.index));
  }

  mark(): void {
    writeFileSync(this.#markOf(this.#node.index), "");
  }

  #markOf(index: number): string {
    return join(tmpdir(), `${this.#claim}.${index}.removed`);
  }

  #remedy(): string {
    const marks = Array.from({ length: this.#node.count }, (_, at) => this.#markOf(at + 1));
    if (!marks.every((mark) => existsSync(mark))) {
      return "Other nodes of this pod may still hold replicas: drain and remove them too";
    }
    return (
      `Scale down, or let the pod join anew: kubectl delete pvc ${this.#claim} --wait=false && ` +
      `kubectl delete pod ${this.#pod}`
    );
  }

  /** Logs the remedy until the process is told to stop. Resolves with the exit code. */
  async wait(logger: Logger, stopped: Promise<void>): Promise<0> {
    const text = "This node was removed from the cluster, and waits";
    const remind = () => logger.warn(`${text}. ${this.#remedy()}`, { code: "NODE_REMOVED" });
    remind();
    const timer = setInterval(remind, REMINDER_MS);
    await stopped;
    clearInterval(timer);
    return 0;
  }
}
