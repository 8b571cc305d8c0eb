import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Intake, RunningSource, StreamStatus } from "#subscriptions/source";
import { type Topic, UnknownTopicError } from "../client/brokers.ts";
import { describeFailure } from "../client/failure.ts";
import { numberOf, type Properties } from "../properties.ts";
import { type Membership, needsRejoin } from "./group.ts";
import { findPositions, type Link, markOf, streamOf } from "./positions.ts";
import { TopicReader } from "./topic-reader.ts";

const RETRY_DELAY_MS = { first: 200, max: 5_000 };
/** A coordinator that moves or starts is no trouble yet. */
const QUIET_FAILURES = 2;
const TOPIC_AGE_MAX_MS = 5_000;
/** How long a member waits for its deliveries before it gives up its partitions. */
const HANDOVER_MS = 2_000;
/** How long a stopping consumer may take for its last commit and for leaving the group. */
const GOODBYE_MS = 3_000;

export interface ConsumerOptions {
  readonly topic: string;
  readonly intake: Intake;
  readonly connect: (member: Membership) => Promise<Link>;
  /** As they are now; throws if the cluster is gone. */
  readonly properties: () => Properties;
}

/** One member of the subscription's consumer group; it keeps trying until it is stopped. */
export class Consumer implements RunningSource {
  readonly #options: ConsumerOptions;
  readonly #member: Membership = { memberId: "" };
  readonly #deliveries = new Map<number, Promise<void>>();
  readonly #running: Promise<void>;
  #link: Link | undefined;
  #reader: TopicReader | undefined;
  /** The topic when it was first looked for; whatever appears later is read from its start. */
  #first: Pick<Topic, "id" | "leaders"> | undefined;
  #failures = 0;

  constructor(options: ConsumerOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  streams(): readonly StreamStatus[] {
    return this.#reader?.streams() ?? [];
  }

  async stop(): Promise<void> {
    // A member that waits to join has nothing to commit.
    const goodbye = this.#reader === undefined ? this.#link?.group.leave() : this.#running;
    await within(GOODBYE_MS, goodbye);
    await this.#link?.brokers.close();
    await within(GOODBYE_MS, this.#running);
  }

  async #run(): Promise<void> {
    const { intake, connect } = this.#options;
    while (!intake.signal.aborted) {
      let delayMs = 0;
      try {
        this.#link = await connect(this.#member);
        await this.#stayInGroup(this.#link);
      } catch (error) {
        if (error instanceof UnknownTopicError) this.#first ??= { id: "", leaders: [] };
        delayMs = Math.min(RETRY_DELAY_MS.first * 2 ** this.#failures, RETRY_DELAY_MS.max);
        this.#failures += 1;
        const isTrouble = this.#failures > QUIET_FAILURES && !intake.signal.aborted;
        if (isTrouble) intake.trouble("", describeFailure(error));
      }
      if (intake.signal.aborted) await this.#link?.group.leave().catch(() => undefined);
      await this.#link?.brokers.close();
      await this.#pause(delayMs);
    }
  }

  /** Until the subscription stops, or the properties of its cluster change. */
  async #stayInGroup(link: Link): Promise<void> {
    while (this.#goesOn(link)) {
      const topic = await link.brokers.describe(this.#options.topic);
      this.#first ??= topic;
      const first = this.#first;
      const isNew = (partition: number) =>
        topic.id !== first.id || partition >= first.leaders.length;
      try {
        const own = await link.group.join(topic, numberOf(link.properties, "session.timeout.ms"));
        // Another member knows of more partitions.
        if (own.some((partition) => partition >= topic.leaders.length)) await this.#pause(500);
        else await this.#read(link, topic, await findPositions(link, topic, own, isNew));
      } catch (error) {
        if (!needsRejoin(error)) throw error;
      }
    }
  }

  /** Reads one assignment, until the topic changes; rejects when the group does. */
  async #read(link: Link, topic: Topic, positions: ReadonlyMap<number, number>): Promise<void> {
    const { intake } = this.#options;
    const { group, brokers } = link;
    const reader = new TopicReader({
      link,
      intake,
      topic,
      positions,
      deliveries: this.#deliveries,
    });
    let committed = new Map<number, number>();
    const commit = async () => {
      const offsets = reader.offsets();
      const moved = [...offsets].filter(([partition, at]) => committed.get(partition) !== at);
      if (moved.length > 0)
        await group.commit(topic, new Map(moved), markOf(link.subscription, topic));
      committed = offsets;
      for (const [partition, at] of offsets) intake.reached(streamOf(topic, partition), at);
    };
    // Whoever reads next must not start behind records that are only partly durable.
    await commit();
    this.#reader = reader;
    reader.start();
    try {
      for (let describedMs = performance.now(); this.#goesOn(link); ) {
        await group.heartbeat();
        await commit();
        this.#failures = 0;
        intake.trouble("", undefined);
        await this.#pause(numberOf(link.properties, "heartbeat.interval.ms"));
        if (!reader.isStale && performance.now() - describedMs < TOPIC_AGE_MAX_MS) continue;
        const present = await brokers.describe(topic.name);
        if (present.id !== topic.id || present.leaders.length > topic.leaders.length) return;
        reader.refresh(present);
        describedMs = performance.now();
      }
    } finally {
      await within(HANDOVER_MS, reader.stop());
      // Without this commit, the next reader repeats some records, which the log drops.
      await within(HANDOVER_MS, commit());
      this.#reader = undefined;
    }
  }

  #goesOn(link: Link): boolean {
    const { intake, properties } = this.#options;
    return !intake.signal.aborted && isDeepStrictEqual(properties(), link.properties);
  }

  async #pause(delayMs: number): Promise<void> {
    await sleep(delayMs, undefined, { signal: this.#options.intake.signal }).catch(() => undefined);
  }
}

/** Waits until it has ended in any way, but no longer than that. */
async function within(timeoutMs: number, work: Promise<unknown> | undefined): Promise<void> {
  const { promise: isLate, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, timeoutMs);
  await Promise.race([work?.catch(() => undefined), isLate]);
  clearTimeout(timer);
}
