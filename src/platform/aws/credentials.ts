import type { AwsHost } from "./aws-host.ts";
import type { Credentials } from "./sign-request.ts";

interface Expiring {
  /** Milliseconds since the epoch; absent if the source names no end. */
  readonly expiresAtMs?: number | undefined;
}

/** Credentials as their source gives them. */
export interface IssuedCredentials extends Credentials, Expiring {}

/** Asks one source for credentials; rejects with `CredentialsError`. */
export type CredentialSource = () => Promise<IssuedCredentials>;

/** What clients sign their requests with. */
export interface CredentialProvider<Kept = Credentials> {
  /** @throws CredentialsError */
  get(): Promise<Kept>;
  /** A service has said that these have expired: the next `get` asks for others. */
  forget(credentials: Kept): void;
}

/** There are no credentials; the message says why, and never contains a secret. */
export class CredentialsError extends Error {
  override readonly name = "CredentialsError";
  /** A service did not answer, or was overloaded: a retry may help. */
  readonly isTemporary: boolean;

  constructor(message: string, isTemporary = false) {
    super(message);
    this.isTemporary = isTemporary;
  }
}

/** Renewal starts this long before the end, or after half of a shorter lifetime. */
const RENEWAL_MS = 5 * 60_000;
/** A request has to arrive before the end of its credentials. */
const MARGIN_MS = 30_000;
/** Credentials without an end are looked up again after this time, since tools rewrite files. */
const LOOKUP_MS = 5 * 60_000;
/** Least time between two questions to a source. */
const PAUSE_MS = 1_000;
/** The same after a failed renewal, while the old credentials still work. */
const RETRY_MS = 15_000;

/** Keeps the credentials of a source, and renews them in the background before they expire. */
export class CredentialCache<Kept extends object = Credentials>
  implements CredentialProvider<Kept>
{
  readonly #source: () => Promise<Kept & Expiring>;
  readonly #cloud: string;
  readonly #host: Pick<AwsHost, "clock" | "logger">;
  #current: Kept | undefined;
  #renewAtMs = 0;
  #usableUntilMs = 0;
  /** The latest question to the source. Callers share its answer, also a failure. */
  #loading: Promise<Kept> | undefined;
  #nextLoadAtMs = 0;

  constructor(
    source: () => Promise<Kept & Expiring>,
    host: Pick<AwsHost, "clock" | "logger">,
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
    this.#loading = this.#ask().finally(() => {
      this.#nextLoadAtMs = clock.monotonicMs() + PAUSE_MS;
    });
    return this.#loading;
  }

  async #ask(): Promise<Kept> {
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

/** Keys that are given as text; `undefined` unless both are. */
export function keyPair(
  accessKeyId: string | undefined,
  secretAccessKey: string | undefined,
  sessionToken: string | undefined,
): Credentials | undefined {
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: sessionToken || undefined };
}

/**
 * Reads credentials by the field names that all services and programs use for them.
 *
 * @param origin who has answered, for the error
 * @throws CredentialsError
 */
export function readIssued(
  field: (name: string) => string | undefined,
  origin: string,
): IssuedCredentials {
  const token = field("SessionToken") ?? field("Token");
  const keys = keyPair(field("AccessKeyId"), field("SecretAccessKey"), token);
  if (keys === undefined) {
    throw new CredentialsError(`${origin} answered without AccessKeyId and SecretAccessKey`);
  }
  const expiration = field("Expiration");
  if (!expiration) return keys;
  const expiresAtMs = Date.parse(expiration);
  if (!Number.isNaN(expiresAtMs)) return { ...keys, expiresAtMs };
  throw new CredentialsError(`${origin} answered with an Expiration that is not a date`);
}

/** The same from a JSON object. The error does not quote the text, which may contain keys. */
export function readIssuedJson(text: string, origin: string): IssuedCredentials {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(text.trim()));
  } catch {
    throw new CredentialsError(`${origin} did not answer with JSON`);
  }
  return readIssued(
    (name) => (typeof fields[name] === "string" ? fields[name] : undefined),
    origin,
  );
}
