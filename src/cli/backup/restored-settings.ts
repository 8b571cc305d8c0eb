/**
 * The settings of a node that a command restores. Its configuration may be a copy of production's,
 * so the node leaves out whatever would bring it near that cluster.
 */
import type { RestoredBackup } from "#core/api-types/backups";

/**
 * `replace`: takes the place of a lost cluster. `drill`: runs beside one that works. `count`: a
 * drill that only its command looks at.
 */
export type Purpose = "replace" | "drill" | "count";

/** Values by key that override the configuration, and the keys of it that do not count. */
export interface NodeSettings {
  readonly flags: Readonly<Record<string, string | boolean>>;
  omits(key: string): boolean;
}

/** The node creates its cluster, and never looks for another one. */
const OF_ANOTHER_START = [
  /^(metadata-client\.|join-token$|auto-provision$)/,
  /^worker\.snapshots\.restore/,
];

const OF_PRODUCTION = [
  /^(base-dir|roles|force-node-id|default-replication|worker\.threads)$/,
  /^(admin\.|ingress\.|streams\.)?(bind-|advertised-|listen-mode$|use-random-ports$)/,
  // Certificates name other hosts, and their files may be missing here.
  /^(tls\.|require-protection$|(admin|ingress)\.require-tls$|admin\.certificate-roles)/,
  // A later restore from there must not find the copies of a drill.
  /^backup\.(?!aws-)/,
  /^worker\.snapshots\.(destination|snapshot-interval)/,
  /^tracing-/,
];

const FOR_VISITORS = [/^(identity-providers\.|ingress\.|log-)/];

const OMITTED: Readonly<Record<Purpose, readonly RegExp[]>> = {
  replace: OF_ANOTHER_START,
  drill: [...OF_ANOTHER_START, ...OF_PRODUCTION],
  count: [...OF_ANOTHER_START, ...OF_PRODUCTION, ...FOR_VISITORS],
};

const APART = { "bind-ip": "127.0.0.1", "advertised-host": "127.0.0.1", "listen-mode": "tcp" };
const FREE_PORTS = { "bind-port": "0", "admin.bind-port": "0", "ingress.bind-port": "0" };

/** Whether a node with this purpose leaves a key of its configuration out. */
export function omitsFor(purpose: Purpose): NodeSettings["omits"] {
  return (key) => OMITTED[purpose].some((pattern) => pattern.test(key));
}

/** What to start, and from what. */
export interface Restoration {
  readonly purpose: Purpose;
  readonly origin: RestoredBackup;
  readonly isPaused: boolean;
  /** Further values by key; those that are undefined are not set. */
  readonly wishes: Readonly<Record<string, string | undefined>>;
}

export function settingsOf({ purpose, origin, isPaused, wishes }: Restoration): NodeSettings {
  const given = Object.entries(wishes).filter(([, value]) => value !== undefined);
  return {
    omits: omitsFor(purpose),
    flags: {
      ...(purpose === "replace" ? {} : { ...APART, ...FREE_PORTS }),
      "auto-provision": true,
      "log-disable-ansi-codes": true,
      "worker.snapshots.restore": isPaused ? "paused" : "new-cluster",
      // Exactly what the command has chosen, also if a newer backup appears meanwhile.
      "worker.snapshots.restore-from": origin.location,
      "worker.snapshots.restore-backup": origin.name,
      "worker.snapshots.restore-at": origin.time,
      ...(Object.fromEntries(given) as Record<string, string>),
    },
  };
}
