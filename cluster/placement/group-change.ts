import { isSameSet } from "#base/same-set";
import { type ConfChange, type ConfChangeOperation, EMPTY_BYTES } from "#raft";

/** The replication progress of a group member, as the leader tracks it. */
export interface MemberProgress {
  readonly replicaId: number;
  readonly match: number;
  /** True if the member's node is alive and the leader is streaming entries to it. */
  readonly isActive: boolean;
}

/** A group as its leader sees it. */
export interface LeaderGroupView {
  readonly ownReplica: number;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** True during a membership change that uses joint consensus, which needs two majorities. */
  readonly isJoint: boolean;
  readonly isTransferring: boolean;
  readonly commit: number;
  /** The progress of all members, including the leader. */
  readonly progress: readonly MemberProgress[];
}

/** A leader's next step toward the target membership of its group. */
export type MembershipChangeStep =
  | { readonly kind: "none" }
  /** A change or transfer is in progress, or a member has to catch up. Check again soon. */
  | { readonly kind: "wait" }
  | { readonly kind: "change"; readonly change: ConfChange }
  | { readonly kind: "transfer"; readonly replicaId: number };

/** A member counts as caught up if it is at most this many entries behind the commit index. */
export const CAUGHT_UP_LAG_ENTRIES_MAX = 1000;

const NONE: MembershipChangeStep = Object.freeze({ kind: "none" });
const WAIT: MembershipChangeStep = Object.freeze({ kind: "wait" });

/**
 * Returns the next step from the current membership to exactly `target` as voters and `learners` as
 * learners.
 *
 * New members join as learners and catch up. Then one joint change promotes all of them and removes
 * the members that are leaving. If the leader itself is leaving, it promotes the new members and
 * transfers leadership, and its successor removes it. No member is removed before a majority of
 * `target` has caught up.
 */
export function nextMembershipStep(
  target: readonly number[],
  view: LeaderGroupView,
  learners: readonly number[] = [],
): MembershipChangeStep {
  const { voters } = view;
  if (isReached(target, learners, view)) return NONE;
  if (view.isJoint || view.isTransferring) return WAIT;
  const wanted = [...target, ...learners];
  const missing = wanted.find((id) => !voters.includes(id) && !view.learners.includes(id));
  if (missing !== undefined) return change([{ kind: "add-learner", nodeId: missing }]);
  const newcomers = target.filter((id) => !voters.includes(id));
  if (!newcomers.every((id) => isCaughtUp(id, view))) return WAIT;
  const ready = target.filter((id) => isCaughtUp(id, view));
  if (ready.length <= target.length / 2) return WAIT;
  const isLeaderGoing = !target.includes(view.ownReplica);
  const successor = isLeaderGoing ? bestSuccessor(target, view) : undefined;
  if (isLeaderGoing && newcomers.length === 0) {
    return successor === undefined ? WAIT : { kind: "transfer", replicaId: successor };
  }
  return change(operations(target, learners, view));
}

/** True if the step removes a voter from the group. That voter's log is destroyed afterwards. */
export function removesVoter(step: MembershipChangeStep, { voters }: LeaderGroupView): boolean {
  const operations = step.kind === "change" ? step.change.operations : [];
  return operations.some(({ kind, nodeId }) => kind === "remove" && voters.includes(nodeId));
}

function operations(
  target: readonly number[],
  learners: readonly number[],
  { voters, learners: presentLearners, ownReplica }: LeaderGroupView,
): ConfChangeOperation[] {
  const added = target.filter((id) => !voters.includes(id));
  const goingVoters = voters.filter((id) => !target.includes(id) && id !== ownReplica);
  const goingLearners = presentLearners.filter(
    (id) => !target.includes(id) && !learners.includes(id),
  );
  return [
    ...added.map((nodeId) => ({ kind: "add-voter" as const, nodeId })),
    ...goingVoters.map((nodeId) =>
      learners.includes(nodeId)
        ? { kind: "add-learner" as const, nodeId }
        : { kind: "remove" as const, nodeId },
    ),
    ...goingLearners.map((nodeId) => ({ kind: "remove" as const, nodeId })),
  ];
}

function isReached(
  target: readonly number[],
  learners: readonly number[],
  view: LeaderGroupView,
): boolean {
  return (
    !view.isJoint &&
    isSameSet(target, view.voters) &&
    isSameSet(
      learners.filter((id) => !target.includes(id)),
      view.learners,
    )
  );
}

/** Returns the active voter in `target` that has the longest log. */
function bestSuccessor(target: readonly number[], view: LeaderGroupView): number | undefined {
  return view.progress
    .filter(
      ({ replicaId, isActive }) =>
        isActive && target.includes(replicaId) && view.voters.includes(replicaId),
    )
    .toSorted((left, right) => right.match - left.match)[0]?.replicaId;
}

function isCaughtUp(replicaId: number, { ownReplica, progress, commit }: LeaderGroupView): boolean {
  if (replicaId === ownReplica) return true;
  const known = progress.find((member) => member.replicaId === replicaId);
  return (
    known?.isActive === true && known.match > 0 && known.match + CAUGHT_UP_LAG_ENTRIES_MAX >= commit
  );
}

function change(operations: readonly ConfChangeOperation[]): MembershipChangeStep {
  const change = { version: 2, transition: "auto", operations, context: EMPTY_BYTES } as const;
  return { kind: "change", change };
}
