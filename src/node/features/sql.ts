import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import type { Introspection } from "#api/introspection/index";
import { RESTATE_VERSION } from "#platform/version";
import { createPartitionScanner } from "#runtime/partition/index";
import type { NodeParts } from "../feature.ts";
import { IS_BUNDLE, loadAdmin } from "../ports/admin.ts";
import { hasMasterKey } from "./keys.ts";
import type { NodeRules } from "./rules.ts";

/** The engine's property that estimates its number of rows. */
const ROW_COUNT = "rocksdb.estimate-num-keys";
/**
 * A store with more rows than this, about 50,000 invocations, counts as large. The SQL index of a
 * smaller store builds in seconds, and so can wait for the first query.
 */
const ROWS_MANY = 200_000;
/**
 * With less free memory than this, the index (300 MiB or more) is built only at the first query.
 */
const INDEX_BYTES_FREE = 1024 ** 3;

const INDEX_FOLDERS = {
  whole: "sql",
  withoutPayloads: "sql-without-payloads",
  encrypted: "sql-encrypted",
} as const;

/**
 * Returns the folder of the SQL index, and removes the index folders that were built under other
 * settings. Those may have data that must no longer be on disk, so their removal cannot wait for a
 * first query.
 */
function keepOnlyIndex(parent: string, kind: keyof typeof INDEX_FOLDERS): string {
  const others = Object.values(INDEX_FOLDERS).filter((name) => name !== INDEX_FOLDERS[kind]);
  for (const name of others) rmSync(join(parent, name), { recursive: true, force: true });
  return join(parent, INDEX_FOLDERS[kind]);
}

/** Creates the query engine. It opens with the admin API, after the other features. */
export async function openSql(parts: NodeParts & { rules: NodeRules }): Promise<Introspection> {
  const { logger, configuration, host, keys, registry, rules, lostWaits, cluster } = parts;
  const [, { createIntrospection }] = await loadAdmin();
  const isSecret = hasMasterKey(parts);
  // The directory is undefined on simulated nodes, which have no files.
  const { directory } = host.feed;
  const { searchesPayloads } = configuration.admin;
  const kind = isSecret ? "encrypted" : searchesPayloads ? "whole" : "withoutPayloads";
  const folder = directory && keepOnlyIndex(dirname(directory), kind);
  const isLarge = async (): Promise<boolean> => {
    if (process.availableMemory() < INDEX_BYTES_FREE) return false;
    const { properties } = await cluster.engine.statistics([ROW_COUNT]);
    return (properties.get(ROW_COUNT) ?? 0) > ROWS_MANY;
  };
  const introspection = createIntrospection({
    scanner: createPartitionScanner(host),
    schema: () => registry.view(),
    rules: () => rules.registry.view(),
    lostWaits,
    // Report Restate's version, since tools compare this value with Restate's versions.
    serverVersion: RESTATE_VERSION,
    logger: logger.child({ component: "introspection" }),
    memoryBytesMax: configuration.admin.queryMemoryBytesMax,
    nodeCount: configuration.worker.threadCount,
    queryTimeoutMs: configuration.admin.queryTimeoutMs,
    environment: parts.environment,
    isSecret,
    keys: () => keys?.secrets,
    sqlIndex:
      // Keep no SQL index without a folder, or without an admin port, since no queries arrive then.
      folder === undefined || configuration.admin.listener.listenMode === "none"
        ? undefined
        : {
            feed: host.feed,
            folder,
            searchesPayloads,
            bytesMax: configuration.admin.sqlIndexBytesMax,
            busyShare: parts.world.cluster.busyShare,
            ...(configuration.admin.prebuildsSqlIndex && { isLarge }),
          },
    ...(IS_BUNDLE ? { workerUrl: new URL("./query-worker.mjs", import.meta.url) } : {}),
  });
  parts.metrics.node.queryMemoryBytes.fromValue(() => introspection.residentBytes());
  parts.caches.onDrop(() => introspection.forget());
  // Restart the query process, since one that started before there were keys cannot decrypt errors.
  keys?.onChange(() => keys.report().destroyed?.length === 0 && introspection.forget());
  return introspection;
}
