/** The end of a run: an operator deletes everything, all retentions pass, and no row is left. */
import type { ScheduleList } from "#core/api-types/schedules";
import { splitServiceInstanceKey } from "#core/model/index";
import type { KeyValueRow } from "#engine";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { TABLES } from "#runtime/partition-store/keys";
import type { RowLayout } from "#runtime/partition-store/tables/row-layout";
import { leaderOf } from "../nodes/node-checks.ts";
import { ROW_ENDS } from "./row-ends.ts";
import { RECOVERY_MS, type Run } from "./run.ts";

/** This is longer than every retention, and than the period of every budget. */
const AGE_MS = 400 * 86_400_000;
/** Simulated nodes clean up at this interval. */
const CLEANUP_MS = 10_000;

type Listed<Name extends string> = Record<Name, readonly { readonly id: string }[]>;

export async function deleteAll(run: Run): Promise<void> {
  run.log("everything is deleted");
  await run.settle(deleteSources(run));
  await run.settle(clearObjects(run));
  await run.settle(deleteDeployments(run));
  run.world.leap(AGE_MS);
  // A node keeps its own course until it has seen the leap on the other machines.
  await run.settle(run.pause(CLEANUP_MS / 4));
  // A command also makes the audit log drop its old entries, which otherwise takes up to an hour.
  const patterns = Array.from(run.rules.keys(), (pattern) => ({ pattern }));
  await run.settle(run.administer("POST /stet/rules/bulk-delete", patterns));
  for (const endMs = run.world.nowMs + RECOVERY_MS; ;) {
    await run.settle(run.pause(CLEANUP_MS / 4));
    const found = await run.settle(findRowsLeft(run));
    if (found.length === 0) return;
    if (run.world.nowMs > endMs) throw new Error(`Rows never end:\n  ${found.join("\n  ")}`);
  }
}

async function deleteSources(run: Run): Promise<void> {
  const { schedules } = await run.administer<ScheduleList>("GET /stet/schedules");
  for (const { name } of schedules) await run.administer(`DELETE /stet/schedules/${name}`);
  const { subscriptions } = await run.administer<Listed<"subscriptions">>("GET /subscriptions");
  for (const { id } of subscriptions) await run.administer(`DELETE /subscriptions/${id}`);
  if (run.plan.has("change feed")) await run.administer("DELETE /stet/change-feed");
}

/** Objects keep their state until somebody clears it. The tables say which objects exist. */
async function clearObjects(run: Run): Promise<void> {
  const instances = new Set<string>();
  for (const partitionId of run.bank.cluster.partitionIds) {
    const tables = await tablesOf(run, partitionId);
    for await (const { instance } of tables.state()) instances.add(instance);
  }
  for (const instance of instances) {
    const { service, key, scope } = splitServiceInstanceKey(instance);
    const json = { object_key: key, scope, new_state: {} };
    await run.administer(`POST /services/${service}/state`, json);
  }
}

async function deleteDeployments(run: Run): Promise<void> {
  const { deployments } = await run.administer<Listed<"deployments">>("GET /deployments");
  for (const { id } of deployments) await run.administer(`DELETE /deployments/${id}?force=true`);
}

async function tablesOf(run: Run, partitionId: number): Promise<PartitionTables> {
  for (; ; await run.pause(500)) {
    const host = leaderOf(run.bank.cluster.servers, partitionId)?.host;
    await host?.flush();
    if (host !== undefined) return host.tables(partitionId);
  }
}

async function findRowsLeft(run: Run): Promise<string[]> {
  const { partitionIds } = run.bank.cluster;
  const servers = run.banks.flatMap(({ cluster }) => cluster.servers);
  const processes = servers.reduce((sum, { runCount }) => sum + runCount, 0);
  const size = { partitions: partitionIds.length, nodes: servers.length, processes };
  const found: string[] = [];
  for (const partitionId of partitionIds) {
    const tables = await tablesOf(run, partitionId);
    const { first: from = 1, last = 0 } = (await tables.auditSegments()).at(-1) ?? {};
    const counts = { ...size, newAuditEntries: last - from + 1 };
    for (const [table, end] of Object.entries(ROW_ENDS)) {
      const rows: KeyValueRow[] = [];
      const layout = rawLayoutOf(table as keyof typeof TABLES);
      for await (const [key, value] of tables.scan(layout)) rows.push({ key, value });
      const [first] = rows;
      if (first === undefined) continue;
      const mayStay =
        typeof end !== "string" &&
        rows.length <= end.rowsMax(counts) &&
        rows.every(end.only ?? Boolean);
      if (mayStay) continue;
      const shown = JSON.stringify(
        Buffer.concat([first.key, first.value]).toString("latin1", 0, 200),
      );
      found.push(`${rows.length} of ${table} in partition ${partitionId}, such as ${shown}`);
    }
  }
  return found;
}

function rawLayoutOf(table: keyof typeof TABLES): RowLayout<Uint8Array, Uint8Array> {
  const same = (bytes: Uint8Array) => bytes;
  return { table, key: (_, key) => key, readKey: same, encode: same, decode: same };
}
