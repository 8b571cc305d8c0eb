import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import { msToNextSecond } from "#base/next-second";
import type { Replica } from "../multiraft/replica.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import { type GroupView, nextGroupStep, removesVoter } from "./group-change.ts";

export interface GroupTarget {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** Differs whenever the target does. */
  readonly version: string;
}

export interface GroupKeeperOptions {
  /** Replicas of this node, the metadata group's included. */
  replicas(): readonly Replica[];
  /** What a group is to be; `undefined` when that cannot be said yet, and is asked again soon. */
  targetOf(status: ReplicaStatus): GroupTarget | undefined;
  /** Version of that target, where it does not depend on the state of the group. */
  versionOf(group: number): string | undefined;
  isAlive(nodeId: number): boolean;
  /** True once the replica on another node could lead: it has its state, and knows of its vote. */
  mayLead(group: number, nodeId: number): Promise<boolean>;
  /** False while a voter that is to be removed may be the last one with entries that are needed. */
  mayShrink(group: number, change: string): boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
}

/** What was last done for a group, so that it is not done twice while it takes effect. */
interface GroupProgress {
  readonly term: number;
  readonly settledVersion: string | undefined;
  readonly asked: { readonly members: string; readonly atMs: number } | undefined;
}

const BUSY_MS = 100;
/** Looks in a row at short intervals after news: this node may be handed a group meanwhile. */
const EAGER_LOOKS = 20;
/** Something that was asked for and has not shown within this time is asked for again. */
const REPEAT_MS = 2_000;

/**
 * Leads the groups that this node leads to the members they are to have.
 *
 * Only a group's leader changes its members, so no other node has to agree: without leadership a
 * change is refused by the group itself.
 */
export class GroupKeeper {
  readonly #options: GroupKeeperOptions;
  readonly #progress = new Map<number, GroupProgress>();
  #timer: ScheduledCall | undefined;
  #eagerLooks = 0;
  #isClosed = false;

  constructor(options: GroupKeeperOptions) {
    this.#options = options;
  }

  /** Looks now, and from then on at intervals. */
  poke(): void {
    this.#eagerLooks = EAGER_LOOKS;
    this.#schedule(0);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer?.cancel();
    this.#timer = this.#options.scheduler.after(delayMs, () => {
      let isBusy = false;
      for (const replica of this.#options.replicas()) {
        if (this.#keep(replica)) isBusy = true;
      }
      const isSoon = isBusy || this.#eagerLooks-- > 0;
      this.#schedule(isSoon ? BUSY_MS : msToNextSecond(this.#options.clock.monotonicMs()));
    });
  }

  /** Does the next thing for one group; true when it is not what it is to be yet. */
  #keep(replica: Replica): boolean {
    if (!replica.isLeader || replica.isStopped) return false;
    const { group, term } = replica;
    const known = this.#progress.get(group);
    const progress = known?.term === term ? known : undefined;
    const settled = progress?.settledVersion;
    // Most of the time, and cheaper than asking for the state of the group.
    if (settled !== undefined && settled === this.#options.versionOf(group)) return false;
    const status = replica.status();
    const target = this.#options.targetOf(status);
    if (target === undefined) return true;
    if (settled === target.version) return false;
    const view = this.#view(replica, status);
    const step = nextGroupStep(target.voters, view, target.learners);
    if (step.kind === "none") {
      this.#progress.set(group, { term, settledVersion: target.version, asked: undefined });
      return false;
    }
    if (step.kind === "wait") return true;
    const members = JSON.stringify([view.voters, view.learners, step]);
    if (removesVoter(step, view) && !this.#options.mayShrink(group, term + members)) return true;
    const nowMs = this.#options.clock.monotonicMs();
    const asked = progress?.asked;
    if (asked?.members === members && nowMs - asked.atMs < REPEAT_MS) return true;
    const next = { members, atMs: nowMs };
    this.#progress.set(group, { term, settledVersion: undefined, asked: next });
    if (step.kind === "transfer") {
      void this.#transfer(replica, step.replicaId);
      return true;
    }
    this.#options.logger.info("Changing the members of a group", { group, step });
    replica.proposeConfChange(step.change);
    return true;
  }

  /** Nothing is accepted during a hand-over, and an impossible one takes a second to fail. */
  async #transfer(replica: Replica, replicaId: number): Promise<void> {
    const { group, term } = replica;
    const nodeId = replica.nodeOf(replicaId);
    if (nodeId === undefined) return;
    const isReady = await this.#options.mayLead(group, nodeId);
    if (this.#isClosed || replica.term !== term) return;
    if (!isReady) {
      this.#progress.delete(group);
      return;
    }
    this.#options.logger.info("Handing a group over to leave it", { group, nodeId });
    replica.transferLeadership(nodeId);
  }

  #view(replica: Replica, status: ReplicaStatus): GroupView {
    const { confState, progress } = status;
    return {
      ownReplica: status.replicaId,
      voters: confState.voters,
      learners: [...confState.learners, ...confState.learnersNext],
      isJoint: confState.votersOutgoing.length > 0,
      isTransferring: status.transferTarget !== 0,
      commit: status.commit,
      progress: progress.map(({ id, match, state }) => {
        const nodeId = replica.nodeOf(id);
        const isReachable = nodeId !== undefined && this.#options.isAlive(nodeId);
        return { replicaId: id, match, isActive: isReachable && state === "replicate" };
      }),
    };
  }
}
