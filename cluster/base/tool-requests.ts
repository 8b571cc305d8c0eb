import type { ToolServiceName } from "./service-table.ts";

/** What a service for tools takes, on the node port and as a route of the admin API. */
export interface ToolRequest {
  /**
   * The members of its JSON that the audit log gets: as the target of the entry, and as its
   * details. Never one with a payload or a secret. Services that only show facts get no entry.
   */
  readonly records: { readonly target: readonly string[]; readonly details?: readonly string[] };
  /** It changes nothing with `isDryRun: true`. All others refuse that. */
  readonly hasDryRun?: true;
  /** It takes more than `REQUEST_BYTES_MAX`. */
  readonly isLarge?: true;
}

/** Bytes of a request whose route or service does not declare more. */
export const REQUEST_BYTES_MAX = 64 * 1024;

function records(target: readonly string[], ...details: readonly string[]): ToolRequest {
  return { records: { target, details } };
}

/** Its name says it all. */
const NAME_ONLY = records([]);

/** A new service for tools does not compile without its row. */
const TABLE: Readonly<Record<ToolServiceName, ToolRequest>> = {
  "cluster.provision": {
    ...records([], "partitionCount", "nodeCopies", "zoneCopies"),
    hasDryRun: true,
  },
  "cluster.status": NAME_ONLY,
  "cluster.finishUpgrade": NAME_ONLY,
  "cluster.upgradePlan": NAME_ONLY,
  "cluster.release": NAME_ONLY,
  "cluster.releaseServices": { ...records(["services"]), isLarge: true },
  "cluster.held": NAME_ONLY,
  "cluster.restored": NAME_ONLY,
  "nodes.list": NAME_ONLY,
  "nodes.remove": records(["nodeId"]),
  "nodes.setWorkerState": records(["nodeId", "workerState"], "force"),
  "nodes.setStorageState": records(["nodeId", "storageState"], "force"),
  "partitions.list": NAME_ONLY,
  "partitions.placement": records(["partitionId"], "nodes", "isFrozen"),
  "partitions.pin": records(["partitionId", "nodeId"], "isFrozen"),
  "partitions.transfer": records(["partitionId", "nodeId"]),
  "partitions.balance": NAME_ONLY,
  "partitions.verify": NAME_ONLY,
  "partitions.unsafeRecover": records(["partitionId", "nodeId"], "survivors", "acceptDataLoss"),
  "partitions.rebuild": records(["partitionId", "nodeId"]),
  "config.get": NAME_ONLY,
  "config.set": { ...records([], "nodeCopies", "zoneCopies", "force"), hasDryRun: true },
  "metadata.get": records(["name"]),
  "metadata.put": { ...records(["name", "version"]), hasDryRun: true, isLarge: true },
  "metadata.list": NAME_ONLY,
  "snapshots.create": records([], "partitionIds", "trimLog"),
  "snapshots.list": NAME_ONLY,
  "backups.create": records(["name"], "isFull"),
  "backups.status": NAME_ONLY,
  "backups.list": NAME_ONLY,
  "backups.delete": records(["name"]),
  "backups.takeOver": records([], "fingerprint"),
  "contracts.list": NAME_ONLY,
  "contracts.show": NAME_ONLY,
  "contracts.set": {
    ...records(["service"], "protobufService", "isForced"),
    hasDryRun: true,
    isLarge: true,
  },
  "contracts.remove": records(["service"]),
  "keys.list": NAME_ONLY,
  "keys.rotate": records(["scope"]),
  "keys.encrypt": records([], "partition"),
  "keys.destroy": records(["scope"]),
};

/** By the name of the service. */
export const TOOL_REQUESTS: ReadonlyMap<string, ToolRequest> = new Map(Object.entries(TABLE));
