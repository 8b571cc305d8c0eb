import { isDeepStrictEqual } from "node:util";
import { sleep } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { jsonWithSecretsRevealed, SECRET_MASK } from "#base/secret";
import { wrapSecretOptions } from "#base/secret-options";
import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import { ServerError } from "#core/errors/index";
import { formatResourceId, ULID_RANDOM_BYTES, ulidFromParts } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { SchemaView } from "#runtime/schema/index";
import { GROUP_ID_OPTION } from "./after-restore.ts";
import { type NodeSubscriptionReport, toSubscriptionStatus } from "./describe.ts";
import { SINK_WILDCARD, serviceTypeOfSink } from "./sink.ts";
import type {
  CheckedSubscription,
  ProgressQueries,
  SeekTarget,
  SourceKind,
  SourceOptions,
  StreamStatus,
  Subscription,
  SubscriptionPosition,
} from "./source.ts";
import type {
  StoredSubscription,
  SubscriptionDocument,
  SubscriptionRegistry,
} from "./subscription-registry.ts";

export const SUBSCRIPTIONS_MAX = 1_000;
/**
 * Maximum time that a seek waits for the nodes to stop reading. Partitions refuse any reader that
 * continues.
 */
const STOP_WAIT_MS = 5_000;
const STOP_POLL_MS = 100;
/**
 * Timeout for measuring the lag of a source that no node reads, and how long the result is cached.
 */
const MEASURE_WAIT_MS = 3_000;
const MEASURE_KEPT_MS = 5_000;

export interface SubscriptionServiceOptions {
  readonly registry: SubscriptionRegistry;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** Returns the schema, including what other nodes have just registered. */
  schema(): Promise<SchemaView>;
  format(): number;
  /** @throws ServerError `SUBSCRIPTION_INVALID` for an unknown scheme */
  kindOf(source: string): Promise<SourceKind>;
  /**
   * Whether the service that the subscription calls is still paused after a restore of the cluster.
   */
  isHeld(subscription: Subscription): boolean;
  progressOf(subscription: StoredSubscription): ProgressQueries;
  /** Collects the subscription reports of all reachable nodes. */
  reports(): Promise<readonly NodeSubscriptionReport[]>;
}

export interface SubscriptionRequest {
  readonly id: string | undefined;
  readonly source: string;
  /** If this is undefined, records may call any public handler. */
  readonly sink: string | undefined;
  readonly options: SourceOptions;
}

/**
 * Implements the operator's actions on subscriptions: create, change, pause, seek, delete and
 * status. Refusals are thrown as `ServerError`.
 */
export class SubscriptionService {
  readonly #options: SubscriptionServiceOptions;
  readonly #measures = new Map<string, Promise<readonly StreamStatus[]>>();

  constructor(options: SubscriptionServiceOptions) {
    this.#options = options;
  }

  async list(): Promise<readonly Subscription[]> {
    return (await this.#options.registry.latest()).subscriptions;
  }

  async get(id: string): Promise<StoredSubscription> {
    return find(await this.#options.registry.latest(), id);
  }

  async create(
    request: SubscriptionRequest,
  ): Promise<Subscription & Pick<CheckedSubscription, "notes">> {
    const { registry, clock, random, format, kindOf, schema } = this.#options;
    if (!formatAllows(format(), "subscriptions")) {
      const text =
        'Subscriptions need all nodes on this version: run "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    const createdAtMs = clock.nowMs();
    const ulid = ulidFromParts(createdAtMs, random.nextBytes(ULID_RANDOM_BYTES));
    const {
      id = formatResourceId("sub", ulid),
      sink = `service://${SINK_WILDCARD}/${SINK_WILDCARD}`,
    } = request;
    const kind = await kindOf(request.source);
    const sinkType = serviceTypeOfSink(sink, await schema(), kind.namesTargets);
    const { source, options, notes } = await kind.check({ ...request, id, sink }, format());
    const start = await kind.begin?.({ id, source, sink, options });
    const created = await registry.change((document) => {
      requireCanAdd(document, { id, source }, kind);
      const epoch = this.#nextEpoch(document);
      const subscription: StoredSubscription = {
        id,
        source,
        sink,
        sinkType,
        options: wrapSecretOptions(options),
        createdAtMs,
        epoch,
        generation: 1,
        startOffsets: {},
        soughtStreams: {},
        ...(start && { startOffsets: start.startOffsets, identity: start.identity }),
        isPaused: false,
        pauseReason: undefined,
      };
      return { epoch, subscriptions: [...document.subscriptions, subscription] };
    });
    return { ...find(created, id), notes };
  }

  async remove(id: string): Promise<void> {
    await this.#options.registry.change((document) => {
      const subscriptions = document.subscriptions.filter((each) => each.id !== id);
      if (subscriptions.length < document.subscriptions.length) {
        return { epoch: this.#nextEpoch(document), subscriptions };
      }
      const text = `not found in the schema registry: subscription with id '${id}'`;
      throw new ServerError("SUBSCRIPTION_NOT_FOUND", text);
    });
  }

  /** Sets options, and removes those whose value is null. The offsets are kept. */
  async changeOptions(id: string, changes: Readonly<Record<string, string | null>>) {
    const { kindOf, format } = this.#options;
    const present = await this.get(id);
    const wanted = new Map(Object.entries(present.options));
    for (const [name, value] of Object.entries(changes)) {
      if (value === null) wanted.delete(name);
      else if (value !== SECRET_MASK) wanted.set(name, value);
    }
    const kind = await kindOf(present.source);
    const { source, options, notes } = await kind.check(
      { ...present, options: Object.fromEntries(wanted) },
      format(),
    );
    if (source !== present.source) {
      const text = `These options would change the source of ${id}: create another subscription`;
      throw new ServerError("SUBSCRIPTION_CONFLICT", text);
    }
    // A change of the consumer group starts a new generation, because the other group's offsets do
    // not apply to this subscription.
    const step = Number(options[GROUP_ID_OPTION] !== present.options[GROUP_ID_OPTION]);
    const changed = await this.#update(id, (latest) => {
      if (jsonWithSecretsRevealed(latest.options) === jsonWithSecretsRevealed(present.options)) {
        return { options: wrapSecretOptions(options), generation: latest.generation + step };
      }
      const text = `Another request has just changed the options of ${id}: try again`;
      throw new ServerError("SUBSCRIPTION_CONFLICT", text);
    });
    return { ...changed, notes };
  }

  pause(id: string): Promise<StoredSubscription> {
    return this.#update(id, () => ({ isPaused: true, pauseReason: undefined }));
  }

  /**
   * Pauses a subscription whose source cannot continue. Does nothing if the stored position no
   * longer matches that of `read`, the caller's copy.
   */
  halt(read: Subscription, reason: string): Promise<StoredSubscription> {
    return this.#update(read.id, (present) =>
      hasSamePosition(present, read) ? { isPaused: true, pauseReason: reason } : {},
    );
  }

  /** Stores the position that a source has found. If several nodes find one, the first wins. */
  async settle(read: Subscription, { earlier, ...position }: SubscriptionPosition): Promise<void> {
    await this.#update(read.id, (present, epoch) => {
      if (present.isPaused || !hasSamePosition(present, read)) return {};
      const generation = present.generation + Number(earlier !== "kept");
      return { ...position, generation, ...(earlier === "void" && { epoch, soughtStreams: {} }) };
    });
  }

  async isBeingRead(id: string): Promise<boolean> {
    const reports = await this.#options.reports();
    return reports.some((report) => report.id === id && report.streams.length > 0);
  }

  resume(id: string): Promise<StoredSubscription> {
    return this.#update(id, () => ({ isPaused: false, pauseReason: undefined }));
  }

  /**
   * Moves streams to another position. Records from there on become calls, even those that were
   * delivered before.
   */
  async seek(id: string, target: SeekTarget): Promise<Subscription> {
    const { kindOf, schema, progressOf } = this.#options;
    const before = await this.get(id);
    const kind = await kindOf(before.source);
    if (kind.seek === undefined) {
      throw new ServerError("NOT_SUPPORTED", `${before.source} keeps no records to seek in`);
    }
    const { stream } = target;
    const sinkType = serviceTypeOfSink(before.sink, await schema(), kind.namesTargets);
    try {
      const paused = before.isPaused ? before : await this.pause(id);
      await this.#whenStopped(id);
      const { earlier, ...position } = await kind.seek(paused, target, progressOf(paused));
      await this.#update(id, ({ generation: last, soughtStreams }, epoch) => {
        const moved = { generation: last + 1, ...position };
        if (stream === undefined) return { ...moved, epoch, sinkType, soughtStreams: {} };
        if (earlier === "void") return { ...moved, epoch, soughtStreams: {} };
        // Record the seek for this stream only. The other streams keep their stored offsets, so
        // that none of their records is delivered again.
        return { ...moved, soughtStreams: { ...soughtStreams, [stream]: moved.generation } };
      });
      this.#measures.delete(id);
    } finally {
      if (!before.isPaused) await this.resume(id);
    }
    return this.get(id);
  }

  /** Returns the subscriptions' statuses, with the progress that all nodes report. */
  async statuses(subscriptions: readonly Subscription[]): Promise<SubscriptionStatus[]> {
    const reports = subscriptions.length === 0 ? [] : await this.#options.reports();
    return Promise.all(
      subscriptions.map(async (subscription) => {
        const { id, isPaused } = subscription;
        if (this.#options.isHeld(subscription)) {
          return {
            ...toSubscriptionStatus(subscription, [], []),
            ...(!isPaused && { state: "held" as const }),
          };
        }
        if (isPaused) return toSubscriptionStatus(subscription, [], await this.#measure(id));
        return toSubscriptionStatus(
          subscription,
          reports.filter((report) => report.id === id),
          [],
        );
      }),
    );
  }

  /**
   * Measures the lag of a paused subscription. The result is empty if the source does not respond
   * in time.
   */
  #measure(id: string): Promise<readonly StreamStatus[]> {
    const { scheduler, kindOf, progressOf } = this.#options;
    const ask = async (): Promise<readonly StreamStatus[]> => {
      const subscription = await this.get(id);
      const kind = await kindOf(subscription.source);
      return (await kind.measure?.(subscription, progressOf(subscription))) ?? [];
    };
    let measured = this.#measures.get(id);
    if (measured === undefined) {
      measured = ask().catch(() => []);
      this.#measures.set(id, measured);
      void measured.then(() => scheduler.after(MEASURE_KEPT_MS, () => this.#measures.delete(id)));
    }
    return Promise.race([measured, sleep(scheduler, MEASURE_WAIT_MS).then(() => [])]);
  }

  async #whenStopped(id: string): Promise<void> {
    const { reports, scheduler, clock } = this.#options;
    const endMs = clock.monotonicMs() + STOP_WAIT_MS;
    while ((await reports()).some((report) => report.id === id) && clock.monotonicMs() < endMs) {
      await sleep(scheduler, STOP_POLL_MS);
    }
  }

  async #update(
    id: string,
    change: (present: StoredSubscription, nextEpoch: number) => Partial<StoredSubscription>,
  ): Promise<StoredSubscription> {
    const updated = await this.#options.registry.change((document) => {
      const present = find(document, id);
      const changed = { ...present, ...change(present, this.#nextEpoch(document)) };
      return {
        epoch: Math.max(document.epoch, changed.epoch),
        subscriptions: document.subscriptions.map((each) => (each === present ? changed : each)),
      };
    });
    return find(updated, id);
  }

  /**
   * Returns the next epoch (version) of the subscription list. It is at least the current time,
   * since a restore may bring back an epoch below the one that the partitions have.
   */
  #nextEpoch({ epoch }: SubscriptionDocument): number {
    return Math.max(epoch + 1, Math.floor(this.#options.clock.nowMs()));
  }
}

function find({ subscriptions }: SubscriptionDocument, id: string): StoredSubscription {
  const found = subscriptions.find((each) => each.id === id);
  if (found !== undefined) return found;
  const text = `The requested subscription '${id}' does not exist`;
  throw new ServerError("SUBSCRIPTION_NOT_FOUND", text);
}

function hasSamePosition(one: Subscription, other: Subscription): boolean {
  return one.generation === other.generation && isDeepStrictEqual(one.identity, other.identity);
}

function requireCanAdd(
  { subscriptions }: SubscriptionDocument,
  { id, source }: Pick<Subscription, "id" | "source">,
  { runsOn }: SourceKind,
): void {
  if (subscriptions.some((each) => each.id === id)) {
    throw new ServerError("SUBSCRIPTION_CONFLICT", `subscription ${id} already exists`);
  }
  const rival = runsOn === "one-node" && subscriptions.find((each) => each.source === source);
  if (rival) {
    throw new ServerError(
      "SUBSCRIPTION_CONFLICT",
      `subscription ${rival.id} already reads ${source}`,
    );
  }
  if (subscriptions.length >= SUBSCRIPTIONS_MAX) {
    const text = `A cluster has at most ${SUBSCRIPTIONS_MAX} subscriptions: delete one first`;
    throw new ServerError("REGISTRY_FULL", text);
  }
}
