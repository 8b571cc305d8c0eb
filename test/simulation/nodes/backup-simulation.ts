import { chooseRestorePoint, listBackups } from "../../../src/backups/index.ts";
import type { SimRandom } from "../sim-random.ts";
import { BackedUpBank, movedBy } from "./backed-up-bank.ts";
import type { NodeSimulationOptions } from "./node-simulation.ts";

/** What a run amounted to. */
export interface BackupReport {
  readonly seed: number;
  readonly events: number;
  readonly transfers: number;
  readonly backups: number;
  /** Different cuts that were restored. */
  readonly cuts: number;
  /** Restores in which some transfer had to be finished. */
  readonly unfinished: number;
}

const CLIENTS = 4;
const FAULTS_MS = 20_000;
const CALM_MS = 18_000;
const DELAY_MS = [1, 60] as const;
const ANSWERS_MS = 300_000;

/**
 * Moves money by calls, timers, awakeables and workflows while everything fails that can, the
 * object store included. Then other clusters start from random moments of that. Each has to finish
 * what was under way and balance, contain what was acknowledged, and not run what had completed.
 * The archive must have no gap. Every fourth of them has a number of partitions of its own.
 */
export class BackupSimulation {
  readonly #seed: number;
  readonly #options: NodeSimulationOptions & { readonly cuts?: number };

  constructor(seed: number, options: NodeSimulationOptions & { readonly cuts?: number } = {}) {
    this.#seed = seed;
    this.#options = options;
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<BackupReport> {
    const [seed, { onLine, threads = 1, cuts = 100 }] = [this.#seed, this.#options];
    const bank = await BackedUpBank.start({
      seed,
      machines: 3,
      settings: { partitionCount: 3 + (seed % 2), threads },
      backup: { intervalMs: 4_000, archiveIntervalMs: 100, keptCount: 1_000 },
      onLine,
    });
    const random = bank.world.random.fork();
    await moveMoney(bank, random);
    const [list] = await listBackups(bank.store);
    if (list === undefined) throw new Error("There is no backup");
    if (list.windows.length > 1) throw new Error(`seed ${seed}: the archive has a gap`);
    const spans = list.windows.map(({ from, until }) => [Date.parse(from), Date.parse(until)]);
    const restored = new Set<number>();
    let unfinished = 0;
    for (let tries = 0; restored.size < cuts && tries < 20 * cuts; tries++) {
      const [fromMs = 0, untilMs = 0] = random.pick(spans);
      const wish = random.oneIn(10)
        ? { name: random.pick(list.backups).name }
        : { atMs: random.between(fromMs, untilMs) };
      const { manifest, target, timeMs } = await chooseRestorePoint(bank.store, wish);
      const { number } = target?.cut ?? manifest.cut;
      if (restored.has(number)) continue;
      restored.add(number);
      const restorePartitions = restored.size % 4 === 0 ? 1 + ((seed + tries) % 7) : undefined;
      try {
        const chosen = { restoreBackup: wish.name, restoreAtMs: wish.atMs };
        const copy = await bank.restored({ ...chosen, restorePartitions });
        await check(bank, copy, timeMs);
        if (copy.attempted.size > 0) unfinished++;
      } catch (error) {
        throw new Error(`seed ${seed}, ${JSON.stringify(wish)}: ${(error as Error).stack}`);
      }
    }
    const counts = { transfers: bank.orders.length, backups: list.backups.length };
    const events = bank.world.eventCount;
    return { seed, events, ...counts, cuts: restored.size, unfinished };
  }
}

async function moveMoney(bank: BackedUpBank, random: SimRandom): Promise<void> {
  const { world, cluster, ledger, storeFaults } = bank;
  let [isWorking, running] = [true, CLIENTS];
  for (let client = 0; client < CLIENTS; client++) {
    bank
      .work(() => isWorking)
      .then(
        () => running--,
        (error: Error) => ledger.violate(`A client broke: ${error.stack}`),
      );
  }
  // That fault cuts logs whatever the archive still needs, which no node does by itself.
  cluster.faults.kinds = cluster.faults.kinds.filter((kind) => kind !== "compact");
  // Marks reach the partitions at different times, and messages overtake them.
  cluster.delay(DELAY_MS);
  await world.runFor(CALM_MS);
  for (const endMs = world.nowMs + FAULTS_MS; world.nowMs < endMs; ) {
    await world.runFor(random.between(200, 2_500));
    cluster.faults.act();
    if (random.oneIn(5)) storeFaults.failOneIn = random.pick([0, 0, 10, 100]);
    if (random.oneIn(5)) storeFaults.delayMsMax = random.pick([5, 50, 500]);
  }
  cluster.faults.heal();
  Object.assign(storeFaults, { failOneIn: 0, delayMsMax: 5 });
  cluster.startAll();
  cluster.delay(DELAY_MS);
  await world.runFor(CALM_MS);
  isWorking = false;
  const describe = () => "clients wait";
  await cluster.until(() => running === 0, ANSWERS_MS, describe);
}

async function check(bank: BackedUpBank, copy: BackedUpBank, timeMs: number): Promise<void> {
  const moved = new Set(movedBy(bank.orders, await copy.finish()));
  // The time of a cut is that of a node, whose clock may be wrong.
  const isBefore = (toldMs = Number.POSITIVE_INFINITY) =>
    toldMs < timeMs - bank.ledger.clockAheadMs;
  for (const { name, id, acknowledgedMs, completedMs } of bank.orders) {
    if (isBefore(acknowledgedMs) && !moved.has(name)) throw new Error(`${name} is lost`);
    const isRepeated = id !== undefined && copy.attempted.has(id);
    if (isBefore(completedMs) && isRepeated) throw new Error(`${name} has run again`);
  }
  if (copy.store.puts.length > 0) throw new Error(`The copy has written ${copy.store.puts}`);
}
