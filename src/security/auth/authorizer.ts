import { setTimeout as sleep } from "node:timers/promises";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import { OccasionalLog } from "#base/occasional-log";
import { isForAnyone, type Operation } from "#base/operation";
import { type ErrorCode, ServerError } from "#core/errors/index";
import { rightsFor } from "#security/permissions/grants";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import { describeLimits } from "#security/permissions/limits";
import { formatRate, type Rate } from "#security/permissions/rate";
import { mayUse, rolesFor } from "#security/permissions/roles";
import {
  type Authenticator,
  type Credentials,
  type Identity,
  NEVER_MS,
  type Proven,
} from "./identity.ts";
import { RequestRates } from "./request-rates.ts";

export interface AuthorizerOptions {
  /** False: everyone may do everything. */
  readonly isProtected: () => boolean;
  /** Asked in this order; the first that knows who asks decides. */
  readonly authenticators: readonly Authenticator[];
  readonly logger: Logger;
  readonly clock: Clock;
  /** Told of every request that is not let in. */
  readonly onRefused?: (refusal: Refusal) => void;
  /** Without it, no rate applies here. */
  readonly rates?: RateOptions | undefined;
}

/** How often each identity may ask at a port. */
export interface RateOptions {
  /** For those without a rate of their own; undefined: no limit. */
  readonly usual: Rate | undefined;
  /** Told of every request that is refused for its rate. */
  onLimited(): void;
}

/** A request that the authorizer has not let in. */
export interface Refusal {
  readonly operation: Operation;
  readonly credentials: Credentials;
  /** Undefined if they proved nothing. */
  readonly identity: Identity | undefined;
  readonly code: ErrorCode;
}

const ANYONE: Proven = { name: "anyone", proof: "open", roles: ["admin"], expiresAtMs: NEVER_MS };

/** Decides about every request of a port, before anything is done for it. */
export class Authorizer {
  readonly #options: AuthorizerOptions;
  /** Anyone can be refused, as often as they like. */
  readonly #refusals: OccasionalLog;
  readonly #rates: RequestRates;

  constructor(options: AuthorizerOptions) {
    this.#options = options;
    this.#refusals = new OccasionalLog(options.clock, options.logger);
    this.#rates = new RequestRates(options.clock);
  }

  /**
   * Lets a request in, and notes who changes something. The answer is a promise only if an
   * authenticator needs time: calls of handlers cannot wait for one each.
   *
   * @throws ServerError `UNAUTHENTICATED`, `ROLE_INSUFFICIENT`, `RATE_LIMITED`; also as a rejection
   */
  admit(operation: Operation, credentials: Credentials): Proven | Promise<Proven> {
    if (this.#isOpen(operation)) return ANYONE;
    const identity = this.#identify(operation, credentials);
    if (!(identity instanceof Promise)) return this.#letIn(operation, credentials, identity);
    return identity.then((known) => this.#letIn(operation, credentials, known));
  }

  /** Who asks, if they may use the operation. It refuses, counts and records nothing. */
  async peek(operation: Operation, credentials: Credentials): Promise<Identity | undefined> {
    if (this.#isOpen(operation)) return ANYONE;
    const found = Promise.resolve(this.#find(credentials, this.#options.authenticators));
    const known = await found.catch(() => undefined);
    const identity = known && withRights(known, operation);
    return identity && isAllowed(identity, operation) ? identity : undefined;
  }

  /** Passes on the records of a stream no faster than the rate of their sender allows. */
  pace<T>(records: AsyncGenerator<T>, identity: Identity, signal: AbortSignal): AsyncGenerator<T> {
    const rate = this.#rateOf(identity);
    if (rate === undefined) return records;
    const count = () => this.#count(identity, rate);
    return (async function* () {
      for await (const record of records) {
        for (let waitMs = count(); waitMs > 0; waitMs = count()) {
          await sleep(waitMs, undefined, { signal, ref: false });
        }
        yield record;
      }
    })();
  }

  /** Passes on an answer that may go on for days, as long as its token is valid. */
  async *watch(
    chunks: AsyncIterable<Uint8Array>,
    operation: Operation,
    credentials: Credentials,
  ): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      if (!this.#isOpen(operation)) await this.#identify(operation, credentials);
      yield chunk;
    }
  }

  /** For what an operation itself refuses to somebody whom the authorizer has let in. */
  tellRefusal(refusal: Refusal): void {
    this.#options.onRefused?.(refusal);
  }

  #isOpen(operation: Operation): boolean {
    return !this.#options.isProtected() || isForAnyone(operation);
  }

  #letIn(operation: Operation, credentials: Credentials, identity: Proven): Proven {
    const rate = this.#rateOf(identity);
    // Handlers that dial in send a request for each call that they are given.
    if (rate !== undefined && operation !== INGRESS_OPERATIONS.serve) {
      const waitMs = this.#count(identity, rate);
      const refusal = { operation, credentials, identity, code: "RATE_LIMITED" } as const;
      if (waitMs > 0) this.#refuseForNow(refusal, rate, waitMs);
    }
    if (operation.access === "change" && operation.port !== "ingress") {
      const facts = { operation: operation.name, token: identity.name };
      this.#options.logger.info("Changing something", facts);
    }
    return identity;
  }

  /** The socket has no limit: it is how operators get in when nothing else works. */
  #rateOf({ rate, proof }: Identity): Rate | undefined {
    const { rates } = this.#options;
    if (rates === undefined || proof === "socket" || proof === "open") return undefined;
    return rate ?? rates.usual;
  }

  /** A token that is created again with another rate starts anew. */
  #count({ proof, name }: Identity, rate: Rate): number {
    return this.#rates.waitMsOf(`${rate.count} ${rate.periodMs} ${proof} ${name}`, rate);
  }

  #refuseForNow(refusal: Refusal & { identity: Identity }, rate: Rate, waitMs: number): never {
    const { name } = refusal.identity;
    this.#options.onRefused?.(refusal);
    this.#options.rates?.onLimited();
    const facts = { token: name, rate: formatRate(rate) };
    this.#refusals.info(`${name} rate`, "Refused a request over the rate of its sender", facts);
    const retryAfterSeconds = Math.ceil(waitMs / 1_000);
    const text = `"${name}" is over its rate of ${facts.rate}; try again in ${retryAfterSeconds} s`;
    throw new ServerError("RATE_LIMITED", text, { details: { retryAfterSeconds } });
  }

  /** Who asks, if they may. */
  #identify(operation: Operation, credentials: Credentials): Proven | Promise<Proven> {
    const found = this.#find(credentials, this.#options.authenticators);
    return found instanceof Promise
      ? found.then(
          (identity) => this.#check(operation, credentials, identity),
          (error: Error) => this.#refuse(operation, credentials, error),
        )
      : this.#check(operation, credentials, found);
  }

  #check(operation: Operation, credentials: Credentials, known: Proven | undefined): Proven {
    if (known === undefined) {
      const { authorization, cookie } = credentials.headers;
      const isBare = authorization === undefined && cookie === undefined;
      const reason = isBare ? "has none" : "has none that is known and has not expired";
      const text = `This needs a token, and the request ${reason}`;
      return this.#refuse(operation, credentials, new ServerError("UNAUTHENTICATED", text));
    }
    const identity = withRights(known, operation);
    if (isAllowed(identity, operation)) return identity;
    const { name, roles, limits } = identity;
    this.#options.onRefused?.({ operation, credentials, identity, code: "ROLE_INSUFFICIENT" });
    const facts = { operation: operation.name, token: name, roles: roles.join(" ") };
    this.#refusals.info(`${name} ${operation.name}`, "Refused a request", facts);
    const reason = mayUse(roles, operation)
      ? `a token without limits; "${name}" is limited to ${describeLimits(limits)}`
      : `the role ${rolesFor(operation).join(" or ")}; "${name}" has ${roles.join(" and ")}`;
    throw new ServerError("ROLE_INSUFFICIENT", `"${operation.text}" needs ${reason}`);
  }

  #refuse(operation: Operation, credentials: Credentials, error: Error): never {
    const code = error instanceof ServerError ? error.code : "UNAUTHENTICATED";
    this.#options.onRefused?.({ operation, credentials, identity: undefined, code });
    const { remoteAddress } = credentials.connection;
    const facts = { operation: operation.name, remoteAddress, reason: error.message };
    const message = "Refused a request without a valid token";
    this.#refusals.info(`from ${remoteAddress}`, message, facts);
    throw error;
  }

  #find(
    credentials: Credentials,
    authenticators: readonly Authenticator[],
  ): Proven | undefined | Promise<Proven | undefined> {
    for (const [index, authenticator] of authenticators.entries()) {
      const identity = authenticator.identify(credentials);
      if (identity instanceof Promise) {
        const others = authenticators.slice(index + 1);
        return identity.then((known) => known ?? this.#find(credentials, others));
      }
      if (identity !== undefined) return identity;
    }
    return undefined;
  }
}

function withRights(known: Proven, operation: Operation): Proven {
  return known.grants === undefined ? known : { ...known, ...rightsFor(known, operation) };
}

function isAllowed({ roles, limits }: Identity, operation: Operation): boolean {
  return mayUse(roles, operation) && (limits === undefined || operation.keepsLimits === true);
}
