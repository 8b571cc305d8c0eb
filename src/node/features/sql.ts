import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import type { Introspection } from "#api/introspection/index";
import { RESTATE_VERSION } from "#platform/version";
import { createScanner } from "#runtime/partition/index";
import type { NodeParts } from "../feature.ts";
import { IS_BUNDLE, loadAdmin } from "../ports/admin.ts";
import { encrypts } from "./keys.ts";
import type { NodeRules } from "./rules.ts";

/** This property is the engine's estimate of its rows. */
const ROW_COUNT = "rocksdb.estimate-num-keys";
/** This is some 50,000 invocations. A smaller index is built within seconds. */
const ROWS_MANY = 200_000;
/** With less free memory, the index (300 MiB or more) waits for the first query. */
const INDEX_BYTES_FREE = 1024 ** 3;

const INDEX_FOLDERS = {
  whole: "sql",
  withoutPayloads: "sql-without-payloads",
  encrypted: "sql-encrypted",
} as const;

/**
 * Returns the folder of the index, and removes those of earlier settings. They may have contents
 * that must no longer be on disk, and the first query may never come.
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
  const isSecret = encrypts(parts);
  // Simulated nodes have no files.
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
    scanner: createScanner(host),
    schema: () => registry.view(),
    rules: () => rules.registry.view(),
    lostWaits,
    // Tools compare it with releases of the original.
    serverVersion: RESTATE_VERSION,
    logger: logger.child({ component: "introspection" }),
    memoryBytesMax: configuration.admin.queryMemoryBytesMax,
    queryTimeoutMs: configuration.admin.queryTimeoutMs,
    environment: parts.environment,
    isSecret,
    keys: () => keys?.secrets,
    sqlIndex:
      // A node without an admin port gets no queries.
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
  // A query process that has started before there were keys cannot open errors.
  keys?.onChange(() => keys.report().destroyed?.length === 0 && introspection.forget());
  return introspection;
}
