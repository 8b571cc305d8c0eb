import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chooseRestorePoint } from "#backup/backups/index";
import type { RestoreSelector } from "#backup/backups/restore-point";
import type { BackupStatus } from "#core/api-types/backups";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import { BackedUpBank, type BankOptions } from "../nodes/backed-up-bank.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import type { SimBroker, SimLog } from "../nodes/sim-kafka.ts";
import type { SimServer } from "../nodes/sim-server.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { drawMoment, drill, type Era } from "./drills.ts";
import { CHORES, type Chore, KeyOperator, SECRETS } from "./key-operator.ts";
import { MARK } from "./notes.ts";
import { ANSWER_MS, FEED_TOPIC, GROUP, Outside, SUBSCRIPTION } from "./outside.ts";
import { withSeededKeys } from "./seeded-crypto.ts";

/** What a run amounted to. */
export interface FeatureReport {
  readonly seed: number;
  readonly events: number;
  /** Of each cluster. */
  readonly partitions: readonly number[];
  readonly transfers: number;
  readonly notes: number;
  readonly webhooks: number;
  readonly repeatedWebhooks: number;
  readonly changes: number;
  readonly refusedCursors: number;
  /** Drills in which some transfer had to be finished. */
  readonly unfinished: number;
  /** Equal for two runs of the same seed, with any number of drills. */
  readonly trace: number;
}

export interface FeatureOptions extends NodeSimulationOptions {
  /** Random moments that are restored in the end, besides; five if missing. */
  readonly drills?: number;
}

/** How long clients work before the faults and during them, and how many of them move money. */
const PACES = {
  first: { calmMs: 5_000, faultsMs: 18_000, clients: 4 },
  restored: { calmMs: 0, faultsMs: 8_000, clients: 1 },
  shortFirst: { calmMs: 1_000, faultsMs: 7_000, clients: 2 },
  shortRestored: { calmMs: 0, faultsMs: 2_000, clients: 1 },
};
/** After this time, a cluster has a backup, and its clients have done something. */
const WARM_MS = 2_000;
/** Marks of cuts reach the partitions at different times, and messages overtake them. */
const DELAY_MS = [1, 60] as const;
const STAGING_MS = 3_000;
/** The mark and the secrets, also as they look at any place in base64. */
const HIDDEN = [MARK, ...SECRETS].flatMap((text) => [
  text,
  ...[0, 1, 2].map((skipped) => btoa(text.slice(skipped, skipped + 6))),
]);

/**
 * A cluster encrypts, archives its log, reads a topic, sends webhooks and has a change feed, while
 * everything fails that can. An operator changes keys, and a copy of the disks runs as staging.
 * Once or twice the cluster is lost, and a restored one goes on with the same outside world, whose
 * ledgers know what the manual promises. In the end, drills restore other moments of all that.
 */
export class FeatureSimulation {
  readonly #seed: number;
  /**
   * Every tenth seed has less work, and one restore, into other partitions. No chore follows that,
   * since it would wait 30 s for the inherited folder.
   */
  readonly #isShort: boolean;
  readonly #options: FeatureOptions;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #outside: Outside;
  readonly #broker: SimBroker;
  readonly #common: BankOptions;
  readonly #eras: Era[] = [];
  readonly #failures: string[] = [];

  constructor(seed: number, options: FeatureOptions = {}) {
    [this.#seed, this.#options, this.#world] = [seed, options, new SimWorld(seed)];
    this.#isShort = seed % 10 === 0;
    this.#random = this.#world.random.fork();
    this.#outside = new Outside(seed);
    const { broker, parts } = this.#outside.surround(this.#world);
    const store = new MemoryStore();
    store.onWritten = (key) => {
      const text = Buffer.from(store.objects.get(key)?.bytes ?? []).toString("latin1");
      if (HIDDEN.some((each) => text.includes(each))) this.#failures.push(`${key} is readable`);
    };
    this.#broker = broker;
    this.#common = {
      ...{ seed, machines: 3, store, onLine: options.onLine, ...parts },
      settings: { partitionCount: 3 + (seed % 2), threads: options.threads ?? 1 },
      backup: { intervalMs: 8_000, archiveIntervalMs: 100, keptCount: 1_000 },
    };
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<FeatureReport> {
    const folder = mkdtempSync(join(tmpdir(), "stet-features-"));
    const onRejection = (error: unknown) => this.#failures.push(`${(error as Error).stack}`);
    process.on("unhandledRejection", onRejection);
    try {
      const operator = new KeyOperator(folder, this.#outside);
      return await withSeededKeys(this.#world.random.fork(), () => this.#run(operator));
    } catch (error) {
      const place = `at ${this.#world.nowMs.toFixed(1)} ms, after ${this.#eras.length} clusters`;
      throw new Error(`${(error as Error).stack}\n    ${place}`, { cause: error });
    } finally {
      process.off("unhandledRejection", onRejection);
      rmSync(folder, { recursive: true });
    }
  }

  async #run(operator: KeyOperator): Promise<FeatureReport> {
    const [world, random, outside] = [this.#world, this.#random, this.#outside];
    const restores = this.#isShort ? 1 : random.between(1, 2);
    const chores = Map.groupBy(CHORES, () => (this.#isShort ? 0 : random.between(0, restores)));
    let bank = await this.#start(operator);
    await world.settle(operator.whenActive(bank), ANSWER_MS);
    await world.settle(outside.setUp(bank), ANSWER_MS);
    for (let era = 0; ; era++) {
      await this.#live(bank, operator, { chores: chores.get(era) ?? [], isLast: era === restores });
      if (era === restores) break;
      bank = await this.#replace(operator);
    }
    const unfinished = await this.#drill(operator);
    const { receiver, feed, notes } = outside;
    const partitions = this.#eras.map(({ partitionCount }) => partitionCount);
    return {
      ...{ seed: this.#seed, events: world.eventCount, partitions },
      ...{ transfers: bank.orders.length, notes: notes.entries.length },
      ...{ webhooks: receiver.eventCount, repeatedWebhooks: receiver.repeatCount },
      ...{ changes: feed.changeCount, refusedCursors: feed.refusalCount },
      ...{ unfinished, trace: world.trace },
    };
  }

  async #start({ encryption }: KeyOperator, more: Partial<BankOptions> = {}) {
    const bank = await BackedUpBank.start({ ...this.#common, encryption, ...more });
    // That fault cuts logs whatever the archive still needs, which no node does by itself.
    bank.cluster.faults.kinds = bank.cluster.faults.kinds.filter((kind) => kind !== "compact");
    this.#world.afterEvent = () => {
      bank.cluster.check();
      const failure = this.#failures[0] ?? this.#outside.receiver.violations[0];
      if (failure !== undefined) throw new Error(failure);
    };
    return bank;
  }

  /** Clients work with a cluster through faults, until it is lost or the run ends. */
  async #live(
    bank: BackedUpBank,
    operator: KeyOperator,
    { chores, isLast }: { readonly chores: readonly Chore[]; readonly isLast: boolean },
  ): Promise<void> {
    const [{ world, cluster }, { notes, feed }, random] = [bank, this.#outside, this.#random];
    const isFirst = this.#eras.length === 0;
    const [long, short] = isFirst
      ? [PACES.first, PACES.shortFirst]
      : [PACES.restored, PACES.shortRestored];
    const pace = this.#isShort ? short : long;
    const [fromMs, partitionCount] = [world.wallMs + WARM_MS, cluster.partitionIds.length];
    let [isBusy, isWorking] = [true, true];
    const clients = this.#begin([
      repeatOrders(bank),
      ...Array.from({ length: pace.clients }, () => bank.work(() => isBusy)),
      notes.write(bank, () => isWorking),
      notes.produce(bank, () => isWorking),
      feed.follow(bank, () => isWorking),
    ]);
    cluster.delay(DELAY_MS);
    await world.runFor(WARM_MS);
    const staging = isFirst ? await this.#copyDisks(bank, operator) : undefined;
    await world.runFor(pace.calmMs);
    cluster.log(`The faults begin, at the trace ${world.trace}`);
    const operating = this.#begin(this.#operate(bank, operator, chores, pace.faultsMs));
    await this.#disturb(bank, pace.faultsMs);
    isBusy = false;
    const busyUntilMs = world.wallMs;
    await cluster.until(operating, ANSWER_MS, () => `the operator waits, ${operator.obstacle}`);
    const location = await this.#whenArchived(bank);
    const { inherited = [] } = await bank.list();
    const hasAllFolders = inherited.length === this.#eras.length;
    await staging?.();
    if (isLast) {
      isWorking = false;
      await cluster.until(clients, ANSWER_MS, () => "clients wait");
      await this.#checkEnd(bank);
    } else {
      // The cluster is lost in the middle of its work.
      this.#begin([bank.work(() => isWorking)]);
      await world.runFor(random.between(500, 2_500));
      isWorking = false;
    }
    for (const server of cluster.servers) server.crash();
    // Requests that the store has got still take effect.
    await world.runFor(1_000);
    const outside = this.#outside.fork();
    this.#eras.push({
      bank,
      outside,
      partitionCount,
      location,
      hasAllFolders,
      fromMs,
      busyUntilMs,
    });
  }

  /** Each chore begins at some time of the faults. */
  #operate(bank: BackedUpBank, operator: KeyOperator, chores: readonly Chore[], withinMs: number) {
    const [first, second] = this.#eras;
    const isLeftOut = first !== undefined && second?.hasAllFolders === false && chores.length > 0;
    const takingOver = isLeftOut ? operator.takeOver(bank, first.location) : undefined;
    return chores.map(async (chore) => {
      await Promise.all([takingOver, bank.caller().pause(this.#random.nextBelow(withinMs))]);
      await operator.perform(chore, bank);
    });
  }

  /** Lets work go on beside the story; returns what says whether all of it has ended. */
  #begin(tasks: readonly Promise<void>[]): () => boolean {
    let hasEnded = false;
    Promise.all(tasks).then(
      () => {
        hasEnded = true;
      },
      (error: Error) => this.#failures.push(`${error.stack}`),
    );
    return () => hasEnded;
  }

  /** Besides the faults that the seed has drawn, a machine joins and a node is drained. */
  async #disturb({ world, cluster, storeFaults }: BackedUpBank, durationMs: number) {
    const [random, { receiver }] = [this.#random, this.#outside];
    const moves = [() => cluster.grow(), () => cluster.faults.drain(random.pick(cluster.servers))];
    for (const move of moves) world.after(random.nextBelow(durationMs / 2), move);
    for (const endMs = world.nowMs + durationMs; world.nowMs < endMs;) {
      await world.runFor(random.between(200, 2_000));
      cluster.faults.act();
      if (random.oneIn(3)) storeFaults.failOneIn = random.pick([0, 0, 1, 10, 100]);
      if (random.oneIn(5)) storeFaults.delayMsMax = random.pick([5, 50, 500]);
      if (random.oneIn(5)) receiver.failOneIn = random.pick([0, 0, 1, 5]);
      if (random.oneIn(5)) this.#broker.isDown = random.oneIn(3);
    }
    cluster.log("The faults end");
    cluster.faults.heal();
    Object.assign(storeFaults, { failOneIn: 0, delayMsMax: 5 });
    [receiver.failOneIn, this.#broker.isDown] = [0, false];
    cluster.startAll();
    cluster.delay(DELAY_MS);
  }

  /** Lets the archive catch up, and throws if it has had a gap. Resolves with its folder. */
  async #whenArchived(bank: BackedUpBank): Promise<string> {
    const { world, cluster } = bank;
    const startMs = world.wallMs;
    // A clock that was ahead may have left an end that lies in the future.
    for (let firstMs: number | undefined; ; cluster.startAll()) {
      await world.runFor(500);
      const status = await bank.operate<BackupStatus>("backups.status").catch(() => undefined);
      if (status?.gap !== undefined) throw new Error(`The archive has a gap: ${status.gap.reason}`);
      if (status?.last !== undefined && status.archive?.until !== undefined) {
        const untilMs = Date.parse(status.archive.until);
        firstMs ??= untilMs;
        if (untilMs > Math.max(startMs, firstMs)) return status.location;
      }
      if (world.wallMs > startMs + ANSWER_MS) {
        throw new Error(`The archive does not catch up: ${JSON.stringify(status)}`);
      }
    }
  }

  /**
   * Copies the disks of all machines. Returns what runs them as staging, with the configuration and
   * the store of production, and without its broker and receiver.
   */
  async #copyDisks(bank: BackedUpBank, operator: KeyOperator): Promise<() => Promise<void>> {
    const { store, cluster } = bank;
    const disks: SimServer[] = [];
    for (const server of cluster.servers) disks.push(await server.copyDisks());
    const [encryption, outside] = [{ ...operator.encryption }, this.#outside.fork()];
    // The copy may know a token that is just on its way to the store.
    await bank.world.runFor(1_000);
    const known = store.puts.length;
    return async () => {
      await cluster.until(
        () => store.puts.slice(known).some((key) => key.endsWith("/owner.json")),
        ANSWER_MS,
        () => "the cluster does not renew the claim to its folder",
      );
      cluster.log("Staging starts from copied disks");
      const before = new Map(store.objects);
      const { parts } = outside.surround(new SimWorld(this.#seed + 1));
      const staging = await bank.cloned(disks, { ...parts, encryption, onLine: undefined });
      await staging.world.runFor(STAGING_MS);
      const keys = new Set([...before.keys(), ...store.keys()]);
      const changed = [...keys].filter((key) => before.get(key) !== store.objects.get(key));
      if (changed.length > 0) throw new Error(`Staging has changed ${changed} of production`);
      await staging.cluster.until(
        () => staging.conditions.includes("BACKUP_FOLDER_TAKEN"),
        ANSWER_MS,
        () => "staging does not say that its folder is taken",
      );
    };
  }

  /** Restores the cluster that was lost last: its newest moment, or an earlier one. */
  async #replace(operator: KeyOperator): Promise<BackedUpBank> {
    const [world, random, era] = [this.#world, this.#random, this.#eras.at(-1) as Era];
    const earlier = await drawMoment(era, random);
    // With a folder that nobody has inherited, a restore has to say what it means.
    const isNewest = !this.#isShort && era.hasAllFolders && random.oneIn(3);
    const wish: RestoreSelector = isNewest ? {} : earlier;
    const { timeMs } = await chooseRestorePoint(era.bank.store, wish);
    const others = [1, 2, 3, 4, 5, 6].filter((count) => count !== era.partitionCount);
    const restorePartitions = this.#isShort || random.oneIn(3) ? random.pick(others) : undefined;
    const moment = { restoreBackup: wish.name, restoreAtMs: wish.atMs, restorePartitions };
    era.bank.cluster.log(`The cluster is lost. Restoring ${JSON.stringify({ ...moment, timeMs })}`);
    this.#outside.receiver.secrets = operator.assuranceOf(era.bank).secrets;
    const restore = { ...moment, restore: "paused", wallMs: world.wallMs } as const;
    const bank = await this.#start(operator, { restore });
    // Otherwise a new machine that reaches no other node would restore a cluster of its own.
    bank.snapshots.restore = "off";
    await this.#outside.turnTo(bank, { original: era.bank, timeMs });
    if (random.oneIn(2)) {
      const change = { options: { "group.id": GROUP } };
      await world.settle(
        bank.caller().administer(`PATCH /stet/subscriptions/${SUBSCRIPTION}`, change),
      );
    }
    return bank;
  }

  async #checkEnd(bank: BackedUpBank): Promise<void> {
    await this.#outside.check(bank);
    const topic = this.#broker.topics.get(FEED_TOPIC)?.logs[0] as SimLog;
    await bank.world.settle(this.#outside.feed.compare(bank, topic), ANSWER_MS);
    await bank.cluster.converge();
  }

  /** Resolves with the number of random drills that had to finish a transfer. */
  async #drill(operator: KeyOperator): Promise<number> {
    const [random, eras, { drills = 5 }] = [this.#random, this.#eras, this.#options];
    const first = eras[0] as Era;
    first.bank.cluster.log("The drills begin");
    // The operator has done nothing yet at this moment.
    const early = { atMs: first.fromMs + 1_000 };
    for (const assurance of operator.assurances) await drill(first, early, assurance, random);
    const assurance = operator.assuranceOf(first.bank);
    let unfinished = 0;
    for (let count = 0; count < drills; count++) {
      const era = random.oneIn(4) ? random.pick(eras) : first;
      if (await drill(era, await drawMoment(era, random), assurance, random)) unfinished++;
    }
    return unfinished;
  }
}

/** Clients repeat the transfers that a restore may have undone, with their keys. */
async function repeatOrders(bank: BackedUpBank): Promise<void> {
  const caller = bank.caller();
  for (const order of bank.orders.filter(({ acknowledgedMs }) => acknowledgedMs === undefined)) {
    await caller.invoke(order.call, "send");
    order.acknowledgedMs = bank.world.wallMs;
  }
}
