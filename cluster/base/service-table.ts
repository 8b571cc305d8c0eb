import {
  changeOperation,
  type Operation,
  type OperationSpec,
  readOperation,
  readPayloadsOperation,
} from "./operation.ts";

/**
 * The callers that a service accepts. Each level includes those before it: members of the cluster,
 * joining nodes, and tools (the `stet` commands and other programs that speak the protocol).
 */
export type AllowedCallers = "members" | "joining" | "tools";

/** RPC services that a node may call before it belongs to a cluster. */
const FOR_JOINING = {
  "cluster.introduce": readOperation(
    "cluster",
    "Tell a node without a cluster whether there is one",
  ),
  "cluster.join": changeOperation("cluster", "Make a node a member"),
};

/** RPC services that CLI commands and other tools may call on any node. */
const FOR_TOOLS = {
  "cluster.provision": changeOperation(
    "cluster",
    "Create the cluster on a node that belongs to none",
  ),
  "cluster.status": readOperation(
    "cluster",
    "Show nodes and partitions, and what is wrong with them",
  ),
  "cluster.finishUpgrade": changeOperation(
    "cluster",
    "Let nodes write the newest format that all of them know",
  ),
  "cluster.upgradePlan": readOperation(
    "cluster",
    "Show what finishing the upgrade does to services",
  ),
  "cluster.release": changeOperation("cluster", "Resume a cluster that was restored paused"),
  "cluster.releaseServices": changeOperation("cluster", "Resume some services of a paused cluster"),
  "cluster.held": readOperation(
    "cluster",
    "Show which services a paused cluster runs, and which it holds",
  ),
  "cluster.restored": readOperation(
    "snapshots",
    "Show what the cluster was restored from, and which calls wait for lost ones",
  ),
  "nodes.list": readOperation("cluster", "List nodes"),
  "nodes.steps": readPayloadsOperation(
    "invocations",
    "List the steps that draining nodes wait for",
  ),
  "nodes.remove": changeOperation("cluster", "Remove a node"),
  "nodes.setWorkerState": changeOperation("cluster", "Set whether a node may lead partitions"),
  "nodes.setStorageState": changeOperation("cluster", "Set whether a node may hold replicas"),
  "partitions.list": readOperation("cluster", "List partitions with their replicas"),
  "partitions.placement": changeOperation(
    "cluster",
    "Put a partition on given nodes, or let the cluster place it again",
  ),
  "partitions.pin": changeOperation(
    "cluster",
    "Pin the leader of a partition to a node, or keep it where it is",
  ),
  "partitions.transfer": changeOperation("cluster", "Let another node lead a partition"),
  "partitions.balance": changeOperation(
    "cluster",
    "Spread the leaders of partitions over the nodes",
  ),
  "partitions.verify": readOperation("cluster", "Compare the replicas of partitions"),
  "partitions.unsafeRecover": changeOperation(
    "cluster",
    "Let a partition continue that has lost its majority",
  ),
  "partitions.rebuild": changeOperation("cluster", "Rebuild a replica from the others"),
  "config.get": readOperation("cluster", "Show the settings of the cluster"),
  "config.set": changeOperation("cluster", "Change the settings of the cluster"),
  // Reading a metadata document needs the right to read payloads, since documents include
  // deployments' headers, which may be secret.
  "metadata.get": readPayloadsOperation("everything", "Get a document of the cluster"),
  "metadata.put": changeOperation("everything", "Replace a document of the cluster"),
  "metadata.list": readOperation("cluster", "List the documents of the cluster"),
  "snapshots.create": changeOperation("snapshots", "Save partitions to the object store"),
  "snapshots.list": readOperation("snapshots", "List the snapshots in the object store"),
  "backups.create": changeOperation("snapshots", "Start a backup of the cluster"),
  "backups.status": readOperation(
    "snapshots",
    "Show how far backups and the archive of the log are",
  ),
  "backups.list": readOperation(
    "snapshots",
    "List the backups, and the moments that can be restored",
  ),
  "backups.delete": changeOperation("snapshots", "Remove a backup"),
  "backups.takeOver": changeOperation(
    "snapshots",
    "Write to a folder of backups that another copy has used",
  ),
  "contracts.list": readOperation("services", "List all contracts"),
  "contracts.show": readOperation("services", "Get the contract of a service"),
  "contracts.set": changeOperation(
    "services",
    "Set the messages that a service has for gRPC clients",
  ),
  "contracts.remove": changeOperation("services", "Remove the contract of a service"),
  "keys.list": readOperation("cluster", "Show how data is encrypted"),
  "keys.rotate": changeOperation("everything", "Use a new key for new data of a scope"),
  "keys.encrypt": changeOperation("state", "Encrypt state that was stored before there were keys"),
  "keys.destroy": changeOperation("everything", "Make the data of a scope permanently unreadable"),
};

/**
 * RPC services that only cluster members may call. Those that manage the cluster are listed first.
 */
const FOR_MEMBERS = {
  "cluster.report": readOperation("cluster", "Tell how this node and its replicas are"),
  "cluster.store-conditions": readOperation(
    "cluster",
    "Tell why this node cannot start on its store",
  ),
  "cluster.replica-size": readOperation("cluster", "Estimate the size of this node's replicas"),
  "cluster.transfer-leader": changeOperation(
    "cluster",
    "Hand over a partition that this node leads",
  ),
  "cluster.recover-alone": changeOperation(
    "cluster",
    "Make the replica of this node the only one of its partition",
  ),
  "cluster.repair-precedes": readOperation(
    "cluster",
    "Tell whether this node repairs its store before the caller",
  ),
  "cluster.send-image": readPayloadsOperation(
    "everything",
    "Send the state of a replica to a node that repairs its store",
  ),
  "metadata.write": changeOperation(
    "everything",
    "Write a document of the cluster, at the node that leads them",
  ),
  "node.relay": changeOperation(
    "everything",
    "Pass a call on to a node that the caller cannot reach",
  ),
  "node.relayed": changeOperation("everything", "Answer a call that another node has passed on"),
  "relayed.ping": readOperation("server", "Show that this node can be reached through another"),
  "relayed.raft": changeOperation(
    "everything",
    "Take messages of replicas that another node has passed on",
  ),
  "relayed.snapshot": changeOperation(
    "everything",
    "Take a snapshot that another node has passed on",
  ),
  // The following services concern partitions and their contents.
  "partition.request": changeOperation(
    "invocations",
    "Carry out a request at the leader of its partition",
  ),
  "partition.deliver": changeOperation("invocations", "Take messages from other partitions"),
  "partition.rows": readPayloadsOperation("everything", "Read rows of a partition"),
  "partition.attempts": readOperation(
    "invocations",
    "Tell which attempts run, and how the last ones failed",
  ),
  "partition.scopes": readOperation("invocations", "Tell the scopes that a partition has calls in"),
  "partition.watch": readPayloadsOperation("invocations", "Wait for results of invocations"),
  "partition.progress": readPayloadsOperation("invocations", "Follow the steps of an invocation"),
  "partition.stream": readPayloadsOperation("everything", "Read the messages of a stream"),
  "partition.link": readOperation("invocations", "Tell whether a signed link can still be used"),
  "partition.inspection": readPayloadsOperation(
    "everything",
    "Answer a question of the admin API about a partition",
  ),
  "partition.digest": readOperation("cluster", "Tell the digest of a replica"),
  "partition.quarantine": changeOperation("cluster", "Stop a replica that differs from the others"),
  "partition.changes": readOperation("invocations", "Tell which invocations change"),
  "partition.busy-handlers": readOperation(
    "invocations",
    "Tell which handlers are at work for this node",
  ),
  "partition.signs-of-life": changeOperation(
    "invocations",
    "Extend the timeouts of attempts whose steps still work",
  ),
  "subscriptions.report": readOperation(
    "deployments",
    "Tell how far this node is with its subscriptions",
  ),
  "node.steps": readPayloadsOperation("invocations", "Tell which steps this node still carries"),
  "node.stop-phase": readOperation("cluster", "Tell whether this node finishes steps to stop"),
  "node.caught-up": readOperation(
    "cluster",
    "Tell whether this node has caught up since its start",
  ),
  "node.signs": readOperation("deployments", "Tell whether this node signs its requests"),
  "node.workers": readOperation("deployments", "Tell which workers this node knows"),
  "registry.reach": readOperation(
    "deployments",
    "Wait until this node has a version of the registry",
  ),
  "releases.counts": readOperation(
    "deployments",
    "Tell how the sides of a release do on this node",
  ),
  "snapshots.export": changeOperation("snapshots", "Save a partition that this node leads"),
  "snapshots.folder": readOperation("snapshots", "Tell where this node saves snapshots"),
  "backups.sync": changeOperation(
    "snapshots",
    "Hear how far backups are, and tell how far the logs are",
  ),
  "backups.image": changeOperation("snapshots", "Write the image of a partition into a backup"),
  "backups.records": changeOperation(
    "snapshots",
    "Write records that the leader lacks into the archive",
  ),
  "node.metrics": readOperation(
    "server",
    "Print the metrics of this node, for the first of its machine",
  ),
  "encryption.state": readOperation("cluster", "Tell which keys this node has"),
  "encryption.drop-caches": changeOperation(
    "server",
    "Drop what this node has kept of opened contents",
  ),
  "ingress.address": readOperation("server", "Tell where handlers that dial in reach this node"),
  "access.renew": changeOperation(
    "cluster",
    "Sign the certificate of a node again, where the authority is",
  ),
  "access.trust": changeOperation(
    "cluster",
    "Follow a renewal of the authority, and tell what is trusted",
  ),
  "admin.ask": changeOperation(
    "invocations",
    "Show or stop operations on many invocations that another node was asked about",
  ),
};

/** Name of an RPC service on the node port, which serves other nodes and tools. */
export type NodeRpcServiceName =
  keyof typeof FOR_JOINING | keyof typeof FOR_TOOLS | keyof typeof FOR_MEMBERS;

/**
 * Name of an RPC service that tools such as the CLI may call. `tool-requests.ts` declares each
 * one's request limits and audit fields.
 */
export type ToolRpcServiceName = keyof typeof FOR_TOOLS;

/** An RPC service on the node port, with the kinds of caller that may use it. */
export interface NodeRpcService extends Operation {
  readonly name: NodeRpcServiceName;
  readonly callers: AllowedCallers;
}

/**
 * All RPC services of the node port, including the application's. A node registers no others. A
 * name is never reused for something else, since nodes and commands of earlier versions still call
 * it.
 *
 * CLI commands usually reach the services in `FOR_TOOLS` through the admin API
 * (`src/api/admin/routes/cluster.ts`). They can also call them directly on the node port, which
 * works even without a cluster.
 */
export const NODE_RPC_SERVICES: ReadonlyMap<string, NodeRpcService> = new Map([
  ...servicesFor("joining", FOR_JOINING),
  ...servicesFor("tools", FOR_TOOLS),
  ...servicesFor("members", FOR_MEMBERS),
]);

function servicesFor(
  callers: AllowedCallers,
  rows: Partial<Record<NodeRpcServiceName, OperationSpec>>,
) {
  return (Object.entries(rows) as [NodeRpcServiceName, OperationSpec][]).map(
    ([name, row]): [string, NodeRpcService] => [name, { port: "node", name, callers, ...row }],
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
