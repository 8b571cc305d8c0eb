/**
 * Settings for a node that a command restores. The configuration may be a copy from production, so
 * the node ignores all keys that could connect it to that cluster.
 */
import type { RestoredBackup } from "#core/api-types/backups";

/**
 * The reason for a restore:
 * - `replace`: the node replaces a lost cluster.
 * - `drill`: the node runs beside a working cluster.
 * - `count`: a drill that only the command itself uses, to count the backup's contents.
 */
export type RestorePurpose = "replace" | "drill" | "count";

/** Overrides for a node's configuration, and a predicate for the configuration keys to ignore. */
export interface NodeConfigOverrides {
  readonly flags: Readonly<Record<string, string | boolean>>;
  omits(key: string): boolean;
}

/**
 * Configuration keys that would make the node join a cluster, or restore from another source. They
 * are ignored, since the restored node creates its own cluster.
 */
const OF_ANOTHER_START = [
  /^(metadata-client\.|join-token$|auto-provision$)/,
  /^worker\.snapshots\.restore/,
];

const OF_PRODUCTION = [
  /^(base-dir|roles|force-node-id|default-replication|worker\.threads)$/,
  /^(admin\.|ingress\.|streams\.)?(bind-|advertised-|listen-mode$|use-random-ports$)/,
  // Ignore the TLS settings: production's certificates name other hosts, and their files may be
  // missing here.
  /^(tls\.|require-protection$|(admin|ingress)\.require-tls$|admin\.certificate-roles)/,
  // A drill must not write backups or snapshots that a later restore could pick up.
  /^backup\.(?!aws-)/,
  /^worker\.snapshots\.(destination|snapshot-interval)/,
  /^tracing-/,
];

const FOR_VISITORS = [/^(identity-providers\.|ingress\.|log-)/];

const OMITTED: Readonly<Record<RestorePurpose, readonly RegExp[]>> = {
  replace: OF_ANOTHER_START,
  drill: [...OF_ANOTHER_START, ...OF_PRODUCTION],
  count: [...OF_ANOTHER_START, ...OF_PRODUCTION, ...FOR_VISITORS],
};

const APART = { "bind-ip": "127.0.0.1", "advertised-host": "127.0.0.1", "listen-mode": "tcp" };
const FREE_PORTS = { "bind-port": "0", "admin.bind-port": "0", "ingress.bind-port": "0" };

/** Returns a predicate for the configuration keys that a node with this purpose ignores. */
export function ignoredConfigKeysFor(purpose: RestorePurpose): NodeConfigOverrides["omits"] {
  return (key) => OMITTED[purpose].some((pattern) => pattern.test(key));
}

/** Describes the node to start and the backup to restore it from. */
export interface RestoredNodeOptions {
  readonly purpose: RestorePurpose;
  readonly origin: RestoredBackup;
  readonly isPaused: boolean;
  /** Additional configuration values by key. Undefined values are skipped. */
  readonly overrides: Readonly<Record<string, string | undefined>>;
}

export function restoredNodeOverrides({
  purpose,
  origin,
  isPaused,
  overrides,
}: RestoredNodeOptions): NodeConfigOverrides {
  const given = Object.entries(overrides).filter(([, value]) => value !== undefined);
  return {
    omits: ignoredConfigKeysFor(purpose),
    flags: {
      ...(purpose === "replace" ? {} : { ...APART, ...FREE_PORTS }),
      "auto-provision": true,
      "log-disable-ansi-codes": true,
      "worker.snapshots.restore": isPaused ? "paused" : "new-cluster",
      // Pin the backup that the command selected, in case a newer backup appears meanwhile.
      "worker.snapshots.restore-from": origin.location,
      "worker.snapshots.restore-backup": origin.name,
      "worker.snapshots.restore-at": origin.time,
      ...(Object.fromEntries(given) as Record<string, string>),
    },
  };
}
