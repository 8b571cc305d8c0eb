/**
 * Reads backups from their object store, without a cluster. This module is slow to load, so
 * commands import it on demand.
 */
import { existsSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import { pathToFileURL } from "node:url";
import { systemScheduler } from "#async/timers";
import {
  type ChosenRestorePoint,
  chooseRestorePoint,
  decodeReadableKeyFields,
  ENCRYPTION_KEYS_DOCUMENT,
  type RestorePoint,
  readKeysFile,
} from "#backup/backups/index";
import type { Logger } from "#base/logger";
import { maskAddress } from "#base/secret";
import { systemClock, systemRandom } from "#cluster";
import type { BackupStatus, RestoredBackup } from "#core/api-types/backups";
import { ServerError } from "#core/errors/index";
import type { LoadedConfiguration } from "#platform/config/index";
import { openConfiguredStore } from "#platform/object-store/configured-store";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { CommandRun } from "../command.ts";
import { OperatorError, usageError } from "../operator/operator-error.ts";
import type { BackupSourceOptions, RestorePointOptions } from "./backup-options.ts";
import { callBackupService } from "./call-backup-service.ts";
import { currentTimeAndZone, parsePointInTime, withLocalTimes } from "./point-in-time.ts";
import type { NodeConfigOverrides } from "./restored-settings.ts";

export { listBackups, verifyRestorePoint } from "#backup/backups/index";

/**
 * Matches the node's TLS settings, which backup commands ignore. Reading an object store does not
 * need them, and their environment variables may be set for the CLI's own certificate.
 */
const TLS_KEYS = /^(tls\.|join-token$|admin\.certificate-roles)/;

/**
 * Loads the configuration from the file and the environment, as a node with these settings would.
 */
export async function readConfiguration(
  { options, environment }: CommandRun<BackupSourceOptions>,
  settings: Partial<NodeConfigOverrides> = { omits: (key) => TLS_KEYS.test(key) },
): Promise<LoadedConfiguration> {
  const { ConfigurationError, loadConfiguration } = await import("#platform/config/index");
  try {
    return loadConfiguration({
      ...settings,
      configFile: options.configFile,
      environment: environment.variables,
      hostName: hostname(),
      hasFile: existsSync,
      readFile: (path) => readFileSync(path),
    });
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    throw new OperatorError("USAGE", error.problems.join("\n"), { exitCode: 2, advice: "" });
  }
}

/**
 * Returns the location of the backups from flags or the configuration, or undefined if the cluster
 * must be queried for it.
 */
export async function findBackupLocation(
  run: CommandRun<BackupSourceOptions>,
): Promise<string | undefined> {
  const { from, admin, address, environment } = run.options;
  if (from !== undefined) return urlOf(from);
  if ((admin ?? address ?? environment) !== undefined) return undefined;
  const { backup, snapshots } = (await readConfiguration(run)).configuration;
  const location = backup.destination ?? snapshots.restoreFrom;
  if (location !== undefined || run.options.configFile === undefined) return location;
  throw usageError(
    `"${run.options.configFile}" has no backup.destination: say with --from where the backups are`,
  );
}

function urlOf(location: string): string {
  if (/^((s3|gs|az):\/\/[^/]|file:\/\/\/.)/.test(location)) return location;
  if (location !== "" && !/^\w+:\//.test(location)) return pathToFileURL(location).href;
  throw usageError(
    `"${maskAddress(location)}" is not a backup location: expected s3://bucket/prefix, ` +
      "gs://bucket/prefix, az://container/prefix, or a folder",
  );
}

/**
 * Opens a backup location read-only, with the credentials from the configuration or the
 * environment.
 */
export async function withBackupStore<T>(
  run: CommandRun<BackupSourceOptions>,
  location: string,
  use: (root: ObjectStore) => Promise<T>,
): Promise<T> {
  const { configuration } = await readConfiguration(run);
  const { variables, mayAskInstance = false } = run.environment;
  const silent = () => undefined;
  const warn = (message: string) => run.note(message);
  const logger: Logger = { debug: silent, info: silent, warn, error: warn, child: () => logger };
  const system = { clock: systemClock, scheduler: systemScheduler, random: systemRandom };
  const root = openConfiguredStore(
    { ...system, configuration, environment: variables, mayAskInstance, logger, world: {} },
    { destination: location, isReadOnly: true, section: "backup" },
  );
  try {
    return await use(root);
  } catch (error) {
    throw rewordForCommand(error);
  } finally {
    root.close();
  }
}

/**
 * Rewords a server error for the command line, with times in the operator's zone and advice that
 * does not assume a node.
 */
function rewordForCommand(error: unknown): unknown {
  if (!(error instanceof ServerError)) return error;
  const message = withLocalTimes(error.message, currentTimeAndZone());
  const isOfStore = error.code.startsWith("OBJECT_STORE_");
  const advice = "Check the location, the network to it, and the credentials";
  return new OperatorError(error.code, message, { cause: error, ...(isOfStore && { advice }) });
}

/** Finds the backup and the point in time that the arguments select, and passes them to `use`. */
export async function withRestorePoint<T>(
  run: CommandRun<RestorePointOptions>,
  use: (origin: RestoredBackup, point: ChosenRestorePoint) => Promise<T>,
): Promise<T> {
  const [name] = run.parameters;
  const { at } = run.options;
  const atMs = at === undefined ? undefined : parsePointInTime(at, currentTimeAndZone());
  const given = await findBackupLocation(run);
  const status =
    given === undefined ? await queryClusterBackups<BackupStatus>(run, "status") : undefined;
  const { destination: location = given ?? status?.location ?? "", heir } = status?.inherited ?? {};
  return await withBackupStore(run, location, async (root) => {
    const point = await chooseRestorePoint(root, { name, atMs, heir });
    const { store, manifest, timeMs } = point;
    const time = new Date(timeMs).toISOString();
    for (const { text } of point.damage) {
      run.terminal.note(`Warning: ${withLocalTimes(text, currentTimeAndZone())}`);
    }
    return await use({ location: store.location, name: manifest.summary.name, time }, point);
  });
}

/**
 * Checks that the configured master key opens the keys of a backup.
 * @returns the ID of the required master key, if no master key is configured
 * @throws ServerError `BACKUP_KEY_MISMATCH`
 */
export async function checkBackupMasterKey(
  run: CommandRun<BackupSourceOptions>,
  { store }: RestorePoint,
): Promise<string | undefined> {
  const keys = (await readKeysFile(store)).documents.find(
    ({ name }) => name === ENCRYPTION_KEYS_DOCUMENT,
  );
  if (keys === undefined) return undefined;
  const { decodeKeyDocument, openMasterKeys } = await import("#security/encryption/index");
  const { encryption } = (await readConfiguration(run)).configuration;
  const { masterKey } = decodeReadableKeyFields(keys.contents);
  try {
    const masters = openMasterKeys(encryption);
    if (masters.length === 0) return masterKey;
    await decodeKeyDocument(keys.contents, masters);
    return undefined;
  } catch (error) {
    const text = `The backups in ${store.location} cannot be opened. ${(error as Error).message}`;
    throw new ServerError("BACKUP_KEY_MISMATCH", text.replace("this node has", "you have given"));
  }
}

/**
 * Fetches the backup status or list from the cluster. If the cluster is unreachable, the error
 * advises giving the location of the backups instead.
 */
export async function queryClusterBackups<T>(
  run: CommandRun,
  service: "status" | "list",
): Promise<T> {
  try {
    return await callBackupService<T>(run, service);
  } catch (error) {
    const { code, message } = error as OperatorError;
    if (code !== "UNREACHABLE") throw error;
    const advice = "Without a cluster, say where the backups are: --from PLACE, or --config-file";
    throw new OperatorError(code, message, { advice });
  }
}
