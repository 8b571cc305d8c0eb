import type { ChurningMap } from "#base/churning-map";
import type { DeploymentId, InvocationId } from "#core/model/index";
import type { ActiveInvocation, ActiveInvocationDriver } from "./active-invocation.ts";
import { LATE_MS_MAX } from "./backlog.ts";
import type { Deadlines } from "./deadlines.ts";
import { latestDeploymentOf } from "./deployment-work.ts";
import { FREES_SLOTS_MS } from "./invocation-limits.ts";
import type { InvokerOptions } from "./invoker-options.ts";
import { Line } from "./line.ts";
import type { KnownAttempt } from "./node-invoker.ts";
import { ParkedInvocations, type Retries } from "./parked-invocations.ts";
import type { Waiting } from "./quota.ts";
import { decideRetry } from "./retry-policy.ts";
import type { Destination } from "./stored-queues.ts";

/** Fewer invocations than this retry by themselves, which costs little. */
const MANY = 100;
/** How long one failure counts for the retries of other invocations. */
const SHARED_MS = 2_000;
/** Each service makes one retry in this time all the same, to find out whether it is back. */
const PROBE_MS = 100;
/** A deployment counts as down when its proxy has sent nothing but errors for so long. */
const GATEWAY_DOWN_MS = 5_000;
/** Gateway errors that are further apart than usual retries belong to different faults. */
const GATEWAY_GAP_MS = 120_000;
/** Invocations of one deployment that were started early and have no answer yet. */
const STARTED_MAX = 128;

interface Outage {
  /** The invocations that back off and are not parked. None of them is in a line of the quota. */
  readonly waiting: Line<Waiting>;
  /** When an attempt last found the deployment down, in monotonic time. */
  failedAtMs: number;
  /** When the latest attempt began that is known to have reached the deployment. */
  reachedAtMs: number;
  /** The invocation whose retry was last made as a probe. */
  probe: ActiveInvocation | undefined;
  /** A proxy may fail for one service alone, so each has its own failures and probes. */
  readonly services: Map<string, { failedAtMs: number; probedAtMs: number }>;
  isLarge: boolean;
  startedCount: number;
}

export interface OutageParts {
  readonly options: InvokerOptions;
  readonly deadlines: Deadlines;
  readonly driver: ActiveInvocationDriver;
  /** The invocations of the invoker, which do not include the parked ones. */
  readonly invocations: ChurningMap<InvocationId, ActiveInvocation>;
  readonly unparkedMax: number;
  retry(active: ActiveInvocation): void;
}

/**
 * Treats a deployment that is down as one fault, however many invocations wait for it.
 *
 * A retry that is due just after another one of its service has failed counts as failed too,
 * without a request or a record. When the deployment answers again, each answer starts further
 * invocations early. Beyond a bound, the waiting invocations are parked.
 */
export class Outages {
  readonly parked: ParkedInvocations;
  readonly #parts: OutageParts;
  readonly #outages = new Map<DeploymentId | undefined, Outage>();
  readonly #started = new Map<ActiveInvocation, Outage>();
  /** When the gateway errors since a deployment's last answer came, in monotonic time. */
  readonly #gatewayErrors = new Map<DeploymentId | undefined, [firstMs: number, lastMs: number]>();

  constructor(parts: OutageParts) {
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

  /** An invocation begins to back off, since its attempt found the deployment down. */
  add(active: ActiveInvocation, failedAtMs: number): void {
    const known = this.#outages.get(active.lastDeploymentId);
    const outage = known ?? {
      waiting: new Line<Waiting>(),
      failedAtMs,
      reachedAtMs: Number.NEGATIVE_INFINITY,
      probe: undefined,
      services: new Map(),
      isLarge: false,
      startedCount: 0,
    };
    if (known === undefined) this.#outages.set(active.lastDeploymentId, outage);
    outage.waiting.join(active);
    outage.failedAtMs = Math.max(outage.failedAtMs, failedAtMs);
    const service = outage.services.get(active.service) ?? { failedAtMs, probedAtMs: 0 };
    service.failedAtMs = Math.max(service.failedAtMs, failedAtMs);
    outage.services.set(active.service, service);
    outage.isLarge ||= outage.waiting.count >= Math.min(MANY, this.#parts.unparkedMax);
  }

  /** Parks an invocation that backs off, if enough others wait for its deployment. */
  offerToPark(active: ActiveInvocation): void {
    const { options, deadlines, invocations, unparkedMax } = this.#parts;
    const waiting = this.#outages.get(active.lastDeploymentId)?.waiting;
    if (waiting === undefined || active.line !== waiting || waiting.count <= unparkedMax) return;
    // A row does not count reports; the invocation is offered again when they are applied.
    if (options.countsAppliedReports === true && active.unappliedReports > 0) return;
    this.parked.park(active, Math.max(0, active.dueMs - options.clock.monotonicMs()));
    waiting.remove(active);
    deadlines.cancel(active);
    invocations.delete(active.invocationId);
    // Its row carries on. A deadline that is already due must not start this object.
    active.end();
  }

  /** Counts the parked invocations that have the same service and deployment. */
  parkedFor({ target: { service, handler }, pinnedId }: Destination): number {
    if (this.parked.size === 0) return 0;
    const schema = this.#parts.options.schema();
    // In a gradual release, it may go to the side that is healthy.
    if (pinnedId === undefined && schema.splitOf?.(service, handler) !== undefined) return 0;
    return this.parked.countOf(pinnedId ?? latestDeploymentOf(schema, service, handler), service);
  }

  /** Makes a parked invocation active again; undefined if it is not. */
  wake(id: InvocationId): ActiveInvocation | undefined {
    const active = this.parked.unpark(id);
    if (active === undefined) return undefined;
    const { deadlines, options } = this.#parts;
    deadlines.schedule(active, Math.max(0, (active.nextRetryAtMs ?? 0) - options.clock.nowMs()));
    return active;
  }

  /** These invocations and those that are parked now, of one partition or of all. */
  listWithParked(invocations: ActiveInvocation[], partitionId?: number): Iterable<KnownAttempt> {
    const selects = (each: { readonly partitionId: number }) =>
      partitionId === undefined || each.partitionId === partitionId;
    return this.#list(invocations.filter(selects), this.parked.idsOf(selects));
  }

  *#list(
    invocations: ActiveInvocation[],
    parkedIds: Iterable<InvocationId>,
  ): Iterable<KnownAttempt> {
    yield* invocations;
    for (const id of parkedIds) {
      const attempt = this.#parts.invocations.get(id) ?? this.parked.copyOf(id);
      if (attempt !== undefined) yield attempt;
    }
  }

  /** An invocation no longer backs off, or its attempt is over. */
  remove(active: ActiveInvocation): void {
    const startedBy = this.#started.size > 0 ? this.#started.get(active) : undefined;
    if (startedBy !== undefined) {
      startedBy.startedCount--;
      this.#started.delete(active);
    }
    if (this.#outages.size === 0) return;
    const waiting = this.#outages.get(active.lastDeploymentId)?.waiting;
    if (waiting === undefined || active.line !== waiting) return;
    waiting.remove(active);
    if (waiting.count > 0 || this.parked.hasAny(active.lastDeploymentId)) return;
    this.#outages.delete(active.lastDeploymentId);
  }

  /** Makes the retry of an invocation that backs off, or counts it as failed. */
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
    this.remove(active);
    this.#parts.retry(active);
  }

  /**
   * Counts the retry that is due as failed, if others have just failed. The last attempt that a
   * policy allows is always made, so no invocation is paused or killed for the failure of another.
   *
   * @returns the delay of the next retry, or undefined if this one has to be made
   */
  #shareFailure(active: Retries): number | undefined {
    const { clock, random, schema, observer } = this.#parts.options;
    const outage = this.#outages.get(active.lastDeploymentId);
    const service = outage?.services.get(active.service);
    if (outage?.isLarge !== true || service === undefined) return undefined;
    // A proxy's error may be about one call alone, and then the first retry gets through.
    if (active.attemptCount === 1 && this.#gatewayErrors.has(active.lastDeploymentId)) {
      return undefined;
    }
    // Its handler may work for a long time before it sends a message.
    if (outage.probe?.stream?.hasHead === true) this.noteReached(outage.probe);
    if (outage.reachedAtMs >= outage.failedAtMs) return undefined;
    const nowMs = clock.monotonicMs();
    // After a registration, the invocation may have another deployment or policy.
    if (nowMs - service.failedAtMs >= SHARED_MS || active.schemaVersion !== schema().version) {
      return undefined;
    }
    if (nowMs - service.probedAtMs >= PROBE_MS) {
      // The retry that follows takes its place.
      outage.probe = undefined;
      service.probedAtMs = nowMs;
      return undefined;
    }
    const attemptCount = active.attemptCount + 1;
    const failed = { budgetUsed: active.budgetUsed, requestedDelayMs: undefined, attemptCount };
    const decision = decideRetry(active.retryPolicy, failed, random);
    if (decision.kind === "exhausted") return undefined;
    // Only a failure that is recorded gives slots back to a limit.
    if (active.keepsLimitSlots && decision.delayMs >= FREES_SLOTS_MS) return undefined;
    active.attemptCount = attemptCount;
    active.budgetUsed++;
    active.failuresSinceEntry++;
    const delayMs = Math.ceil(decision.delayMs);
    // It counts as made when it was due, or the delays of timers would add up.
    const wallMs = clock.nowMs();
    const overdueMs = Math.max(0, wallMs - (active.nextRetryAtMs ?? 0));
    const lateMs = Math.floor(Math.min(overdueMs, LATE_MS_MAX, delayMs / 8));
    active.lastStartAtMs = wallMs - lateMs;
    active.nextRetryAtMs = active.lastStartAtMs + delayMs;
    observer?.onFailureShared?.(active.partitionId);
    return delayMs - lateMs;
  }

  /**
   * A proxy has answered with 502 or 503. While other attempts get through, the deployment is
   * overloaded or fails for some calls, and each invocation has to make its own retries.
   */
  noteGatewayError(active: ActiveInvocation, mayShare: boolean): void {
    const nowMs = this.#parts.options.clock.monotonicMs();
    const [firstMs, lastMs] = this.#gatewayErrors.get(active.lastDeploymentId) ?? [nowMs, nowMs];
    const sinceMs = nowMs - lastMs < GATEWAY_GAP_MS ? firstMs : nowMs;
    this.#gatewayErrors.set(active.lastDeploymentId, [sinceMs, nowMs]);
    if (mayShare && nowMs - sinceMs >= GATEWAY_DOWN_MS) active.unreachableAtMs = nowMs;
  }

  /** Ends the run of gateway errors at the deployment of this invocation. */
  noteResponse(id: InvocationId): void {
    if (this.#gatewayErrors.size === 0) return;
    this.#gatewayErrors.delete(this.#parts.invocations.get(id)?.lastDeploymentId);
  }

  /** An attempt of this invocation got a response, so earlier failures no longer count. */
  noteReached(active: ActiveInvocation): void {
    const outage = this.#outages.get(active.lastDeploymentId);
    if (outage !== undefined) outage.reachedAtMs = Math.max(outage.reachedAtMs, active.startedAtMs);
  }

  /** The deployment has answered an attempt of this invocation. */
  noteAnswer(active: ActiveInvocation): void {
    this.remove(active);
    if (this.#gatewayErrors.size > 0) this.#gatewayErrors.delete(active.lastDeploymentId);
    if (this.#outages.size === 0) return;
    const deploymentId = active.lastDeploymentId;
    const outage = this.#outages.get(deploymentId);
    // A deployment that is stopping still answers on the connections that it has.
    if (outage?.isLarge !== true || active.startedAtMs < outage.failedAtMs) return;
    this.noteReached(active);
    while (outage.startedCount < STARTED_MAX) {
      const first = outage.waiting.first as ActiveInvocation | undefined;
      const next = first ? { active: first, isDue: false } : this.parked.unparkNext(deploymentId);
      if (next === undefined) return;
      this.#start(outage, next.active, next.isDue);
    }
  }

  #start(outage: Outage, active: ActiveInvocation, isDue: boolean): void {
    this.remove(active);
    this.#started.set(active, outage);
    outage.startedCount++;
    if (!isDue) {
      // An early attempt is an extra one: the retries of the policy keep their times.
      active.skippedRetryAtMs = active.nextRetryAtMs;
      active.budgetUsed--;
      active.failuresSinceEntry--;
    }
    this.#parts.retry(active);
  }
}
