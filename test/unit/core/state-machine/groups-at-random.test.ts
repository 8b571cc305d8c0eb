// Calls of all kinds of groups, while messages are late and repeat, calls are stopped, the
// partitions go from format 5 to 6 one by one, and their number changes.
import { expect, test } from "vitest";
import { type InvocationId, type InvocationResult, mintInvocationId } from "#core/model/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import type { TestPartition } from "#fixtures/partition";
import { bytes, KEPT, NOT_KEPT, objectTarget, target } from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { SimRandom } from "../../../simulation/sim-random.ts";
import { GroupCluster, printed } from "./group-cluster.ts";

const POLICIES = {
  debounce: { debounce: "quiet=50ms, max-wait=120ms" },
  batch: { batch: "max=5, max-wait=80ms" },
  join: { singleton: "join" },
  refuse: { singleton: "refuse" },
  replace: { singleton: "replace" },
  next: { singleton: "next" },
};
type Mode = keyof typeof POLICIES;
const MODES = Object.keys(POLICIES) as Mode[];

/** Each call sends a list with one or two of these, and each run returns its input. */
interface Item {
  readonly call: number;
  readonly mode: Mode;
  readonly scope?: string | undefined;
}

class Story {
  readonly calls: { id: InvocationId; items: Item[]; atStep: number }[] = [];
  /** The step at which each call was first seen in the input of a run, and the id of that run. */
  readonly runs = new Map<number, { atStep: number; id: InvocationId }>();
  readonly stopped = new Set<InvocationId>();
  /** They ended while a resize delivered messages, when no caller is connected. */
  readonly unheard = new Set<InvocationId>();
  readonly #random: SimRandom;
  readonly #modes: readonly Mode[];
  readonly cluster: GroupCluster;
  #step = 0;
  #isUpgraded = false;

  constructor(cluster: GroupCluster, seed: number) {
    this.cluster = cluster;
    this.#random = new SimRandom(seed);
    this.#modes = [MODES[seed % MODES.length] as Mode, this.#random.pick(MODES)];
  }

  async step(): Promise<void> {
    const { cluster } = this;
    const dice = this.#random.nextBelow(100);
    const place = this.#random.nextBelow(cluster.plain.partitions.length);
    if (dice < 4) {
      const partition = cluster.plain.partitions[place] as TestPartition;
      await cluster.apply(partition, { kind: "update-rules", rules: [WAIT_RULE] });
      this.#isUpgraded = true;
    } else if (dice < 32) await this.#call();
    else if (dice < 65) await cluster.deliver(place, this.#random.pick([1, 2, 9]), dice % 4 > 0);
    else if (dice < 82) {
      cluster.nowMs += this.#random.nextBelow(40);
      await cluster.fireTimers(cluster.plain.partitions[place] as TestPartition);
    } else if (dice < 92) {
      const runs = [...(await cluster.running())];
      if (runs.length > 0) await cluster.finish(...this.#random.pick(runs));
    } else if (dice < 99)
      await this.#stop(dice % 2 === 0 ? "cancel-invocation" : "kill-invocation");
    else await this.#resize();
    await this.look();
  }

  async #call(): Promise<void> {
    const [mode, scope] = [
      this.#random.pick(this.#modes),
      this.#random.oneIn(3) ? "scope" : undefined,
    ];
    const call = this.calls.length;
    const items = Array<Item>(this.#random.pick([1, 2])).fill({ call, mode, scope });
    // The calls of a scope are those of one object.
    const to = { ...(scope ? objectTarget() : target()), handler: mode, scope };
    const id = mintInvocationId(to, this.#random.nextBelow(512), bytes(`${call}`.padStart(16)));
    this.calls.push({ id, items, atStep: this.#step });
    const executionTimeMs = this.#random.oneIn(3) ? this.cluster.nowMs + 30 : undefined;
    const retention = this.#random.pick([KEPT, NOT_KEPT]);
    const change = { target: to, retention, executionTimeMs, allowsWaits: this.#isUpgraded };
    await this.cluster.submit(groupedCall(id, POLICIES[mode], JSON.stringify(items), change));
  }

  async #stop(kind: "cancel-invocation" | "kill-invocation"): Promise<void> {
    // Most often a call that has just been chosen to run, and has not heard of it.
    const chosen: InvocationId[] = [];
    for (const partition of this.cluster.plain.partitions) {
      for await (const { message } of (await partition.tables()).outbox()) {
        if (message.kind === "group-order") chosen.push(message.targetId);
      }
    }
    const recent = this.calls.slice(-6).map(({ id }) => id);
    if (recent.length === 0) return;
    const id = this.#random.pick(chosen.length === 0 || this.#random.oneIn(4) ? recent : chosen);
    this.stopped.add(id);
    await this.cluster.stop(kind, id);
  }

  async #resize(): Promise<void> {
    const { cluster } = this;
    const before = await cluster.unfinished();
    for (const partition of cluster.plain.partitions) await assertPartitionInvariants(partition);
    const clock = { nowMs: () => cluster.nowMs };
    cluster.plain = await cluster.plain.resized(this.#random.pick([1, 2, 5]), { clock });
    const after = new Map(await cluster.unfinished());
    for (const [id] of before) if (!after.has(id)) this.unheard.add(id);
  }

  /** Keeps the ledger of runs. */
  async look(): Promise<void> {
    const singletons: string[] = [];
    for (const [id, input] of await this.cluster.running()) {
      const items = JSON.parse(input) as Item[];
      const groups = new Set(items.map(({ mode, scope }) => `${mode} ${scope}`));
      expect(groups.size, "a run is of one group").toBe(1);
      expect(items.length).toBeLessThanOrEqual(5);
      if ("singleton" in POLICIES[(items[0] as Item).mode]) singletons.push(...groups);
      for (const { call } of items) {
        if (!this.runs.has(call)) this.runs.set(call, { atStep: this.#step, id });
        expect(this.runs.get(call)?.id, "an input runs once").toBe(id);
      }
    }
    expect(singletons, "singletons never overlap").toEqual([...new Set(singletons)]);
    this.#step++;
  }

  check(call: number, result: InvocationResult): void {
    const { id, items, atStep } = this.calls[call] as Story["calls"][number];
    const { mode, scope } = items[0] as Item;
    if (result.kind === "failure") {
      const hasKilledRun = [...this.runs].some(([other, run]) => {
        return this.stopped.has(run.id) && this.calls[other]?.items[0]?.mode === mode;
      });
      const isShared = printed(result) === "409 killed" && hasKilledRun;
      const isMeant = mode === "refuse" || mode === "replace" || this.stopped.has(id) || isShared;
      expect({ code: result.failure.code, isMeant }).toEqual({ code: 409, isMeant: true });
      return;
    }
    const [ran] = JSON.parse(printed(result)) as [Item];
    expect([ran.mode, ran.scope]).toEqual([mode, scope]);
    if (mode !== "join") expect(this.runs.get(ran.call)?.atStep).toBeGreaterThanOrEqual(atStep);
    if (mode === "join" || mode === "next" || mode === "debounce") return;
    expect(printed(result)).toBe(JSON.stringify(items));
  }
}

const SEEDS = Number(process.env["GROUP_SEEDS"] ?? 12);

test.each(Array.from({ length: SEEDS }, (_, seed) => seed))("seed %i", async (seed) => {
  const story = new Story(await GroupCluster.start(4, []), seed);
  const { cluster } = story;
  for (let step = 0; step < 150; step++) await story.step();
  for (
    let round = 0;
    round < 8 || (round < 50 && (await cluster.unfinished()).length > 0);
    round++
  ) {
    await cluster.advance(200);
    await story.look();
    await cluster.finishAll();
  }

  expect(await cluster.leftovers()).toEqual([]);
  for (const [call, { id }] of story.calls.entries()) {
    const answers = cluster.answers.get(id) ?? [];
    expect(answers.length, `answers of call ${call}`).toBe(story.unheard.has(id) ? 0 : 1);
    for (const result of answers) story.check(call, result);
  }
});
