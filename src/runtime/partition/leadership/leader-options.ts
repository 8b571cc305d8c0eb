import type { Logger } from "#base/logger";
import type { ProposeResult } from "#cluster";
import type { Command } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { LeaderServices } from "./leader-services.ts";

export interface LeaderOptions {
  /** Raft term of this leadership. */
  readonly epoch: number;
  readonly partitionId: number;
  readonly store: PartitionStore;
  readonly services: LeaderServices;
  readonly logger: Logger;
  /**
   * Confirms that this node still leads, which a leader that is cut off cannot know by itself.
   * Rejects with `PARTITION_NOT_LEADER`. Returns undefined if no other node has a replica.
   */
  confirm(): Promise<void> | undefined;
  /** Whether proposals have a reason to wait: the log is full, or leadership is ending. */
  mayHoldBack(): boolean;
  /** Proposes a command. `onLost` is called if leadership ends before the record is applied. */
  propose(command: Command, onApplied?: () => void, onLost?: () => void): ProposeResult;
}
