import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import { delayAlignedToSecondMs } from "#base/next-second";
import type { ConfState } from "#raft";
import type { Replica } from "../multiraft/replica.ts";
import type { ReplicaStatus } from "../multiraft/replica-status.ts";
import {
  type LeaderGroupView,
  type MembershipChangeStep,
  nextMembershipStep,
  removesVoter,
} from "./group-change.ts";

export interface TargetMembership {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** Changes whenever the target voters or learners change. */
  readonly version: string;
}

export interface RaftGroupControllerOptions {
  /** Returns this node's replicas, including the replica of the metadata group. */
  replicas(): readonly Replica[];
  /**
   * Returns a group's target membership, or `undefined` if it cannot be determined yet. In that
   * case it is called again soon.
   */
  targetOf(status: ReplicaStatus): TargetMembership | undefined;
  /**
   * Returns the version of a group's target membership, or `undefined` if that membership also
   * depends on the group's current state.
   */
  versionOf(group: number): string | undefined;
  isAlive(nodeId: number): boolean;
  /**
   * True if the replica on another node can lead: it is not restoring a snapshot, and its own
   * configuration lists it as a voter.
   */
  mayLead(group: number, nodeId: number): Promise<boolean>;
  /**
   * Whether a voter may be removed now. False while it may hold the last copy of entries that are
   * still needed.
   */
  mayShrink(group: number, change: string): boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
}

/** The last step taken for a group, kept so that the step is not repeated while it takes effect. */
interface GroupProgress {
  readonly term: number;
  /** These members met the target of this version. */
  readonly settled: { readonly version: string; readonly confState: ConfState } | undefined;
  readonly requested: { readonly members: string; readonly atMs: number } | undefined;
}

type ChangeStep = Extract<MembershipChangeStep, { readonly kind: "change" }>;

const BUSY_MS = 100;
/**
 * After `poke`, this many checks of the groups run at the short interval, since this node may soon
 * become the leader of a group.
 */
const EAGER_CHECKS = 20;
/**
 * A membership change or transfer that has not taken effect within this time is requested again.
 */
const REPEAT_MS = 2_000;

/**
 * Moves each Raft group that this node leads toward its target membership, one `nextMembershipStep`
 * at a time.
 *
 * This needs no coordination with other nodes: only a group's leader changes its members, and the
 * group refuses a change from any other replica.
 */
export class RaftGroupController {
  readonly #options: RaftGroupControllerOptions;
  readonly #progress = new Map<number, GroupProgress>();
  #timer: ScheduledCall | undefined;
  #eagerChecks = 0;
  #isClosed = false;

  constructor(options: RaftGroupControllerOptions) {
    this.#options = options;
  }

  /** Checks all groups immediately, and periodically after that. */
  poke(): void {
    this.#eagerChecks = EAGER_CHECKS;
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
        if (this.#reconcile(replica)) isBusy = true;
      }
      const isSoon = isBusy || this.#eagerChecks-- > 0;
      this.#schedule(isSoon ? BUSY_MS : delayAlignedToSecondMs(this.#options.clock.monotonicMs()));
    });
  }

  /**
   * Takes the next step for one group. Returns true if the group has not reached its target yet.
   */
  #reconcile(replica: Replica): boolean {
    if (!replica.isLeader || replica.isStopped) return false;
    const { group, term } = replica;
    const known = this.#progress.get(group);
    const progress = known?.term === term ? known : undefined;
    const settled = settledVersionOf(replica, progress);
    // Fast path: the target is usually unchanged, and comparing versions is cheaper than reading
    // the group's status.
    if (settled !== undefined && settled === this.#options.versionOf(group)) return false;
    const status = replica.status();
    const target = this.#options.targetOf(status);
    if (target === undefined) return true;
    if (settled === target.version) return false;
    const view = this.#view(replica, status);
    const step = nextMembershipStep(target.voters, view, target.learners);
    if (step.kind === "none") {
      const met = { version: target.version, confState: status.confState };
      this.#progress.set(group, { term, settled: met, requested: undefined });
      return false;
    }
    if (step.kind === "wait") return true;
    const members = JSON.stringify([view.voters, view.learners, step]);
    if (removesVoter(step, view) && !this.#options.mayShrink(group, term + members)) return true;
    const nowMs = this.#options.clock.monotonicMs();
    const requested = progress?.requested;
    if (requested?.members === members && nowMs - requested.atMs < REPEAT_MS) return true;
    const next = { members, atMs: nowMs };
    this.#progress.set(group, { term, settled: undefined, requested: next });
    if (step.kind === "transfer") {
      void this.#transfer(replica, step.replicaId);
      return true;
    }
    const partner = removesVoter(step, view) ? onlyPartnerOf(target, view) : undefined;
    if (partner === undefined) this.#propose(replica, step);
    else void this.#shrinkToPair(replica, step, partner, target.version);
    return true;
  }

  #propose(replica: Replica, step: ChangeStep): void {
    this.#options.logger.info("Changing Raft group membership", { group: replica.group, step });
    replica.proposeConfChange(step.change);
  }

  /**
   * Shrinks a group to two voters, once the other one has responded. Two voters need each other,
   * and a machine that has lost its power still counts as alive for a moment. Without a response,
   * `#reconcile` repeats the step.
   */
  async #shrinkToPair(
    replica: Replica,
    step: ChangeStep,
    partner: number,
    version: string,
  ): Promise<void> {
    const { group, term } = replica;
    const nodeId = replica.nodeOf(partner);
    if (nodeId === undefined || !(await this.#options.mayLead(group, nodeId))) return;
    if (this.#isClosed || replica.isStopped || replica.term !== term) return;
    if (this.#options.targetOf(replica.status())?.version === version) this.#propose(replica, step);
  }

  /**
   * Transfers leadership, after checking that the target can lead. The group accepts no proposals
   * during a transfer, and an impossible transfer takes a second to fail.
   */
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
    this.#options.logger.info("Transferring leadership before leaving the Raft group", {
      group,
      nodeId,
    });
    replica.transferLeadership(nodeId);
  }

  #view(replica: Replica, status: ReplicaStatus): LeaderGroupView {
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

/**
 * Returns the version of the target that a group has met, unless its members have changed since. A
 * change that was proposed for an earlier target can take effect after that target is taken back.
 */
function settledVersionOf(
  replica: Replica,
  progress: GroupProgress | undefined,
): string | undefined {
  if (progress?.settled === undefined) return undefined;
  const { version, confState } = progress.settled;
  return confState === replica.log.confStateAt(replica.appliedIndex) ? version : undefined;
}

/** Returns the present voter that stays beside the leader, if the target has only two voters. */
function onlyPartnerOf({ voters }: TargetMembership, view: LeaderGroupView): number | undefined {
  if (voters.length !== 2) return undefined;
  return voters.find((id) => id !== view.ownReplica && view.voters.includes(id));
}
