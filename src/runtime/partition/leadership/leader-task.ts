import type { Command, Effect } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { LeaderServices } from "./leader-services.ts";
import type { PausedServices } from "./paused-services.ts";

/** What a leader gives its tasks. */
export interface TaskContext {
  readonly partitionId: number;
  readonly store: PartitionStore;
  readonly services: LeaderServices;
  /** What the pause of the cluster holds back now; undefined unless it is paused. */
  paused(): PausedServices | undefined;
  /** Messages to other partitions that have not arrived. */
  outboxWaiting(): number;
  /** Returns false if the log does not take the command now. */
  propose(command: Command, onApplied?: () => void): boolean;
  /** Resolves with true when the command is applied, or with false if the log does not take it. */
  apply(command: Command): Promise<boolean>;
  /** Reports a failure with which the leader cannot go on. */
  readonly onError: (error: unknown) => void;
}

/** Work that a leader does by itself. Each leadership makes its tasks anew, from the tables. */
export interface LeaderTask {
  /** The kinds of effects that `onEffect` gets. Each kind belongs to one task. */
  readonly effectKinds?: readonly Effect["kind"][];
  /** @param written resolves when the store has everything that was applied before */
  start(written: Promise<void>): void;
  onEffect?(effect: Effect): void;
  /** An operator has released further services of a paused cluster. */
  onRelease?(): void;
  /** The node has new rules or another registry. */
  onRules?(): void;
  close(): void;
}
