/**
 * Finds the server that commands connect to: from flags, then environment variables, then the
 * configuration files of Restate's CLI.
 */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { parse as parseToml } from "smol-toml";
import { decodeText } from "#base/decode-text";
import { parseEnvText } from "#libraries/serve/env-file";
import { usageError } from "../operator/operator-error.ts";
import { splitList } from "../operator/operator-values.ts";
import { findLogin } from "./saved-logins.ts";

/** The flags that select a server and its token. */
export interface AddressFlags {
  readonly admin?: string;
  readonly authToken?: string;
  readonly environment?: string;
  /** The value of each `-e`. The last one is `environment`. */
  readonly allEnvironments?: readonly string[];
}

/** The URLs of a server, and the token to authenticate with. */
export interface AdminAddress {
  readonly admin: string;
  readonly ingress: string;
  readonly token: string | undefined;
  /** Name of the environment, which is a section of the configuration file. */
  readonly environment: string;
  /** The configuration folder, which holds the saved logins and, by default, `config.toml`. */
  readonly folder: string;
  /** Set if `--environment` does not name this server, so that the user may have meant another. */
  readonly mismatch: string | undefined;
}

export type EnvironmentVariables = Readonly<Record<string, string | undefined>>;

type Warn = (text: string) => void;

const LOCAL = "local";
const ADMIN_PORT = 9_070;
const INGRESS_PORT = 8_080;

/**
 * Finds the server as Restate's CLI does, so that existing configurations keep working.
 * @param warn receives a warning for each file or variable that may have named another server
 * @throws OperatorError if the selected environment has no address
 */
export function resolveAdminAddress(
  flags: AddressFlags,
  variables: EnvironmentVariables,
  warn: Warn = () => undefined,
): AdminAddress {
  const given = withDotEnv(variables, warn);
  const folder = given["RESTATE_CLI_CONFIG_HOME"] ?? join(homedir(), ".config", "restate");
  const environment =
    flags.environment ??
    given["RESTATE_ENVIRONMENT"] ??
    (readOptional(join(folder, "environment"), { warn })?.trim() || LOCAL);
  const file = given["RESTATE_CLI_CONFIG"] ?? join(folder, "config.toml");
  const isNamed = given["RESTATE_CLI_CONFIG"] !== undefined;
  const sections = readSections(file, { warn, isNamed });
  const settings = sections[environment] ?? {};
  const unknown = findUnknown(flags, sections, file);
  const { RESTATE_HOST: host, RESTATE_HOST_SCHEME: scheme = "http" } = given;
  const urlOf = (port: number) => (host === undefined ? undefined : `${scheme}://${host}:${port}`);
  const isLocal = environment === LOCAL;
  const fallback = (port: number) => (isLocal ? `http://localhost:${port}` : undefined);
  const ofEnvironment = settings.admin_base_url ?? fallback(ADMIN_PORT);
  const admin = flags.admin ?? given["RESTATE_ADMIN_URL"] ?? urlOf(ADMIN_PORT) ?? ofEnvironment;
  if (admin === undefined) {
    throw usageError(
      unknown ??
        `The environment "${environment}" has no address: ` +
          `add admin_base_url under [${environment}] in ${file}, or set RESTATE_ADMIN_URL`,
    );
  }
  const ingress =
    given["RESTATE_INGRESS_URL"] ??
    urlOf(INGRESS_PORT) ??
    settings.ingress_base_url ??
    fallback(INGRESS_PORT);
  const token =
    flags.authToken ??
    given["RESTATE_AUTH_TOKEN"] ??
    settings.bearer_token ??
    findLogin(folder, admin)?.token;
  const override =
    flags.admin === undefined ? findOverride(environment, ofEnvironment, admin) : undefined;
  const isFlagged = flags.environment !== undefined;
  const isChosenByVariable = !isFlagged && given["RESTATE_ENVIRONMENT"] !== undefined;
  if (override !== undefined && isChosenByVariable) warn(override);
  const mismatch = unknown ?? (isFlagged ? override : undefined);
  // Trim the token, since a file saved on Windows leaves a carriage return after it.
  return { admin, ingress: ingress ?? "", token: token?.trim(), environment, folder, mismatch };
}

/** Describes an `-e` that names no section. A negated word such as `-europe` is parsed as one. */
function findUnknown(flags: AddressFlags, sections: Sections, file: string): string | undefined {
  const name = flags.allEnvironments?.find((each) => each !== LOCAL && !(each in sections));
  if (name === undefined) return undefined;
  return (
    `-e names the environment "${name}", which ${file} does not have. ` +
    "Correct or remove it. If you meant a negated word, put -- between the options and the filter"
  );
}

/** Describes the conflict if the address in use is not the environment's own. */
function findOverride(name: string, own: string | undefined, used: string): string | undefined {
  const normalize = (url: string) => (LOCAL_ADMIN_URL.test(url) ? LOCAL : url.replace(/\/+$/, ""));
  if (own === undefined || normalize(own) === normalize(used)) return undefined;
  return (
    `RESTATE_ADMIN_URL or RESTATE_HOST overrides the address of the environment "${name}". ` +
    "Unset that variable, also in .env, or choose the cluster with --admin"
  );
}

/** Stands for the admin API in a list of targets. The other targets are addresses of node ports. */
export const ADMIN_API_TARGET = Symbol("the admin API");
/** A destination for operator requests: the address of a node port, or the admin API. */
export type OperatorTarget = string | typeof ADMIN_API_TARGET;

/** The flags that select the targets of an operator command. */
export interface TargetFlags extends AddressFlags {
  /** Addresses of node ports, separated by commas. */
  readonly address?: string;
  /**
   * Unless the user names a target, the command uses the local node port: `only` that, or `first`,
   * with the admin API as fallback. Set by commands that must work before a cluster exists, or when
   * it has lost its majority.
   */
  readonly nodePort?: "only" | "first";
}

/** The node port of a local node with default settings. */
const LOCAL_NODE_PORT = "http://127.0.0.1:5122";
/** Matches the admin API of a local node with default settings. */
const LOCAL_ADMIN_URL = /^http:\/\/(localhost|127\.0\.0\.1|\[::1\]):9070\/?$/;

/**
 * Returns the targets that an operator command tries, in order. If the user named a target other
 * than the local default, there is no fallback, since that could reach another cluster.
 */
export function findOperatorTargets(
  flags: TargetFlags,
  variables: EnvironmentVariables,
): readonly OperatorTarget[] {
  if ((flags.admin ?? flags.environment) !== undefined) return [ADMIN_API_TARGET];
  const address = flags.address ?? (variables["STET_ADDRESS"] || undefined);
  if (address !== undefined) {
    const given = splitList([address]);
    if (given.length === 0) throw usageError("--address names no node");
    return given;
  }
  if (flags.nodePort === "only") return [LOCAL_NODE_PORT];
  if (!LOCAL_ADMIN_URL.test(resolveAdminAddress(flags, variables).admin)) return [ADMIN_API_TARGET];
  return flags.nodePort === "first"
    ? [LOCAL_NODE_PORT, ADMIN_API_TARGET]
    : [ADMIN_API_TARGET, LOCAL_NODE_PORT];
}

/** Adds the variables of a `.env` file in the working directory. Empty variables count as unset. */
function withDotEnv(variables: EnvironmentVariables, warn: Warn): EnvironmentVariables {
  // Skip `.env` if it is a folder, as it often is in Python projects.
  const isFolder = existsSync(".env/");
  const beside = parseEnvText((isFolder ? undefined : readOptional(".env", { warn })) ?? "");
  const all = Object.entries({ ...beside, ...variables });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined && value !== ""));
}

interface EnvironmentSettings {
  readonly admin_base_url?: string;
  readonly ingress_base_url?: string;
  readonly bearer_token?: string;
}

type Sections = Readonly<Record<string, EnvironmentSettings>>;

interface ReadOptions {
  readonly warn: Warn;
  /** True if the user has named the file, so that a missing file causes a warning. */
  readonly isNamed?: boolean;
}

function readSections(file: string, reading: ReadOptions): Sections {
  const text = readOptional(file, reading) ?? "";
  try {
    return parseToml(text) as Sections;
  } catch (error) {
    throw usageError(`${file} is not valid TOML: ${(error as Error).message}`);
  }
}

function readOptional(path: string, { warn, isNamed }: ReadOptions): string | undefined {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    if (isNamed || existsSync(path)) {
      const { code } = error as NodeJS.ErrnoException;
      warn(`Cannot read "${path}" (${code}): the command ignores any address and token in it`);
    }
    return undefined;
  }
  try {
    return decodeText(bytes);
  } catch {
    // The settings that this command reads are ASCII, so invalid bytes elsewhere in the file do no
    // harm.
    return new TextDecoder().decode(bytes);
  }
}
