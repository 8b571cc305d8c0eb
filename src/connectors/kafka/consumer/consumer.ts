import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "#async/backoff";
import { sleep, withTimeout } from "#async/sleep";
import type { RunningSource, SourceContext, StreamStatus } from "#connectors/subscriptions/source";
import { type TopicMetadata, UnknownTopicError } from "../client/brokers.ts";
import { describeKafkaFailure } from "../client/failure.ts";
import type { KafkaEnvironment } from "../client/wire.ts";
import { type KafkaProperties, numberProperty } from "../properties.ts";
import { type GroupMemberIdentity, needsRejoin } from "./group.ts";
import { commitMetadataOf, hasPositionInTopic, partitionStreamName } from "./identity.ts";
import { positionForMissingTopic } from "./initial-position.ts";
import { findSubscriptionHistory, locatePositionInTopic } from "./locate.ts";
import { findPartitionStarts, type PartitionStart } from "./positions.ts";
import { UNKNOWN_POSITION_STREAMS } from "./seek.ts";
import type { SubscriptionClient } from "./subscription-client.ts";
import { TopicReader } from "./topic-reader.ts";

const BACKOFF = { firstMs: 200, maxMs: 5_000 };
/**
 * Number of consecutive failures that are not reported, since a group coordinator may just be
 * moving or starting.
 */
const QUIET_FAILURES = 2;
const TOPIC_AGE_MAX_MS = 5_000;
/**
 * Timeout for each of the two steps before a member gives up its partitions: finishing its
 * deliveries, and committing its positions.
 */
const HANDOVER_MS = 2_000;
/** Maximum time that a stopping consumer spends on its last commit and on leaving the group. */
const SHUTDOWN_TIMEOUT_MS = 3_000;
/**
 * After the consumer stores a new position or pauses the subscription, the node should stop it. The
 * consumer waits this long for that, and then tries again.
 */
const RESTART_WAIT_MS = 5_000;
/**
 * Timeout and poll interval for waiting until other nodes stop reading. The timeout exceeds the
 * default request timeout for an unresponsive broker.
 */
const OTHERS_WAIT = { totalMs: 45_000, lookMs: 250 };
/** Maximum number of partitions that the pause message lists. */
const NAMED_MAX = 10;

export interface ConsumerOptions {
  readonly topic: string;
  readonly intake: SourceContext;
  readonly world: KafkaEnvironment;
  readonly connect: (member: GroupMemberIdentity) => Promise<SubscriptionClient>;
  /** Returns the current properties. Throws if the Kafka cluster was removed. */
  readonly properties: () => KafkaProperties;
}

/**
 * This node's member of a subscription's consumer group. It first makes sure that the subscription
 * has a position in the topic. It then joins the group, reads its assignment with a `TopicReader`,
 * and sends heartbeats and commits. After any failure it reconnects with backoff, until it is
 * stopped.
 */
export class Consumer implements RunningSource {
  readonly #options: ConsumerOptions;
  readonly #member: GroupMemberIdentity = { memberId: "" };
  readonly #deliveries = new Map<number, Promise<void>>();
  readonly #running: Promise<void>;
  #link: SubscriptionClient | undefined;
  #reader: TopicReader | undefined;
  #failures = 0;

  constructor(options: ConsumerOptions) {
    this.#options = options;
    this.#running = this.#run();
  }

  streams(): readonly StreamStatus[] {
    return this.#reader?.streams() ?? [];
  }

  async stop(): Promise<void> {
    // A member that is still waiting to join has nothing to commit, so it leaves immediately.
    const goodbye = this.#reader === undefined ? this.#link?.group.leave() : this.#running;
    await this.#within(SHUTDOWN_TIMEOUT_MS, goodbye);
    await this.#link?.brokers.close();
    await this.#within(SHUTDOWN_TIMEOUT_MS, this.#running);
  }

  async #run(): Promise<void> {
    const { intake, connect } = this.#options;
    while (!intake.signal.aborted) {
      let delayMs = 0;
      try {
        this.#link = await connect(this.#member);
        await this.#stayInGroup(this.#link);
      } catch (error) {
        delayMs = backoffMs(BACKOFF, this.#failures);
        this.#failures += 1;
        const shouldReport = this.#failures > QUIET_FAILURES && !intake.signal.aborted;
        if (shouldReport) intake.reportProblem("", describeKafkaFailure(error));
      }
      if (intake.signal.aborted) await this.#link?.group.leave().catch(() => undefined);
      await this.#link?.brokers.close();
      await this.#pause(delayMs);
    }
  }

  /**
   * Joins the group and reads, rejoining as needed, until the subscription stops or its cluster's
   * properties change.
   */
  async #stayInGroup(link: SubscriptionClient): Promise<void> {
    while (this.#shouldContinue(link)) {
      const topic = await this.#describe(link);
      if (!hasPositionInTopic(link.subscription, topic)) {
        await this.#establishPosition(link, topic);
        await this.#pause(RESTART_WAIT_MS);
        continue;
      }
      try {
        const own = await link.group.join(
          topic,
          numberProperty(link.properties, "session.timeout.ms"),
        );
        // Another member has seen more partitions than this one. Wait, then fetch the metadata
        // again.
        if (own.some((partition) => partition >= topic.leaders.length)) await this.#pause(500);
        else await this.#read(link, topic, await findPartitionStarts(link, topic, own));
      } catch (error) {
        if (!needsRejoin(error)) throw error;
      }
    }
  }

  async #describe({ brokers, subscription }: SubscriptionClient): Promise<TopicMetadata> {
    const { intake, topic } = this.#options;
    try {
      return await brokers.describe(topic);
    } catch (error) {
      const hasNoPosition =
        !subscription.identity && Object.keys(subscription.startOffsets).length === 0;
      if (
        error instanceof UnknownTopicError &&
        hasNoPosition &&
        (await intake.streams())?.length === 0
      ) {
        await intake.settle(positionForMissingTopic(error));
      }
      throw error;
    }
  }

  /**
   * Finds and stores the subscription's position in a topic that is new to it. If the position is
   * unknown, pauses the subscription so that an operator can choose it.
   */
  async #establishPosition(link: SubscriptionClient, topic: TopicMetadata): Promise<void> {
    const { intake } = this.#options;
    const history = await findSubscriptionHistory(link, topic);
    const isAlone = history.former === undefined || (await this.#whenOthersHaveStopped());
    const { unknown, note, ...placement } = await locatePositionInTopic(link, topic, history);
    if (!this.#shouldContinue(link)) return;
    if (!isAlone && placement.earlier === "void") {
      await intake.pause(
        `Nodes read the topic '${topic.name}' from different Kafka clusters. Resume the ` +
          "subscription once all of them connect to the same",
      );
    } else if (unknown.length > 0) {
      const named = [...unknown.slice(0, NAMED_MAX), ...(unknown.length > NAMED_MAX ? ["…"] : [])];
      const partitions = `partition${unknown.length > 1 ? "s" : ""} ${named.join(", ")}`;
      await intake.pause(
        `Stet does not know where to continue in ${partitions}. ` +
          `${note}. To choose the offset, run "stet subscriptions seek ${link.subscription.id} ` +
          `POSITION --stream ${UNKNOWN_POSITION_STREAMS}" with ` +
          "group, earliest, latest or a time, then resume",
      );
    } else {
      await intake.settle(placement);
      if (note !== undefined) intake.logger.warn(note, { topic: topic.name, id: topic.id });
    }
  }

  /**
   * Waits until no node reads the subscription, so that the former readers have reported their
   * final positions to Stet's partitions. Returns false on timeout.
   */
  async #whenOthersHaveStopped(): Promise<boolean> {
    const { intake, world } = this.#options;
    const endMs = world.clock.monotonicMs() + OTHERS_WAIT.totalMs;
    while (await intake.isBeingRead()) {
      if (intake.signal.aborted || world.clock.monotonicMs() > endMs) return false;
      await this.#pause(OTHERS_WAIT.lookMs);
    }
    return true;
  }

  /**
   * Reads the partitions assigned to this member, and sends heartbeats and commits, until the topic
   * or the properties change or the subscription stops. Rejects when the group rebalances.
   */
  async #read(
    link: SubscriptionClient,
    topic: TopicMetadata,
    positions: ReadonlyMap<number, PartitionStart>,
  ): Promise<void> {
    const { intake, world } = this.#options;
    const { group, brokers, subscription } = link;
    const deliveries = this.#deliveries;
    const reader = new TopicReader({ link, intake, topic, positions, deliveries });
    const reachedPositions = () =>
      [...reader.positions()].map(
        ([each, position]) => [partitionStreamName(subscription, each), position] as const,
      );
    let committed = new Map<number, number>();
    const commit = async () => {
      const offsets = reader.offsets();
      const moved = [...offsets].filter(([partition, at]) => committed.get(partition) !== at);
      if (moved.length > 0)
        await group.commit(topic, new Map(moved), commitMetadataOf(subscription));
      committed = offsets;
    };
    // Commit the start offsets to Kafka before reading. Otherwise the next reader could start at a
    // later offset, and skip records that are not durable in Stet yet.
    await commit();
    for (const [partition, { movedFrom: from, offset: to }] of positions) {
      if (from === undefined) continue;
      const fields = { topic: topic.name, partition, from, to };
      intake.logger.warn("Another program has moved the group's offset ahead", fields);
    }
    this.#reader = reader;
    reader.start();
    try {
      for (let describedMs = world.clock.monotonicMs(); this.#shouldContinue(link);) {
        for (const [stream, position] of reachedPositions()) intake.reached(stream, position);
        await group.heartbeat();
        await commit();
        this.#failures = 0;
        intake.reportProblem("", undefined);
        await this.#pause(numberProperty(link.properties, "heartbeat.interval.ms"));
        if (!reader.isStale && world.clock.monotonicMs() - describedMs < TOPIC_AGE_MAX_MS) continue;
        const present = await brokers.describe(topic.name);
        const isSame = present.id === topic.id && hasPositionInTopic(subscription, present);
        if (!isSame || present.leaders.length > topic.leaders.length) return;
        reader.refresh(present);
        describedMs = world.clock.monotonicMs();
      }
    } finally {
      const stopped = reader.stop();
      // Report the final positions to Stet's partitions. The next reader needs them if the topic is
      // recreated or replaced by a copy.
      const left = stopped.then(() =>
        Promise.all(reachedPositions().map((each) => intake.leave(...each))),
      );
      await this.#within(HANDOVER_MS, stopped);
      await this.#within(HANDOVER_MS, Promise.allSettled([commit(), left]));
      this.#reader = undefined;
    }
  }

  #shouldContinue(link: SubscriptionClient): boolean {
    const { intake, properties } = this.#options;
    return !intake.signal.aborted && isDeepStrictEqual(properties(), link.properties);
  }

  #pause(delayMs: number): Promise<void> {
    return sleep(this.#options.world.scheduler, delayMs, this.#options.intake.signal);
  }

  /** Waits for the work until the timeout passes, and ignores its failure. */
  #within(timeoutMs: number, work: Promise<unknown> | undefined): Promise<unknown> {
    return withTimeout(this.#options.world.scheduler, timeoutMs, Promise.allSettled([work]));
  }
}
