/** Builds an aged cluster: real calls first, then copies of their rows, then the registry. */
import { join } from "node:path";
import { readStatus } from "../failover/leaders.ts";
import { until } from "../harness.ts";
import { cloneStore } from "./clone-store.ts";
import { type CopyCounts, copyRows, type KeyedCopy } from "./copy-rows.ts";
import { forEachNumber, orderOf, type Settings, type Site } from "./site.ts";

export interface Sizes extends CopyCounts {
  readonly schedules: number;
  readonly deployments: number;
}

const FULL_SIZES: Sizes = {
  invocations: 2_000_000,
  objects: 1_000_000,
  tenants: 100_000,
  schedules: 10_000,
  deployments: 1_000,
};

/** A site needs these settings from its first start, or the copies would be overdue. */
export const AGED_SETTINGS: Settings = {
  DEFAULT_JOURNAL_RETENTION: "30d",
  DEFAULT_IDEMPOTENCY_RETENTION: "30d",
};

/** These calls are real, and stay in the store beside their copies. */
export const SEEDS = { ended: 1_000, objects: 400, unfinished: 100 } as const;
const SCHEDULES_PER_SET = 1_000;
const FILLER_CHARACTERS = 1_000_000;
const FILLERS_PER_LOOK = 20;

export function sizesAt(percent: number): Sizes {
  const scaled = Object.entries(FULL_SIZES).map(([name, full]) => {
    return [name, Math.ceil((full * percent) / 100)];
  });
  return Object.fromEntries(scaled);
}

/** Ages a site that was started with `AGED_SETTINGS`. Its nodes run again when this resolves. */
export async function age(
  site: Site,
  sizes: Sizes,
  onProgress: (line: string) => void,
): Promise<readonly KeyedCopy[]> {
  onProgress(`making ${SEEDS.ended + SEEDS.unfinished} real calls`);
  await seed(site);
  onProgress("filling the logs until the nodes truncate them");
  await truncateLogs(site);
  await site.cluster.stop();
  const databases = site.cluster.nodes.map(({ process }) => join(process.dataFolder, "db"));
  const [first, ...others] = databases as [string, ...string[]];
  const keyed = await copyRows(first, sizes, onProgress);
  for (const other of others) await cloneStore(first, other);
  await site.startNodes();
  onProgress(`creating ${sizes.schedules} schedules`);
  await createSchedules(site, sizes.schedules);
  for (let count = 2; count <= sizes.deployments; count++) {
    await site.cluster.register(`${site.uri}/v${count}`);
    if (count % 100 === 0) onProgress(`registered ${count} of ${sizes.deployments} deployments`);
  }
  return keyed;
}

/** Of ten calls, four go to objects, three name an idempotency key, and one fails. */
async function seed(site: Site): Promise<void> {
  await forEachNumber(SEEDS.ended, 16, (number) => {
    const body = orderOf(`seed-${number}`);
    const kind = number % 10;
    if (kind < 4)
      return site.call({ path: `/restate/scope/seed/call/Customer/${number}/add`, body });
    if (kind < 7) return site.call({ path: "/Orders/place", body, idempotencyKey: body.id });
    if (kind < 9) return site.call({ path: "/Orders/place", body });
    return site.call({ path: "/Orders/refuse", body }, { status: 500 });
  });
  await forEachNumber(SEEDS.unfinished, 16, () =>
    site.call({ path: "/Orders/wait/send" }, { status: 202 }),
  );
}

/**
 * The copies are in no log, so a new replica must not start from the first entry. Large calls that
 * leave no rows fill the logs until each replica has truncated its own, as in any old cluster.
 */
export async function truncateLogs(site: Site): Promise<void> {
  const readFirstIndexes = async () =>
    (await readStatus(site.cluster)).nodes.flatMap(({ report }) => {
      if (report === undefined) throw new Error("A node does not report");
      // The metadata group has a negative id.
      const replicas = report.replicas.filter(({ partitionId }) => partitionId >= 0);
      return replicas.map(({ firstIndex }) => firstIndex);
    });
  const start = Math.max(...(await readFirstIndexes()));
  const body = orderOf("filler", FILLER_CHARACTERS);
  await until(async () => {
    await forEachNumber(FILLERS_PER_LOOK, 2, () => site.call({ path: "/Orders/forget", body }));
    const whole = (await readFirstIndexes()).filter((index) => index <= start);
    return whole.length > 0 && `${whole.length} replicas have their whole log`;
  });
}

/** The schedules are due in half a year, so that they add no calls to a run. */
async function createSchedules(site: Site, count: number): Promise<void> {
  const month = ((new Date().getUTCMonth() + 6) % 12) + 1;
  for (let from = 0; from < count; from += SCHEDULES_PER_SET) {
    const schedules = Array.from({ length: Math.min(SCHEDULES_PER_SET, count - from) }, (_, i) => ({
      name: `report-${from + i}`,
      cron: `${i % 60} ${i % 24} ${(i % 28) + 1} ${month} *`,
      call: "Orders/tick",
    }));
    await site.admin("PUT", `/stet/schedule-sets/reports-${from}`, { schedules });
  }
}
