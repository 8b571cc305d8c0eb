import { change, type Operation, type OperationSpec, read, readPayloads } from "./operation.ts";

/**
 * The callers that a service accepts. Each level includes those before it: members of the cluster,
 * joining nodes, and tools (the `stet` commands and other programs that speak the protocol).
 */
export type AllowedCallers = "members" | "joining" | "tools";

/** RPC services that a node may call before it belongs to a cluster. */
const FOR_JOINING = {
  "cluster.introduce": read("cluster", "Tell a node without a cluster whether there is one"),
  "cluster.join": change("cluster", "Make a node a member"),
};

/** RPC services that CLI commands and other tools may call on any node. */
const FOR_TOOLS = {
  "cluster.provision": change("cluster", "Create the cluster on a node that belongs to none"),
  "cluster.status": read("cluster", "Show nodes and partitions, and what is wrong with them"),
  "cluster.finishUpgrade": change(
    "cluster",
    "Let nodes write the newest format that all of them know",
  ),
  "cluster.upgradePlan": read("cluster", "Show what finishing the upgrade does to services"),
  "cluster.release": change("cluster", "Resume a cluster that was restored paused"),
  "cluster.releaseServices": change("cluster", "Resume some services of a paused cluster"),
  "cluster.held": read("cluster", "Show which services a paused cluster runs, and which it holds"),
  "cluster.restored": read(
    "snapshots",
    "Show what the cluster was restored from, and which calls wait for lost ones",
  ),
  "nodes.list": read("cluster", "List nodes"),
  "nodes.remove": change("cluster", "Remove a node"),
  "nodes.setWorkerState": change("cluster", "Set whether a node may lead partitions"),
  "nodes.setStorageState": change("cluster", "Set whether a node may hold replicas"),
  "partitions.list": read("cluster", "List partitions with their replicas"),
  "partitions.placement": change(
    "cluster",
    "Put a partition on given nodes, or let the cluster place it again",
  ),
  "partitions.pin": change(
    "cluster",
    "Pin the leader of a partition to a node, or keep it where it is",
  ),
  "partitions.transfer": change("cluster", "Let another node lead a partition"),
  "partitions.balance": change("cluster", "Spread the leaders of partitions over the nodes"),
  "partitions.verify": read("cluster", "Compare the replicas of partitions"),
  "partitions.unsafeRecover": change(
    "cluster",
    "Let a partition continue that has lost its majority",
  ),
  "partitions.rebuild": change("cluster", "Rebuild a replica from the others"),
  "config.get": read("cluster", "Show the settings of the cluster"),
  "config.set": change("cluster", "Change the settings of the cluster"),
  // Metadata documents count as payloads, since they include deployments' headers, which may be
  // secret.
  "metadata.get": readPayloads("everything", "Get a document of the cluster"),
  "metadata.put": change("everything", "Replace a document of the cluster"),
  "metadata.list": read("cluster", "List the documents of the cluster"),
  "snapshots.create": change("snapshots", "Save partitions to the object store"),
  "snapshots.list": read("snapshots", "List the snapshots in the object store"),
  "backups.create": change("snapshots", "Start a backup of the cluster"),
  "backups.status": read("snapshots", "Show how far backups and the archive of the log are"),
  "backups.list": read("snapshots", "List the backups, and the moments that can be restored"),
  "backups.delete": change("snapshots", "Remove a backup"),
  "backups.takeOver": change(
    "snapshots",
    "Write to a folder of backups that another copy has used",
  ),
  "contracts.list": read("services", "List all contracts"),
  "contracts.show": read("services", "Get the contract of a service"),
  "contracts.set": change("services", "Set the messages that a service has for gRPC clients"),
  "contracts.remove": change("services", "Remove the contract of a service"),
  "keys.list": read("cluster", "Show how data is encrypted"),
  "keys.rotate": change("everything", "Use a new key for new data of a scope"),
  "keys.encrypt": change("state", "Encrypt state that was stored before there were keys"),
  "keys.destroy": change("everything", "Make the data of a scope unreadable for ever"),
};

/**
 * RPC services that only cluster members may call. Those that manage the cluster are listed first.
 */
const FOR_MEMBERS = {
  "cluster.report": read("cluster", "Tell how this node and its replicas are"),
  "cluster.transfer-leader": change("cluster", "Hand over a partition that this node leads"),
  "cluster.recover-alone": change(
    "cluster",
    "Make the replica of this node the only one of its partition",
  ),
  "metadata.write": change(
    "everything",
    "Write a document of the cluster, at the node that leads them",
  ),
  "node.relay": change("everything", "Pass a call on to a node that the caller cannot reach"),
  "node.relayed": change("everything", "Answer a call that another node has passed on"),
  "relayed.ping": read("server", "Show that this node can be reached through another"),
  "relayed.raft": change("everything", "Take messages of replicas that another node has passed on"),
  "relayed.snapshot": change("everything", "Take a snapshot that another node has passed on"),
  // The following services concern partitions and their contents.
  "partition.request": change("invocations", "Carry out a request at the leader of its partition"),
  "partition.deliver": change("invocations", "Take messages from other partitions"),
  "partition.rows": readPayloads("everything", "Read rows of a partition"),
  "partition.attempts": read(
    "invocations",
    "Tell which attempts run, and how the last ones failed",
  ),
  "partition.scopes": read("invocations", "Tell the scopes that a partition has calls in"),
  "partition.watch": readPayloads("invocations", "Wait for results of invocations"),
  "partition.progress": readPayloads("invocations", "Follow the steps of an invocation"),
  "partition.stream": readPayloads("everything", "Read the messages of a stream"),
  "partition.link": read("invocations", "Tell whether a signed link can still be used"),
  "partition.inspection": readPayloads(
    "everything",
    "Answer a question of the admin API about a partition",
  ),
  "partition.digest": read("cluster", "Tell the digest of a replica"),
  "partition.quarantine": change("cluster", "Stop a replica that differs from the others"),
  "partition.changes": read("invocations", "Tell which invocations change"),
  "partition.busy-handlers": read("invocations", "Tell which handlers are at work for this node"),
  "subscriptions.report": read("deployments", "Tell how far this node is with its subscriptions"),
  "registry.reach": read("deployments", "Wait until this node has a version of the registry"),
  "releases.counts": read("deployments", "Tell how the sides of a release do on this node"),
  "snapshots.export": change("snapshots", "Save a partition that this node leads"),
  "snapshots.folder": read("snapshots", "Tell where this node saves snapshots"),
  "backups.sync": change("snapshots", "Hear how far backups are, and tell how far the logs are"),
  "backups.image": change("snapshots", "Write the image of a partition into a backup"),
  "backups.records": change("snapshots", "Write records that the leader lacks into the archive"),
  "node.metrics": read("server", "Print the metrics of this node, for the first of its machine"),
  "encryption.state": read("cluster", "Tell which keys this node has"),
  "encryption.drop-caches": change("server", "Drop what this node has kept of opened contents"),
  "ingress.address": read("server", "Tell where handlers that dial in reach this node"),
  "access.renew": change("cluster", "Sign the certificate of a node again, where the authority is"),
  "access.trust": change("cluster", "Follow a renewal of the authority, and tell what is trusted"),
  "admin.ask": change(
    "invocations",
    "Show or stop operations on many invocations that another node was asked about",
  ),
};

/** Name of an RPC service on the node port, which serves other nodes and tools. */
export type ServiceName =
  | keyof typeof FOR_JOINING
  | keyof typeof FOR_TOOLS
  | keyof typeof FOR_MEMBERS;

/**
 * Name of an RPC service that tools such as the CLI may call. `tool-requests.ts` declares each
 * one's request limits and audit fields.
 */
export type ToolServiceName = keyof typeof FOR_TOOLS;

/** An RPC service on the node port, with the kinds of caller that may use it. */
export interface NodeService extends Operation {
  readonly name: ServiceName;
  readonly callers: AllowedCallers;
}

/**
 * Every service of the node port, including the product's. A node registers no others. A name is
 * never reused for something else, since nodes and commands of earlier versions still call it.
 *
 * Operator commands call the services for `tools`, usually through the admin API
 * (`src/api/admin/routes/cluster.ts`). On the node port these services also work without a cluster,
 * and serve commands that are pointed at this port.
 */
export const NODE_RPC_SERVICES: ReadonlyMap<string, NodeService> = new Map([
  ...servicesFor("joining", FOR_JOINING),
  ...servicesFor("tools", FOR_TOOLS),
  ...servicesFor("members", FOR_MEMBERS),
]);

function servicesFor(callers: AllowedCallers, rows: Partial<Record<ServiceName, OperationSpec>>) {
  return (Object.entries(rows) as [ServiceName, OperationSpec][]).map(
    ([name, row]): [string, NodeService] => [name, { port: "node", name, callers, ...row }],
  );
}

const stream = {
  port: "node",
  callers: "members",
  access: "change",
  subject: "everything",
} as const;

/**
 * The Raft and snapshot gRPC streams between members, as operations to authorize. The stream that
 * carries RPCs is not listed, since each RPC on it is authorized separately.
 */
export const NODE_STREAM_OPERATIONS: Readonly<
  Record<"raft" | "snapshot", Operation & { readonly callers: AllowedCallers }>
> = {
  raft: { ...stream, name: "raft", text: "Exchange messages of replicas" },
  snapshot: { ...stream, name: "snapshot", text: "Send the image of a partition to a replica" },
};
