import {
  formatReplication,
  parseReplicationSetting,
  REPLICATION_SYNTAX_HINT,
} from "#base/replication-text";
import { duration, folderNameSetting, integer, list, settingCodec, text, toggle } from "./leaf.ts";
import { listenerShape } from "./listener-section.ts";
import { secret } from "./secret-leaf.ts";
import { ValueError } from "./value-error.ts";

/** The components that a process may run, under Restate's names. */
export const ROLES = ["http-ingress", "admin", "worker", "log-server", "metadata-server"] as const;

export type Role = (typeof ROLES)[number];

const role = settingCodec(ROLES.join(", "), (value): Role => {
  const known = ROLES.find((name) => name === (value === "metadata-store" ? ROLES[4] : value));
  if (known === undefined) throw new ValueError(`one of ${ROLES.join(", ")}`, value);
  return known;
});

const nodeId = settingCodec("a node id from 1, such as 3 or N3", (value) => {
  const match = /^N?([1-9]\d*)$/.exec(String(value));
  if (match === null) throw new ValueError("a node id from 1, such as 3 or N3", value);
  return Number(match[1]);
});

/** The codec for a replication: `2`, or `{region: 2, node: 3}` as a text or a table. */
const replication = settingCodec(
  REPLICATION_SYNTAX_HINT,
  (value) => {
    const isTable = typeof value === "object" && value !== null;
    // Strip the quotes, since the counts in a table from an environment variable are strings.
    const written = isTable ? JSON.stringify(value).replaceAll('"', "") : String(value);
    const copies = parseReplicationSetting(written);
    if (copies === undefined) throw new ValueError(REPLICATION_SYNTAX_HINT, value);
    return copies;
  },
  (copies) =>
    copies.zoneCopies === 1 && !copies.regionCopies ? copies.nodeCopies : formatReplication(copies),
);

/**
 * The root-level keys for this node's identity, data folder, start and stop, and for the cluster
 * that it may create. They apply per node, unless their description says otherwise.
 */
export const nodeShape = {
  roles: list(role)
    .default([...ROLES])
    .describe(
      "What the node does. Without worker or log-server it holds no replicas and " +
        "only forwards calls to other nodes; its ports are open in any case.",
    ),
  "node-name": folderNameSetting()
    .optional()
    .describe(
      "Permanent name of the node, unique in its cluster. Its data is " +
        "in a folder of this name (characters other than letters, digits, dots, dashes and " +
        "underscores are encoded), so a renamed node starts as a new one. Unset: the host name " +
        "if that has data in base-dir or no node has, and otherwise the name of the only node " +
        "that has. If several have, the node does not start.",
    ),
  "force-node-id": nodeId
    .optional()
    .describe(
      "Id that the node gets when it first joins, for tools that rely on it. The start fails if " +
        "another node has or had it. When unset, the cluster chooses the id.",
    ),
  "cluster-name": text()
    .default("localcluster")
    .describe(
      "Name of the cluster. It has to be the same on all nodes: they refuse nodes with another " +
        "one. Fixed once the node has data.",
    ),
  location: text()
    .optional()
    .describe(
      "Location of the machine, as region or region.zone. The cluster spreads the replicas of a " +
        "partition over different locations, so that enough remain if one is lost. If you " +
        "remove the setting, the node keeps its last location, and logs that at its start.",
    ),
  "base-dir": text()
    .default("./stet-data")
    .describe(
      "Folder for all data; each node uses a subfolder of its name. Choose a fast " +
        "local disk that keeps what it has synced: every step waits for it.",
    ),
  "join-token": secret()
    .optional()
    .describe(
      "Lets a new node into a protected cluster: it gets its certificate with it, and looks for " +
        'the cluster where the token comes from. "stet access invite" creates one. The node uses ' +
        "it once, and ignores it from then on.",
    ),
  "require-protection": toggle()
    .optional()
    .describe(
      "true: the node does not start if other machines could use its node port or admin port " +
        "unauthenticated, and it takes the defaults of --production. false: it may be open. " +
        "Unset: it may be open, and reports that as a problem if it runs with --production.",
    ),
  "auto-provision": toggle()
    .optional()
    .describe(
      "Who creates a cluster that does not exist yet. true: this node; set it on one node only. " +
        'false: an operator, with "stet cluster provision". Unset: the nodes that ' +
        "know each other choose one, once all of them answer.",
    ),
  "default-num-partitions": integer({ min: 1, max: 65_535 })
    .default(12)
    .describe(
      "Number of partitions into which a new cluster divides the keys. One node leads a " +
        "partition at a time, so choose more if the cluster may grow beyond a dozen nodes. To " +
        "change it later, restore a backup with worker.snapshots.restore-partitions.",
    ),
  "default-replication": replication
    .optional()
    .describe(
      "How many copies of a record a new cluster syncs to disk before it answers. They are a " +
        "majority of the replicas: 2 means three replicas on three nodes, and survives the loss " +
        "of one node; 3 means five replicas on five nodes, and survives the loss of " +
        'two. Two regions or zones need nodes in three, each with its location; "stet ' +
        'cluster health" says if they are not kept. A single machine with one copy takes it ' +
        'when a second joins. Change it later with "stet config set ' +
        '--replication". Unset: 2 if the node that creates the cluster knows of three ' +
        "machines or more, and otherwise 1.",
    ),
  "initialization-timeout": duration()
    .default(300_000)
    .describe(
      "How long a starting node looks for its cluster. Then the process ends, so that its " +
        "supervisor can restart it. Time in which this node or another one restores the cluster " +
        "or opens its logs does not count.",
    ),
  "shutdown-timeout": duration()
    .default(60_000)
    .describe(
      "How long a stop after SIGTERM may take; then the process exits immediately, which loses " +
        "nothing. Running steps get all of it but 5 s, and run again if that is not enough. The " +
        "chart and the systemd unit follow it; any other supervisor has to wait longer than this.",
    ),
  ...listenerShape("node"),
};
