/** Opens an object store with the credentials that the configuration has for it. */
import { readTextFile } from "#platform/aws/index";
import type { StetConfiguration } from "#platform/config/index";
import type { ObjectStore } from "./object-store.ts";
import {
  type ObjectStoreDependencies,
  type ObjectStoreSettings,
  openObjectStore,
} from "./open-object-store.ts";

export interface ConfiguredStoreDependencies extends Omit<ObjectStoreDependencies, "readFile"> {
  readonly configuration: StetConfiguration;
  /** The node's environment, in which a simulation can replace the function that opens stores. */
  readonly world: { readonly openObjectStore?: (destination: string) => ObjectStore };
}

export interface StoreTarget {
  readonly destination: string;
  readonly isReadOnly: boolean;
  /** The configuration section that holds the store's access settings. */
  readonly section: "snapshots" | "backup";
}

export function storeSettingsOf(
  configuration: StetConfiguration,
  { destination, isReadOnly, section }: StoreTarget,
): ObjectStoreSettings {
  const bucket = configuration[section];
  return {
    destination,
    isReadOnly,
    section: section === "backup" ? section : "worker.snapshots",
    retryPolicy: configuration.snapshots.objectStoreRetry,
    region: bucket.awsRegion,
    accessKeyId: bucket.awsAccessKeyId,
    secretAccessKey: bucket.awsSecretAccessKey?.reveal(),
    sessionToken: bucket.awsSessionToken?.reveal(),
    profile: bucket.awsProfile,
    endpointUrl: bucket.awsEndpointUrl,
    isHttpAllowed: bucket.awsAllowHttp,
    encryption: bucket.awsEncryption,
    kmsKeyId: bucket.awsKmsKeyId,
  };
}

/**
 * Opens the store at a destination, with the access settings of the target's configuration section.
 * @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT`
 */
export function openConfiguredStore(
  host: ConfiguredStoreDependencies,
  target: StoreTarget,
): ObjectStore {
  const { openObjectStore: openOther } = host.world;
  if (openOther !== undefined) return openOther(target.destination);
  const settings = storeSettingsOf(host.configuration, target);
  return openObjectStore(settings, { ...host, readFile: readTextFile });
}
