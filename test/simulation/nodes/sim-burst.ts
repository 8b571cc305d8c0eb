/**
 * A burst of calls with sizes on both sides of the node's thresholds. Silence follows it, since
 * steady load would hide a lost wake-up.
 */

import type { InvocationId } from "#core/model/index";
import { padWithNoise } from "#fixtures/noise";
import type { SimRandom } from "../sim-random.ts";
import { type CallerEnvironment, SimCaller, textOf } from "./sim-caller.ts";
import type { SimClusterOptions } from "./sim-cluster.ts";
import type { SaveInput } from "./sim-handlers.ts";

const KIB = 1024;
/** At these sizes, queues and budgets begin to treat a value as large, or to count it at all. */
const THRESHOLDS = [4 * KIB, 16 * KIB, 32 * KIB, 64 * KIB];
/** These cost much time, so few seeds have them. */
const HUGE_THRESHOLDS = [256 * KIB, 1024 * KIB];
const HUGE_ONE_IN = 4;
/** A value is split into at most this many log entries, since each costs many events. */
const ENTRIES_MAX = 16;

/** Draws budgets that a small burst can fill. Each keeps its default in some seeds. */
export function drawBudgets(
  random: SimRandom,
): Pick<SimClusterOptions, "pendingLimits" | "settings"> {
  return {
    pendingLimits: {
      ...(random.oneIn(2) && { pendingBytesMax: 2 * KIB, nodePendingBytesMax: 3 * KIB }),
      ...random.pick([{ pendingLargeBytesMax: 1 }, { nodePendingLargeBytesMax: 200 * KIB }, {}]),
    },
    settings: {
      invoker: {
        ...(random.oneIn(2) && { unappliedBytesMax: 16 * KIB }),
        ...(random.oneIn(2) && { memoryBytesMax: 8 * 1024 * KIB }),
      },
    },
  };
}

export class SimBurst {
  readonly #environment: CallerEnvironment;
  readonly #random: SimRandom;
  readonly #caller: SimCaller;
  readonly #thresholds: readonly number[];
  readonly #expected = new Map<InvocationId, string>();

  constructor(environment: CallerEnvironment, random: SimRandom) {
    this.#environment = environment;
    this.#random = random;
    this.#caller = new SimCaller(environment, random.fork());
    const { messageBytesMax = 0 } =
      environment.servers()[0]?.environment.settings.groupLimits ?? {};
    const thresholds = [...THRESHOLDS, ...(random.oneIn(HUGE_ONE_IN) ? HUGE_THRESHOLDS : [])];
    this.#thresholds = thresholds.filter((bytes) => bytes <= ENTRIES_MAX * messageBytesMax);
  }

  /** Sends all calls together, and resolves when the cluster has accepted them. */
  async send(): Promise<void> {
    const calls = Array.from({ length: this.#random.between(3, 10) }, async (_, index) => {
      const input: SaveInput = {
        text: padWithNoise("", this.#drawSize()),
        stateBytes: this.#drawSize(),
        stepBytes: this.#drawSize(),
        passedBytes: this.#random.oneIn(3) ? this.#drawSize() : undefined,
      };
      const key = `burst-${index}`;
      const call = { name: "Ledger/save", key, input, idempotencyKey: key };
      const { id } = await this.#caller.invoke(call, "send");
      const sizes = [input.text.length, input.stepBytes, input.passedBytes ?? 0];
      this.#expected.set(id, `success ${JSON.stringify(sizes)}`);
    });
    await Promise.all(calls);
  }

  /** Compares the results, once the cluster has come to rest. */
  async check(): Promise<void> {
    for (const [id, expected] of this.#expected) {
      const result = await this.#caller.resultOf(id, "output");
      const found = result && textOf(result);
      if (found !== expected) this.#environment.ledger.violate(`${id} of the burst gave ${found}`);
    }
  }

  #drawSize(): number {
    if (this.#random.oneIn(3)) return this.#random.nextBelow(100);
    // A record is somewhat larger than its value, so the range reaches further below.
    return this.#random.pick(this.#thresholds) - 200 + this.#random.nextBelow(300);
  }
}
