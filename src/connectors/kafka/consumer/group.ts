import {
  decodeConsumerProtocolAssignment,
  decodeConsumerProtocolSubscription,
  encodeConsumerProtocolAssignment,
  encodeConsumerProtocolSubscription,
  ProtocolError,
} from "@platformatic/kafka";
import { type KafkaClient, kafkaErrorName, type TopicMetadata } from "../client/brokers.ts";
import { brokerErrorNameOf } from "../client/failure.ts";
import type { BrokerAddress } from "../client/wire.ts";

const GROUP_KEY = 0;
/**
 * librdkafka also offers this assignor, so its consumers and Stet's can take over a group from each
 * other.
 */
const ASSIGNOR = "roundrobin";
/** Maximum time that a rebalance waits for members. It is below the default request timeout. */
const REBALANCE_TIMEOUT_MS = 20_000;
const REJOIN = /^(REBALANCE_IN_PROGRESS|ILLEGAL_GENERATION|UNKNOWN_MEMBER_ID)$/;

export interface OffsetCommit {
  readonly offset: number;
  readonly metadata: string;
}

/**
 * The member id, which outlives connections so that a member that reconnects does not stall the
 * group.
 */
export interface GroupMemberIdentity {
  memberId: string;
}

/**
 * Returns whether an error only means that the group has rebalanced, so that rejoining resolves it.
 */
export function needsRejoin(error: unknown): boolean {
  return REJOIN.test(brokerErrorNameOf(error) ?? "");
}

/**
 * The client of a Kafka consumer group: reads and commits its offsets, and manages this node's
 * membership.
 */
export class ConsumerGroup {
  readonly #brokers: KafkaClient;
  readonly #id: string;
  readonly #member: GroupMemberIdentity;
  #coordinator: BrokerAddress | undefined;
  #generation = -1;

  constructor(brokers: KafkaClient, id: string, member: GroupMemberIdentity = { memberId: "" }) {
    this.#brokers = brokers;
    this.#id = id;
    this.#member = member;
  }

  /** Joins the group, and resolves with the partitions that are assigned to this member. */
  async join(topic: TopicMetadata, sessionTimeoutMs: number): Promise<readonly number[]> {
    const coordinator = await this.#findCoordinator();
    // A change of the user data makes the coordinator rebalance, which is needed when partitions
    // are added.
    const userData = `stet ${topic.leaders.length} ${topic.id}`;
    const metadata = encodeConsumerProtocolSubscription({
      version: 0,
      topics: [topic.name],
      userData,
    });
    const joined = await this.#brokers.askLeniently(
      coordinator,
      "JoinGroup",
      this.#id,
      sessionTimeoutMs,
      REBALANCE_TIMEOUT_MS,
      this.#member.memberId,
      null,
      "consumer",
      [{ name: ASSIGNOR, metadata }],
    );
    const problem = kafkaErrorName(joined.errorCode);
    if (problem === "UNKNOWN_MEMBER_ID") this.#member.memberId = "";
    else if (joined.memberId) this.#member.memberId = joined.memberId;
    if (problem === "MEMBER_ID_REQUIRED") return this.join(topic, sessionTimeoutMs);
    if (problem !== undefined) throw new ProtocolError(joined.errorCode);
    this.#generation = joined.generationId;
    const shares = joined.leader === joined.memberId ? await this.#share(joined.members) : [];
    const request = [...this.#identity, "consumer", ASSIGNOR, shares] as const;
    const { assignment } = await this.#brokers.ask(coordinator, "SyncGroup", ...request);
    if (assignment.length === 0) return [];
    const { assignedPartitions } = decodeConsumerProtocolAssignment(assignment);
    return assignedPartitions.find((each) => each.topic === topic.name)?.partitions ?? [];
  }

  async heartbeat(): Promise<void> {
    await this.#brokers.ask(await this.#findCoordinator(), "Heartbeat", ...this.#identity);
  }

  async commit(
    topic: TopicMetadata,
    offsets: ReadonlyMap<number, number>,
    mark: string,
  ): Promise<void> {
    const partitions = [...offsets].map(([partitionIndex, offset]) => ({
      partitionIndex,
      committedOffset: BigInt(offset),
      committedLeaderEpoch: -1,
      committedMetadata: mark,
    }));
    const topics = [{ name: topic.name, partitions }];
    const request = [...this.#identity, topics] as const;
    await this.#brokers.ask(await this.#findCoordinator(), "OffsetCommit", ...request);
  }

  /** Returns the group's committed offsets by partition. This works without joining the group. */
  async committed(topic: TopicMetadata): Promise<Map<number, OffsetCommit>> {
    const topics = [{ name: topic.name, partitionIndexes: [...topic.leaders.keys()] }];
    const groups = [{ groupId: this.#id, memberEpoch: -1, topics }];
    const answer = await this.#brokers.ask(
      await this.#findCoordinator(),
      "OffsetFetch",
      groups,
      false,
    );
    // Before version 8, the response is for a single group and has no `groups` list.
    const [found] = (answer.groups[0] ?? (answer as unknown as (typeof answer.groups)[0])).topics;
    const commits = new Map<number, OffsetCommit>();
    for (const { partitionIndex, committedOffset, metadata } of found?.partitions ?? []) {
      const offset = Number(committedOffset);
      if (offset >= 0) commits.set(partitionIndex, { offset, metadata: metadata ?? "" });
    }
    return commits;
  }

  /**
   * Leaves the group, so that the other members take over without waiting for the session timeout.
   */
  async leave(): Promise<void> {
    const { memberId } = this.#member;
    if (memberId === "" || this.#coordinator === undefined) return;
    await this.#brokers.ask(this.#coordinator, "LeaveGroup", this.#id, [{ memberId }]);
  }

  get #identity() {
    return [this.#id, this.#generation, this.#member.memberId, null] as const;
  }

  async #findCoordinator(): Promise<BrokerAddress> {
    this.#coordinator ??= await this.#brokers.askAny(async (address) => {
      const answer = await this.#brokers.ask(address, "FindCoordinator", GROUP_KEY, [this.#id]);
      const { host = "", port = 0 } = answer.coordinators[0] ?? {};
      return { host, port };
    });
    return this.#coordinator;
  }

  /**
   * Assigns each topic's partitions round-robin to the members that read it. Several subscriptions
   * may share a group.
   */
  async #share(joined: readonly { readonly memberId: string; readonly metadata: Buffer }[]) {
    const members = joined
      .toSorted((a, b) => a.memberId.localeCompare(b.memberId))
      .map(({ memberId, metadata }) => {
        const { topics, userData } = decodeConsumerProtocolSubscription(metadata);
        const count = Number(/^stet (\d+) /.exec(String(userData))?.[1] ?? 0);
        return { memberId, topics, count, share: [] as { topic: string; partitions: number[] }[] };
      });
    for (const topic of new Set(members.flatMap(({ topics }) => topics))) {
      const readers = members.filter(({ topics }) => topics.includes(topic));
      const count = Math.max(...readers.map((each) => each.count)) || (await this.#countOf(topic));
      const all = Array.from({ length: count }, (_none, partition) => partition);
      for (const [index, { share }] of readers.entries()) {
        share.push({ topic, partitions: all.filter((each) => each % readers.length === index) });
      }
    }
    return members.map(({ memberId, share }) => ({
      memberId,
      assignment: encodeConsumerProtocolAssignment({ version: 0, assignedPartitions: share }),
    }));
  }

  /**
   * Returns the partition count of a topic that only other programs read, or 0 if the topic is
   * missing or not visible to this client.
   */
  #countOf(topic: string): Promise<number> {
    return this.#brokers.describe(topic).then(
      ({ leaders }) => leaders.length,
      () => 0,
    );
  }
}
