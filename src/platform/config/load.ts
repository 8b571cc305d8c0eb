import { jsonWithSecretsRevealed, SECRET_MASK } from "#base/secret";
import type { StetConfiguration } from "./configuration.ts";
import { toConfiguration } from "./configuration.ts";
import { ConfigurationError } from "./configuration-error.ts";
import { NO_CONFIGURATION_FILE, readConfigurationFile } from "./configuration-file.ts";
import {
  hasNoEffect,
  IGNORED_KEYS,
  judgeSetting,
  type OtherSettings,
  RENAMED_KEYS,
  type Verdict,
} from "./foreign-keys.ts";
import { inheritSettings, noticesOfClampedValues } from "./inherit.ts";
import type { LeafKeyPredicate, Setting } from "./layers.ts";
import { readEnvironmentLayer, readFileLayer, readFlagLayer } from "./layers.ts";
import { CLOUD_METADATA_ADDRESSES } from "./metadata-addresses.ts";
import { type ConfigurationContext, findTlsProblems } from "./own-certificate.ts";
import {
  type FormerPresetPrecedence,
  PRESET_PREFIX,
  settingsOfPod,
  withPresets,
} from "./presets.ts";
import { isProxyForOtherPrograms } from "./proxy-leaf.ts";
import { noticesOfUnsentHeaders } from "./request-headers.ts";
import type { FileValues } from "./schema.ts";
import { fileSchema, findKnownKey, KNOWN_KEYS } from "./schema.ts";
import { suggestKey } from "./suggestion.ts";

/** Everything the configuration is read from; nothing else is consulted. */
export interface ConfigurationSources extends ConfigurationContext {
  /** Path given by `--config-file`; wins over `STET_CONFIG` and `RESTATE_CONFIG`. */
  readonly configFile?: string | undefined;
  /** Default values by configuration key. The file, the environment and flags override them. */
  readonly defaults?: Readonly<Record<string, unknown>>;
  /** Values of flags by configuration key. */
  readonly flags?: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * Selects keys that are ignored in the file and the environment. Flags and defaults still set
   * them.
   */
  readonly omits?: ((key: string) => boolean) | undefined;
  /**
   * Set only to find the data of an older image or Helm chart: loads the package's default settings
   * (presets) with the precedence that they had in that older package.
   */
  readonly formerRank?: FormerPresetPrecedence | undefined;
  /** The number of nodes for `worker.threads = "auto"`. The default is 1. */
  readonly autoThreads?: number;
  /** The memory of the machine or container, to which defaults shrink. Unlimited if absent. */
  readonly memoryBytes?: number;
  /** Returns the name of a node without `node-name`, in place of the host name. */
  findNodeName?(baseFolder: string): string;
  /** Reads the configuration file, as raw bytes or as text. Called at most once. */
  readFile(path: string): Uint8Array | string;
}

/** A message to the operator about a key that was accepted. */
export interface ConfigurationNotice {
  readonly level: "info" | "warn";
  readonly key: string;
  readonly message: string;
  /** Set if the node gives less durability, security or limits than the setting asks for. */
  readonly weakens?: true;
}

export interface LoadedConfiguration {
  readonly configuration: StetConfiguration;
  /** The parsed values under their keys in the file, for `dumpConfiguration`. */
  readonly values: FileValues;
  readonly notices: readonly ConfigurationNotice[];
  /** Keys that were set, but ignored because of `omits`. */
  readonly omitted: readonly string[];
  /** True if the node's name is neither set nor the host name, but that of its data. */
  readonly hasFoundName: boolean;
}

/**
 * Assembles the configuration: defaults, presets, the file, the environment, then flags.
 *
 * @throws {ConfigurationError} naming every unknown key and every value that cannot be used
 */
export function loadConfiguration(sources: ConfigurationSources): LoadedConfiguration {
  const { environment, formerRank } = sources;
  const path = findFile(sources);
  const isLeaf: LeafKeyPredicate = (key) => findKnownKey(key) !== undefined || isTableKey(key);
  const presets = readEnvironmentLayer(environment, isLeaf, [PRESET_PREFIX]);
  const variables = readEnvironmentLayer(environment, isLeaf);
  const flags = readFlagLayer(sources.flags ?? {});
  const elsewhere = [...presets, ...variables, ...flags];
  const file =
    path === undefined
      ? NO_CONFIGURATION_FILE
      : readConfigurationFile(path, { ...sources, elsewhere });
  const inFile = file.text === undefined ? [] : readFileLayer(file.text, path ?? "", isLeaf);
  const layers = withPresets([...inFile, ...variables], { presets, flags, formerRank });
  const { kept, omitted } = omit(layers, sources);

  const defaults = readFlagLayer(sources.defaults ?? {});
  const sorted = sortKeys([...defaults, ...kept, ...flags, ...settingsOfPod(environment)]);
  const isRequired = isTrue(sorted.used.get("require-protection")?.value);
  const production = sources.production === true || isRequired;
  // Use zod's `jitless` mode, since compiling a parser would take longer than this single parse.
  const parsed = fileSchema.safeParse(nest(sorted.used, production), { jitless: true });
  if (!parsed.success) {
    sorted.problems.push(...parsed.error.issues.map((issue) => describe(issue, sorted.used)));
  }
  if (sorted.problems.length > 0 || parsed.data === undefined) {
    throw new ConfigurationError(sorted.problems);
  }
  const name = parsed.data["node-name"] ?? sources.findNodeName?.(parsed.data["base-dir"]);
  const hasFoundName = name !== parsed.data["node-name"] && name !== sources.hostName;
  const named = { ...parsed.data, "node-name": name };
  const values = inheritSettings(named, { ...sources, production });
  const lacking = [...findTlsProblems(values)].map(([key, message]) =>
    describe({ path: key.split("."), message }, sorted.used),
  );
  if (lacking.length > 0) throw new ConfigurationError(lacking);
  const notices = [
    ...file.notices,
    ...sorted.notices,
    ...(hasFoundName ? [noticeOfFoundName(values)] : []),
    ...noticesOfFiles(sources),
    ...[inFile, variables].flatMap((layer) => noticesOfSpellings(layer, sorted.used)),
    ...noticesOfClampedValues(parsed.data),
    ...noticesOfHidden(sorted.used),
    ...noticesOfRoles(values),
    ...noticesOfUnsentHeaders(values.worker.invoker["additional-request-headers"]),
    ...noticesWithoutEffect(sorted.unread, values, sources),
  ];
  const configuration = toConfiguration(values, sources.autoThreads, sources.memoryBytes);
  return { configuration, values, notices, omitted, hasFoundName };
}

function findFile({ configFile, environment, formerRank }: ConfigurationSources) {
  const given = environment["STET_CONFIG"] ?? environment["RESTATE_CONFIG"];
  const preset = environment[`${PRESET_PREFIX}CONFIG`];
  return configFile ?? (formerRank === undefined ? (given ?? preset) : (preset ?? given));
}

function noticeOfFoundName({ "node-name": name }: FileValues): ConfigurationNotice {
  const message = `node-name is not set: the node continues as "${name}", the only one in base-dir`;
  return { level: "info", key: "node-name", message };
}

function noticesOfFiles({ configFile, environment }: ConfigurationSources): ConfigurationNotice[] {
  const { STET_CONFIG: used, RESTATE_CONFIG: other } = environment;
  if (configFile !== undefined || used === undefined || (other ?? used) === used) return [];
  const message = "RESTATE_CONFIG and STET_CONFIG name different files: the node reads STET_CONFIG";
  return [{ level: "warn", key: "", message }];
}

/**
 * Warns if a standalone worker lacks the role `log-server`. Stet needs that role to store data,
 * whereas Restate with its local log did not.
 */
function noticesOfRoles({ roles, "metadata-client": client }: FileValues): ConfigurationNotice[] {
  const isAlone = client.addresses.length === 0;
  if (!isAlone || !roles.includes("worker") || roles.includes("log-server")) return [];
  const message =
    '"roles" lacks log-server, so this node keeps no data, and a new cluster waits for a node ' +
    'that does. To run alone, add log-server or remove "roles"';
  return [{ level: "warn", key: "roles", message }];
}

/**
 * Warns about keys that one source, such as the environment, sets under two spellings with
 * different values. The warning omits the values, which may be secret.
 */
function noticesOfSpellings(
  layer: readonly Setting[],
  used: ReadonlyMap<string, Setting>,
): ConfigurationNotice[] {
  const named = layer.map((written) => ({
    ...rename(written, new Map()),
    name: written.variable ?? `"${written.key}" in ${written.origin}`,
  }));
  return [...Map.groupBy(named, ({ key }) => key)].flatMap(([key, settings]) => {
    const winner = used.get(key);
    if (winner === undefined || settings.length < 2) return [];
    if (new Set(settings.map(canonicalValueOf)).size < 2) return [];
    const names = settings.map(({ name }) => name);
    const last = winner.origin === settings.at(-1)?.origin ? names.at(-1) : winner.origin;
    const message = `${names.join(" and ")} give "${key}" different values: the node uses ${last}`;
    return [{ level: "warn", key, message }];
  });
}

/** Returns a canonical form of a setting's value, so that `1m` and `60s` compare equal. */
function canonicalValueOf(setting: Setting): string {
  const { data } = fileSchema.safeParse(nest(new Map([[setting.key, setting]]), false));
  return data === undefined ? JSON.stringify(setting.value) : printAt(data, setting.key);
}

/** Drops the settings that `omits` selects, including former spellings of those keys. */
function omit(settings: readonly Setting[], { omits }: ConfigurationSources) {
  const omitted = new Set<string>();
  const kept = settings.filter((setting) => {
    const { key } = rename(setting, new Map());
    if (omits?.(key) !== true) return true;
    if (findKnownKey(key) !== undefined || isTableKey(key)) omitted.add(key);
    return false;
  });
  return { kept, omitted: [...omitted] };
}

/**
 * Warns about values that contain `***`, which `--dump-config` prints for secrets. If a user saves
 * a dump as the configuration file, the node would use the asterisks as the secret.
 */
function noticesOfHidden(used: ReadonlyMap<string, Setting>): ConfigurationNotice[] {
  const text = `has ${SECRET_MASK}, which --dump-config prints for a secret: put the secret there`;
  return [...used.values()]
    .filter(({ value }) => JSON.stringify(value)?.includes(SECRET_MASK))
    .map(({ key }) => ({ level: "warn", key, message: `"${key}" ${text}` }));
}

/** Reports the keys of the schema that nothing reads, unless they have their default value. */
function noticesWithoutEffect(
  unread: ReadonlyMap<string, Verdict>,
  values: FileValues,
  surroundings: ConfigurationContext,
): ConfigurationNotice[] {
  if (unread.size === 0) return [];
  const defaults = inheritSettings(fileSchema.parse({}), surroundings);
  return [...unread.values()]
    .filter(({ key }) => printAt(values, key) !== printAt(defaults, key))
    .map(toNotice);
}

function toNotice({ impact, key, message }: Verdict): ConfigurationNotice {
  const level = impact === "none" ? "info" : "warn";
  return { level, key, message, ...(impact === "weakens" && { weakens: true }) };
}

function printAt(values: FileValues, key: string): string {
  let value: unknown = values;
  for (const name of key.split(".")) value = (value as Table | undefined)?.[name];
  return jsonWithSecretsRevealed(value ?? null);
}

interface SortedKeys {
  /** The last setting of every key that the schema knows. */
  readonly used: ReadonlyMap<string, Setting>;
  /** The verdicts on the keys in `used` that the schema accepts, but that have no effect. */
  readonly unread: ReadonlyMap<string, Verdict>;
  readonly notices: ConfigurationNotice[];
  readonly problems: string[];
}

function sortKeys(settings: readonly Setting[]): SortedKeys {
  const used = new Map<string, Setting>();
  const notices = new Map<string, ConfigurationNotice>();
  const problems: string[] = [];
  const unread = new Map<string, Verdict>();
  const others: OtherSettings = {
    isSet: (key) =>
      settings.some((each) => {
        const isPreset = each.variable?.startsWith(PRESET_PREFIX) === true;
        return !isPreset && `${rename(each, new Map()).key}.`.startsWith(`${key}.`);
      }),
    read: (key) => settings.findLast((each) => each.key === key)?.value,
  };
  for (const written of settings) {
    const setting = rename(written, notices);
    const { key } = setting;
    const verdict = judgeSetting(setting, others);
    if (verdict?.impact === "refused") {
      // A refused value of a supported key is no error if a later source, such as a flag, overrides
      // it.
      const isOverridden = findKnownKey(key) !== undefined && others.read(key) !== setting.value;
      if (!isOverridden) problems.push(verdict.message);
    } else if (verdict !== undefined && hasNoEffect(key)) {
      // The key has no effect, but keep it, so that the schema validates it and the dump prints it.
      used.set(key, setting);
      unread.set(key, verdict);
    } else if (verdict !== undefined) {
      notices.set(verdict.key, toNotice(verdict));
    } else if (isProxyForOtherPrograms(setting)) {
      const message = `${setting.origin} names no HTTP proxy and is ignored`;
      notices.set(key, { level: "warn", key, message });
    } else if (findKnownKey(key) !== undefined || isTableKey(key)) {
      used.set(key, setting);
    } else {
      refuse(setting, notices, problems);
    }
  }
  return { used, unread, notices: [...notices.values()], problems };
}

function rename(setting: Setting, notices: Map<string, ConfigurationNotice>): Setting {
  if (/^worker\.invoker\.disable[-_]eager[-_]state$/.test(setting.key) && isTrue(setting.value)) {
    return { ...setting, key: "worker.invoker.eager-state-size-limit", value: 0 };
  }
  const first = setting.key.split(".")[0] ?? "";
  const today = RENAMED_KEYS.get(setting.key) ?? RENAMED_KEYS.get(first);
  if (today === undefined) return setting;
  const key = RENAMED_KEYS.has(setting.key) ? today : `${today}${setting.key.slice(first.length)}`;
  const message = `"${setting.key}" is a former spelling of "${key}"`;
  notices.set(setting.key, { level: "warn", key: setting.key, message });
  return { ...setting, key };
}

/** An unknown key is an error, unless it may belong to another program with the same prefix. */
function refuse(
  setting: Setting,
  notices: Map<string, ConfigurationNotice>,
  problems: string[],
): void {
  const { key, origin } = setting;
  const suggestion = suggestKey(key, suggestions());
  if (setting.mayBeForeign && suggestion === undefined && !key.includes(".")) {
    notices.set(key, {
      level: "warn",
      key,
      message: `Unknown key "${key}" (${origin}) is ignored`,
    });
    return;
  }
  const hint = suggestion === undefined ? "" : `; did you mean "${suggestion}"?`;
  problems.push(`Unknown key "${key}" (${origin})${hint}`);
}

function* suggestions(): Iterable<string> {
  yield* KNOWN_KEYS.keys();
  for (const { keys, impact, successor } of IGNORED_KEYS) {
    if (impact !== "obsolete" && successor === undefined) yield* keys;
  }
}

/**
 * True for a key inside a table with user-chosen names, such as `tracing-headers.authorization`.
 */
function isTableKey(key: string): boolean {
  for (let end = key.lastIndexOf("."); end > 0; end = key.lastIndexOf(".", end - 1)) {
    if (findKnownKey(key.slice(0, end))?.isTable === true) return true;
  }
  return false;
}

interface Table {
  [name: string]: unknown;
}

const PRODUCTION_DEFAULTS: Table = {
  "auto-provision": false,
  worker: { invoker: { "forbidden-addresses": CLOUD_METADATA_ADDRESSES } },
};

function nest(used: ReadonlyMap<string, Setting>, production: boolean): Table {
  const root: Table = production ? { ...PRODUCTION_DEFAULTS } : {};
  for (const { key, value } of used.values()) {
    const names = key.split(".");
    const last = names.pop() ?? "";
    let table = root;
    for (const name of names) {
      const child = table[name];
      const next: Table = typeof child === "object" && child !== null ? { ...child } : {};
      table[name] = next;
      table = next;
    }
    table[last] = value;
  }
  return root;
}

function describe(
  issue: { readonly path: readonly PropertyKey[]; readonly message: string },
  used: ReadonlyMap<string, Setting>,
): string {
  const key = issue.path.join(".");
  const setting = used.get(key);
  const origin = setting === undefined ? "" : ` (${setting.origin})`;
  return `Cannot use "${key}"${origin}: ${issue.message}`;
}

function isTrue(value: unknown): boolean {
  return value === true || value === "true";
}
