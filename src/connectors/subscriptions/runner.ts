import type { ScheduledCall } from "#base/clock";
import { jsonWithSecretsRevealed } from "#base/secret";
import type { Conditions } from "#core/conditions/condition-table";
import { serviceBucketOf } from "#core/model/index";
import {
  RunningSubscription,
  type RunningSubscriptionOptions,
  type SubscriptionReport,
} from "./running-subscription.ts";
import type { SourceKind } from "./source.ts";
import type { StoredSubscription, SubscriptionRegistry } from "./subscription-registry.ts";

/** Interval for checking which partitions this node leads, and which subscriptions are stuck. */
const RECONCILE_MS = 500;
/**
 * Time that a subscription's problem must last before it is reported as a health condition. It is
 * longer than a normal reconnect takes.
 */
const STUCK_AFTER_MS = 10_000;
/** Maximum number of stuck subscriptions that a health condition lists. */
const NAMED_MAX = 3;

export interface SubscriptionRunnerOptions extends RunningSubscriptionOptions {
  readonly registry: SubscriptionRegistry;
  readonly conditions: Conditions;
  kindOf(source: string): Promise<SourceKind>;
  /**
   * Whether the service that the subscription calls is still paused after a restore of the cluster.
   */
  isHeld(subscription: StoredSubscription): boolean;
}

/**
 * Starts and stops the sources that this node has to read, by comparing the registry and partition
 * leadership with what is running. It stays idle until the first subscription is created.
 */
export class SubscriptionRunner {
  readonly #options: SubscriptionRunnerOptions;
  /** The running subscriptions by id, each with the stored form that it was started from. */
  readonly #readings = new Map<
    string,
    { readonly reading: RunningSubscription; readonly from: string }
  >();
  /** Subscriptions that are being started or stopped. */
  readonly #changing = new Map<string, Promise<void>>();
  /**
   * By partition, the latest epoch (version) of the subscription list that this node has sent to
   * it.
   */
  readonly #sentEpochs = new Map<number, number>();
  #nextReconcile: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: SubscriptionRunnerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#options.registry.onChange(() => this.#reconcile());
    this.#reconcile();
  }

  /** Returns the subscriptions that this node reads, including those that it is still stopping. */
  readings(): readonly RunningSubscription[] {
    return [...this.#readings.values()].map(({ reading }) => reading);
  }

  reports(): readonly SubscriptionReport[] {
    return this.readings().map((reading) => reading.report());
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#nextReconcile?.cancel();
    await Promise.all(this.#changing.values());
    await Promise.all(this.readings().map((reading) => reading.stop()));
    this.#readings.clear();
  }

  #reconcile(): void {
    const { registry, scheduler, partitions, logger } = this.#options;
    const { epoch, subscriptions } = registry.view();
    if (this.#isClosed || epoch === 0) return;
    this.#nextReconcile?.cancel();
    this.#nextReconcile = scheduler.after(RECONCILE_MS, () => this.#reconcile());
    const led = new Set(partitions.ledIds());
    for (const id of new Set([...this.#readings.keys(), ...subscriptions.map(({ id }) => id)])) {
      if (this.#changing.has(id)) continue;
      const adjusted = this.#adjust(id, led)
        .catch((error) => logger.error("A subscription cannot start", { subscription: id, error }))
        .finally(() => this.#changing.delete(id));
      this.#changing.set(id, adjusted);
    }
    this.#notifyPartitions(led);
    this.#reportConditions();
  }

  async #adjust(id: string, led: ReadonlySet<number>): Promise<void> {
    const options = this.#options;
    const stored = options.registry.view().subscriptions.find((each) => each.id === id);
    const isActive = stored?.isPaused === false && !options.isHeld(stored);
    const kind = isActive ? await options.kindOf(stored.source) : undefined;
    const isOurs =
      kind?.runsOn === "every-node" || (isActive && led.has(this.#owningPartitionOf(id)));
    const from = isOurs ? jsonWithSecretsRevealed(stored) : undefined;
    const known = this.#readings.get(id);
    if (known?.from === from) return;
    await known?.reading.stop();
    this.#readings.delete(id);
    if (!stored || !kind || from === undefined || this.#isClosed) return;
    this.#readings.set(id, { reading: new RunningSubscription(stored, kind, options), from });
  }

  /**
   * Returns the partition that owns a subscription. If the source must be read by a single node,
   * this partition's leader reads it.
   */
  #owningPartitionOf(id: string): number {
    const ids = this.#options.partitions.ids();
    return ids[serviceBucketOf(id) % ids.length] as number;
  }

  /**
   * Sends the list of subscriptions to the partitions that this node leads, so that they drop the
   * offsets of deleted or repositioned subscriptions.
   */
  #notifyPartitions(led: ReadonlySet<number>): void {
    const { registry, partitions } = this.#options;
    const { epoch, subscriptions } = registry.view();
    for (const partitionId of led) {
      if (this.#sentEpochs.get(partitionId) === epoch) continue;
      this.#sentEpochs.set(partitionId, epoch);
      const producers = subscriptions.map(({ id, epoch }) => ({ subscriptionId: id, epoch }));
      partitions
        .request(partitionId, { kind: "list-producers", epoch, producers })
        .catch(() => this.#sentEpochs.delete(partitionId));
    }
  }

  #reportConditions(): void {
    const { conditions, registry, clock } = this.#options;
    const reports = this.reports();
    const stuck = reports.flatMap(({ id, troubles: problems }) => {
      const lasting = problems.find(({ sinceMs }) => clock.nowMs() - sinceMs >= STUCK_AFTER_MS);
      return lasting === undefined ? [] : [`${id}: ${lasting.message}`];
    });
    for (const { id, pauseReason } of registry.view().subscriptions) {
      if (pauseReason !== undefined) stuck.push(`${id} has paused: ${pauseReason}`);
    }
    const refusing = reports.filter(({ streams }) =>
      streams.some(({ refused = 0 }) => refused > 0),
    );
    const slowed = reports.filter(({ streams }) => streams.some(({ slowedBy }) => slowedBy));
    conditions.replace("SUBSCRIPTION_SLOWED", findingsOf(slowed.map(({ id }) => id)));
    conditions.replace("SUBSCRIPTION_STUCK", findingsOf(stuck));
    conditions.replace("SUBSCRIPTION_RECORDS_REFUSED", findingsOf(refusing.map(({ id }) => id)));
  }
}

function findingsOf(details: readonly string[]) {
  return details.length === 0 ? [] : [{ detail: details.slice(0, NAMED_MAX).join("; ") }];
}
