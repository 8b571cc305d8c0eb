import type { WatchedQueue } from "#base/watched-queue";
import {
  type DeploymentId,
  parseRetryRange,
  type RetryRange,
  retryRangeNameOf,
} from "#core/model/index";
import type { SchemaView } from "#runtime/schema/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import type { RetrySource } from "../invoker-contract.ts";
import { Outages } from "./outages.ts";
import { RetryQueue, type RetryQueueOptions } from "./retry-queue.ts";

/** In an outage, this many calls of a service make all their retries. So few cost little. */
const RETRYING_MAX = 100;

/** All retries that wait on this node, in memory or in the store, as one `RetryQueue` per range. */
export class RetryQueues implements WatchedQueue {
  readonly outages: Outages;
  readonly #options: RetryQueueOptions;
  readonly #services = new Map<string, Map<string, RetryQueue>>();
  /** The queues whose ranges wait for a deployment. */
  readonly #waiting = new Map<DeploymentId | undefined, Set<RetryQueue>>();

  constructor(options: Omit<RetryQueueOptions, "onEmpty">) {
    const onEmpty = (queue: RetryQueue) => {
      const { service, name, deploymentId } = queue.range;
      const waiting = this.#waiting.get(deploymentId);
      if (waiting?.delete(queue) && waiting.size === 0) this.#waiting.delete(deploymentId);
      const queues = this.#services.get(service);
      if (queues?.get(name) === queue) queues.delete(name);
      if (queues?.size === 0) this.#services.delete(service);
    };
    this.#options = { ...options, onEmpty };
    this.outages = new Outages(options.clock, (id) => {
      if (this.#waiting.size === 0) return false;
      const queues = [...(this.#waiting.get(id) ?? [])].filter((queue) => queue.awaitsDeployment);
      // The calls that make all their retries are few, and have waited longest.
      for (const queue of queues.sort((a, b) => +a.range.skips - +b.range.skips)) queue.release();
      return queues.length > 0;
    });
  }

  all(): RetryQueue[] {
    return [...this.#services.values()].flatMap((queues) => [...queues.values()]);
  }

  sources(): RetrySource[] {
    return this.all().flatMap(({ sources }) => [...sources]);
  }

  get storedCount(): number {
    return this.#services.size === 0 ? 0 : this.sources().reduce((sum, one) => sum + one.count, 0);
  }

  get nextStoredMs(): number {
    return this.sources().reduce((first, { nextMs }) => Math.min(first, nextMs), Infinity);
  }

  get isRenewing(): boolean {
    return this.all().some((queue) => queue.isRenewing);
  }

  get hasLostWakeUp(): boolean {
    return this.all().some((queue) => queue.hasLostWakeUp);
  }

  wake(): void {
    for (const queue of this.all()) queue.checkIn(0);
  }

  /** Adds a partition's part of a range, or notes that it has got a row. */
  offer(source: RetrySource): void {
    const queue = this.#queueOf(source.range);
    queue.sources.add(source);
    queue.checkFor(source);
  }

  remove(source: RetrySource): void {
    this.#services.get(source.range.service)?.get(source.range.name)?.remove(source);
  }

  /** Adds an invocation that backs off in memory. */
  hold(active: ActiveInvocation): void {
    const name = retryRangeNameOf(active.service, active.retry, active.pinnedId !== undefined);
    active.heldIn = this.#queueOf(parseRetryRange(name));
    active.heldIn.held.join(active);
    active.heldIn.checkFor();
  }

  release(active: ActiveInvocation): void {
    const queue = active.heldIn;
    active.heldIn = undefined;
    queue?.held.remove(active);
    queue?.closeIfEmpty();
  }

  /** Counts an invocation that has just left a range of the store against the window of that. */
  track(active: ActiveInvocation, range: string): void {
    this.#services.get(active.service)?.get(range)?.track(active);
  }

  countHeld(service: string): number {
    if (this.#services.size === 0) return 0;
    return this.#of(service).reduce((sum, { held }) => sum + held.count, 0);
  }

  /** True if so many calls make all their retries that this one may skip its own. */
  isCrowded({ service, lastDeploymentId }: ActiveInvocation): boolean {
    const queues = this.#of(service, lastDeploymentId).filter(({ range }) => !range.skips);
    return queues.reduce((sum, it) => sum + it.held.count + it.storedCount, 0) >= RETRYING_MAX;
  }

  /** Stops the early starts of calls like this one, which has to wait for its deployment. */
  noteWaiting({ service, lastDeploymentId, pinnedId }: ActiveInvocation): void {
    // Pinned calls keep failing while the others go to a newer deployment.
    for (const queue of this.#of(service, lastDeploymentId))
      if (queue.range.isPinned === (pinnedId !== undefined)) queue.holdBack();
  }

  /** Notes that an attempt's handler has sent a message that is no failure. */
  noteAnswer(active: ActiveInvocation): void {
    if (active.retriedFrom === undefined) return;
    active.answeredAtMs ??= this.#options.clock.monotonicMs();
    active.retriedFrom.noteAnswer();
  }

  /**
   * Releases the calls that no longer go to the deployment for which they wait, and returns the
   * deployments for which the others wait. The node calls this every second, and probes those.
   */
  reviewWaiting(schema: () => SchemaView): DeploymentId[] {
    return [...this.#waiting].flatMap(([id, queues]) => {
      for (const queue of queues) if (hasMoved(queue.range, schema())) queue.release();
      return (queues.values().some((queue) => queue.awaitsDeployment) && id) || [];
    });
  }

  #of(service: string, deploymentId?: DeploymentId): RetryQueue[] {
    const queues = [...(this.#services.get(service)?.values() ?? [])];
    return queues.filter(
      ({ range }) => (deploymentId ?? range.deploymentId) === range.deploymentId,
    );
  }

  #queueOf(range: RetryRange): RetryQueue {
    const queues = this.#services.get(range.service) ?? new Map<string, RetryQueue>();
    const known = queues.get(range.name);
    if (known !== undefined) return known;
    const others = range.waits ? this.#of(range.service, range.deploymentId) : [];
    const sibling = others.find((it) => it.range.waits && it.range.isPinned === range.isPinned);
    const queue = new RetryQueue(range, this.#options, sibling);
    this.#services.set(range.service, queues.set(range.name, queue));
    if (!range.waits) return queue;
    const waiting = this.#waiting.get(range.deploymentId) ?? new Set();
    this.#waiting.set(range.deploymentId, waiting.add(queue));
    return queue;
  }
}

/** During a gradual release, each call keeps to its side. */
function hasMoved({ service, deploymentId, isPinned }: RetryRange, schema: SchemaView): boolean {
  if (deploymentId === undefined || schema.deployment(deploymentId) === undefined) return true;
  const isElsewhere = (handler: string) =>
    schema.splitOf?.(service, handler) === undefined &&
    schema.resolveHandler(service, handler)?.deploymentId !== deploymentId;
  const handlers = isPinned ? [] : schema.handlerNames(service);
  return handlers.length > 0 && handlers.every(isElsewhere);
}
