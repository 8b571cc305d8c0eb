import type { CredentialDependencies } from "./aws-host.ts";
import type { Credentials } from "./sign-request.ts";

interface Expiring {
  /** Milliseconds since the epoch. Absent if the source gives no expiry. */
  readonly expiresAtMs?: number | undefined;
}

/** Credentials with their expiry, as a source returns them. */
export interface IssuedCredentials extends Credentials, Expiring {}

/** Fetches credentials from one source. Rejects with `CredentialsError`. */
export type CredentialSource = () => Promise<IssuedCredentials>;

/** Supplies the credentials with which clients sign their requests. */
export interface CredentialProvider<Kept = Credentials> {
  /**
   * Returns the current credentials, and fetches new ones if needed.
   * @throws CredentialsError
   */
  get(): Promise<Kept>;
  /**
   * Discards credentials that a service has rejected as expired, so that the next `get` fetches new
   * ones.
   */
  forget(credentials: Kept): void;
}

/** Credentials could not be obtained. The message says why, and never contains a secret. */
export class CredentialsError extends Error {
  override readonly name = "CredentialsError";
  /** True if a service did not respond or was overloaded, so that a retry may help. */
  readonly isTemporary: boolean;

  constructor(message: string, isTemporary = false) {
    super(message);
    this.isTemporary = isTemporary;
  }
}

/** Renewal starts this long before expiry, or after half of the lifetime if that is later. */
const RENEWAL_MS = 5 * 60_000;
/** Credentials are not used this close to their expiry, since a request must arrive before it. */
const MARGIN_MS = 30_000;
/** Credentials without an expiry are reloaded after this time, since tools rewrite the files. */
const LOOKUP_MS = 5 * 60_000;
/** The minimum time between two fetches from a source. */
const PAUSE_MS = 1_000;
/** The delay before a failed renewal is retried, while the old credentials still work. */
const RETRY_MS = 15_000;

/** Caches the credentials of a source, and renews them in the background before they expire. */
export class CredentialCache<Kept extends object = Credentials>
  implements CredentialProvider<Kept>
{
  readonly #source: () => Promise<Kept & Expiring>;
  readonly #cloud: string;
  readonly #host: Pick<CredentialDependencies, "clock" | "logger">;
  #current: Kept | undefined;
  #renewAtMs = 0;
  #usableUntilMs = 0;
  /** The latest fetch from the source. Callers share its result, even a failure. */
  #loading: Promise<Kept> | undefined;
  #nextLoadAtMs = 0;

  constructor(
    source: () => Promise<Kept & Expiring>,
    host: Pick<CredentialDependencies, "clock" | "logger">,
    cloud = "AWS",
  ) {
    this.#cloud = cloud;
    this.#source = source;
    this.#host = host;
  }

  get(): Promise<Kept> {
    const nowMs = this.#host.clock.nowMs();
    const current = this.#current;
    if (current === undefined || nowMs >= this.#usableUntilMs) return this.#load();
    if (nowMs >= this.#renewAtMs) {
      this.#renewAtMs = nowMs + RETRY_MS;
      this.#load().catch((error: Error) => {
        const fields = { reason: error.message };
        const text = `Cannot renew the ${this.#cloud} credentials; using the old ones`;
        this.#host.logger.warn(text, fields);
      });
    }
    return Promise.resolve(current);
  }

  forget(credentials: Kept): void {
    if (credentials === this.#current) this.#current = undefined;
  }

  #load(): Promise<Kept> {
    const { clock } = this.#host;
    if (this.#loading !== undefined && clock.monotonicMs() < this.#nextLoadAtMs) {
      return this.#loading;
    }
    this.#nextLoadAtMs = Infinity;
    this.#loading = this.#fetch().finally(() => {
      this.#nextLoadAtMs = clock.monotonicMs() + PAUSE_MS;
    });
    return this.#loading;
  }

  async #fetch(): Promise<Kept> {
    const issued = await this.#source();
    const nowMs = this.#host.clock.nowMs();
    const { expiresAtMs = Infinity } = issued;
    const lifetimeMs = Math.max(0, expiresAtMs - nowMs);
    this.#current = issued;
    this.#usableUntilMs = expiresAtMs - Math.min(MARGIN_MS, lifetimeMs / 4);
    this.#renewAtMs =
      expiresAtMs === Infinity
        ? nowMs + LOOKUP_MS
        : expiresAtMs - Math.min(RENEWAL_MS, lifetimeMs / 2);
    return issued;
  }
}

/** Builds credentials from strings. Returns undefined unless both key id and secret are set. */
export function credentialsFromKeys(
  accessKeyId: string | undefined,
  secretAccessKey: string | undefined,
  sessionToken: string | undefined,
): Credentials | undefined {
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: sessionToken || undefined };
}

/**
 * Reads credentials by the field names that all services and programs use for them.
 * @param origin the name of the service or program, for error messages
 * @throws CredentialsError
 */
export function readIssuedCredentials(
  field: (name: string) => string | undefined,
  origin: string,
): IssuedCredentials {
  const token = field("SessionToken") ?? field("Token");
  const keys = credentialsFromKeys(field("AccessKeyId"), field("SecretAccessKey"), token);
  if (keys === undefined) {
    throw new CredentialsError(`${origin} answered without AccessKeyId and SecretAccessKey`);
  }
  const expiration = field("Expiration");
  if (!expiration) return keys;
  const expiresAtMs = Date.parse(expiration);
  if (!Number.isNaN(expiresAtMs)) return { ...keys, expiresAtMs };
  throw new CredentialsError(`${origin} answered with an Expiration that is not a date`);
}

/** Reads credentials from a JSON object. Errors do not quote the text, which may contain keys. */
export function parseCredentialsJson(text: string, origin: string): IssuedCredentials {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text.trim()));
  } catch {
    throw new CredentialsError(`${origin} did not answer with JSON`);
  }
  return readIssuedCredentials(
    (name) => (typeof fields[name] === "string" ? fields[name] : undefined),
    origin,
  );
}
