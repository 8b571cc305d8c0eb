import type { ToolRpcServiceName } from "./service-table.ts";

/**
 * The audit fields, dry-run support and size limit of an RPC that tools may call. They apply on the
 * node port and in the admin API alike.
 */
export interface ToolRequestSpec {
  /**
   * The members of the request's JSON that go into the audit log, as the entry's target and
   * details. Never list a member with a payload or a secret. Services with the access `read` get no
   * entry.
   */
  readonly records: { readonly target: readonly string[]; readonly details?: readonly string[] };
  /**
   * Set if the service changes nothing when called with `isDryRun: true`. Other services refuse
   * that field.
   */
  readonly hasDryRun?: true;
  /** Set if the service accepts requests larger than `DEFAULT_REQUEST_BYTES_MAX`. */
  readonly isLarge?: true;
}

/** The size limit of a request whose route or service does not declare a higher one. */
export const DEFAULT_REQUEST_BYTES_MAX = 64 * 1024;

function records(target: readonly string[], ...details: readonly string[]): ToolRequestSpec {
  return { records: { target, details } };
}

/** The spec of a request whose audit entry records only the name of the RPC service. */
const NAME_ONLY = records([]);

/**
 * Describes the request of each RPC service that tools may call. The type makes a missing row a
 * compile error.
 */
const TABLE: Readonly<Record<ToolRpcServiceName, ToolRequestSpec>> = {
  "cluster.provision": {
    ...records([], "partitionCount", "nodeCopies", "zoneCopies", "regionCopies"),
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
  "nodes.steps": NAME_ONLY,
  "nodes.remove": records(["nodeId"]),
  "nodes.setWorkerState": records(["nodeId", "workerState"], "force", "otherNodeIds"),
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
  "config.set": {
    ...records([], "nodeCopies", "zoneCopies", "regionCopies", "force"),
    hasDryRun: true,
  },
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

/** The audit fields and limits of each RPC that tools may call, by service name. */
export const TOOL_REQUEST_SPECS: ReadonlyMap<string, ToolRequestSpec> = new Map(
  Object.entries(TABLE),
);
