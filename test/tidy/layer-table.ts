// Who may import whom. `src/README.md` explains the layers.

/**
 * The layers of `src`, each with its folders. A layer imports `cluster/` and the layers above it,
 * and a folder imports those to its left. A layer without a list is one folder.
 */
const SRC_LAYERS: Readonly<Record<string, string>> = {
  core: `errors conditions messages model filter-words service-protocol journal state-machine
    records schedules fan-outs api-types cluster-status`,
  platform:
    "version.ts v8-flags.ts in-slices.ts parse-date.ts outbound config telemetry listener " +
    "http2-server aws google object-store documents",
  security: "permissions signing auth oidc ca tls audit encryption",
  runtime:
    "schema calls invoker partition-store partition streams objects releases submit replay-check",
  connectors: "subscriptions kafka postgres-outbox events change-feed tracing",
  backup: "snapshots backups resize restore import",
  api: "contracts ingress introspection admin",
  node: "",
  libraries: "client handlers page serve mount test-client endpoint testing",
  cli: "",
  console: "",
};

/** What the order would allow, and the design does not. */
const PROHIBITED: readonly (readonly [from: RegExp, to: RegExp])[] = [
  [/^src\/runtime\/invoker/, /^cluster\/engine/],
  [/^src\/api\/(?:ingress|admin)/, /^src\/runtime\/(?:invoker|partition-store)|^cluster\/engine/],
  [/^src\/libraries\/(?:client|handlers|serve|mount|test-client|endpoint)/, /^src\/(?:api|node)/],
  // It runs in browsers.
  [/^src\/console/, /^(?!src\/core|cluster\/base)/],
];

const [base, async, http2] = ["cluster/base", "cluster/async", "cluster/http2"];
const [raft, engine, transport] = ["cluster/raft", "cluster/engine", "cluster/transport"];
const [partitioning, logStore] = ["cluster/partitioning", "cluster/log-store"];
const [multiraft, membership] = ["cluster/multiraft", "cluster/membership"];
const [metadata, compression] = ["cluster/metadata", "cluster/compression"];
const PARTS = [
  ...[base, async, raft, partitioning, engine, logStore, transport, multiraft, membership],
  ...[metadata, "cluster/placement", "cluster/fitness"],
];
/** What a cluster is given, and what it offers. */
const contract = "cluster/cluster-options.ts";
/** What operators are answered: types, which commands read as well. */
const replies = "cluster/operators/replies.ts";

/** Each part of `cluster/` imports only what its row lists. */
const CLUSTER: Readonly<Record<string, readonly string[]>> = {
  [base]: [],
  [async]: [base],
  [raft]: [base],
  [partitioning]: [base],
  [compression]: [base],
  [engine]: [base, compression],
  [logStore]: [base, async, raft, engine],
  [http2]: [base, async],
  [transport]: [base, async, http2, raft],
  [multiraft]: [base, async, raft, engine, logStore, transport],
  [membership]: [base, async, transport],
  [metadata]: [base, async, engine, transport, multiraft],
  "cluster/placement": [base, raft, partitioning, transport, membership, metadata, multiraft],
  "cluster/fitness": [base, transport, membership],
  [contract]: PARTS,
  [replies]: PARTS,
  "cluster/formation": [...PARTS, contract, replies],
  "cluster/operators": [...PARTS, contract],
  "cluster/repair": [...PARTS, contract],
  // Puts them together.
  "cluster/node": [...PARTS, contract, "cluster/formation", "cluster/operators", "cluster/repair"],
  cluster: [...PARTS, "cluster/node", replies],
};

/** The folders of `src` in their order. The files directly in it put a process together. */
const ORDER = [
  ...Object.entries(SRC_LAYERS).flatMap(([layer, folders]) =>
    folders === "" ? `src/${layer}` : folders.split(/\s+/).map((name) => `src/${layer}/${name}`),
  ),
  "src",
];

export const FOLDERS: readonly string[] = [...Object.keys(CLUSTER), ...ORDER];

export function mayImport(from: string, to: string): boolean {
  if (PROHIBITED.some(([one, other]) => one.test(from) && other.test(to))) return false;
  if (from in CLUSTER) return to.startsWith(`${from}/`) || CLUSTER[from]?.includes(to) === true;
  return to in CLUSTER || ORDER.indexOf(to) < ORDER.indexOf(from);
}

const ROWS = new Set<string>(FOLDERS);

/** The longest row that contains a path. Those of `cluster` and `src` are for their own files. */
export function folderOf(path: string): string | undefined {
  const parent = path.slice(0, path.lastIndexOf("/"));
  for (let row = path; row.includes("/"); row = row.slice(0, row.lastIndexOf("/"))) {
    if (ROWS.has(row)) return row;
  }
  return ROWS.has(parent) ? parent : undefined;
}

/** Folders without I/O, clock, randomness or asynchrony. */
export const PURE_FOLDERS = [
  ...[base, raft, partitioning, "src/runtime/invoker/attempt"],
  ...["model", "filter-words", "service-protocol", "journal", "state-machine"].map(
    (name) => `src/core/${name}`,
  ),
];

/** Native packages, each with the one file that may load it. */
export const NATIVE_OWNERS: ReadonlyMap<string, string> = new Map([
  ["rocksdb-native", "cluster/engine/native-binding.ts"],
]);
