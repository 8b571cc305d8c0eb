import type { ChurningMap } from "#base/churning-map";
import type { DeploymentId, InvocationId } from "#core/model/index";
import type { ActiveInvocation, ActiveInvocationDriver } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import type { InvokerOptions } from "../invoker-options.ts";
import { FREE_SLOTS_BACKOFF_MS_MIN } from "../limits/invocation-limits.ts";
import type { TrackedInvocation } from "../node-invoker.ts";
import { knownDeploymentOf } from "../queues/deployment-work.ts";
import { IntrusiveQueue } from "../queues/intrusive-queue.ts";
import type { SlotWaiter } from "../queues/slot-quota.ts";
import type { InvocationDestination } from "../queues/stored-queues.ts";
import { ParkedInvocations, type RetryState } from "./parked-invocations.ts";
import { RETRY_ROUNDING_MS_MAX } from "./retry-backlog.ts";
import { decideRetry } from "./retry-policy.ts";
import { RetryWindow, WINDOW_CHECK_INTERVAL_MS } from "./retry-window.ts";

/**
 * An outage with fewer waiting invocations than this gets no special handling: each sends its own
 * retries, which costs little.
 */
const LARGE_OUTAGE_MIN = 100;
/**
 * For this long after a retry has failed, the due retries of the service's other invocations are
 * counted as failed without being sent.
 */
const SHARED_MS = 2_000;
/** Each service still sends one retry per this interval, to probe whether it is back. */
const PROBE_MS = 100;
/** A deployment counts as down when its proxy has returned only errors for this long. */
const GATEWAY_DOWN_MS = 5_000;
/**
 * Gateway errors that are further apart than this belong to different outages. It exceeds the usual
 * interval between retries.
 */
const GATEWAY_GAP_MS = 120_000;
/**
 * When a deployment recovers, waiting retries start ahead of time. At first they do so only while
 * fewer than this many retries await a response.
 */
const EARLY_WINDOW_MIN = 128;

/** The deadline of an outage is its next check whether more retries can start early. */
interface Outage extends Deadline {
  readonly deploymentId: DeploymentId | undefined;
  /** The invocations that back off and are not parked. None of them is queued in `SlotQuota`. */
  readonly waiting: IntrusiveQueue<SlotWaiter>;
  /** Monotonic time at which an attempt last found the deployment down. */
  failedAtMs: number;
  /** Start time of the latest attempt that is known to have reached the deployment. */
  reachedAtMs: number;
  /** The invocation whose retry was last sent as a probe. */
  probe: ActiveInvocation | undefined;
  /**
   * The times of each service's last failure and probe. They are kept per service, since a proxy
   * may fail for only one service.
   */
  readonly services: Map<string, { failedAtMs: number; probedAtMs: number }>;
  isLarge: boolean;
  /** Counts all retries of the outage, but holds back only those that would start early. */
  readonly window: RetryWindow;
}

export interface DeploymentOutagesOptions {
  readonly options: InvokerOptions;
  readonly deadlines: Deadlines;
  readonly driver: ActiveInvocationDriver;
  /** The invoker's invocations, without the parked ones. */
  readonly invocations: ChurningMap<InvocationId, ActiveInvocation>;
  readonly unparkedMax: number;
  retry(active: ActiveInvocation): void;
}

/**
 * Treats a deployment that is down as one fault, however many invocations wait for it.
 *
 * A retry that is due just after another retry of its service has failed counts as failed too,
 * without a request or a log record. When the deployment responds again, each response starts
 * further invocations early. Beyond `unparkedMax`, waiting invocations are parked as table rows.
 */
export class DeploymentOutages {
  readonly parked: ParkedInvocations;
  readonly #parts: DeploymentOutagesOptions;
  readonly #outages = new Map<DeploymentId | undefined, Outage>();
  /** Monotonic times of the first and last gateway error since each deployment's last response. */
  readonly #gatewayErrors = new Map<DeploymentId | undefined, [firstMs: number, lastMs: number]>();

  constructor(parts: DeploymentOutagesOptions) {
    this.#parts = parts;
    this.parked = new ParkedInvocations({
      driver: parts.driver,
      clock: parts.options.clock,
      deadlines: parts.deadlines,
      shareFailure: (retries) => this.#shareFailure(retries),
      onUnparked: (active) => {
        parts.invocations.set(active.invocationId, active);
        this.#outages.get(active.lastDeploymentId)?.waiting.join(active);
      },
      retry: (active) => this.#retryDue(active),
    });
  }

  /** Adds an invocation that starts to back off because its attempt found the deployment down. */
  add(active: ActiveInvocation, failedAtMs: number): void {
    const known = this.#outages.get(active.lastDeploymentId);
    const outage: Outage = known ?? {
      deploymentId: active.lastDeploymentId,
      waiting: new IntrusiveQueue<SlotWaiter>(),
      failedAtMs,
      reachedAtMs: Number.NEGATIVE_INFINITY,
      probe: undefined,
      services: new Map(),
      isLarge: false,
      window: new RetryWindow(EARLY_WINDOW_MIN),
      dueMs: 0,
      heapIndex: NOT_SCHEDULED,
      fire: () => this.#startEarly(outage),
    };
    if (known === undefined) this.#outages.set(active.lastDeploymentId, outage);
    outage.waiting.join(active);
    outage.failedAtMs = Math.max(outage.failedAtMs, failedAtMs);
    const service = outage.services.get(active.service) ?? { failedAtMs, probedAtMs: 0 };
    service.failedAtMs = Math.max(service.failedAtMs, failedAtMs);
    outage.services.set(active.service, service);
    outage.isLarge ||= outage.waiting.count >= Math.min(LARGE_OUTAGE_MIN, this.#parts.unparkedMax);
  }

  /** Parks an invocation that backs off, if enough others wait for its deployment. */
  offerToPark(active: ActiveInvocation): void {
    const { options, deadlines, invocations, unparkedMax } = this.#parts;
    const waiting = this.#outages.get(active.lastDeploymentId)?.waiting;
    if (waiting === undefined || active.line !== waiting || waiting.count <= unparkedMax) return;
    // An invocation without a place in `RetryQuota` is about to leave memory.
    if (!active.hasRetryPlace) return;
    // Do not park yet: a parked row cannot track unapplied reports. This method is called again
    // when they are applied.
    if (options.countsAppliedReports === true && active.unappliedReports > 0) return;
    this.parked.park(active, Math.max(0, active.dueMs - options.clock.monotonicMs()));
    waiting.remove(active);
    deadlines.cancel(active);
    invocations.delete(active.invocationId);
    // The parked row replaces this object. End the object, so that a timer that is already due
    // cannot start it.
    active.end();
  }

  /**
   * Counts the invocations that are parked (stored as compact rows during an outage) for the
   * service and deployment to which this invocation would go.
   */
  parkedFor(destination: InvocationDestination): number {
    if (this.parked.size === 0) return 0;
    // During a gradual release, an unpinned invocation may go to the other deployment, which is
    // healthy. So it gets an attempt, and `RetryQuota` bounds those that fail.
    const id = knownDeploymentOf(this.#parts.options.schema(), destination);
    return id === undefined ? 0 : this.parked.countOf(id, destination.target.service);
  }

  /** Makes a parked invocation active again. Returns undefined if it is not parked. */
  wake(id: InvocationId): ActiveInvocation | undefined {
    const active = this.parked.unpark(id);
    if (active === undefined) return undefined;
    const { deadlines, options } = this.#parts;
    deadlines.schedule(active, Math.max(0, (active.nextRetryAtMs ?? 0) - options.clock.nowMs()));
    return active;
  }

  /** Lists the given invocations and the currently parked ones, of one partition or of all. */
  listWithParked(
    invocations: ActiveInvocation[],
    partitionId?: number,
  ): Iterable<TrackedInvocation> {
    const selects = (each: { readonly partitionId: number }) =>
      partitionId === undefined || each.partitionId === partitionId;
    return this.#list(invocations.filter(selects), this.parked.idsOf(selects));
  }

  *#list(
    invocations: ActiveInvocation[],
    parkedIds: Iterable<InvocationId>,
  ): Iterable<TrackedInvocation> {
    yield* invocations;
    for (const id of parkedIds) {
      const attempt = this.#parts.invocations.get(id) ?? this.parked.copyOf(id);
      if (attempt !== undefined) yield attempt;
    }
  }

  /** Takes an invocation that stops backing off out of its deployment's outage. */
  remove(active: ActiveInvocation): void {
    if (this.#outages.size === 0) return;
    const outage = this.#outages.get(active.lastDeploymentId);
    if (outage === undefined || active.line !== outage.waiting) return;
    outage.waiting.remove(active);
    if (outage.waiting.count > 0 || this.parked.hasAny(active.lastDeploymentId)) return;
    this.#outages.delete(active.lastDeploymentId);
    this.#parts.deadlines.cancel(outage);
  }

  /** Starts an invocation's due retry, or counts the retry as failed without sending it. */
  onRetryDue(active: ActiveInvocation): void {
    const waits = active.line !== undefined;
    const delayMs = waits ? this.#shareFailure(active) : undefined;
    if (delayMs === undefined) {
      this.#retryDue(active);
      return;
    }
    this.#parts.deadlines.schedule(active, delayMs);
    this.offerToPark(active);
  }

  #retryDue(active: ActiveInvocation): void {
    const outage = this.#outages.get(active.lastDeploymentId);
    if (outage !== undefined && outage.probe === undefined) outage.probe = active;
    // A due retry starts in any case. The check drops ended retries, which a long outage piles up.
    outage?.window.hasCapacity(this.#parts.options.clock.monotonicMs());
    this.#start(outage, active);
  }

  /**
   * Counts a due retry as failed if other retries have just failed. The last attempt that a policy
   * allows is always sent, so no invocation is paused or killed for the failure of another.
   * @returns the delay of the next retry, or undefined if this retry must be sent
   */
  #shareFailure(active: RetryState): number | undefined {
    const { clock, random, schema, observer } = this.#parts.options;
    const outage = this.#outages.get(active.lastDeploymentId);
    const service = outage?.services.get(active.service);
    if (outage?.isLarge !== true || service === undefined) return undefined;
    // A proxy's error may concern only one call, so the first retry is always sent.
    if (active.attemptCount === 1 && this.#gatewayErrors.has(active.lastDeploymentId)) {
      return undefined;
    }
    // The deployment is back once the probing retry has response headers. Do not wait for the
    // handler's first message, which may take long.
    if (outage.probe?.stream?.hasHead === true) this.noteReached(outage.probe);
    if (outage.reachedAtMs >= outage.failedAtMs) return undefined;
    const nowMs = clock.monotonicMs();
    // Send the retry if the last real failure is too old, or if the registry has changed: the
    // invocation may now have another deployment or retry policy.
    if (nowMs - service.failedAtMs >= SHARED_MS || active.schemaVersion !== schema().version) {
      return undefined;
    }
    if (nowMs - service.probedAtMs >= PROBE_MS) {
      // The retry that starts next becomes the new probe.
      outage.probe = undefined;
      service.probedAtMs = nowMs;
      return undefined;
    }
    const attemptCount = active.attemptCount + 1;
    const failed = { budgetUsed: active.budgetUsed, requestedDelayMs: undefined, attemptCount };
    const decision = decideRetry(active.retryPolicy, failed, random);
    if (decision.kind === "exhausted") return undefined;
    // Send this retry: the invocation must free its concurrency slots for the long backoff, and
    // only a recorded failure does that.
    if (active.keepsLimitSlots && decision.delayMs >= FREE_SLOTS_BACKOFF_MS_MIN) return undefined;
    active.attemptCount = attemptCount;
    active.budgetUsed++;
    active.failuresSinceEntry++;
    const delayMs = Math.ceil(decision.delayMs);
    // Compute the next retry from this retry's due time rather than from now, so that timer delays
    // do not add up.
    const wallMs = clock.nowMs();
    const overdueMs = Math.max(0, wallMs - (active.nextRetryAtMs ?? 0));
    const lateMs = Math.floor(Math.min(overdueMs, RETRY_ROUNDING_MS_MAX, delayMs / 8));
    active.lastStartAtMs = wallMs - lateMs;
    active.nextRetryAtMs = active.lastStartAtMs + delayMs;
    observer?.onFailureShared?.(active.partitionId);
    return delayMs - lateMs;
  }

  /**
   * Records a 502 or 503 from a proxy. While other attempts get through, the deployment is
   * overloaded or fails only for some calls, and each invocation must send its own retries.
   */
  noteGatewayError(active: ActiveInvocation, mayShare: boolean): void {
    const nowMs = this.#parts.options.clock.monotonicMs();
    const [firstMs, lastMs] = this.#gatewayErrors.get(active.lastDeploymentId) ?? [nowMs, nowMs];
    const sinceMs = nowMs - lastMs < GATEWAY_GAP_MS ? firstMs : nowMs;
    this.#gatewayErrors.set(active.lastDeploymentId, [sinceMs, nowMs]);
    if (mayShare && nowMs - sinceMs >= GATEWAY_DOWN_MS) active.unreachableAtMs = nowMs;
  }

  /** Ends the series of gateway errors at this invocation's deployment. */
  noteResponse(id: InvocationId): void {
    if (this.#gatewayErrors.size === 0) return;
    this.#gatewayErrors.delete(this.#parts.invocations.get(id)?.lastDeploymentId);
  }

  /**
   * Records that an attempt has reached its deployment, so that earlier failures no longer cause
   * other retries to be skipped.
   */
  noteReached(active: ActiveInvocation): void {
    const outage = this.#outages.get(active.lastDeploymentId);
    if (outage !== undefined) outage.reachedAtMs = Math.max(outage.reachedAtMs, active.startedAtMs);
  }

  /**
   * Records that the deployment has sent messages for an attempt. After a large outage, this starts
   * waiting invocations early.
   */
  noteAnswer(active: ActiveInvocation): void {
    if (this.#gatewayErrors.size > 0) this.#gatewayErrors.delete(active.lastDeploymentId);
    if (this.#outages.size === 0) return;
    active.answeredAtMs ??= this.#parts.options.clock.monotonicMs();
    const outage = this.#outages.get(active.lastDeploymentId);
    // Ignore attempts from before the failure: a stopping deployment still responds on open
    // connections.
    if (outage?.isLarge !== true || active.startedAtMs < outage.failedAtMs) return;
    this.noteReached(active);
    this.#startEarly(outage);
  }

  /** Starts waiting invocations while the window has capacity. */
  #startEarly(outage: Outage): void {
    const { window, waiting, deploymentId } = outage;
    const { options, deadlines } = this.#parts;
    while (this.#outages.get(deploymentId) === outage && outage.reachedAtMs >= outage.failedAtMs) {
      if (!window.hasCapacity(options.clock.monotonicMs())) {
        // The next response may be a whole call away, so do not wait for it to fill a wide window.
        if (window.hasGrown) deadlines.schedule(outage, WINDOW_CHECK_INTERVAL_MS);
        return;
      }
      const first = waiting.first as ActiveInvocation | undefined;
      const next = first ? { active: first, isDue: false } : this.parked.unparkNext(deploymentId);
      if (next === undefined) return;
      const { active, isDue } = next;
      if (!isDue) {
        // A retry that starts early, because the deployment is back, is an extra attempt. It uses
        // no retry budget and does not shift the scheduled retries.
        active.skippedRetryAtMs = active.nextRetryAtMs;
        active.budgetUsed--;
        active.failuresSinceEntry--;
      }
      this.#start(outage, active);
    }
  }

  #start(outage: Outage | undefined, active: ActiveInvocation): void {
    this.remove(active);
    active.answeredAtMs = undefined;
    this.#parts.retry(active);
    outage?.window.add(active);
  }
}
