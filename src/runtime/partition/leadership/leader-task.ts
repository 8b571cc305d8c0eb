import type { Command, Effect } from "#core/state-machine/index";
import type { PartitionStore } from "#runtime/partition-store/index";
import type { LeaderServices } from "./leader-services.ts";
import type { PausedServices } from "./paused-services.ts";

/** The interface through which a task uses its leader. */
export interface LeaderTaskContext {
  readonly partitionId: number;
  readonly store: PartitionStore;
  readonly services: LeaderServices;
  /**
   * Returns the services that a cluster pause holds back, or undefined if the cluster is not
   * paused.
   */
  paused(): PausedServices | undefined;
  /** Returns the number of outbox messages that have not been sent yet. */
  outboxWaiting(): number;
  /** Proposes a command. Returns false if the log does not accept it now. */
  propose(command: Command, onApplied?: () => void): boolean;
  /**
   * Resolves with true when the command is applied, or with false if the log does not accept it.
   */
  apply(command: Command): Promise<boolean>;
  /** Reports a failure after which the leader cannot continue. */
  readonly onError: (error: unknown) => void;
}

/** Background work of a leader. Each new leadership recreates its tasks from the tables. */
export interface LeaderTask {
  /** The kinds of effects that `onEffect` gets. Each kind belongs to one task. */
  readonly effectKinds?: readonly Effect["kind"][];
  /**
   * Starts the task under a new leader.
   * @param written resolves when all records applied before the start are flushed
   */
  start(written: Promise<void>): void;
  onEffect?(effect: Effect): void;
  /** Called when an operator has resumed more services of a paused cluster. */
  onResume?(): void;
  /** Called when the node has new rules or a new registry. */
  onRules?(): void;
  close(): void;
}
