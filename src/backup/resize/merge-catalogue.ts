/** The services with an expiry, as a new partition starts with them. */
import type { CataloguedService } from "#core/state-machine/objects/catalogue";
import { CATALOGUED_SERVICES } from "#runtime/partition-store/catalogue-rows";
import { PartitionTables } from "#runtime/partition-store/index";
import { prefixOf } from "#runtime/partition-store/row-layout";
import type { Transfer } from "./transfer.ts";

/**
 * Keeps since when writes have been noted, so that idleness goes on counting. The first leader
 * adds the rest from the rules, and walks the objects to build queue and index again.
 */
export async function mergeCatalogue(transfer: Transfer, target: number): Promise<void> {
  const sources = transfer.sourcesOf(target);
  const found = new Map<string, CataloguedService[]>();
  for (const source of sources) {
    const rows = new PartitionTables(transfer.from.engine, source).scan(CATALOGUED_SERVICES);
    for await (const [name, row] of rows) {
      if (row.expiresAfterMs !== undefined) found.set(name, [...(found.get(name) ?? []), row]);
    }
  }
  for (const [name, rows] of found) {
    // The rule had not reached all of them, so idleness counts from when it does.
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
    const key = CATALOGUED_SERVICES.key(prefixOf(CATALOGUED_SERVICES, target), name);
    await transfer.put(key, CATALOGUED_SERVICES.encode(merged));
  }
}
