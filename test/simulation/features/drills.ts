/**
 * Restores of single moments into other worlds, each with its own copy of what the outside knows.
 */
import { chooseRestorePoint, listBackups } from "#backup/backups/index";
import type { RestoreSelector } from "#backup/backups/restore-point";
import type { BackedUpBank } from "../nodes/backed-up-bank.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import type { Assurance } from "./key-operator.ts";
import type { Outside } from "./outside.ts";

/** The life of one cluster, after its end. */
export interface Era {
  readonly bank: BackedUpBank;
  /** As it was at that end. */
  readonly outside: Outside;
  readonly partitionCount: number;
  /** The folder of its backups. */
  readonly location: string;
  /** It has inherited the folders of all clusters before it. */
  readonly hasAllFolders: boolean;
  /** All features are on from then. */
  readonly fromMs: number;
  /** Clients have moved money until then. */
  readonly busyUntilMs: number;
}

/** Any moment of an era, mostly a busy one, or a backup. Throws if its archive has a gap. */
export async function drawMoment(
  { bank, location, fromMs, busyUntilMs }: Era,
  random: SimRandom,
): Promise<RestoreSelector> {
  const list = (await listBackups(bank.store)).find((each) => each.location === location);
  const [window, ...more] = list?.windows ?? [];
  if (window === undefined || more.length > 0) {
    throw new Error(`The archive has a gap: ${JSON.stringify(list?.windows)}`);
  }
  const backups = (list?.backups ?? []).filter(({ time }) => Date.parse(time) >= fromMs);
  const [firstMs, lastMs] = [Math.max(fromMs, Date.parse(window.from)), Date.parse(window.until)];
  if (random.oneIn(10) && backups.length > 0) return { name: random.pick(backups).name };
  const untilMs = random.oneIn(5) ? lastMs : Math.min(lastMs, busyUntilMs);
  return { atMs: random.between(firstMs, Math.max(firstMs, untilMs)) };
}

/**
 * Restores a moment, and lets the copy finish what was under way. Every fourth has a number of
 * partitions of its own, and every third reads the rest of the topic.
 *
 * @returns whether a handler had to run
 */
export async function drill(
  era: Era,
  wish: RestoreSelector,
  assurance: Assurance,
  random: SimRandom,
) {
  const { store, encryption, isDestroyed, secrets } = assurance;
  const outside = era.outside.fork();
  outside.receiver.secrets = secrets;
  if (isDestroyed) outside.noteDestruction();
  const { broker, parts } = outside.surround(new SimWorld(random.nextBelow(2 ** 31)));
  const hasRecords = random.oneIn(3);
  broker.isDown = !hasRecords;
  const restorePartitions = random.oneIn(4) ? random.between(1, 7) : undefined;
  try {
    const { timeMs } = await chooseRestorePoint(store, wish);
    const moment = { restoreBackup: wish.name, restoreAtMs: wish.atMs, restorePartitions };
    const more = { ...parts, store, encryption };
    const copy = await era.bank.restored({ ...moment, restore: "paused" }, more);
    await outside.turnTo(copy, { original: era.bank, timeMs });
    await outside.check(copy, { hasRecords });
    if (copy.store.puts.length > 0) throw new Error(`The copy has written ${copy.store.puts}`);
    return copy.orders.some(({ id }) => id !== undefined && copy.attempted.has(id));
  } catch (error) {
    const what = JSON.stringify({ ...wish, restorePartitions });
    throw new Error(`${(error as Error).stack}\n    in the drill of ${what}`, { cause: error });
  }
}
