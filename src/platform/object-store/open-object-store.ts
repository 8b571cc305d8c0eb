import type { Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { ServerError } from "#core/errors/index";
import {
  awsEndpointOf,
  type CredentialDependencies,
  type CredentialProvider,
  CredentialsError,
  findCredentials,
  findRegion,
} from "#platform/aws/index";
import { maskDestination, STORE_URL_FORMS } from "#platform/config/index";
import { findAzureAccess } from "./azure-access.ts";
import { AzureStore } from "./azure-store.ts";
import type { BucketOptions } from "./bucket-store.ts";
import { DirectoryStore } from "./directory-store.ts";
import { findGoogleAccess } from "./google-access.ts";
import { GoogleStore } from "./google-store.ts";
import type { ObjectStore } from "./object-store.ts";
import type { RequestRetryPolicy } from "./retry.ts";
import { S3Store } from "./s3-store.ts";

/** The configured destination and access settings of an object store. */
export interface ObjectStoreSettings {
  /**
   * The store's URL, in one of the forms of `STORE_URL_FORMS`. As in Restate, Google and Azure read
   * their other settings from the environment.
   */
  readonly destination: string;
  /** The configuration section that errors name. The default is `worker.snapshots`. */
  readonly section?: string;
  readonly retryPolicy: RequestRetryPolicy;
  readonly region: string | undefined;
  readonly accessKeyId: string | undefined;
  readonly secretAccessKey: string | undefined;
  readonly sessionToken: string | undefined;
  readonly profile: string | undefined;
  readonly endpointUrl: string | undefined;
  /** Whether the endpoint may be reached without encryption. */
  readonly isHttpAllowed: boolean;
  /** The server-side encryption that each write requests from S3. */
  readonly encryption?: "AES256" | "aws:kms" | "aws:kms:dsse" | undefined;
  readonly kmsKeyId?: string | undefined;
  /** If true, nothing is written to the store, not even to probe permissions. */
  readonly isReadOnly: boolean;
}

/** The dependencies for opening an object store. */
export interface ObjectStoreDependencies extends CredentialDependencies {
  readonly scheduler: Scheduler;
  readonly random: Random;
}

type CommonBucketOptions = Omit<BucketOptions, "endpoint">;

const DEFAULT_REGION = "us-east-1";
const SNAPSHOTS = "worker.snapshots";

/**
 * Opens the store that the settings name, without sending any request yet.
 * @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT`
 */
export function openObjectStore(
  settings: ObjectStoreSettings,
  host: ObjectStoreDependencies,
): ObjectStore {
  const url = URL.parse(settings.destination);
  if (url?.protocol === "file:") return new DirectoryStore(folderOf(url, settings));
  try {
    const store = url?.hostname ? openBucket(url, settings, host) : undefined;
    if (store !== undefined) return store;
  } catch (cause) {
    if (!(cause instanceof CredentialsError)) throw cause;
    const details = { location: maskDestination(settings.destination), key: "" };
    throw new ServerError("OBJECT_STORE_REFUSED", cause.message, { details });
  }
  throw unusable(keyOf(settings, "destination"), STORE_URL_FORMS);
}

/**
 * Opens an S3, Google or Azure store. Returns undefined for a URL of another scheme.
 * @throws CredentialsError, ServerError
 */
function openBucket(
  url: URL,
  settings: ObjectStoreSettings,
  host: ObjectStoreDependencies,
): ObjectStore | undefined {
  const { environment, clock, scheduler, random, logger } = host;
  const common: CommonBucketOptions = {
    environment,
    clock,
    scheduler,
    random,
    logger,
    retryPolicy: settings.retryPolicy,
    root: `${url.protocol}//${url.hostname}`,
    bucket: url.hostname,
    prefix: pathOf(url, settings).replace(/^\/+|\/+$/g, ""),
  };
  if (url.protocol === "s3:") return openS3(common, settings, host);
  if (url.protocol !== "gs:" && url.protocol !== "az:") return undefined;
  if (url.search + url.hash !== "") {
    const advice = url.protocol === "az:" ? ". A SAS token belongs in AZURE_STORAGE_SAS_TOKEN" : "";
    throw unusable(keyOf(settings, "destination"), `a URL without "?" and "#"${advice}`);
  }
  if (url.protocol === "gs:") return new GoogleStore({ ...common, ...findGoogleAccess(host) });
  // A host without dots is a container name, as in `az://container/prefix`.
  if (url.username === "" && !url.host.includes(".")) {
    return new AzureStore({ ...common, ...findAzureAccess(host) });
  }
  // Accept only Azure's hosts, so that a destination cannot direct the node's token to another
  // host.
  const account = /^([a-z\d]+)\.(?:blob|dfs)\.core\.windows\.net$/.exec(url.host)?.[1];
  if (account === undefined || url.username === "" || url.password !== "") {
    const expected = "az://container/prefix or az://container@account.blob.core.windows.net/prefix";
    throw unusable(keyOf(settings, "destination"), expected);
  }
  const container = { root: `az://${url.username}@${url.host}`, bucket: url.username };
  return new AzureStore({ ...common, ...container, ...findAzureAccess(host, account) });
}

/** Decodes the URL's path. A percent sign that does not begin an escape is taken literally. */
function pathOf({ pathname }: URL, settings: ObjectStoreSettings): string {
  try {
    return decodeURIComponent(pathname.replace(/%(?![\da-f]{2})/gi, "%25"));
  } catch {
    throw unusable(keyOf(settings, "destination"), "a URL with %25 for each percent sign");
  }
}

function folderOf(url: URL, settings: ObjectStoreSettings): string {
  const path = pathOf(url, settings).replace(/\/+$/, "");
  if (url.hostname === "" && path !== "") return path;
  throw unusable(keyOf(settings, "destination"), "file:// with an absolute path");
}

function openS3(
  common: CommonBucketOptions,
  settings: ObjectStoreSettings,
  host: ObjectStoreDependencies,
): ObjectStore {
  const region = settings.region || findRegion(settings.profile, host) || DEFAULT_REGION;
  const credentials = credentialsOf({ ...settings, region }, host);
  const endpoint = URL.parse(settings.endpointUrl || awsEndpointOf("s3", region, host.environment));
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol) || endpoint.pathname !== "/") {
    throw unusable(keyOf(settings, "aws-endpoint-url"), "a URL without a path");
  }
  if (endpoint.protocol === "http:" && !settings.isHttpAllowed) {
    throw notEncrypted(endpoint, keyOf(settings, "aws-allow-http"));
  }
  const { isReadOnly, section = SNAPSHOTS } = settings;
  const encryptionHeaders = encryptionHeadersOf(settings);
  const access = { endpoint, region, credentials, section };
  return new S3Store({ ...common, ...access, isReadOnly, encryptionHeaders });
}

function encryptionHeadersOf(settings: ObjectStoreSettings): Record<string, string> {
  const { kmsKeyId, encryption = kmsKeyId ? "aws:kms" : undefined } = settings;
  if (encryption === undefined) return {};
  const name = "x-amz-server-side-encryption";
  if (!kmsKeyId) return { [name]: encryption };
  if (encryption !== "AES256") return { [name]: encryption, [`${name}-aws-kms-key-id`]: kmsKeyId };
  const field = keyOf(settings, "aws-server-side-encryption");
  throw unusable(field, "aws:kms or aws:kms:dsse when aws-sse-kms-key-id is set");
}

function credentialsOf(
  settings: ObjectStoreSettings & { readonly region: string },
  host: CredentialDependencies,
): CredentialProvider {
  try {
    return findCredentials(settings, host);
  } catch (cause) {
    if (!(cause instanceof CredentialsError)) throw cause;
    throw new CredentialsError(
      `${cause.message}. The object store also takes ${keyOf(settings, "aws-access-key-id")} ` +
        `and ${keyOf(settings, "aws-secret-access-key")}`,
    );
  }
}

function keyOf({ section = SNAPSHOTS }: ObjectStoreSettings, key: string): string {
  return `${section}.${key}`;
}

/**
 * Builds the error for a store endpoint without TLS. It names both the setting that allows HTTP and
 * the matching environment variable, since a CLI command may run without a configuration file.
 */
function notEncrypted({ origin }: URL, field: string): ServerError {
  const variable = `STET_${field.toUpperCase().replaceAll(".", "__").replaceAll("-", "_")}`;
  return new ServerError(
    "INVALID_ARGUMENT",
    `The connection to the store at ${origin} is not encrypted. Use https, or allow it with ` +
      `${field} = true or ${variable}=true`,
    { details: { field, expected: "true" } },
  );
}

function unusable(field: string, expected: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", `Cannot use "${field}": it is ${expected}`, {
    details: { field, expected },
  });
}
