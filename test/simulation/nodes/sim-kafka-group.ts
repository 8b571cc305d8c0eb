/** The coordinator of one consumer group. Answers are as those of `SimBroker`. */
import type { ScheduledCall } from "#base/clock";
import type { BrokerRequest } from "#connectors/kafka/client/wire";
import type { OffsetCommit } from "#connectors/kafka/consumer/group";
import type { SimWorld } from "../sim-world.ts";

/** A request without the id of its group. */
type Asked<Name extends "JoinGroup" | "SyncGroup" | "OffsetCommit"> =
  BrokerRequest<Name> extends [string, ...infer Rest] ? Rest : never;

interface Member {
  readonly metadata: unknown;
  readonly sessionMs: number;
  session?: ScheduledCall;
  /** Set while it waits for the others to join. */
  joined: ((answer: object) => void) | undefined;
}

export class SimGroup {
  /** By topic and partition; tools of operators may change them. */
  readonly offsets = new Map<string, Map<number, OffsetCommit>>();
  readonly #world: SimWorld;
  readonly #members = new Map<string, Member>();
  #generation = 0;
  #isRebalancing = false;
  #memberCount = 0;
  /** Undefined if another rebalance has come first. */
  #shares = Promise.withResolvers<Asked<"SyncGroup">[5] | undefined>();

  constructor(world: SimWorld) {
    this.#world = world;
  }

  get isEmpty(): boolean {
    return this.#members.size === 0;
  }

  join([sessionMs, , givenId, , , [protocol]]: Asked<"JoinGroup">) {
    if (givenId !== "" && !this.#members.has(givenId)) return "UNKNOWN_MEMBER_ID";
    const id = givenId || `member-${++this.#memberCount}`;
    this.#members.get(id)?.session?.cancel();
    return new Promise<object>((joined) => {
      this.#members.set(id, { metadata: protocol?.metadata, sessionMs, joined });
      this.#rebalance();
    });
  }

  async sync([generation, id, , , , given]: Asked<"SyncGroup">) {
    const problem = this.heartbeat(generation, id);
    if (typeof problem === "string") return problem;
    if (given.length > 0) this.#shares.resolve(given);
    const shares = await this.#shares.promise;
    return shares?.find(({ memberId }) => memberId === id) ?? "REBALANCE_IN_PROGRESS";
  }

  heartbeat(generation: number, id: string): object | string {
    const member = this.#members.get(id);
    if (member === undefined) return "UNKNOWN_MEMBER_ID";
    if (generation !== this.#generation) return "ILLEGAL_GENERATION";
    if (member.joined === undefined) this.#keepAlive(id, member);
    return this.#isRebalancing ? "REBALANCE_IN_PROGRESS" : {};
  }

  leave(id: string): object {
    this.#members.get(id)?.session?.cancel();
    if (this.#members.delete(id)) this.#rebalance();
    return {};
  }

  commit([generation, id, , topics]: Asked<"OffsetCommit">): object | string {
    const answer = this.heartbeat(generation, id);
    if (typeof answer === "string" && answer !== "REBALANCE_IN_PROGRESS") return answer;
    for (const { name, partitions } of topics) {
      for (const { partitionIndex, committedOffset, committedMetadata } of partitions) {
        this.set(name, partitionIndex, Number(committedOffset), committedMetadata ?? "");
      }
    }
    return {};
  }

  set(topic: string, partition: number, offset: number, metadata = ""): void {
    const commits = this.offsets.get(topic) ?? new Map<number, OffsetCommit>();
    this.offsets.set(topic, commits.set(partition, { offset, metadata }));
  }

  committed(topic: string): object {
    const partitions = [...(this.offsets.get(topic) ?? [])].map(([partitionIndex, commit]) => {
      return { partitionIndex, committedOffset: BigInt(commit.offset), metadata: commit.metadata };
    });
    return { groups: [{ topics: [{ partitions }] }] };
  }

  #keepAlive(id: string, member: Member): void {
    member.session?.cancel();
    member.session = this.#world.after(member.sessionMs, () => this.leave(id));
  }

  /** Ends when every member has joined again, or has lost its session. */
  #rebalance(): void {
    this.#shares.resolve(undefined);
    this.#isRebalancing = [...this.#members.values()].some(({ joined }) => joined === undefined);
    if (this.#isRebalancing) return;
    this.#shares = Promise.withResolvers();
    const members = [...this.#members].map(([memberId, { metadata }]) => ({ memberId, metadata }));
    const answer = { errorCode: 0, generationId: ++this.#generation, leader: members[0]?.memberId };
    for (const [memberId, member] of this.#members) {
      member.joined?.({ ...answer, memberId, members });
      member.joined = undefined;
      this.#keepAlive(memberId, member);
    }
  }
}
