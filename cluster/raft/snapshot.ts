import { isSameSet } from "#base/same-set";

/** Membership of a group as it is stored in snapshots and beside the applied index. */
export interface ConfState {
  /** The voters. During joint consensus, these are the voters of the new configuration. */
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** The voters of the old configuration during joint consensus. Otherwise empty. */
  readonly votersOutgoing: readonly number[];
  /** Voters of the old (outgoing) configuration that become learners when joint consensus ends. */
  readonly learnersNext: readonly number[];
  /** True if the leader leaves the joint state by itself. */
  readonly autoLeave: boolean;
}

/** The state that a replica must persist across restarts, besides its entries. */
export interface HardState {
  readonly term: number;
  /** Id voted for in `term`; 0 for none. */
  readonly vote: number;
  readonly commit: number;
}

/** State of the application at one log index; replaces the log up to and including it. */
export interface Snapshot {
  readonly index: number;
  readonly term: number;
  /** Membership as of `index`. */
  readonly confState: ConfState;
  /**
   * The state itself, or a reference from which it can be fetched. The Raft core does not read it.
   */
  readonly data: Uint8Array;
}

/** An empty membership, which a replica has when it is created without a configuration. */
export const EMPTY_CONF_STATE: ConfState = Object.freeze({
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
});

/** The hard state of a new replica. */
export const EMPTY_HARD_STATE: HardState = Object.freeze({ term: 0, vote: 0, commit: 0 });

/** True if two membership records mean the same; the order of ids does not matter. */
export function isSameConfState(left: ConfState, right: ConfState): boolean {
  return (
    left.autoLeave === right.autoLeave &&
    isSameSet(left.voters, right.voters) &&
    isSameSet(left.learners, right.learners) &&
    isSameSet(left.votersOutgoing, right.votersOutgoing) &&
    isSameSet(left.learnersNext, right.learnersNext)
  );
}
