import type { InvocationId, ResponseSink } from "#core/model/index";

/** A journal entry that still waits for its result from another invocation. */
export interface CallWait {
  readonly callerId: InvocationId;
  /** Distinguishes the calling invocation from a later invocation with the same id. */
  readonly incarnation: number;
  /** Length of the caller's journal. Any progress of the caller increases it. */
  readonly journalLength: number;
  readonly completionId: number;
  readonly calleeId: InvocationId;
  /** The callee may have this id instead. The wait is lost only if neither will respond. */
  readonly inheritedId?: InvocationId | undefined;
}

/**
 * Returns a key for the receiver of a call's result: the calling invocation and its completion id.
 * The caller's wait and the callee's response sink get the same key.
 */
export function resultReceiverKeyOf({
  callerId,
  completionId,
}: Pick<CallWait, "callerId" | "completionId">): string {
  return `${callerId}/${completionId}`;
}

/**
 * Returns the `resultReceiverKeyOf` name for a response sink (a waiting caller), or undefined if
 * the sink is an external client or refers to a page of further sinks.
 */
export function resultReceiverKeyOfSink(sink: ResponseSink): string | undefined {
  if (sink.kind !== "invocation") return undefined;
  return resultReceiverKeyOf({ callerId: sink.invocationId, completionId: sink.completionId });
}
