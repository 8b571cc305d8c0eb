import type { Agent } from "node:http";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { ServerError } from "#core/errors/index";
import { type AwsHost, CredentialsError } from "#platform/aws/index";
import {
  type Answer,
  agentFor,
  IncompleteAnswer,
  sendBounded,
} from "#platform/outbound/bounded-request";
import { ProxyRules, proxySettingsOf, trustSystemCertificates } from "#platform/outbound/index";
import { tooLarge } from "./object-store.ts";
import { type RequestRetryPolicy, retryPauseMs } from "./retry.ts";

/** Where a bucket is, and what requests to it take from the process. */
export interface StoreClientOptions {
  /** Base URL of the service. */
  readonly endpoint: URL;
  /** Names the bucket in errors, such as `s3://bucket`. */
  readonly root: string;
  readonly retryPolicy: RequestRetryPolicy;
  /** Has the variables for proxies and trusted certificates. */
  readonly environment: AwsHost["environment"];
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly logger: Logger;
}

export interface StoreRequest {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Empty for a listing. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Larger answers are refused; by default, all but small ones. */
  readonly replyBytesMax?: number;
  /** Whether a reply that is no success is an answer all the same, as for a missing object. */
  accepts?(reply: StoreReply): boolean;
}

export type StoreReply = Answer;

/** Why an attempt was in vain. */
export interface Failure {
  readonly reason: string;
  readonly isRetryable: boolean;
  /** The service has refused the time of the signature. */
  readonly isSkewed?: boolean;
  /** The service has refused credentials that are now forgotten: new ones get one attempt. */
  readonly isStale?: boolean;
}

/** One attempt of a request, in the words of a service and with credentials. */
export interface Attempt {
  /** Encoded, and with the query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Reads a reply that is no answer. */
  explain(reply: StoreReply): Failure;
}

/**
 * What differs between services.
 *
 * @param nowMs tells the time of the service, for signatures
 * @throws CredentialsError
 */
export type Protocol = (request: StoreRequest, nowMs: () => number) => Promise<Attempt>;

/** Statuses that time heals, at every service. */
export const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([408, 429, 500, 502, 503, 504]);

const CONNECTIONS_MAX = 16;
/** A connection on which nothing moves for so long is given up. */
const SILENCE_MS_MAX = 30_000;
const SMALL_REPLY_BYTES_MAX = 64 * 1024;
const STOPPING: Failure = { reason: "the node is stopping", isRetryable: false };

/**
 * Sends requests to one bucket, and repeats those that time may heal: lost connections, overload,
 * errors of the service. It follows no redirects.
 *
 * Every request is idempotent. One whose answer was lost is repeated too: a conditional write may
 * then find its own work, which its caller has to recognize.
 */
export class StoreClient {
  readonly #options: StoreClientOptions;
  readonly #protocol: Protocol;
  readonly #agent: Agent;
  readonly #waits = new Set<{ readonly call: ScheduledCall; readonly end: () => void }>();
  /** What the service's clock is ahead of this node's, as far as it has complained. */
  #aheadMs = 0;
  #isClosed = false;

  constructor(options: StoreClientOptions, protocol: Protocol) {
    this.#options = options;
    this.#protocol = protocol;
    const { endpoint, environment } = options;
    const proxies = new ProxyRules(proxySettingsOf(environment));
    const way = { proxies, trustSystem: () => trustSystemCertificates(environment) };
    this.#agent = agentFor(endpoint, way, { keepAlive: true, maxSockets: CONNECTIONS_MAX });
  }

  /**
   * Sends a request until it succeeds, or gets a reply that it accepts.
   *
   * @throws ServerError `OBJECT_STORE_UNAVAILABLE` after the last attempt, `OBJECT_STORE_REFUSED`
   */
  async send(request: StoreRequest): Promise<StoreReply> {
    const { retryPolicy, random, logger } = this.#options;
    let hasRenewed = false;
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#attempt(request);
      if ("status" in outcome) return outcome;
      const isLast = attempt >= retryPolicy.attemptsMax || this.#isClosed;
      const renews: boolean = outcome.isStale === true && !hasRenewed;
      hasRenewed ||= renews;
      if (!(outcome.isRetryable || renews) || isLast) throw this.errorOf(request, outcome);
      logger.debug("A request to the object store is repeated", {
        key: request.key,
        attempt,
        reason: outcome.reason,
      });
      await this.#wait(retryPauseMs(retryPolicy, attempt, random));
    }
  }

  errorOf({ method, key }: StoreRequest, { reason, isRetryable }: Failure): ServerError {
    const { root, endpoint } = this.#options;
    const location = `${root} at ${endpoint.host}`;
    const code = isRetryable ? "OBJECT_STORE_UNAVAILABLE" : "OBJECT_STORE_REFUSED";
    const action = key === "" ? "list the objects" : `${method} "${key}"`;
    return new ServerError(code, `Could not ${action} in ${location}: ${reason}`, {
      details: { location, key },
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
    for (const { call, end } of this.#waits) {
      call.cancel();
      end();
    }
  }

  async #attempt(request: StoreRequest): Promise<StoreReply | Failure> {
    if (this.#isClosed) return STOPPING;
    let attempt: Attempt;
    let reply: StoreReply;
    try {
      attempt = await this.#protocol(request, () => this.#options.clock.nowMs() + this.#aheadMs);
      if (this.#isClosed) return STOPPING;
      reply = await this.#exchange(request, attempt);
    } catch (error) {
      if (error instanceof ServerError) throw error;
      const { message, code = "" } = error as NodeJS.ErrnoException;
      const isRetryable = !(error instanceof CredentialsError) || error.isTemporary;
      return { reason: message || code, isRetryable };
    }
    if (isSuccess(reply) || request.accepts?.(reply) === true) return reply;
    const failure = attempt.explain(reply);
    return (failure.isSkewed === true ? this.#followClock(reply) : undefined) ?? failure;
  }

  /**
   * Signatures count for a quarter of an hour. A node whose clock is further off goes by that of
   * the service: a backup is needed most where things are not in order.
   */
  #followClock({ headers }: StoreReply): Failure | undefined {
    const timeMs = Date.parse(headers.date ?? "");
    if (Number.isNaN(timeMs)) return undefined;
    const { clock, logger } = this.#options;
    this.#aheadMs = timeMs - clock.nowMs();
    const seconds = Math.round(this.#aheadMs / 1_000);
    logger.warn("The clocks of this node and of the object store differ: set them", { seconds });
    return { reason: `its clock is ${seconds} s ahead of this node's`, isRetryable: true };
  }

  async #exchange(request: StoreRequest, { path, headers }: Attempt): Promise<StoreReply> {
    const { method, key, body, replyBytesMax = SMALL_REPLY_BYTES_MAX } = request;
    const url = new URL(this.#options.endpoint.origin);
    // Refusals come with an explanation, also those that are an answer, as 404 is.
    const answerBytesMax = (status: number) =>
      isSuccess({ status }) ? replyBytesMax : SMALL_REPLY_BYTES_MAX;
    const bounds = { timeoutMs: SILENCE_MS_MAX, timesSilenceOnly: true, answerBytesMax };
    try {
      return await sendBounded({ method, url, path, headers, body, ...bounds }, this.#agent);
    } catch (error) {
      if (!(error instanceof IncompleteAnswer && error.isTooLarge)) throw error;
      if (isSuccess(error.answer)) throw tooLarge(key, replyBytesMax);
      return error.answer;
    }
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
}

export function isSuccess({ status }: Pick<StoreReply, "status">): boolean {
  return status >= 200 && status < 300;
}

export function textOf({ body }: StoreReply): string {
  return new TextDecoder().decode(body);
}

/** What a service has said, on one line, and what to do about it. */
export function reasonOf(said: string, advice: string | undefined): string {
  const line = said.replace(/\s+/g, " ").trim().slice(0, 1_000);
  return advice === undefined ? line : `${line.replace(/\.$/, "")}. ${advice}`;
}
