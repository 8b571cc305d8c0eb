import type { Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { ServerError } from "#core/errors/index";
import {
  type AwsHost,
  type CredentialProvider,
  CredentialsError,
  endpointOf,
  findCredentials,
  findRegion,
} from "#platform/aws/index";
import { ProxyRules, proxySettingsOf, trustSystemCertificates } from "#platform/outbound/index";
import { DirectoryStore } from "./directory-store.ts";
import type { ObjectStore } from "./object-store.ts";
import type { RequestRetryPolicy } from "./retry.ts";
import { S3Store } from "./s3-store.ts";

/** Where objects are kept, as configured. */
export interface ObjectStoreSettings {
  /** `s3://bucket/prefix` or `file:///absolute/path`. */
  readonly destination: string;
  /** Section of the configuration that errors name; by default, that of snapshots. */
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
  /** Nothing is written there, not even to try what is allowed. */
  readonly isReadOnly: boolean;
}

/** What opening a store takes from the process. */
export interface ObjectStoreHost extends AwsHost {
  readonly scheduler: Scheduler;
  readonly random: Random;
}

const DEFAULT_REGION = "us-east-1";
const HTTP_PORT = 80;
const HTTPS_PORT = 443;

/**
 * Opens the store that the settings name; nothing is asked of it yet.
 *
 * @throws ServerError `OBJECT_STORE_REFUSED`, `INVALID_ARGUMENT`
 */
export function openObjectStore(settings: ObjectStoreSettings, host: ObjectStoreHost): ObjectStore {
  const url = URL.parse(settings.destination);
  if (url?.protocol === "file:") return new DirectoryStore(folderOf(url, settings));
  if (url?.protocol === "s3:" && url.hostname !== "") return openBucket(url, settings, host);
  throw unusable(keyOf(settings, "destination"), "s3://bucket/prefix or file:///path");
}

/** A percent sign that begins no escape stands for itself. */
function pathOf({ pathname }: URL): string {
  return decodeURIComponent(pathname.replace(/%(?![\da-f]{2})/gi, "%25"));
}

function folderOf(url: URL, settings: ObjectStoreSettings): string {
  const path = pathOf(url).replace(/\/+$/, "");
  if (url.hostname === "" && path !== "") return path;
  throw unusable(keyOf(settings, "destination"), "file:// with an absolute path");
}

function openBucket(url: URL, settings: ObjectStoreSettings, host: ObjectStoreHost): ObjectStore {
  const { environment } = host;
  const region = settings.region || findRegion(settings.profile, host) || DEFAULT_REGION;
  const credentials = credentialsOf({ ...settings, region }, host);
  const endpoint = URL.parse(settings.endpointUrl || endpointOf("s3", region, environment));
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol) || endpoint.pathname !== "/") {
    throw unusable(keyOf(settings, "aws-endpoint-url"), "a URL without a path");
  }
  if (endpoint.protocol === "http:" && !settings.isHttpAllowed) {
    throw notEncrypted(endpoint, keyOf(settings, "aws-allow-http"));
  }
  const secure = endpoint.protocol === "https:";
  const port = Number(endpoint.port) || (secure ? HTTPS_PORT : HTTP_PORT);
  const rules = new ProxyRules(proxySettingsOf(environment));
  const proxy = rules.proxyFor({ secure, host: endpoint.hostname, port });
  if (secure || proxy?.protocol === "https:") trustSystemCertificates(environment);
  const { clock, scheduler, random, logger } = host;
  return new S3Store({
    endpoint,
    proxy,
    bucket: url.hostname,
    prefix: pathOf(url).replace(/^\/+|\/+$/g, ""),
    isReadOnly: settings.isReadOnly,
    region,
    credentials,
    retryPolicy: settings.retryPolicy,
    clock,
    scheduler,
    random,
    logger,
  });
}

function credentialsOf(
  settings: ObjectStoreSettings & { readonly region: string },
  host: AwsHost,
): CredentialProvider {
  try {
    return findCredentials(settings, host);
  } catch (cause) {
    if (!(cause instanceof CredentialsError)) throw cause;
    const message =
      `${cause.message}. The object store also takes ${keyOf(settings, "aws-access-key-id")} ` +
      `and ${keyOf(settings, "aws-secret-access-key")}`;
    const details = { location: settings.destination, key: "" };
    throw new ServerError("OBJECT_STORE_REFUSED", message, { details });
  }
}

function keyOf({ section = "worker.snapshots" }: ObjectStoreSettings, key: string): string {
  return `${section}.${key}`;
}

/** The endpoint may be from a variable of the AWS tools, and a command may have no file. */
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
