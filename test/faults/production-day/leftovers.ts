/** Checks what keeps a cluster from filling up with age. They run beside the day's other waits. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { openRocksDbReader } from "#engine";
import { PartitionTables } from "#runtime/partition-store/index";
import { poll } from "../harness.ts";
import type { Report } from "./report.ts";
import { PARTITIONS, type Site } from "./site.ts";
import { bearer } from "./tokens.ts";

const ADMIN = ["--admin", "http://stet:9070"];
const TIMERS_MAX = 10_000;

/** Removes the drained deployments under load, and returns what is wrong. */
export async function removeDrained(site: Site): Promise<string[]> {
  const { isOk, stderr } = await site.stet("deployments", "remove", "--drained", "--yes");
  if (!isOk) return [`deployments remove --drained has failed: ${stderr}`];
  const headers = bearer(site.tokens?.admin);
  const problems: string[] = [];
  for (const [id, expected] of [
    [site.neededId, 200],
    [site.drainedId, 404],
  ]) {
    const { status } = await fetch(`http://stet:9070/deployments/${id}`, { headers });
    if (status !== expected) problems.push(`after --drained, ${id} has ${status}, not ${expected}`);
  }
  return problems;
}

/** Reads the stored timers of all replicas, since no API shows them. */
export async function readSleeps({ cluster }: Site) {
  const sleeping = new Set<string>();
  const ended = new Set<string>();
  const stores = cluster.nodes.map(({ process }) => join(process.folder, "data/**/db"));
  for (const folder of new Set(globSync(stores))) {
    const reader = await openRocksDbReader(folder);
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const tables = new PartitionTables(reader, partition);
      for (const timer of await tables.timers(undefined, TIMERS_MAX)) {
        if (timer.kind !== "sleep") continue;
        const { kind = "completed" } = (await tables.invocation(timer.invocationId)) ?? {};
        (kind === "completed" ? ended : sleeping).add(timer.invocationId);
      }
    }
    await reader.close();
  }
  return { sleeping, ended };
}

/** @param before the calls that had a timer while the contracts waited */
export async function judgeTimers(site: Site, report: Report, before: ReadonlySet<string>) {
  // The replicas write the ends of the last calls a moment later.
  const problem = await poll(async () => {
    const { sleeping, ended } = await readSleeps(site);
    const left = [...ended, ...[...sleeping].filter((id) => before.has(id))];
    return left.length > 0 && `${left.length} calls have left a timer, such as ${left[0]}`;
  });
  const problems = problem === false ? [] : [problem];
  if (before.size === 0) problems.push("no contract had a timer");
  report.check("no timer outlives its call", before.size, problems);
}

/** Asks for a comparison, since the one in the background begins up to ten minutes late. */
export async function judgeComparison(site: Site, report: Report, partition: number) {
  const series = new RegExp(`^stet_replicas_equal_age_seconds{.*partition="${partition}"`, "m");
  const { isOk, stdout, stderr } = await site.stet(
    "partitions",
    "verify",
    `${partition}`,
    ...ADMIN,
  );
  const problems = isOk ? [] : [stdout + stderr];
  const metrics = await Promise.all(
    site.cluster.nodes.map(async ({ process }) => (await fetch(`${process.node}/metrics`)).text()),
  );
  if (!metrics.some((text) => series.test(text))) problems.push("no node reports the comparison");
  report.check(
    `the replicas of partition ${partition} are equal, and a metric says so`,
    1,
    problems,
  );
}
