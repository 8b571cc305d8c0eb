import { parse as parseToml } from "smol-toml";
import { ConfigurationError } from "./configuration-error.ts";
import { parseVariable } from "./environment.ts";
import { PRESET_PREFIX } from "./presets.ts";
import { describeTomlProblem } from "./toml-problem.ts";
import { ValueError } from "./value-error.ts";

/** One configuration value as the user wrote it, with its origin. */
export interface Setting {
  /** Dotted key, such as `worker.cleanup-interval`. */
  readonly key: string;
  readonly value: unknown;
  /** The file, variable or flag that set the value, as named in messages. */
  readonly origin: string;
  /** The name of the environment variable, if the value comes from a variable. */
  readonly variable?: string;
  /** True if an unknown key may belong to another program that reads the same variables. */
  readonly mayBeForeign: boolean;
}

/** Environment variables without a prefix that Restate also reads, and the keys that they set. */
export const WELL_KNOWN_VARIABLES: ReadonlyMap<string, string> = new Map([
  ["RUST_LOG", "log-filter"],
  ["MEMORY_LIMIT", "rocksdb-total-memory-size"],
  ["HTTP_PROXY", "worker.invoker.http-proxy"],
  ["http_proxy", "worker.invoker.http-proxy"],
  ["HTTPS_PROXY", "worker.invoker.https-proxy"],
  ["https_proxy", "worker.invoker.https-proxy"],
  ["NO_PROXY", "worker.invoker.no-proxy"],
  ["no_proxy", "worker.invoker.no-proxy"],
  ["AWS_EXTERNAL_ID", "worker.invoker.aws-assume-role-external-id"],
  ["DO_NOT_TRACK", "disable-telemetry"],
]);

/**
 * Environment variables that have the prefix but are not configuration keys. Other code or other
 * tools read them, for example to find the configuration file.
 */
const NOT_KEYS = new Set([
  "STET_CONFIG",
  "RESTATE_CONFIG",
  "RESTATE_LOGGING",
  "STET_PRESET_CONFIG",
  "STET_ADDRESS",
  "STET_DEV",
  "STET_IMPORT_TOKEN",
  "STET_INGRESS_TOKEN",
  "STET_INGRESS_URL",
]);

/**
 * Matches the CLI's environment variables, which a node must not mistake for settings. Users often
 * export them in the shell in which they start nodes.
 */
const CLI_VARIABLES =
  /^RESTATE_((ADMIN|INGRESS)_URL|AUTH_TOKEN|ENVIRONMENT|HOST(_SCHEME)?|CLI_CONFIG(_HOME)?)$/;

/** Matches the variables that Kubernetes sets for a Service called `stet` or `restate`. */
const SERVICE_LINK =
  /^(?:STET|RESTATE)(?:_[A-Z0-9_]+)?_(?:SERVICE_(?:HOST|PORT.*)|PORT(?:_\d+_.*)?)$/;

/** Reads the settings of a TOML file. Values keep their TOML types. */
export function readFileLayer(source: string, path: string, isLeaf: LeafKeyPredicate): Setting[] {
  const origin = `file "${path}"`;
  try {
    return flatten(parseToml(source), { prefix: "", origin, isLeaf });
  } catch (error) {
    throw new ConfigurationError([`Cannot parse ${origin}: ${describeTomlProblem(error, source)}`]);
  }
}

/**
 * Returns true if `key` is a single setting, so that a table under it is its value rather than a
 * section with further keys.
 */
export type LeafKeyPredicate = (key: string) => boolean;

/**
 * Reads settings from environment variables such as `STET_WORKER__INVOKER__ABORT_TIMEOUT`. Later
 * settings win, so the default order is `RESTATE_`, a few names without a prefix, and then `STET_`.
 * @param prefixes the prefixes to read, in order; `""` stands for `WELL_KNOWN_VARIABLES`
 */
export function readEnvironmentLayer(
  environment: Readonly<Record<string, string | undefined>>,
  isLeaf: LeafKeyPredicate,
  prefixes: readonly string[] = ["RESTATE_", "", "STET_"],
): Setting[] {
  const settings: Setting[] = [];
  const problems: string[] = [];
  const add = (variable: string, key: string): void => {
    const origin = `environment variable ${variable}`;
    const text = environment[variable] ?? "";
    try {
      const value = isCommonList(variable, text) ? text : parseVariable(text);
      const mayBeForeign = !variable.startsWith("STET_");
      const isTable = typeof value === "object" && value !== null && !Array.isArray(value);
      if (isTable && !isLeaf(key)) {
        const inner = flatten(value, { prefix: key, origin, isLeaf });
        settings.push(...inner.map((setting) => ({ ...setting, variable })));
      } else {
        settings.push({ key, value, origin, variable, mayBeForeign });
      }
    } catch (error) {
      if (!(error instanceof ValueError)) throw error;
      problems.push(`Cannot read ${origin}: ${error.message}`);
    }
  };

  const variables = Object.keys(environment)
    .filter((name) => !NOT_KEYS.has(name) && !CLI_VARIABLES.test(name))
    .sort();
  for (const prefix of prefixes) {
    for (const variable of variables) {
      const key =
        prefix === "" ? WELL_KNOWN_VARIABLES.get(variable) : keyOfVariable(variable, prefix);
      const isServiceLink = SERVICE_LINK.test(variable) && key !== undefined && !isLeaf(key);
      // Treat an empty variable without a prefix, such as `HTTP_PROXY`, as unset, since scripts
      // clear variables that way.
      const isCleared = prefix === "" && environment[variable] === "";
      if (key !== undefined && !isServiceLink && !isCleared) add(variable, key);
    }
  }
  if (problems.length > 0) throw new ConfigurationError(problems);
  return settings;
}

/**
 * Returns whether a value begins with `[` but must stay text. Variables that other programs also
 * read do not use Stet's list syntax: `NO_PROXY=[::1],10.0.0.1`.
 */
function isCommonList(variable: string, text: string): boolean {
  return WELL_KNOWN_VARIABLES.has(variable) && text.trimStart().startsWith("[");
}

/** Converts flags to settings. The command line has already mapped each flag to its key. */
export function readFlagLayer(flags: Readonly<Record<string, unknown>>): Setting[] {
  return Object.entries(flags).map(([key, value]) => ({
    key,
    value,
    origin: `flag --${key}`,
    mayBeForeign: false,
  }));
}

function keyOfVariable(variable: string, prefix: string): string | undefined {
  if (!variable.startsWith(prefix)) return undefined;
  if (variable.startsWith(PRESET_PREFIX) && prefix !== PRESET_PREFIX) return undefined;
  const name = variable.slice(prefix.length).toLowerCase();
  return name.replaceAll("__", ".").replaceAll("_", "-");
}

function flatten(
  value: object,
  context: { readonly prefix: string; readonly origin: string; readonly isLeaf: LeafKeyPredicate },
): Setting[] {
  return Object.entries(value).flatMap(([name, child]: [string, unknown]): Setting[] => {
    const key = context.prefix === "" ? name : `${context.prefix}.${name}`;
    const isTable = typeof child === "object" && child !== null && !Array.isArray(child);
    if (!isTable || context.isLeaf(key) || child instanceof Date) {
      return [{ key, value: child, origin: context.origin, mayBeForeign: false }];
    }
    return flatten(child, { ...context, prefix: key });
  });
}
