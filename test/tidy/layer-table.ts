// Who may import whom. Imports point down this table: a folder may import what its row lists and
// nothing else. Folders are given by path; the longest row that contains a file applies to it.

/** A row: the folder or file, and the folders it may import. */
export interface Layer {
  readonly folder: string;
  readonly imports: readonly string[];
}

const base = "cluster/base";
const errors = "src/errors";
const model = "src/model";
/** What is said to others by a `.proto` contract. */
const messages = "src/messages";
/** What can be asked for on each port. */
const access = "src/access";
/** Who asks, and whether they may. */
const gate = "src/gate";
/** Who asks, as identity providers say. */
const signOn = "src/sign-on";
/** Who has done what. */
const audit = "src/audit";
const changeFeed = "src/change-feed";
const feedTypes = "src/change-feed/api-types.ts";
const backupTypes = "src/backups/api-types.ts";
/** Opens a destination with the credentials of a configuration, for commands as well. */
const objectStores = "src/node/object-stores.ts";
const auditRow = "src/audit/audit-row.ts";
/** What the audit log says of a SQL statement. */
const whatIsRead = "src/introspection/what-is-read.ts";
const chain = "src/audit/verify-chain.ts";
/** Certificates that the cluster issues to its own nodes. */
const authority = "src/authority";
/** How lists of invocations are asked for, on pages as well. */
const filterWords = "src/filter-words";
/** What the steps of a journal say, and the words for them, which pages read as well. */
const journal = "src/journal";
const stepKinds = "src/journal/step-kinds.ts";
const stepTimes = "src/journal/step-times.ts";
const clusterStatus = "src/cluster-status";
/** What became of replayed calls, which pages read as well. */
const replayReport = "src/replay/replay-report.ts";
const machines = "src/cluster-status/group-machines.ts";
const pauseView = "src/cluster-status/pause-view.ts";
/** Certificates with which commands reach any port. */
const toolCredentials = "src/tls/tool-credentials.ts";
/** Encryption of contents. */
const sealing = "src/sealing";
/** What nodes may write, by the format of the cluster. */
const formats = "src/records/formats.ts";
const listTypes = "src/admin/console/list-types.ts";
const overviewTypes = "src/admin/console/overview-types.ts";
const viewTypes = "src/admin/console/api-types.ts";
const boardTypes = "src/admin/board/board-types.ts";
const operationTypes = "src/admin/console/operation-types.ts";

const subscriptions = "src/subscriptions";
/** A wait that a signal can end. */
const pause = "src/pause.ts";
/** What kinds of sources know of subscriptions, and the ingress of their records. */
const sourceTypes = "src/subscriptions/source.ts";
const subscriptionTypes = "src/subscriptions/status-types.ts";
const outboxTable = "src/outbox/table-definition.ts";

const CLUSTER_PARTS = [
  base,
  "cluster/raft",
  "cluster/partitioning",
  "cluster/engine",
  "cluster/log-store",
  "cluster/transport",
  "cluster/multiraft",
  "cluster/membership",
  "cluster/metadata",
  "cluster/placement",
];

/** What a cluster is given, and what it offers. */
const contract = "cluster/cluster-options.ts";
/** What operators are answered: types, which commands read as well. */
const replies = "cluster/operators/replies.ts";

/** Frames and headers of HTTP/2, for both ends. */
const http2 = "src/http2";

/** Proxies and trust anchors of clients that talk to others than nodes. */
const outbound = "src/outbound";

/** Credentials and signatures for AWS. */
const aws = "src/aws";

const BELOW_PARTITION = [
  base,
  access,
  errors,
  model,
  filterWords,
  "cluster/partitioning",
  "src/config",
  "src/telemetry",
  "src/service-protocol",
  journal,
  "src/schema",
  "src/state-machine",
  "src/records",
  formats,
  "src/partition-store",
  "src/invoker",
  "src/calls",
  "src/schedules",
  sealing,
];

const EDGE = [
  changeFeed,
  feedTypes,
  auditRow,
  base,
  access,
  audit,
  gate,
  signOn,
  errors,
  messages,
  model,
  http2,
  "src/listener",
  "src/schema",
  "src/contracts",
  "src/partition",
  "cluster",
];

/** Everything that is built into a node. */
const EVERYTHING = [
  clusterStatus,
  changeFeed,
  "src/tls",
  authority,
  access,
  audit,
  gate,
  signOn,
  ...CLUSTER_PARTS,
  ...BELOW_PARTITION,
  "cluster",
  "src/partition",
  "src/calls",
  "src/contracts",
  "src/events",
  "src/ingress",
  "src/admin",
  "src/introspection",
  "src/snapshots",
  "src/backups",
  "src/resize",
  backupTypes,
  "src/kafka",
  subscriptions,
  sourceTypes,
  "src/outbox",
  "src/tracing",
  outbound,
  aws,
  "src/cli",
  "src/listener",
  "src/version.ts",
  pause,
];

export const LAYERS: readonly Layer[] = [
  { folder: base, imports: [] },
  { folder: "cluster/raft", imports: [base] },
  { folder: "cluster/partitioning", imports: [base] },
  { folder: "cluster/engine", imports: [base] },
  { folder: "cluster/log-store", imports: [base, "cluster/raft", "cluster/engine"] },
  { folder: "cluster/transport", imports: [base, "cluster/raft"] },
  {
    folder: "cluster/multiraft",
    imports: [base, "cluster/raft", "cluster/engine", "cluster/log-store", "cluster/transport"],
  },
  { folder: "cluster/membership", imports: [base, "cluster/transport"] },
  {
    folder: "cluster/metadata",
    imports: [base, "cluster/engine", "cluster/transport", "cluster/multiraft"],
  },
  {
    folder: "cluster/placement",
    imports: [
      base,
      "cluster/raft",
      "cluster/partitioning",
      "cluster/transport",
      "cluster/membership",
      "cluster/metadata",
      "cluster/multiraft",
    ],
  },
  { folder: contract, imports: CLUSTER_PARTS },
  { folder: replies, imports: CLUSTER_PARTS },
  { folder: "cluster/formation", imports: [...CLUSTER_PARTS, contract, replies] },
  { folder: "cluster/operators", imports: [...CLUSTER_PARTS, contract] },
  // Puts them together.
  {
    folder: "cluster/node",
    imports: [...CLUSTER_PARTS, contract, "cluster/formation", "cluster/operators"],
  },
  { folder: "cluster", imports: [...CLUSTER_PARTS, "cluster/node", replies] },

  { folder: errors, imports: [base] },
  { folder: messages, imports: [base] },
  { folder: access, imports: [base] },
  // Puts the lists of all ports together.
  {
    folder: "src/access/operations.ts",
    imports: [base, access, "src/admin"],
  },
  { folder: model, imports: [base, "cluster/partitioning"] },
  { folder: filterWords, imports: [base] },
  { folder: clusterStatus, imports: [base, "cluster", backupTypes] },
  { folder: backupTypes, imports: [] },
  { folder: outbound, imports: [base, errors] },
  { folder: aws, imports: [base, outbound] },
  { folder: "src/config", imports: [base, errors, access, model, outbound] },
  { folder: "src/listener", imports: [base, errors, "src/config"] },
  { folder: "src/telemetry", imports: [base, errors] },
  { folder: "src/service-protocol", imports: [base, model] },
  { folder: journal, imports: [base, model, filterWords, "src/service-protocol"] },
  { folder: stepKinds, imports: [] },
  { folder: stepTimes, imports: [] },
  { folder: formats, imports: [] },
  { folder: "src/schema", imports: [base, errors, model, formats] },
  {
    folder: gate,
    imports: [base, errors, access, "src/listener", "src/schema"],
  },
  {
    folder: signOn,
    imports: [base, errors, access, gate, outbound, "src/schema"],
  },
  { folder: "src/contracts", imports: [base, errors, "src/schema"] },
  {
    folder: "src/kafka",
    imports: [
      base,
      errors,
      formats,
      pause,
      outbound,
      aws,
      "src/schema",
      subscriptions,
      sourceTypes,
    ],
  },
  { folder: authority, imports: [base, errors, access, "src/config", "src/schema"] },
  { folder: "src/state-machine", imports: [base, model] },
  { folder: "src/records", imports: [base, model, "src/state-machine", formats] },
  {
    folder: "src/partition-store",
    imports: [base, model, "cluster/engine", "src/state-machine", "src/records", formats],
  },
  {
    folder: "src/invoker",
    imports: [
      base,
      errors,
      messages,
      model,
      outbound,
      aws,
      "src/service-protocol",
      journal,
      "src/schema",
      "src/calls",
      http2,
    ],
  },
  {
    folder: "src/events",
    imports: [
      ...[base, errors, model, formats, "src/schema", "src/service-protocol"],
      ...["src/invoker", "src/kafka", "src/state-machine"],
    ],
  },
  { folder: http2, imports: [] },
  { folder: "src/schedules", imports: [base, model] },
  { folder: "src/invoker/attempt", imports: [base, model, "src/service-protocol", journal] },
  {
    folder: sealing,
    imports: [
      ...[base, errors, model, "cluster", "src/schema", "src/state-machine"],
      ...["src/records", formats],
    ],
  },
  { folder: "src/partition", imports: [...BELOW_PARTITION, "cluster", "cluster/engine"] },
  { folder: "src/calls", imports: [base, model, "src/schema"] },
  { folder: audit, imports: [base, errors, gate, "src/state-machine"] },
  { folder: feedTypes, imports: [] },
  {
    folder: changeFeed,
    imports: [
      ...[...BELOW_PARTITION, access, feedTypes, pause],
      ...["src/kafka", "src/partition", "src/snapshots"],
    ],
  },
  // Those who follow an invocation are told what is in its journal.
  { folder: "src/ingress", imports: [...EDGE, "src/calls", journal, sourceTypes] },
  {
    folder: subscriptions,
    imports: [
      ...[base, errors, model, formats, pause, sourceTypes, subscriptionTypes],
      ...["src/schema", "src/calls", "src/state-machine", "src/partition", "src/ingress"],
    ],
  },
  { folder: sourceTypes, imports: [base, errors, model] },
  { folder: subscriptionTypes, imports: [] },
  {
    folder: "src/outbox",
    imports: [base, errors, formats, model, pause, subscriptions, sourceTypes, outboxTable],
  },
  { folder: outboxTable, imports: [] },
  {
    folder: "src/admin",
    imports: [
      formats,
      boardTypes,
      authority,
      "src/kafka",
      subscriptions,
      sourceTypes,
      ...EDGE,
      filterWords,
      clusterStatus,
      "src/service-protocol",
      journal,
      "src/calls",
      "src/events",
      "src/schedules",
      "src/replay",
      replayReport,
      whatIsRead,
    ],
  },
  { folder: whatIsRead, imports: ["src/introspection", "src/listener"] },
  // Types alone, which pages read as well.
  { folder: listTypes, imports: [filterWords] },
  { folder: overviewTypes, imports: [listTypes] },
  { folder: viewTypes, imports: [filterWords, listTypes, stepKinds] },
  { folder: operationTypes, imports: [listTypes] },
  { folder: boardTypes, imports: [] },
  { folder: machines, imports: [] },
  { folder: pauseView, imports: [] },
  // Runs in browsers.
  {
    folder: "src/ui",
    imports: [
      backupTypes,
      boardTypes,
      auditRow,
      subscriptionTypes,
      filterWords,
      base,
      stepKinds,
      stepTimes,
      listTypes,
      overviewTypes,
      viewTypes,
      operationTypes,
      replayReport,
      machines,
      pauseView,
    ],
  },
  // Journal entries are stored as the protocol's messages; tables show what is in them.
  {
    folder: "src/introspection",
    imports: [
      overviewTypes,
      ...[...EDGE, filterWords, listTypes, "src/service-protocol", journal, "src/schedules"],
      sealing,
    ],
  },
  {
    folder: "src/snapshots",
    imports: [base, errors, outbound, aws, "cluster/partitioning", "cluster", "src/schema"],
  },
  {
    folder: "src/resize",
    imports: [...BELOW_PARTITION, changeFeed, "src/partition", "cluster", "cluster/engine"],
  },
  {
    folder: "src/backups",
    imports: [
      ...[base, errors, formats, pause, "cluster", "src/schema", "src/events"],
      ...["src/partition", "src/partition-store", "src/records", "src/snapshots"],
    ],
  },
  {
    folder: "src/tracing",
    imports: [base, model, journal, outbound, "src/calls", "src/invoker", "src/partition"],
  },
  // What entries say, and whether they are whole, which commands read as well.
  { folder: auditRow, imports: [] },
  { folder: chain, imports: [auditRow] },
  {
    folder: "src/cli",
    imports: [
      authority,
      access,
      auditRow,
      subscriptionTypes,
      outboxTable,
      chain,
      feedTypes,
      base,
      errors,
      model,
      outbound,
      filterWords,
      boardTypes,
      ...[listTypes, overviewTypes, viewTypes, operationTypes],
      clusterStatus,
      "src/config",
      "src/machine/part.ts",
      "src/replay",
      replayReport,
      ...["src/backups", backupTypes, "src/snapshots", objectStores, sealing],
      toolCredentials,
      "cluster",
      "cluster/transport",
    ],
  },
  // For programs that call, and no part of the server.
  { folder: "src/client", imports: [messages] },
  // For services, and no part of the server.
  {
    folder: "src/endpoint",
    imports: [base, messages, "src/invoker", "src/outbound", "src/service-protocol"],
  },
  // Beside a node in its process, and no part of it.
  {
    folder: "src/dev",
    imports: [base, errors, model, "src/partition", "src/endpoint", replayReport],
  },
  // What the old code has begun, tried with new code.
  {
    folder: "src/replay",
    imports: [base, model, "src/invoker", "src/service-protocol", journal],
  },
  { folder: replayReport, imports: [stepKinds] },
  // For tests of services: a node in their own process, in a world without disks.
  { folder: "src/testing", imports: [...EVERYTHING, "src/node", "src/replay"] },
  { folder: pause, imports: [base] },
  { folder: "src/version.ts", imports: [] },
  // Wires everything; only `main.ts` and `serve.ts` import it.
  { folder: "src/node", imports: [...EVERYTHING, objectStores] },
  { folder: objectStores, imports: [aws, "src/config", "src/snapshots", "src/node"] },
  { folder: "src/tls", imports: [base, access, toolCredentials, "src/listener", "cluster"] },
  { folder: toolCredentials, imports: ["src/tls"] },
  { folder: "src/machine/part.ts", imports: ["src/config", "src/listener"] },
  // Runs nodes in other processes.
  {
    folder: "src/machine",
    imports: [base, "src/config", "src/listener", "cluster"],
  },
  { folder: "src", imports: [...EVERYTHING, "src/node", "src/machine", "src/testing"] },
];

/** Folders without I/O, clock, randomness or asynchrony. */
export const PURE_FOLDERS = [
  base,
  "cluster/raft",
  "cluster/partitioning",
  model,
  filterWords,
  "src/service-protocol",
  journal,
  "src/state-machine",
  "src/invoker/attempt",
] as const;

/** Native packages, each with the one file that may load it. */
export const NATIVE_OWNERS: ReadonlyMap<string, string> = new Map([
  ["rocksdb-native", "cluster/engine/native-binding.ts"],
]);

/** Folders whose row is for the files directly in them: what lies deeper needs a row of its own. */
const COMPOSITION_FOLDERS: ReadonlySet<string> = new Set(["cluster", "src"]);

/** True for the files that put a half of the system together. */
export function isComposition(layer: Layer): boolean {
  return COMPOSITION_FOLDERS.has(layer.folder);
}

/** The row that applies to a path: the longest one that contains it. */
export function layerOf(path: string): Layer | undefined {
  const parent = path.slice(0, path.lastIndexOf("/"));
  return LAYERS.filter(({ folder }) => {
    if (COMPOSITION_FOLDERS.has(folder)) return parent === folder;
    return path === folder || path.startsWith(`${folder}/`);
  }).reduce<Layer | undefined>(
    (best, row) => (row.folder.length > (best?.folder.length ?? 0) ? row : best),
    undefined,
  );
}
