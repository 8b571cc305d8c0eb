import type { RestoredDataCounts } from "#core/api-types/backups";
import { createPartitionScanner, type PartitionHost } from "#runtime/partition/index";
import type { SchemaSnapshot } from "#runtime/schema/index";

/**
 * Counts the invocations, state keys and other items of a restored cluster. It scans the tables
 * directly, because SQL limits the rows of a query.
 */
export async function countRestoredContents(
  host: PartitionHost,
  schema: SchemaSnapshot,
): Promise<RestoredDataCounts> {
  await host.whenReady();
  const scanner = createPartitionScanner(host);
  const invocations: Record<string, number> = {};
  for await (const page of scanner.invocations({})) {
    for (const { status } of page) invocations[status] = (invocations[status] ?? 0) + 1;
  }
  return {
    invocations,
    stateKeys: await countRows(scanner.state({})),
    promises: await countRows(scanner.promises({})),
    schedules: await countRows(scanner.schedules({})),
    services: schema.latestRevisions().length,
    deployments: schema.document.deployments.length,
  };
}

async function countRows(pages: AsyncIterable<readonly unknown[]>): Promise<number> {
  let count = 0;
  for await (const page of pages) count += page.length;
  return count;
}
