/** Counts up one key in each partition twice a second, and notes how long each had to wait. */
import { setTimeout as sleep } from "node:timers/promises";
import { keyIn } from "../failover/keys.ts";
import type { Client } from "./client.ts";
import { PARTITIONS } from "./site.ts";
import { DEPLOYMENTS } from "./workers.ts";

const PAUSE_MS = 500;

export class Prober {
  readonly #calls: { readonly partition: number; readonly ms: number }[] = [];
  readonly #origin: string;
  #isStopped = false;

  /**
   * @param label makes the keys unique within the day
   * @param origin the URL of the node to call, or nothing for the balancer
   */
  constructor(client: Client, label: string, origin: string) {
    this.#origin = origin;
    for (let partition = 0; partition < PARTITIONS; partition++) {
      client.start(() => this.#probe(client, partition, keyIn(partition, PARTITIONS, label)));
    }
  }

  /** Starts no more calls, since any traffic could wake calls that are stuck. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the longest call among these partitions. */
  longestMs(isIncluded: (partition: number) => boolean): number {
    const calls = this.#calls.filter(({ partition }) => isIncluded(partition));
    return Math.max(0, ...calls.map(({ ms }) => ms));
  }

  /** One call in a hundred took longer than this, among all partitions. */
  get p99Ms(): number {
    const times = this.#calls.map(({ ms }) => ms).toSorted((a, b) => a - b);
    return times[Math.floor(times.length * 0.99)] ?? 0;
  }

  async #probe(client: Client, partition: number, key: string): Promise<void> {
    const path = `${this.#origin}/${DEPLOYMENTS.bystander.prefix}Counter/${key}/add`;
    await sleep((partition * PAUSE_MS) / PARTITIONS);
    for (let count = 1; !this.#isStopped; count++, await sleep(PAUSE_MS)) {
      const [call, startMs] = [`${key}-probe-${count}`, performance.now()];
      await client.track(call, [], async () => {
        const found = await client.json(path, { idempotencyKey: call }).finally(() => {
          this.#calls.push({ partition, ms: performance.now() - startMs });
        });
        if (found !== count) throw new Error(`the counter is ${found}, not ${count}`);
      });
    }
  }
}
