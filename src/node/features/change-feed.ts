import type { ChangeFeed } from "#connectors/change-feed/change-feed";
import { FEED_DOCUMENT_NAME } from "#connectors/change-feed/settings";
import type { NodeParts } from "../feature.ts";
import type { NodeKafka } from "./kafka.ts";

type Parts = NodeParts & { kafka: NodeKafka };

/** Loads the change feed once the cluster has settings for it, or a client requests it. */
export function openChangeFeed(parts: Parts) {
  let opening: Promise<ChangeFeed> | undefined;
  const load = (): Promise<ChangeFeed> => (opening ??= loadFeed(parts));
  const unwatch = parts.cluster.metadata.watch(FEED_DOCUMENT_NAME, (document) => {
    if (document === undefined) return;
    load().catch((error: unknown) => parts.logger.error("The change feed cannot start", { error }));
  });
  return {
    load,
    routeServices: { changeFeed: load },
    async close() {
      unwatch();
      (await opening?.catch(() => undefined))?.close();
    },
  };
}

async function loadFeed(parts: Parts): Promise<ChangeFeed> {
  const { cluster, host, keys, kafka, environment = {} } = parts;
  const { ChangeFeed } = await import("#connectors/change-feed/change-feed");
  const { clock, scheduler, random } = parts.world;
  const logger = parts.logger.child({ component: "change-feed" });
  const storeHost = { ...parts, environment, clock, scheduler, random, logger };
  return await ChangeFeed.open({
    host,
    isDrill: parts.isDrill === true,
    isPaused: () => parts.released() !== undefined,
    clock,
    scheduler,
    random,
    logger,
    conditions: parts.conditions,
    metrics: parts.metrics.changeFeed,
    documents: cluster.metadata,
    producer: kafka.sender,
    partitionKeys: new Map(
      cluster.table.partitions.map(({ partitionId, keys }) => [partitionId, keys.start]),
    ),
    encryption: () => keys?.encryption,
    format: () => cluster.format,
    openStore: async (destination) =>
      (await import("#platform/object-store/configured-store")).openConfiguredStore(storeHost, {
        destination,
        isReadOnly: false,
        section: "snapshots",
      }),
  });
}
