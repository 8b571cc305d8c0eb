import type { InvocationResult, InvocationTarget } from "#core/model/index";
import type { Effect } from "./effect.ts";
import type { OutboxMessage } from "./outbox-message.ts";
import type { PartitionState } from "./partition-state.ts";

/** The end of an invocation, for metrics. It is no effect, since nothing has to be carried out. */
export interface CountedEnd {
  readonly target: InvocationTarget;
  readonly result: InvocationResult;
  readonly wasCancelled: boolean | undefined;
  readonly isRefused: boolean | undefined;
}

/** The context of applying one log record: the state that it reads and writes, and its effects. */
export interface Turn {
  readonly state: PartitionState;
  /** Milliseconds since the Unix epoch, from the record. */
  readonly nowMs: number;
  /** Index of the record in the partition's log. */
  readonly logIndex: number;
  /** Raft term of the record. */
  readonly epoch: number;
  /** Effects so far, in order. */
  readonly effects: Effect[];
  /** Receives the invocations that the record ends. Only a leader passes it. */
  readonly ends?: CountedEnd[] | undefined;
  /** Messages to invocations of this partition; applied after the command, in order. */
  readonly loopback: OutboxMessage[];
}
