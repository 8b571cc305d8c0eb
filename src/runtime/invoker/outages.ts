import type { DeploymentId } from "#core/model/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import type { InvokerOptions } from "./invoker.ts";
import { Line } from "./line.ts";
import type { Waiting } from "./quota.ts";
import { decideRetry } from "./retry-policy.ts";

/** Fewer invocations than this retry by themselves, which costs little. */
const MANY = 100;
/** How long a failure to connect counts for the retries of other invocations. */
const SHARED_MS = 2_000;
/** One retry in this time is made all the same, to find out whether the deployment is back. */
const PROBE_MS = 100;
/** Invocations that were started early and have no answer yet. */
const STARTED_MAX = 128;

interface Outage {
  /** The invocations that back off. None of them is in a line of the quota. */
  readonly waiting: Line<Waiting>;
  /** When a connection last failed, in monotonic time. */
  failedAtMs: number;
  /** When the latest attempt began that is known to have reached the deployment. */
  reachedAtMs: number;
  /** The invocation whose retry was last made as a probe, and when. */
  probe: ActiveInvocation | undefined;
  probedAtMs: number;
  isLarge: boolean;
}

/**
 * Treats a deployment that takes no connections as one fault, however many invocations wait for it.
 *
 * A retry that is due just after another one has failed counts as failed too, without a request or
 * a record. When the deployment answers again, each answer starts further invocations early.
 */
export class Outages {
  readonly #options: Pick<InvokerOptions, "clock" | "random" | "schema">;
  readonly #retryNow: (stay: ActiveInvocation) => void;
  readonly #outages = new Map<DeploymentId | undefined, Outage>();
  readonly #started = new Set<ActiveInvocation>();

  constructor(
    options: Pick<InvokerOptions, "clock" | "random" | "schema">,
    retryNow: (stay: ActiveInvocation) => void,
  ) {
    this.#options = options;
    this.#retryNow = retryNow;
  }

  /** An invocation begins to back off, since its attempt could not connect. */
  add(stay: ActiveInvocation, failedAtMs: number): void {
    const known = this.#outages.get(stay.lastDeploymentId);
    const outage = known ?? {
      waiting: new Line<Waiting>(),
      failedAtMs,
      reachedAtMs: Number.NEGATIVE_INFINITY,
      probe: undefined,
      probedAtMs: 0,
      isLarge: false,
    };
    if (known === undefined) this.#outages.set(stay.lastDeploymentId, outage);
    outage.waiting.join(stay);
    outage.failedAtMs = Math.max(outage.failedAtMs, failedAtMs);
    outage.isLarge ||= outage.waiting.count >= MANY;
  }

  /** An invocation no longer backs off, or its attempt is over. */
  remove(stay: ActiveInvocation): void {
    if (this.#started.size > 0) this.#started.delete(stay);
    if (this.#outages.size === 0) return;
    const waiting = this.#outages.get(stay.lastDeploymentId)?.waiting;
    if (waiting === undefined || stay.line !== waiting) return;
    waiting.remove(stay);
    if (waiting.count === 0) this.#outages.delete(stay.lastDeploymentId);
  }

  /**
   * Counts the retry that is due as failed, if others have just failed. The last attempt that a
   * policy allows is always made, so no invocation is paused or killed for the failure of another.
   *
   * @returns the delay of the next retry, or undefined if this one has to be made
   */
  shareFailure(stay: ActiveInvocation): number | undefined {
    const { clock, random, schema } = this.#options;
    const outage = this.#outages.get(stay.lastDeploymentId);
    if (outage?.isLarge !== true || stay.line !== outage.waiting) return undefined;
    // Its handler may work for a long time before it sends a message.
    if (outage.probe?.stream?.hasHead === true) this.noteReached(outage.probe);
    if (outage.reachedAtMs >= outage.failedAtMs) return undefined;
    const nowMs = clock.monotonicMs();
    // After a registration, the invocation may have another deployment or policy.
    if (nowMs - outage.failedAtMs >= SHARED_MS || stay.schemaVersion !== schema().version) {
      return undefined;
    }
    if (nowMs - outage.probedAtMs >= PROBE_MS) {
      outage.probe = stay;
      outage.probedAtMs = nowMs;
      return undefined;
    }
    const attemptCount = stay.attemptCount + 1;
    const failed = { budgetUsed: stay.budgetUsed, requestedDelayMs: undefined, attemptCount };
    const decision = decideRetry(stay.retryPolicy, failed, random);
    if (decision.kind === "exhausted") return undefined;
    stay.attemptCount = attemptCount;
    stay.budgetUsed++;
    stay.failuresSinceEntry++;
    stay.startedAtMs = nowMs;
    stay.lastStartAtMs = clock.nowMs();
    stay.nextRetryAtMs = stay.lastStartAtMs + Math.ceil(decision.delayMs);
    return Math.ceil(decision.delayMs);
  }

  /** An attempt of this invocation got a response, so earlier failures no longer count. */
  noteReached(stay: ActiveInvocation): void {
    const outage = this.#outages.get(stay.lastDeploymentId);
    if (outage !== undefined) outage.reachedAtMs = Math.max(outage.reachedAtMs, stay.startedAtMs);
  }

  /** The deployment has answered an attempt of this invocation. */
  noteAnswer(stay: ActiveInvocation): void {
    this.remove(stay);
    if (this.#outages.size === 0) return;
    const outage = this.#outages.get(stay.lastDeploymentId);
    // A deployment that is stopping still answers on the connections that it has.
    if (outage?.isLarge !== true || stay.startedAtMs < outage.failedAtMs) return;
    this.noteReached(stay);
    while (this.#started.size < STARTED_MAX && outage.waiting.first !== undefined) {
      const next = outage.waiting.first as ActiveInvocation;
      this.remove(next);
      this.#started.add(next);
      // An early attempt is an extra one: the retries of the policy keep their times.
      next.skippedRetryAtMs = next.nextRetryAtMs;
      next.budgetUsed--;
      next.failuresSinceEntry--;
      this.#retryNow(next);
    }
  }
}
