import { createHash } from "node:crypto";
import { type IncomingMessage, Agent as PlainAgent } from "node:http";
import { Agent as SecureAgent } from "node:https";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { ServerError } from "#core/errors/index";
import {
  type CredentialProvider,
  type Credentials,
  CredentialsError,
  encodePath,
  encodeQuery,
  signRequest,
  textOfElement,
} from "#platform/aws/index";
import { IncompleteAnswer, sendBounded } from "#platform/outbound/bounded-request";
import { proxyAgentOptions } from "#platform/outbound/index";
import { tooLarge } from "./object-store.ts";
import { type RequestRetryPolicy, retryPauseMs } from "./retry.ts";

/** Where a bucket is and who asks. */
export interface S3ClientOptions {
  /** Base URL of the service, without a path. */
  readonly endpoint: URL;
  /** The HTTP proxy that leads there; `undefined` for the direct way. */
  readonly proxy: URL | undefined;
  readonly bucket: string;
  readonly region: string;
  readonly credentials: CredentialProvider;
  readonly retryPolicy: RequestRetryPolicy;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly bodySha256?: string;
  /** Larger answers are refused. */
  readonly replyBytesMax: number;
  /** Statuses that are an answer and no error. */
  readonly expects: readonly number[];
  /** Whether a denial that may stand for a missing object is an answer too. */
  readonly takesDenial?: boolean;
}

export interface S3Reply {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  readonly body: Uint8Array;
}

/** Without it, S3 answers the same for a missing object as for a forbidden one. */
export const LIST_PERMISSION = "s3:ListBucket";

const CONNECTIONS_MAX = 16;
/** A connection on which nothing moves for so long is given up. */
const SILENCE_MS_MAX = 30_000;
const ERROR_BYTES_MAX = 64 * 1024;
const NO_BYTES = new Uint8Array(0);
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([408, 429, 500, 502, 503, 504]);
/** Codes with other statuses that time heals. */
const RETRYABLE_CODES: ReadonlySet<string> = new Set(["RequestTimeout", "SlowDown"]);

/**
 * Sends signed requests to one bucket, by path (`/bucket/key`), and repeats those that time may
 * heal: lost connections, overload, errors of the service.
 *
 * Every request is idempotent. One whose answer was lost is repeated too: a conditional write may
 * then find its own work, which its caller has to recognize.
 */
export class S3Client {
  readonly #options: S3ClientOptions;
  readonly #agent: PlainAgent;
  readonly #isSecure: boolean;
  readonly #waits = new Set<{ readonly call: ScheduledCall; readonly end: () => void }>();
  /** What the service's clock is ahead of this node's, as far as it has complained. */
  #aheadMs = 0;
  #isClosed = false;

  constructor(options: S3ClientOptions) {
    this.#options = options;
    this.#isSecure = options.endpoint.protocol === "https:";
    const limits = {
      keepAlive: true,
      maxSockets: CONNECTIONS_MAX,
      ...proxyAgentOptions(options.proxy),
    };
    this.#agent = this.#isSecure ? new SecureAgent(limits) : new PlainAgent(limits);
  }

  /**
   * Sends a request until it is answered by one of the statuses that it expects.
   *
   * @throws ServerError `OBJECT_STORE_UNAVAILABLE` after the last attempt, `OBJECT_STORE_REFUSED`
   */
  async send(request: S3Request): Promise<S3Reply> {
    const { retryPolicy, random, logger } = this.#options;
    const bodySha256 = request.bodySha256 ?? sha256(request.body ?? NO_BYTES);
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#attempt({ ...request, bodySha256 });
      if (!(outcome instanceof Failure)) return outcome;
      const isLast = attempt >= retryPolicy.attemptsMax || this.#isClosed;
      if (!outcome.isRetryable || isLast) throw this.#errorOf(request, outcome);
      logger.debug("A request to the object store is repeated", {
        key: request.key,
        attempt,
        reason: outcome.reason,
      });
      await this.#wait(retryPauseMs(retryPolicy, attempt, random));
    }
  }

  /** The error for a denial that was taken as an answer, with advice for people. */
  denialError(request: S3Request, reply: S3Reply, advice: string): ServerError {
    const { reason } = failureOf(request, reply, advice);
    return this.#errorOf(request, new Failure(reason, false));
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
    for (const { call, end } of this.#waits) {
      call.cancel();
      end();
    }
  }

  async #attempt(request: S3Request & { readonly bodySha256: string }): Promise<S3Reply | Failure> {
    if (this.#isClosed) return new Failure("the node is stopping", false);
    const provider = this.#options.credentials;
    let credentials: Credentials;
    let reply: S3Reply;
    try {
      credentials = await provider.get();
      if (this.#isClosed) return new Failure("the node is stopping", false);
      reply = await this.#exchange(request, credentials);
    } catch (error) {
      if (error instanceof CredentialsError) return new Failure(error.message, error.isTemporary);
      if (error instanceof TooLargeError) throw tooLarge(request.key, request.replyBytesMax);
      return new Failure((error as Error).message, true);
    }
    if (request.expects.includes(reply.status)) return reply;
    if (request.takesDenial === true && isUnclearDenial(reply)) return reply;
    const code = textOfElement(Buffer.from(reply.body).toString("utf8"), "Code");
    if (code === "ExpiredToken") provider.forget(credentials);
    return this.#followClock(reply) ?? failureOf(request, reply);
  }

  /**
   * Signatures count for a quarter of an hour. A node whose clock is further off goes by that of
   * the service: a backup is needed most where things are not in order.
   */
  #followClock({ headers, body }: S3Reply): Failure | undefined {
    const code = textOfElement(Buffer.from(body).toString("utf8"), "Code");
    const timeMs = Date.parse(headers.date ?? "");
    if (code !== "RequestTimeTooSkewed" || Number.isNaN(timeMs)) return undefined;
    const { clock, logger } = this.#options;
    this.#aheadMs = timeMs - clock.nowMs();
    const seconds = Math.round(this.#aheadMs / 1_000);
    logger.warn("The clocks of this node and of the object store differ: set them", { seconds });
    return new Failure(`its clock is ${seconds} s ahead of this node's`, true);
  }

  #exchange(
    request: S3Request & { readonly bodySha256: string },
    credentials: Credentials,
  ): Promise<S3Reply> {
    const { endpoint, bucket, region, clock } = this.#options;
    const { method, query = {}, body = NO_BYTES, bodySha256 } = request;
    const path = encodePath(`/${bucket}${request.key === "" ? "" : `/${request.key}`}`);
    const unsigned = {
      method,
      path,
      query,
      headers: {
        host: endpoint.host,
        ...(method === "PUT" ? bodyHeaders(body, bodySha256) : {}),
        ...request.headers,
      },
      bodySha256,
    };
    const headers = signRequest(unsigned, {
      credentials,
      service: "s3",
      region,
      nowMs: clock.nowMs() + this.#aheadMs,
    });
    const search = encodeQuery(query);
    // Refusals come with an explanation, also those that are an answer, as 404 is.
    const isExpected = (status: number) => request.expects.includes(status) && status < 300;
    const bounded = {
      method,
      url: new URL(endpoint.origin),
      path: search === "" ? path : `${path}?${search}`,
      headers,
      body,
      timeoutMs: SILENCE_MS_MAX,
      timesSilenceOnly: true,
      answerBytesMax: (status: number) =>
        isExpected(status) ? request.replyBytesMax : ERROR_BYTES_MAX,
    };
    return sendBounded(bounded, this.#agent).catch((error: unknown) => {
      if (!(error instanceof IncompleteAnswer && error.isTooLarge)) throw error;
      if (isExpected(error.answer.status)) throw new TooLargeError(error.message);
      return error.answer;
    });
  }

  #wait(durationMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        this.#waits.delete(wait);
        resolve();
      };
      const wait = { call: this.#options.scheduler.after(durationMs, end), end };
      this.#waits.add(wait);
    });
  }

  #errorOf({ method, key }: S3Request, { reason, isRetryable }: Failure): ServerError {
    const { bucket, endpoint } = this.#options;
    const location = `s3://${bucket} at ${endpoint.host}`;
    const code = isRetryable ? "OBJECT_STORE_UNAVAILABLE" : "OBJECT_STORE_REFUSED";
    const action = key === "" ? "list the objects" : `${method} "${key}"`;
    return new ServerError(code, `Could not ${action} in ${location}: ${reason}`, {
      details: { location, key },
    });
  }
}

/** Why an attempt was in vain. */
class Failure {
  readonly reason: string;
  readonly isRetryable: boolean;

  constructor(reason: string, isRetryable: boolean) {
    this.reason = reason;
    this.isRetryable = isRetryable;
  }
}

class TooLargeError extends Error {}

/** Buckets with object lock refuse objects without a checksum; the signature does not count. */
function bodyHeaders(body: Uint8Array, sha256Hex: string): Readonly<Record<string, string>> {
  return {
    "content-length": `${body.length}`,
    "x-amz-checksum-sha256": Buffer.from(sha256Hex, "hex").toString("base64"),
  };
}

function failureOf(request: S3Request, { status, headers, body }: S3Reply, advice = ""): Failure {
  const text = Buffer.from(body).toString("utf8");
  const code = textOfElement(text, "Code") ?? "";
  const message = textOfElement(text, "Message") ?? "";
  const region = headers["x-amz-bucket-region"];
  let ending = advice;
  if (status === 301 || code === "AuthorizationHeaderMalformed") {
    ending = `. The bucket is in another region${region === undefined ? "" : `, "${region}"`}`;
  } else if (advice === "" && isUnclearDenial({ status, headers, body })) {
    ending = `. This needs the permission ${permissionFor(request)}`;
  }
  const isRetryable = RETRYABLE_STATUSES.has(status) || RETRYABLE_CODES.has(code);
  const reason = `${status} ${code} ${message}`.trim();
  return new Failure(ending === "" ? reason : reason.replace(/\.$/, "") + ending, isRetryable);
}

function permissionFor({ method, key }: S3Request): string {
  if (key === "") return LIST_PERMISSION;
  return { GET: "s3:GetObject", PUT: "s3:PutObject", DELETE: "s3:DeleteObject" }[method];
}

/**
 * Whether a missing object may be the reason: S3 then names no permission, or the one to list. What
 * it says of keys for encryption concerns an object that exists.
 */
function isUnclearDenial({ status, body }: S3Reply): boolean {
  const text = Buffer.from(body).toString("utf8");
  const message = textOfElement(text, "Message") ?? "";
  const isUnclear = /^(access denied\.?)?$/i.test(message) || message.includes(LIST_PERMISSION);
  return status === 403 && textOfElement(text, "Code") === "AccessDenied" && isUnclear;
}

function sha256(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}
