/** Decides how the node reacts to outdated spellings of keys and to unsupported settings. */
import { parseByteSize } from "./byte-size.ts";
import { parseDurationMs } from "./duration.ts";
import type { Setting } from "./layers.ts";
import { findKnownKey } from "./schema.ts";
import {
  type Impact,
  UNSUPPORTED_SETTINGS,
  type UnsupportedSettings,
} from "./unsupported-settings.ts";
import { ValueError } from "./value-error.ts";

/** A row of `UNSUPPORTED_SETTINGS`, with its keys parsed. */
export interface IgnoredKeys extends Omit<UnsupportedSettings, "keys"> {
  readonly keys: readonly string[];
  readonly harmlessValues?: ReadonlyMap<string, readonly string[]>;
}

export const IGNORED_KEYS: readonly IgnoredKeys[] = UNSUPPORTED_SETTINGS.map((row) => {
  const entries = words(row.keys).map((word) => {
    const [key = "", values] = word.split("=");
    return [key, values?.split("|") ?? []] as const;
  });
  return { ...row, keys: entries.map(([key]) => key), harmlessValues: new Map(entries) };
});

/** Maps former or misplaced spellings of keys to the current keys. */
export const RENAMED_KEYS: ReadonlyMap<string, string> = new Map([
  ["networking.max-message-size", "networking.message-size-limit"],
  ["worker.snapshots.experimental-num-retained", "worker.snapshots.num-retained"],
  // In Stet, `[raft]` configures all Raft groups, including the metadata group.
  ["metadata-server.raft-election-tick", "raft.election-ticks"],
  ["metadata-server.raft-heartbeat-tick", "raft.heartbeat-ticks"],
  ["metadata-server.raft-tick-interval", "raft.tick-interval"],
  ["worker.bootstrap-num-partitions", "default-num-partitions"],
  ["bootstrap-num-partitions", "default-num-partitions"],
  ["allow-bootstrap", "auto-provision"],
  ["metadata-client.address", "metadata-client.addresses"],
  ["admin.advertised-admin-endpoint", "admin.advertised-address"],
  ["ingress.advertised-ingress-endpoint", "ingress.advertised-address"],
  ...words(`
    http-proxy no-proxy connect-timeout aws-profile aws-assume-role-external-id
    request-compression-threshold request-identity-private-key-pem-file
    additional-request-headers
  `).map((key): [string, string] => [key, `worker.invoker.${key}`]),
]);

/** Matches the RocksDB settings that older Restate versions accepted in each database's section. */
const STORAGE_KNOB = new RegExp(
  "^((worker|worker\\.storage|log-server|metadata-server|bifrost\\.local)\\.)?" +
    "(always-commit-in-background|rocksdb-(write-buffer-size|max-total-wal-size|" +
    "batch-wal-flushes|max-open-files|max-successive-merges))$",
);

/** Matches keys with underscores from before Restate 0.9, which are now spelled with dashes. */
const RESPELLED = new RegExp(
  "^(aws_(profile|assume_role_external_id)|" +
    "worker\\.invoker\\.((abort|inactivity)_timeout|message_size_(limit|warning)))$",
);

/** The node's reaction to an unsupported setting. */
export interface Verdict {
  readonly impact: Impact;
  /** The setting's key, or that of its table if the whole table is unsupported. */
  readonly key: string;
  readonly message: string;
}

/** The other settings that the user has given. */
export interface OtherSettings {
  /** True if the key, or any key below it, is set. */
  isSet(key: string): boolean;
  read(key: string): unknown;
}

/**
 * Returns the row of `UNSUPPORTED_SETTINGS` that applies to a key whatever its value, or
 * `undefined` if the key is unknown or supported.
 */
export function findIgnoredKey(key: string): IgnoredKeys | undefined {
  return findRow(key)?.row;
}

/** True for a key that the schema has, but that nothing reads. */
export function hasNoEffect(key: string): boolean {
  return findKnownKey(key) !== undefined && findRow(key) !== undefined;
}

/** Returns the verdict on an unsupported setting; `undefined` if its key is unknown or used. */
export function judgeSetting(setting: Setting, others: OtherSettings): Verdict | undefined {
  const match = findMatch(setting);
  if (match === undefined) return undefined;
  const { row, name } = match;
  const { successor, reason, risk, advice } = row;
  // Report an unsupported table, such as a retry policy, once: shorten the key to the table's name,
  // in the user's spelling.
  const key = row.impact === "refused" ? setting.key : setting.key.slice(0, name.length);
  const noEffect = `"${key}" has no effect`;
  const isListed = row.harmlessValues?.get(name)?.some((each) => isSameValue(setting.value, each));
  if (isListed || row.isHarmless?.(setting.value, others.read)) {
    return { impact: "none", key, message: `${noEffect}: Stet does not read it` };
  }
  if (successor !== undefined && others.isSet(successor)) {
    return { impact: "obsolete", key, message: `${noEffect}: "${successor}" replaces it` };
  }
  const fault = successor === undefined ? "is not supported" : "has no effect";
  const instead = typeof advice === "function" ? advice(others.read) : advice;
  const parts = [
    row.impact === "refused" ? `"${key}" (${setting.origin}) ${fault}` : noEffect,
    reason && `: ${reason}`,
    risk && `, so ${risk}`,
    successor && `. Set "${successor}" instead`,
    instead && `. ${instead}`,
  ];
  return { impact: row.impact, key, message: parts.join("") };
}

interface Match {
  readonly row: IgnoredKeys;
  /** The key in the row of `UNSUPPORTED_SETTINGS` that has matched the setting. */
  readonly name: string;
}

function findMatch({ key, value }: Setting): Match | undefined {
  const row = IGNORED_KEYS.find(
    ({ keys, only }) => only !== undefined && keys.includes(key) && only(value),
  );
  if (row !== undefined) return { row, name: key };
  return findRow(key) ?? (findKnownKey(key) === undefined ? findFormerSpelling(key) : undefined);
}

function findRow(key: string): Match | undefined {
  for (let end = key.length; end > 0; end = key.lastIndexOf(".", end - 1)) {
    const name = key.slice(0, end);
    const row = IGNORED_KEYS.find(({ keys, only }) => only === undefined && keys.includes(name));
    if (row !== undefined) return { row, name };
  }
  return undefined;
}

/** Recognizes the spellings and sections of Restate's earlier versions. */
function findFormerSpelling(written: string): Match | undefined {
  // Restate versions before 0.9 use underscores, and so do some release notes.
  const key = written.replaceAll("_", "-");
  if (RESPELLED.test(written)) {
    const successor = key.includes(".") ? key : `worker.invoker.${key}`;
    return { row: { impact: "differs", keys: [], successor }, name: key };
  }
  const respelled = findRow(key);
  if (respelled !== undefined && respelled.row.impact !== "none") return respelled;
  const moved = key
    .replace(/^metadata-store\./, "metadata-server.")
    .replace(/^worker\.(?=rocksdb-)/, "worker.storage.");
  // Recognize experimental flags under `common`. The release notes of Restate 1.7 put them there,
  // although no version reads that section.
  const flag = /^common\.(experimental-.*)/.exec(key)?.[1];
  const isFlag = flag !== undefined && (findKnownKey(flag) ?? findRow(flag)) !== undefined;
  if (!isFlag && findRow(moved) === undefined && !STORAGE_KNOB.test(moved)) return undefined;
  const reason = "it is a setting of Restate that Stet does not have";
  return { row: { impact: "obsolete", keys: [], reason }, name: key };
}

/** Compares as texts, sizes and durations, so that `32.0 MiB` equals `32MiB`. */
function isSameValue(value: unknown, text: string): boolean {
  if (typeof value === "object") return false;
  if (String(value) === text) return true;
  return [parseByteSize, parseDurationMs].some((parse) => {
    try {
      return parse(value) === parse(text);
    } catch (error) {
      if (error instanceof ValueError) return false;
      throw error;
    }
  });
}

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}
