/** Builds a new partition's catalogue of the services whose objects expire. */
import type { CataloguedService } from "#core/state-machine/objects/catalogue";
import { PartitionTables } from "#runtime/partition-store/index";
import { CATALOGUED_SERVICE_LAYOUT } from "#runtime/partition-store/rows/catalogue-rows";
import { prefixOfLayout } from "#runtime/partition-store/tables/row-layout";
import type { RowTransfer } from "./transfer.ts";

/**
 * Merges the old partitions' lists of services whose objects expire. For each service it keeps the
 * time at which the tracking of writes began, so that objects' idle times do not restart. The new
 * partition's first leader fills in the rest from the rules, and rebuilds the expiry queue and the
 * object index.
 */
export async function mergeObjectExpiryCatalogue(
  transfer: RowTransfer,
  target: number,
): Promise<void> {
  const sources = transfer.sourcesOf(target);
  const found = new Map<string, CataloguedService[]>();
  for (const source of sources) {
    const rows = new PartitionTables(transfer.from.engine, source).scan(CATALOGUED_SERVICE_LAYOUT);
    for await (const [name, row] of rows) {
      if (row.expiresAfterMs !== undefined) found.set(name, [...(found.get(name) ?? []), row]);
    }
  }
  for (const [name, rows] of found) {
    // Skip a service whose expiry rule had not reached all source partitions. Its objects' idle
    // time then counts from when the rule reaches the new partition.
    if (rows.length < sources.length) continue;
    const merged: CataloguedService = {
      expiresAfterMs: Math.max(...rows.map((row) => row.expiresAfterMs ?? 0)),
      handler: rows[0]?.handler,
      sinceMs: Math.max(...rows.map((row) => row.sinceMs)),
      epoch: 0,
      fields: [],
      pass: { number: 0, after: undefined, enqueues: true },
      running: [],
    };
    const key = CATALOGUED_SERVICE_LAYOUT.key(
      prefixOfLayout(CATALOGUED_SERVICE_LAYOUT, target),
      name,
    );
    await transfer.put(key, CATALOGUED_SERVICE_LAYOUT.encode(merged));
  }
}
